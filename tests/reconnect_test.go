package tests

import (
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// serveOwnAddress starts a server that responds with its address.
func serveOwnAddress(t *testing.T, network, address string) *http.Server {
	l, err := net.Listen(network, address)
	noError(t, err)
	s := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte(address)) })}
	go s.Serve(l)
	t.Cleanup(func() { s.Close() })
	return s
}

func (w *weir) isServedBy(address string) func() bool {
	return func() bool {
		_, body := fetch(w.t, "GET", w.url("/"), "")
		return body == address
	}
}

func TestServerIsBack(t *testing.T) {
	t.Parallel()
	steady := freeAddr(t)
	socket := filepath.Join(t.TempDir(), "s")
	serveOwnAddress(t, "tcp", steady)
	w := startWeir(t, base+`
listeners: [{name: web, address: "@web"}]
pools:
  - name: app
    balance: round_robin
    endpoints: [{address: "@steady"}, {address: "unix:@socket"}]
    health: {passive: {consecutive_failures: 0, error_rate: 0%}}
    retry: {attempts: 1}
routes: [{name: all, pool: app}]
`, map[string]string{"steady": steady, "socket": socket})
	for range 30 { // The breaker opens for 30 s.
		fetch(t, "GET", w.url("/"), "")
	}
	for range 25 {
		time.Sleep(100 * time.Millisecond)
		if !w.isServedBy(steady)() {
			t.Fatal("a request was spent on the server that is down")
		}
	}
	serveOwnAddress(t, "unix", socket)
	eventually(t, 5*time.Second, "a request at the server that is back", w.isServedBy(socket))
}

func TestAddressFamilies(t *testing.T) {
	t.Parallel()
	hosts := filepath.Join(t.TempDir(), "hosts")
	noError(t, os.WriteFile(hosts, []byte("127.0.0.1 localhost\n::1 localhost\n"), 0o644))
	argv := []string{"unshare", "--map-root-user", "--mount", "sh", "-c", `mount --bind "$0" /etc/hosts && exec "$@"`, hosts}
	if out, err := exec.Command(argv[0], append(argv[1:], "true")...).CombinedOutput(); err != nil {
		t.Skipf("no mount namespace: %v: %s", err, out)
	}
	l, err := net.Listen("tcp", "[::1]:0")
	if err != nil {
		t.Skipf("no IPv6: %v", err)
	}
	l.Close()

	ipv4 := freeAddr(t)
	_, port, _ := net.SplitHostPort(ipv4)
	ipv6 := "[::1]:" + port
	server := serveOwnAddress(t, "tcp", ipv6)
	w := startWeirAs(t, base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: app, endpoints: [{address: "@app"}], retry: {attempts: 1}, health: {active: {path: /}}}]
routes: [{name: all, pool: app}]
`, map[string]string{"app": "localhost:" + port}, append(argv, weirBin)...)
	expectOnly := func(used, omitted string) {
		t.Helper()
		for range 20 {
			if !w.isServedBy(used)() {
				t.Fatalf("a request did not reach %s", used)
			}
		}
		if _, pools := w.admin("GET", "/api/v1/pools", ""); !strings.Contains(pools, used) || strings.Contains(pools, omitted) {
			t.Errorf("want only the endpoint %s, got %s", used, pools)
		}
	}
	expectOnly(ipv6, ipv4)
	if strings.Contains(w.log.String(), ipv4) {
		t.Errorf("the log mentions %s", ipv4)
	}

	server.Close()
	serveOwnAddress(t, "tcp", ipv4)
	eventually(t, 5*time.Second, "a request by IPv4", w.isServedBy(ipv4))
	expectOnly(ipv4, ipv6)
}
