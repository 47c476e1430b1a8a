package proxy

import (
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"testing"
	"time"

	"weir/tests/fixtures"
	"weir/tests/harness"
)

// held opens n connections and says on how many of them a request is answered; all stay open until the test ends.
func held(t testing.TB, addr string, n int, local string) (conns []*harness.Raw, answered int) {
	t.Helper()
	d := net.Dialer{Timeout: 3 * time.Second}
	if local != "" {
		d.LocalAddr = &net.TCPAddr{IP: net.ParseIP(local)}
	}
	for range n {
		nc, err := d.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		c := harness.NewRaw(t, nc)
		conns = append(conns, c)
		c.Send("GET / HTTP/1.1\r\nHost: a.test\r\n\r\n")
		if r := c.Read(3*time.Second, false); r.Err == nil && r.Status == 200 {
			answered++
		}
	}
	return conns, answered
}

// TestConnectionLimits checks that more connections than a listener or an address may have are closed at once, and that
// the room comes back.
func TestConnectionLimits(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, harness.Base+`
listeners:
  - {name: web, address: "@web", limits: {connections: 20, connections_per_ip: 10}}
  - {name: other, address: "@other", limits: {connections: 5}}
`+fixtures.FixedRoute, nil)
	first, n := held(t, w.Addr("web"), 15, "127.0.0.1")
	if n != 10 {
		t.Errorf("%d of 15 connections of one address are served, want 10", n)
	}
	_, n = held(t, w.Addr("web"), 15, "127.0.0.2")
	if n != 10 {
		t.Errorf("%d of 15 connections of a second address are served, want 10", n)
	}
	if _, n = held(t, w.Addr("web"), 3, "127.0.0.3"); n != 0 {
		t.Errorf("%d connections over the listener's limit are served", n)
	}
	if _, n = held(t, w.Addr("other"), 8, ""); n != 5 {
		t.Errorf("%d of 8 connections of the other listener are served, want 5", n)
	}
	for _, c := range first {
		c.C.Close()
	}
	harness.Eventually(t, 3*time.Second, "a closed connection's room comes back", func() bool {
		cs, n := held(t, w.Addr("web"), 1, "127.0.0.1")
		cs[0].C.Close()
		return n == 1
	})
}

// TestConnectionLimitsIPv6 checks that addresses of one /64 are one client.
func TestConnectionLimitsIPv6(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "[::1]:0")
	if err != nil {
		t.Skip("no IPv6 here")
	}
	l.Close()
	_, port, _ := net.SplitHostPort(harness.FreeAddr(t))
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web6", limits: {connections_per_ip: 4}}]
`+fixtures.FixedRoute, map[string]string{"web6": "[::1]:" + port})
	if _, n := held(t, w.Addr("web6"), 6, "::1"); n != 4 {
		t.Errorf("%d of 6 connections are served, want 4", n)
	}
}

// TestIdleTimeout checks that an idle connection is closed, and not before its time.
func TestIdleTimeout(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web", limits: {idle_timeout: 1s}}]
`+fixtures.FixedRoute, nil)
	c := harness.Dial(t, w.Addr("web"))
	for range 3 {
		c.Ask("GET / HTTP/1.1\r\nHost: a.test\r\n\r\n")
		time.Sleep(500 * time.Millisecond)
	}
	if err := c.ClosedWithin(4 * time.Second); err != nil {
		t.Error(err)
	}
}

