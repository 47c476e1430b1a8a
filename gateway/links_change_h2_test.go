package gateway

import (
	"bytes"
	"crypto/tls"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
)

// TestALPNChanges: an endpoint that chose HTTP/1, and HTTP/2 a moment later, as one that is replaced does, is asked by HTTP/2.
func TestALPNChanges(t *testing.T) {
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.WriteString(w, r.Proto) //nolint:errcheck // the client tells
	}))
	s.EnableHTTP2 = true
	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	var modern atomic.Bool
	var conns atomic.Int32
	s.TLS = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		conns.Add(1)
		c := s.TLS.Clone()
		if c.GetConfigForClient = nil; !modern.Load() {
			c.NextProtos = []string{"http/1.1"}
		}
		return c, nil
	}}
	s.StartTLS()
	defer s.Close()
	g := newGateway(t, poolYAML("    protocol: auto\n    tls: {enabled: true, insecure_skip_verify: true}\n    retry: {attempts: 1}\n", s.Listener.Addr().String())+"routes: [{name: all, match: {path: /*}, pool: api}]\n")
	ask := func(want string) {
		t.Helper()
		k := dial(t, g)
		defer k.c.Close()
		if got := k.roundTrip([]byte("GET / HTTP/1.1\r\nHost: a\r\n\r\n"), []byte(want)); !bytes.HasSuffix(got, []byte(want)) {
			t.Errorf("%q, want %s", got, want)
		}
	}
	ask("HTTP/1.1")
	modern.Store(true)
	s.CloseClientConnections()
	ask("HTTP/2.0")
	before := conns.Load()
	for range 3 {
		ask("HTTP/2.0")
	}
	if n := conns.Load() - before; n > 0 {
		t.Errorf("%d more connections", n)
	}
}
