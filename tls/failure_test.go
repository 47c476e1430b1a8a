package tls

import (
	stdtls "crypto/tls"
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"
)

func TestFailedConnectionsAreReported(t *testing.T) {
	ca := newCA(t, "root")
	store := newStore(t, Options{Certificates: []Pair{ca.files("a", ask{names: []string{"a.test"}})}})
	sends := func(text string) func(net.Conn) {
		return func(c net.Conn) { io.WriteString(c, text) }
	}
	speaksTLS := func(name, request string) func(net.Conn) {
		return func(c net.Conn) {
			io.WriteString(stdtls.Client(c, &stdtls.Config{RootCAs: ca.pool(), ServerName: name}), request)
		}
	}
	const header = "PROXY TCP4 192.0.2.1 192.0.2.2 1 2\r\n"
	secure := MuxOptions{TLS: store}
	proxied := MuxOptions{TLS: store, ProxyProtocol: true, Trusted: netip.Addr.IsLoopback}
	for name, c := range map[string]struct {
		options MuxOptions
		client  func(net.Conn)
		want    string
	}{
		"a request":                 {secure, speaksTLS("a.test", "x"), ""},
		"a TCP check":               {secure, sends(""), ""},
		"a proxy's TCP check":       {proxied, sends(""), ""},
		"one with a PROXY header":   {proxied, sends(header), ""},
		"no request":                {secure, speaksTLS("a.test", ""), "unused"},
		"a wrong name":              {secure, speaksTLS("b.test", "x"), `handshake no certificate is valid for "b.test"`},
		"an unexpected header":      {secure, sends(header), "proxy_protocol"},
		"a missing header":          {proxied, sends("GET / HTTP/1.1\r\n\r\n"), "proxy_protocol"},
		"a stranger's PROXY header": {MuxOptions{ProxyProtocol: true}, sends(header), "proxy_protocol"},
	} {
		var got []string
		c.options.OnFailure = func(_ netip.Addr, reason, detail string) {
			got = append(got, reason)
			if reason == "handshake" {
				got = append(got, detail)
			}
		}
		m, addr := serve(t, c.options, func(c *Conn) {
			defer c.Close()
			if n, _ := c.Read(make([]byte, 1)); n > 0 {
				c.NoteRequest()
			}
		})
		conn := dial(t, addr)
		c.client(conn)
		conn.(*net.TCPConn).CloseWrite()
		io.Copy(io.Discard, conn)
		must(t, m.Close())
		must(t, m.Wait(t.Context()))
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
