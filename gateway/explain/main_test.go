package explain

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"go.uber.org/goleak"
	"pgregory.net/rapid"

	"weir/gateway"
	"weir/internal/config"
	"weir/internal/telemetry"
	"weir/tls"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// parse reads a configuration; a listener called web is added unless it starts with its own.
func parse(t testing.TB, yaml string) *config.Config {
	t.Helper()
	const web = "listeners: [{name: web, address: '127.0.0.1:0'}]\n"
	if !strings.HasPrefix(yaml, "listeners:") {
		yaml = web + yaml
	}
	c, err := config.Parse("test.yaml", []byte(yaml), func(string) (string, bool) { return "", false })
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// newGateway returns a gateway for which no host name resolves.
func newGateway(t testing.TB, yaml string) *gateway.Gateway {
	t.Helper()
	g := gateway.New(gateway.Options{Hub: telemetry.NewHub(), Log: slog.New(slog.DiscardHandler),
		Resolve: func(context.Context, string) ([]string, error) { return nil, errors.New("no such host") }})
	t.Cleanup(g.Close)
	reload(t, g, yaml)
	return g
}

func reload(t testing.TB, g *gateway.Gateway, yaml string) {
	t.Helper()
	s, err := g.Compile(parse(t, yaml))
	if err != nil {
		t.Fatal(err)
	}
	g.Install(s)
}

// poolYAML is a configuration with one pool of these endpoints, and a route to it for every path.
func poolYAML(pool string, endpoints ...string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "pools:\n  - name: api\n    health: {panic: 0%%, passive: {consecutive_failures: 0, error_rate: 0%%}}\n    breaker: {failure_threshold: 0}\n%s    endpoints:\n", pool)
	for _, e := range endpoints {
		fmt.Fprintf(&b, "      - {address: '%s'}\n", e)
	}
	return b.String()
}

// endpoint answers every request with status until the test ends.
func endpoint(t *testing.T, status int) (address string) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
	t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

// send has g serve a request with Connection: close, over a connection in memory. It returns once the request is settled.
func send(t rapid.TB, g *gateway.Gateway, head string) *http.Response {
	near, far := net.Pipe()
	defer near.Close()
	go g.ServeConn(&tls.Conn{Conn: far, Remote: netip.MustParseAddrPort("192.0.2.7:1")}, "web")
	io.WriteString(near, head)
	all, _ := io.ReadAll(near)
	resp, err := http.ReadResponse(bufio.NewReader(bytes.NewReader(all)), nil)
	if err != nil {
		t.Fatal(err)
	}
	return resp
}

func get(t *testing.T, g *gateway.Gateway, path string) (status int) {
	return send(t, g, "GET "+path+" HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n").StatusCode
}