// TestDescriptorsRunOut gives the gateway 256 descriptors and opens 600 connections: it must not die or spin, the admin
// address must answer, and it must recover when the connections go.
func TestDescriptorsRunOut(t *testing.T) {
	t.Parallel()
	up := harness.Serve(t, harness.Say("ok"))
	w := harness.StartAs(t, harness.Base+`
listeners: [{name: web, address: "@web", limits: {idle_timeout: 60s, header_timeout: 60s}}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes: [{name: all, pool: up}]
`, map[string]string{"up": up.Addr}, "sh", "-c", `ulimit -n 256; exec "$0" "$@"`, harness.Bin)
	var conns []net.Conn
	for range 600 {
		c, err := net.DialTimeout("tcp", w.Addr("web"), time.Second)
		if err != nil {
			break // the listen queue may be full
		}
		conns = append(conns, c)
		io.WriteString(c, "GET / HTTP/1.1\r\nHost: a.test\r\n")
	}
	if len(conns) < 300 {
		t.Fatalf("only %d connections could be opened", len(conns))
	}
	time.Sleep(200 * time.Millisecond)
	before := w.CPU()
	time.Sleep(time.Second)
	if used := w.CPU() - before; used > 300*time.Millisecond && !harness.Raced {
		t.Errorf("%v of CPU in 1 s while nothing can be done: it spins", used)
	}
	if status, _ := w.Admin("GET", "/livez", ""); status != 200 {
		t.Errorf("/livez answers %d", status)
	}
	for _, c := range conns {
		c.Close()
	}
	harness.Eventually(t, 2*time.Second, "requests are served again", func() bool {
		resp, body, err := harness.TryFetch(harness.PlainClient, "GET", w.URL("/"), "")
		return err == nil && resp.StatusCode == 200 && body == "ok"
	})
}

// TestIdleConnections holds 10,000 idle keep-alive connections: none takes more than 4 KiB or an upstream connection.
// It runs without huge pages, because those can add as much as 32 MiB, whatever the number of connections.
func TestIdleConnections(t *testing.T) {
	if testing.Short() || harness.Raced {
		t.Skip("10,000 connections")
	}
	const n = 10000
	u := harness.NewUpstream(t)
	w := harness.StartAs(t, harness.Base+`
listeners: [{name: web, address: "@web", limits: {connections: 20000, connections_per_ip: 20000, idle_timeout: 120s}}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes: [{name: all, pool: up}]
`, map[string]string{"up": u.Addr}, "env", "GODEBUG=disablethp=1", harness.Bin)
	const request = "GET / HTTP/1.1\r\nHost: a.test\r\n\r\n"
	for range 50 {
		harness.Dial(t, w.Addr("web")).Ask(request)
	}
	before := w.RSS()
	conns := make([]net.Conn, n)
	defer func() {
		for _, c := range conns {
			if c != nil {
				c.Close()
			}
		}
	}()
	var wg sync.WaitGroup
	for i := range 8 {
		wg.Go(func() {
			buf := make([]byte, 4096)
			for j := i; j < n; j += 8 {
				c, err := net.DialTimeout("tcp", w.Addr("web"), 5*time.Second)
				if err != nil {
					t.Error(err)
					return
				}
				conns[j] = c
				io.WriteString(c, request)
				c.SetReadDeadline(time.Now().Add(10 * time.Second))
				if _, err := c.Read(buf); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
	each, most := int64(1<<62), int64(4<<10)
	if os.Getenv("WEIR_ENGINE") == "fasthttp" { // its connections keep their goroutines
		most = 16 << 10
	}
	for range 60 { // the collector gives back over some seconds
		each = min(each, (w.RSS()-before)/n)
		if each <= most {
			break
		}
		time.Sleep(500 * time.Millisecond)
	}
	t.Logf("%d bytes of resident memory per idle connection; %d upstream connections", each, u.Open())
	if each > most {
		t.Errorf("%d bytes per idle connection, want at most %d", each, most)
	}
	if open := u.Open(); open > 100 {
		t.Errorf("%d idle clients hold %d upstream connections", n, open)
	}
	for i := 0; i < n; i += 1000 { // they still work
		c := harness.NewRaw(t, conns[i])
		if r := c.Ask(request); r.Status != 200 || string(r.Body) != "GET /" {
			t.Errorf("connection %d: %s %q", i, r.Line, r.Body)
		}
	}
	if got := w.Metric("weir_connections"); got < n {
		t.Errorf("weir_connections is %v, want at least %d", fmt.Sprint(got), n)
	}
}
