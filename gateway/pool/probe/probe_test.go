package probe

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"weir/gateway/pool/upstream"
	"weir/internal/config"
	"weir/internal/net/grpc"
)

func parse(t testing.TB, yaml string) *config.Config {
	t.Helper()
	const web = "listeners: [{name: web, address: '127.0.0.1:0'}]\n"
	c, err := config.Parse("test.yaml", []byte(web+yaml), func(string) (string, bool) { return "", false })
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// endpoint serves h over HTTP/1 and cleartext HTTP/2.
func endpoint(t *testing.T, h http.HandlerFunc) (address string) {
	s := httptest.NewUnstartedServer(h)
	s.Config.Protocols = new(http.Protocols)
	s.Config.Protocols.SetHTTP1(true)
	s.Config.Protocols.SetUnencryptedHTTP2(true)
	s.Start()
	t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

func run(t *testing.T, protocol, address, active string) error {
	t.Helper()
	return compile(t, protocol, address, active).Run(t.Context(), "name.test:1", address)
}

func compile(t *testing.T, protocol, address, active string) *Check {
	t.Helper()
	pool := &parse(t, fmt.Sprintf("pools: [{name: api, protocol: %s, endpoints: [{address: '%s'}], health: {active: {%s}}}]", protocol, address, active)).Pools[0]
	dial, err := upstream.NewDial(pool, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	c, err := New(pool, dial)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// TestProbeConnection checks that a probe speaks the pool's protocol, and asks for the endpoint's name by default.
func TestProbeConnection(t *testing.T) {
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.TLS.ServerName == "name.test" && r.Host == "name.test:1" && r.ContentLength == 0 {
			w.WriteHeader(500 + r.ProtoMajor)
		}
	}))
	s.EnableHTTP2 = true
	s.StartTLS()
	defer s.Close()
	for protocol, want := range map[string]string{"http1": "status 501", "h2": "status 502", "auto": "status 502"} {
		if err := run(t, protocol+", tls: {enabled: true, insecure_skip_verify: true}", s.Listener.Addr().String(), "path: /up"); fmt.Sprint(err) != want {
			t.Errorf("%s: %v, want %s", protocol, err, want)
		}
	}
}

func TestProbeHostAndHeaders(t *testing.T) {
	app := func(w http.ResponseWriter, r *http.Request) {
		got := fmt.Sprint(r.Host, r.Header["X-Probe"], r.Header["User-Agent"])
		if got != "app.test:81[a ${b}] [mine]" || r.TLS != nil && r.TLS.ServerName != "sni.test" {
			w.WriteHeader(http.StatusMisdirectedRequest)
			return
		}
		w.Header().Set("Content-Type", "application/grpc")
		io.WriteString(w, "\x00\x00\x00\x00\x02\x08\x01") //nolint:errcheck // the probe tells
		w.Header().Set(http.TrailerPrefix+"Grpc-Status", "0")
	}
	secure := httptest.NewUnstartedServer(http.HandlerFunc(app))
	secure.EnableHTTP2 = true
	secure.StartTLS()
	t.Cleanup(secure.Close)
	f := func(protocol, address, probe string) {
		t.Helper()
		const fields = ", host: 'app.test:81', headers: [{name: x-probe, value: a}, {name: X-Probe, value: '$${b}'}, {name: user-agent, value: mine}]"
		if err := run(t, protocol, address, probe+fields); err != nil {
			t.Errorf("%s, %s: %v", protocol, probe, err)
		}
	}
	const tls = ", tls: {enabled: true, insecure_skip_verify: true, server_name: sni.test}"
	f("http1", endpoint(t, app), "path: /up")
	f("http1"+tls, secure.Listener.Addr().String(), "path: /up")
	for _, probe := range []string{"path: /up", "grpc: {}"} {
		f("h2c", endpoint(t, app), probe)
		f("h2"+tls, secure.Listener.Addr().String(), probe)
	}
}

func TestHealthMessages(t *testing.T) {
	if got := string(healthRequest("")); got != "\x00\x00\x00\x00\x00" {
		t.Errorf("the server: %q", got)
	}
	if got := string(healthRequest("shop.Cart")); got != "\x00\x00\x00\x00\x0b\x0a\x09shop.Cart" {
		t.Errorf("a service: %q", got)
	}
	f := func(b string, want uint64, ok bool) {
		t.Helper()
		if got, is := parseHealthResponse([]byte(b)); got != want || is != ok {
			t.Errorf("%q: %d %v, want %d %v", b, got, is, want, ok)
		}
	}
	f("\x00\x00\x00\x00\x00", 0, true)
	f("\x00\x00\x00\x00\x02\x08\x01", 1, true)
	f("\x00\x00\x00\x00\x04\x08\x01\x08\x02", 2, true) // the last one counts
	f("\x00\x00\x00\x00\x03\x08\x80\x01", 128, true)
	f("\x01\x00\x00\x00\x02\x08\x01", 0, false) // compressed
	f("\x00\x00\x00\x00\x02\x08", 0, false)
	f("\x00\x00\x00\x00\x01\x08", 0, false)
	f("\x00\x00\x00\x00\x02\x10\x01", 0, false)
	f("\x00\x00\x00\x00\x02\x08\x01\x00", 0, false) // more behind it
	f("\x00\xff\xff\xff\xff", 0, false)
	f("", 0, false)
}

func FuzzHealthResponse(f *testing.F) {
	f.Add([]byte("\x00\x00\x00\x00\x02\x08\x01"))
	f.Add([]byte("\x00\x00\x00\x00\x0b\x08\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if n, ok := parseHealthResponse(b); n != 0 && (!ok || len(b) < 7) {
			t.Errorf("%q: %d %v", b, n, ok)
		}
	})
}

