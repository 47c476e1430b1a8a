package harness

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// OnePool is a config with one listener, one pool of @up and one route to it. More of each may follow by appending.
const OnePool = Base + `
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes: [{name: all, pool: up}]
`

// Server is a net/http server on a loopback address that can be killed and started again.
type Server struct {
	T    testing.TB
	Addr string
	H    http.Handler
	Hits atomic.Int64

	mu  sync.Mutex
	srv *http.Server
}

// Serve starts a server on a free address; it ends with the test.
func Serve(t testing.TB, h http.HandlerFunc) *Server {
	t.Helper()
	s := &Server{T: t, Addr: FreeAddr(t)}
	s.H = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/healthz" {
			s.Hits.Add(1)
		}
		h(w, r)
	})
	s.Start()
	t.Cleanup(s.Kill)
	return s
}

func (s *Server) Start() {
	s.T.Helper()
	var l net.Listener
	Eventually(s.T, 10*time.Second, "listen on "+s.Addr, func() (ok bool) {
		var err error
		l, err = net.Listen("tcp", s.Addr)
		return err == nil
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.srv = &http.Server{Handler: s.H}
	go s.srv.Serve(l)
}

// Kill closes the listener and every connection at once.
func (s *Server) Kill() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.srv.Close()
}

// Say is a handler that answers with a fixed text.
func Say(text string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		io.WriteString(w, text)
	}
}

// ServeBoth serves h by HTTP/1 and by HTTP/2 in clear text.
func ServeBoth(t testing.TB, h http.HandlerFunc) (addr string) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &http.Server{Handler: h, Protocols: new(http.Protocols)}
	s.Protocols.SetHTTP1(true)
	s.Protocols.SetUnencryptedHTTP2(true)
	go s.Serve(ln) //nolint:errcheck // it ends with Close
	t.Cleanup(func() { s.Close() })
	return ln.Addr().String()
}

// ServeBothProtocols starts a server for HTTP/1 and cleartext HTTP/2. See connectionValue.
func ServeBothProtocols(t *testing.T, h http.HandlerFunc) (addr string) {
	s := httptest.NewUnstartedServer(h)
	s.Config.Protocols = new(http.Protocols)
	s.Config.Protocols.SetHTTP1(true)
	s.Config.Protocols.SetUnencryptedHTTP2(true)
	s.Config.ConnContext = func(ctx context.Context, _ net.Conn) context.Context {
		return context.WithValue(ctx, ConnectionKey{}, new(atomic.Value))
	}
	s.Start()
	t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

type ConnectionKey struct{}
