package postgres

import (
	"crypto/tls"
	"fmt"
	"net"
	"strings"
	"syscall"
	"testing"
)

func TestClientOptionsStayInTheClient(t *testing.T) {
	hosts, err := parse("host=db keepalives=1 keepalives_idle=30 keepalives_interval=5 keepalives_count=3 tcp_user_timeout=9000 " +
		"gssencmode=prefer gsslib=gssapi sslcompression=0 sslcrl='' requiressl=0 load_balance_hosts=random channel_binding=require " +
		"fallback_application_name=billing client_encoding=auto ssl_min_protocol_version=TLSv1.3 statement_timeout=5s")
	if err != nil {
		t.Fatal(err)
	}
	h := hosts[0]
	if got := fmt.Sprint(h.RuntimeParams); got != "map[application_name:billing client_encoding:UTF8 statement_timeout:5s]" {
		t.Errorf("the server gets %s", got)
	}
	if !h.shuffle || h.TLSConfig.MinVersion != tls.VersionTLS13 || h.ChannelBinding != "require" {
		t.Errorf("%+v", h)
	}
}

func TestKeepalivesReachTheSocket(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	for dsn, want := range map[string][2]int{"keepalives=0": {0, 0}, "keepalives_count=3": {1, 3}} {
		hosts, err := parse("host=db " + dsn)
		if err != nil {
			t.Fatal(err)
		}
		conn, err := hosts[0].DialFunc(t.Context(), "tcp", ln.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		raw, _ := conn.(*net.TCPConn).SyscallConn()
		var got [2]int
		_ = raw.Control(func(fd uintptr) {
			if on, _ := syscall.GetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_KEEPALIVE); on != 0 {
				got[0] = 1
				got[1], _ = syscall.GetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_KEEPCNT)
			}
		})
		conn.Close()
		if got != want {
			t.Errorf("%s: got %v, want %v", dsn, got, want)
		}
	}
}

func TestHostaddr(t *testing.T) {
	for dsn, want := range map[string]string{
		"host=a,b hostaddr=127.0.0.1,::1":                   "a [127.0.0.1] 5432;b [::1] 5432;",
		"host=a hostaddr=127.0.0.1,127.0.0.2":               "a [127.0.0.1] 5432;a [127.0.0.2] 5432;",
		"hostaddr=127.0.0.1,127.0.0.2 port=1,2":             "127.0.0.1 [127.0.0.1] 1;127.0.0.2 [127.0.0.2] 2;",
		"postgres:///weir?host=/run&hostaddr=127.0.0.3":     "127.0.0.3 [127.0.0.3] 5432;",
		"postgres://weir@db.test:7/weir?hostaddr=127.0.0.1": "db.test [127.0.0.1] 7;",
	} {
		hosts, err := parse(dsn)
		var got string
		for _, h := range hosts {
			if h.address == "" {
				t.Fatalf("%s: %s has no address", dsn, h.Host)
			}
			addresses, _ := h.LookupFunc(t.Context(), h.Host)
			got += fmt.Sprintf("%s %v %d;", h.Host, addresses, h.Port)
		}
		if got != want {
			t.Errorf("%s: got %q, %v", dsn, got, err)
		}
	}
}

func TestRefusalsNameTheOption(t *testing.T) {
	for _, option := range []string{
		"gssencmode=require", "sslcrl=hunter2", "requirepeer=hunter2", "replication=database", "requiressl=1", "keepalives_idle=hunter2",
		"hostaddr=hunter2", "hostaddr=127.0.0.1,127.0.0.2,127.0.0.3", "load_balance_hosts=hunter2", "oauth_client_secret=hunter2",
		"channel_binding=hunter2", "sslmode=hunter2", "target_session_attrs=hunter2", "ssl_max_protocol_version=TLSv1.1",
	} {
		name, _, _ := strings.Cut(option, "=")
		_, err := Open("postgres://weir@a,b/weir?" + option)
		if err == nil || !strings.Contains(err.Error(), "option "+name+" ") || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v", option, err)
		}
	}
}