func TestHealthGRPC(t *testing.T) {
	f := func(name, want string, h func(w http.ResponseWriter)) {
		t.Helper()
		address := endpoint(t, func(w http.ResponseWriter, r *http.Request) {
			b, _ := io.ReadAll(r.Body)
			if r.URL.Path != "/grpc.health.v1.Health/Check" || r.Method != "POST" || !grpc.IsType(r.Header.Get("Content-Type")) || r.Header.Get("Te") != "trailers" || !strings.HasSuffix(string(b), "\x0a\x09shop.Cart") {
				t.Errorf("%s: asked %s %s %v %q", name, r.Method, r.URL.Path, r.Header, b)
			}
			w.Header().Set("Content-Type", "application/grpc")
			h(w)
		})
		got := ""
		if err := run(t, "h2c", address, "grpc: {service: shop.Cart}"); err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
	says := func(body, status string) func(http.ResponseWriter) {
		return func(w http.ResponseWriter) {
			io.WriteString(w, body) //nolint:errcheck // the probe tells
			w.Header().Set(http.TrailerPrefix+"Grpc-Status", status)
			w.Header().Set(http.TrailerPrefix+"Grpc-Message", "not%20today")
		}
	}
	alone := func(status string) func(http.ResponseWriter) {
		return func(w http.ResponseWriter) { w.Header().Set("Grpc-Status", status) }
	}
	f("well", "", says("\x00\x00\x00\x00\x02\x08\x01", "0"))
	f("ill", "NOT_SERVING", says("\x00\x00\x00\x00\x02\x08\x02", "0"))
	f("of no service", "SERVICE_UNKNOWN", says("\x00\x00\x00\x00\x02\x08\x03", "0"))
	f("a new word", "serving status 77", says("\x00\x00\x00\x00\x02\x08\x4d", "0"))
	f("unknown", "UNKNOWN", says("\x00\x00\x00\x00\x00", "0"))
	f("malformed", "the health service's response is malformed", says("ok", "0"))
	f("well, but failed", `grpc status 13: "not today"`, says("\x00\x00\x00\x00\x02\x08\x01", "13"))
	f("no status", `grpc status 2: ""`, func(w http.ResponseWriter) { io.WriteString(w, "\x00\x00\x00\x00\x02\x08\x01") }) //nolint:errcheck // the probe tells
	f("no such method", "the endpoint does not implement grpc.health.v1.Health: register that service, or use a path for the health check", alone("12"))
	f("no such service", `the endpoint's health service does not recognize the service "shop.Cart"`, alone("5"))
	f("no gRPC", "status 404: not a gRPC response", func(w http.ResponseWriter) { w.WriteHeader(404) })
}

func TestPlainProbeOnAnotherPort(t *testing.T) {
	management := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer management.Close()
	active := fmt.Sprintf("path: /up, port: %d", management.Listener.Addr().(*net.TCPAddr).Port)
	const advice = "`scheme: http`"
	for _, protocol := range []string{"h2c", "h2, tls: {enabled: true}", "http1, tls: {enabled: true}"} {
		if err := run(t, protocol, "127.0.0.1:1", active+", scheme: http"); err != nil {
			t.Errorf("%s with the scheme: %v", protocol, err)
		}
		if err := run(t, protocol, "127.0.0.1:1", active); !strings.Contains(fmt.Sprint(err), advice) {
			t.Errorf("%s without the scheme: %v, want %s", protocol, err, advice)
		}
	}
	management.Close()
	if err := run(t, "h2c", "127.0.0.1:1", active); err == nil || strings.Contains(err.Error(), advice) {
		t.Errorf("at a closed port: %v, want an error without advice", err)
	}
}

// rawEndpoint answers one request with fixed bytes. It keeps the connection open until the probe closes it, and then sends the
// request on the channel.
func rawEndpoint(t *testing.T, response string) (address string, request <-chan string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	got := make(chan string, 1)
	go func() {
		if c, err := l.Accept(); err == nil {
			defer c.Close()
			io.WriteString(c, response)
			b, _ := io.ReadAll(c)
			got <- string(b)
		}
	}()
	return l.Addr().String(), got
}

func TestProbeOnTheWire(t *testing.T) {
	const want = "GET /up/%C3%A9?full=1 HTTP/1.1\r\nHost: name.test:1\r\nUser-Agent: weir-health\r\nConnection: close\r\n\r\n"
	for response, wantErr := range map[string]string{
		"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok":                             "<nil>",
		"HTTP/1.0 500 Oops\n\n":                                                      "status 500",
		"SSH-2.0\r\n":                                                                `malformed HTTP response "SSH-2.0"`,
		"HTTP/1.1 200\r\nContent-Length: 0\r\n\r\n":                                  "<nil>",
		"HTTP/1.1 200 OK\nContent-Length: 0\n\n":                                     "<nil>",
		"HTTP/1.1 200 OK\r\nX: a\r\n b\r\nContent-Length: 0\r\n\r\n":                 "<nil>",
		"HTTP/1.1 200 OK\r\nX : a\r\nContent-Length: 0\r\n\r\n":                      "<nil>",
		"HTTP/1.1 200 OK\r\nContent-Length: 0\r\nContent-Length: 0\r\n\r\n":          "<nil>",
		"HTTP/1.1 103 Early Hints\r\n\r\nHTTP/1.1 204 No Content\r\n\r\n":            "<nil>",
		"HTTP/1.1 503 Busy\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\n\r\n": "status 503",
	} {
		address, request := rawEndpoint(t, response)
		if err := run(t, "http1", address, "path: '/up/%C3%A9?full=1'"); fmt.Sprint(err) != wantErr {
			t.Errorf("%q: %v, want %s", response, err, wantErr)
		}
		if got := <-request; got != want {
			t.Errorf("the endpoint got %q, want %q", got, want)
		}
	}
}

func TestProbeEndsWithItsContext(t *testing.T) {
	for _, protocol := range []string{"http1", "h2c"} {
		ctx, cancel := context.WithCancelCause(t.Context())
		left := make(chan struct{})
		address := endpoint(t, func(_ http.ResponseWriter, r *http.Request) {
			cancel(context.DeadlineExceeded)
			<-r.Context().Done()
			close(left)
		})
		if err := compile(t, protocol, address, "path: /up").Run(ctx, "name.test:1", address); err != context.DeadlineExceeded {
			t.Errorf("%s: %v, want %v", protocol, err, context.DeadlineExceeded)
		}
		<-left
	}
}

func TestEachProbeClosesItsConnection(t *testing.T) {
	for _, protocol := range []string{"http1", "h2c"} {
		closed := make(chan struct{}, 1)
		s := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		s.Config.Protocols = new(http.Protocols)
		s.Config.Protocols.SetHTTP1(true)
		s.Config.Protocols.SetUnencryptedHTTP2(true)
		s.Config.ConnState = func(_ net.Conn, state http.ConnState) {
			if state == http.StateClosed {
				closed <- struct{}{}
			}
		}
		s.Start()
		t.Cleanup(s.Close)
		address := s.Listener.Addr().String()
		check := compile(t, protocol, address, "path: /up")
		for range 2 {
			if err := check.Run(t.Context(), address, address); err != nil {
				t.Fatalf("%s: %v", protocol, err)
			}
			<-closed
		}
	}
}

// A management port may have the service's certificate, but no HTTP/2. The service's own port must have it, as requests need it.
func TestProbeOfAnH2PoolAcceptsHTTP1OnAnotherPort(t *testing.T) {
	management := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer management.Close()
	const protocol = "h2, tls: {enabled: true, insecure_skip_verify: true}"
	address := management.Listener.Addr().String()
	_, port, _ := net.SplitHostPort(address)
	if err := run(t, protocol, "127.0.0.1:1", "path: /up, port: "+port); err != nil {
		t.Errorf("on another port: %v", err)
	}
	if err := run(t, protocol, address, "path: /up"); err == nil {
		t.Error("an endpoint without HTTP/2 passed on its own port")
	}
}
