package tls

import (
	stdtls "crypto/tls"
	"fmt"
	"net"
	"net/netip"
	"testing"
)

func TestCertificateByAddress(t *testing.T) {
	c := newCA(t, "root")
	named := c.files("named", ask{names: []string{"a.example"}})
	at := func(ip string, names ...string) Pair {
		return c.files(ip, ask{names: names, ips: []net.IP{net.ParseIP(ip)}})
	}
	// The client verifies the certificate against the address that it believes it dialed.
	f := func(dialed, proxyHeader string, pairs ...Pair) {
		t.Helper()
		_, addr := serve(t, MuxOptions{TLS: newStore(t, Options{Certificates: pairs}), ProxyProtocol: proxyHeader != "",
			Trusted: netip.Addr.IsLoopback}, describe)
		conn, err := net.Dial("tcp", addr)
		must(t, err)
		defer conn.Close()
		fmt.Fprint(conn, proxyHeader)
		if err := stdtls.Client(conn, &stdtls.Config{RootCAs: c.pool(), ServerName: dialed}).Handshake(); err != nil {
			t.Errorf("%s: %v", dialed, err)
		}
	}
	f("127.0.0.1", "", at("192.0.2.1", "a.example"), at("127.0.0.1", "a.example"))
	f("127.0.0.1", "", named, at("192.0.2.1"), at("127.0.0.1"))
	f("192.0.2.1", "", named, at("192.0.2.1")) // NAT
	f("2001:db8::1", "PROXY TCP6 2001:db8::9 2001:db8::1 1000 443\r\n", named, at("127.0.0.1"), at("2001:db8::1"))
}
