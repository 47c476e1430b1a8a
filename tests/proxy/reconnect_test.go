package proxy

import (
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"weir/tests/harness"
)

// serveOwnAddress starts a server that responds with its address.
func serveOwnAddress(t *testing.T, network, address string) *http.Server {
	l, err := net.Listen(network, address)
	harness.NoError(t, err)
	s := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte(address)) })}
	go s.Serve(l)
	t.Cleanup(func() { s.Close() })
	return s
}

func isServedBy(w *harness.Weir, address string) func() bool {
	return func() bool {
		_, body := harness.Fetch(w.T, "GET", w.URL("/"), "")
		return body == address
	}
}

func TestServerIsBack(t *testing.T) {
	t.Parallel()
	steady := harness.FreeAddr(t)
	socket := filepath.Join(t.TempDir(), "s")
	serveOwnAddress(t, "tcp", steady)
	w := harness.Start(t, harness.Base+`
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
		harness.Fetch(t, "GET", w.URL("/"), "")
	}
	for range 25 {
		time.Sleep(100 * time.Millisecond)
		if !isServedBy(w, steady)() {
			t.Fatal("a request was spent on the server that is down")
		}
	}
	serveOwnAddress(t, "unix", socket)
	harness.Eventually(t, 5*time.Second, "a request at the server that is back", isServedBy(w, socket))
}

func TestAddressFamilies(t *testing.T) {
	t.Parallel()
	hosts := filepath.Join(t.TempDir(), "hosts")
	harness.NoError(t, os.WriteFile(hosts, []byte("127.0.0.1 localhost\n::1 localhost\n"), 0o644))
	argv := []string{"unshare", "--map-root-user", "--mount", "sh", "-c", `mount --bind "$0" /etc/hosts && exec "$@"`, hosts}
	if out, err := exec.Command(argv[0], append(argv[1:], "true")...).CombinedOutput(); err != nil {
		t.Skipf("no mount namespace: %v: %s", err, out)
	}
	l, err := net.Listen("tcp", "[::1]:0")
	if err != nil {
		t.Skipf("no IPv6: %v", err)
	}
	l.Close()

	ipv4 := harness.FreeAddr(t)
	_, port, _ := net.SplitHostPort(ipv4)
	ipv6 := "[::1]:" + port
	server := serveOwnAddress(t, "tcp", ipv6)
	w := harness.StartAs(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: app, endpoints: [{address: "@app"}], retry: {attempts: 1}, health: {active: {path: /}}}]
routes: [{name: all, pool: app}]
`, map[string]string{"app": "localhost:" + port}, append(argv, harness.Bin)...)
	expectOnly := func(used, omitted string) {
		t.Helper()
		for range 20 {
			if !isServedBy(w, used)() {
				t.Fatalf("a request did not reach %s", used)
			}
		}
		if _, pools := w.Admin("GET", "/api/v1/pools", ""); !strings.Contains(pools, used) || strings.Contains(pools, omitted) {
			t.Errorf("want only the endpoint %s, got %s", used, pools)
		}
	}
	expectOnly(ipv6, ipv4)
	if strings.Contains(w.Log.String(), ipv4) {
		t.Errorf("the log mentions %s", ipv4)
	}

	server.Close()
	serveOwnAddress(t, "tcp", ipv4)
	harness.Eventually(t, 5*time.Second, "a request by IPv4", isServedBy(w, ipv4))
	expectOnly(ipv4, ipv6)
}
