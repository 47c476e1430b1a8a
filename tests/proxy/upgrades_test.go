package proxy

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"weir/tests/harness"
)

// switchAndEcho accepts any upgrade. In the tunnel, it sends the method and the request's body, and then all that it receives.
func switchAndEcho(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	if r.Header.Get("Upgrade") == "" {
		io.WriteString(w, "ordinary")
		return
	}
	c, rw, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer c.Close()
	fmt.Fprintf(c, "HTTP/1.1 101 UPGRADED\r\nConnection: Upgrade\r\nUpgrade: %s\r\n\r\n%s %s|", r.Header.Get("Upgrade"), r.Method, body)
	io.Copy(c, rw)
}

func upgradeRequest(methodAndPath, host, protocol, body string) string {
	return fmt.Sprintf("%s HTTP/1.1\r\nHost: %s\r\nConnection: Upgrade\r\nUpgrade: %s\r\nContent-Length: %d\r\n\r\n%s",
		methodAndPath, host, protocol, len(body), body)
}

func statusOf(t *testing.T, c *harness.Raw, request string) int {
	t.Helper()
	c.C.SetDeadline(time.Now().Add(30 * time.Second))
	harness.NoError(t, c.Send(request))
	resp, err := http.ReadResponse(c.Br, nil)
	harness.NoError(t, err)
	defer resp.Body.Close()
	return resp.StatusCode
}

func TestListedUpgrades(t *testing.T) {
	t.Parallel()
	secure := httptest.NewUnstartedServer(http.HandlerFunc(switchAndEcho))
	secure.TLS = &tls.Config{NextProtos: []string{"h2", "http/1.1"}}
	secure.StartTLS()
	t.Cleanup(secure.Close)
	w := harness.Start(t, strings.Replace(harness.Base, `"off"`, "stdout", 1)+`
listeners: [{name: web, address: "@web"}]
pools:
  - {name: up, endpoints: [{address: "@up"}]}
  - {name: h2, protocol: h2, tls: {enabled: true, insecure_skip_verify: true}, endpoints: [{address: "@h2"}]}
routes:
  - {name: listed, match: {path: /listed}, pool: up, upgrades: [SPDY/3.1, tcp]}
  - {name: h2, match: {path: /h2}, pool: h2, upgrades: [SPDY/3.1, tcp]}
  - {name: model, match: {path: "/v1/*"}, pool: up, api: openai, upgrades: [tcp]}
  - {name: plain, pool: up}
`, map[string]string{"up": harness.Serve(t, switchAndEcho).Addr, "h2": secure.Listener.Addr().String()})
	largest := strings.Repeat("x", 16<<10)

	for _, c := range [][3]string{
		{"/listed", "SPDY/3.1", ""},
		{"/listed", "spdy/3.1", ""},
		{"/listed", "tcp", `{"Tty":false}`},
		{"/listed", "tcp", largest},
		{"/listed", "DERP", ""},
		{"/plain", "tcp", ""},
		{"/h2", "SPDY/3.1", ""},
		{"/h2", "tcp", "{}"},
	} {
		path, protocol, body := c[0], c[1], c[2]
		conn := harness.Dial(t, w.Addr("web"))
		if got := statusOf(t, conn, upgradeRequest("POST "+path, "a.test", protocol, body)+"early "); got != 101 {
			t.Fatalf("%s at %s with a body of %d bytes gets %d, want 101", protocol, path, len(body), got)
		}
		conn.Send("late")
		conn.C.(*net.TCPConn).CloseWrite()
		harness.ExpectBytes(t, conn, []byte("POST "+body+"|early late"))
	}

	chunked := strings.Replace(upgradeRequest("POST /listed", "a.test", "tcp", ""), "Content-Length: 0", "Transfer-Encoding: chunked", 1)
	ignored := map[string]string{
		"SPDY/3.1":      upgradeRequest("POST /plain", "a.test", "SPDY/3.1", ""),
		"SPDY/3":        upgradeRequest("POST /listed", "a.test", "SPDY/3", ""),
		"DERP":          upgradeRequest("POST /listed", "a.test", "DERP", "{}"),
		"TCP":           upgradeRequest("POST /listed", "a.test", "TCP", largest+"x"),
		"tcp":           chunked + "2\r\n{}\r\n0\r\n\r\n",
		"Spdy/3.1":      upgradeRequest("OPTIONS /listed", "a.test", "Spdy/3.1", ""),
		"h2c":           upgradeRequest("GET /listed", "a.test", "h2c", ""),
		"SPDY/3.1, h2c": upgradeRequest("GET /listed", "a.test", "SPDY/3.1, h2c", ""),
	}
	for protocol, request := range ignored {
		if got := statusOf(t, harness.Dial(t, w.Addr("web")), request); got != 200 {
			t.Errorf("an upgrade to %s that must be ignored gets %d, want 200", protocol, got)
		}
	}
	for protocol := range ignored {
		harness.Eventually(t, 10*time.Second, "the log names "+protocol, func() bool {
			return strings.Contains(w.Log.String(), `"ignored_upgrade":"`+protocol+`"`)
		})
	}
	if got := strings.Count(w.Log.String(), "ignored_upgrade"); got != len(ignored) {
		t.Errorf("the log has %d ignored upgrades, want %d", got, len(ignored))
	}

	if got := statusOf(t, harness.Dial(t, w.Addr("web")), upgradeRequest("POST /v1/chat/completions", "a.test", "tcp", "{}")); got != 426 {
		t.Errorf("an upgrade on a route that counts tokens gets %d, want 426", got)
	}
}

// A server that declines an upgrade may have left the request's body unread.
func TestDeclinedUpgradeWithABodyEndsItsUpstreamConnection(t *testing.T) {
	t.Parallel()
	var peers sync.Map
	up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		if _, isReused := peers.LoadOrStore(r.RemoteAddr, true); isReused || !r.Close {
			w.WriteHeader(http.StatusConflict)
		}
	})
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes: [{name: all, pool: up, upgrades: [tcp]}]
`, map[string]string{"up": up.Addr})
	conn := harness.Dial(t, w.Addr("web"))
	for i := range 3 {
		if got := statusOf(t, conn, upgradeRequest("POST /", "a.test", "tcp", "{}")); got != 200 {
			t.Errorf("request %d gets %d, want 200 from a new connection", i, got)
		}
	}
}

func TestWebSocketToASiblingHost(t *testing.T) {
	t.Parallel()
	ca := harness.NewAuthority(t)
	cert, key := ca.Issue("wild", "*.a.test")
	copied := filepath.Join(t.TempDir(), "copy.pem")
	pem, err := os.ReadFile(cert)
	harness.NoError(t, err)
	harness.NoError(t, os.WriteFile(copied, pem, 0o600))
	config := harness.Base + `
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes:
  - {name: staff, match: {hosts: [staff.a.test]}, pool: up, allow: [192.0.2.0/24]}
  - {name: public, match: {hosts: [app.a.test, live.a.test, copy.a.test, other.a.test]}, pool: up}
listeners:
  - name: web
    address: "@web"
    tls: true
    virtual_hosts:
` + virtualHost(ca, "other.a.test", "other")
	for host, file := range map[string]string{"app": cert, "live": cert, "staff": cert, "copy": copied} {
		config += fmt.Sprintf("      - {host: %s.a.test, certificates: [{cert: %q, key: %q}]}\n", host, file, key)
	}
	w := harness.Start(t, config, map[string]string{"up": harness.Serve(t, switchAndEcho).Addr})

	f := func(method, host, protocol string, want int) {
		t.Helper()
		conn, _, err := dialTLS(w.Addr("web"), &tls.Config{InsecureSkipVerify: true, ServerName: "app.a.test"})
		harness.NoError(t, err)
		if got := statusOf(t, harness.NewRaw(t, conn), upgradeRequest(method+" /", host, protocol, "")); got != want {
			t.Errorf("%s with an upgrade to %s at %s gets %d, want %d", method, protocol, host, got, want)
		}
	}
	f("GET", "live.a.test", "websocket", 101)
	f("GET", "copy.a.test", "WebSocket", 101)
	f("GET", "other.a.test", "websocket", 421)
	f("GET", "staff.a.test", "websocket", 403)
	f("GET", "none.a.test", "websocket", 404)
	f("GET", "live.a.test", "tcp", 421)
	f("POST", "live.a.test", "websocket", 421)
}
