package proxy

import (
	"crypto/tls"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/quic-go/quic-go"

	"weir/tests/harness"
)

const movingConfig = `
node: {name: test, data_dir: ""}
admin:
  address: "HOST:9000"
  probe_address: "HOST:9001"
  insecure: true
  tokens: [{name: ops, role: admin, token: move-0123456789abcdef}]
telemetry: {access_log: {output: "off"}}
listeners: [{name: web, address: "HOST:8000"}, {name: secure, address: "HOST:8443", tls: true, http3: true}]
tls: {certificates: [{cert: "@cert", key: "@key"}]}
routes: [{name: all, respond: {body: "at HOST"}}]
`

// TestAddressesChangeTheirHost moves every address between loopback and a wildcard on its port, while requests go on.
func TestAddressesChangeTheirHost(t *testing.T) {
	t.Parallel()
	space := harness.NewNetwork(t, 1).Spaces[0]
	ca := harness.NewAuthority(t)
	cert, key := ca.Issue("a", "a.test")
	at := func(host string) string { return strings.ReplaceAll(movingConfig, "HOST", host) }
	vars := map[string]string{"admin": "127.0.0.1:9000", "cert": cert, "key": key}
	w := harness.StartIn(t, space, at("127.0.0.1"), vars, harness.Bin)
	load := harness.StartLoadIn(space, "http://127.0.0.1:8000/", 2, 200)
	isOpen := func(address string) bool {
		c, err := space.Dial("tcp", address, time.Second)
		return err == nil && c.Close() == nil
	}

	for _, host := range []string{"0.0.0.0", "127.0.0.1", "", "0.0.0.0", "127.0.0.1"} {
		w.WriteConfig(at(host))
		resp, text, err := harness.TryFetch(w.Client(), "POST", w.AdminURL("/api/v1/config/reload"), "", "Authorization: Bearer move-0123456789abcdef")
		harness.NoError(t, err)
		if resp.StatusCode != http.StatusOK {
			t.Fatalf("the move to %q: %d %s", host, resp.StatusCode, text)
		}
		for _, port := range []string{":8000", ":8443", ":9000", ":9001"} {
			harness.Eventually(t, 5*time.Second, port+" is only at "+host, func() bool {
				return isOpen("127.0.0.1"+port) && isOpen(space.Addr()+port) == (host != "127.0.0.1")
			})
		}
		harness.Eventually(t, 10*time.Second, "HTTP/3 is served at "+host, func() bool { return getByQUIC(t, space, ca) == "at "+host })
	}
	if total, failed, seen := load.Stop(); failed > 0 {
		t.Errorf("%d of %d requests failed: %s", failed, total, seen)
	}
}

// getByQUIC returns the body or the error of a request on a new connection, which stays open.
func getByQUIC(t *testing.T, space *harness.Space, ca *harness.Authority) string {
	var socket net.PacketConn
	harness.NoError(t, space.Do(func() (err error) {
		socket, err = net.ListenPacket("udp", "127.0.0.1:0")
		return err
	}))
	t.Cleanup(func() { socket.Close() })
	server := &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 8443}
	c, err := quic.Dial(t.Context(), socket, server, &tls.Config{RootCAs: ca.Pool, ServerName: "a.test", NextProtos: []string{"h3"}}, nil)
	if err != nil {
		return err.Error()
	}
	t.Cleanup(func() { c.CloseWithError(0x100, "") })
	_, text, err := harness.TryFetch(harness.H3Client(c), "GET", "https://a.test/", "")
	if err != nil {
		return err.Error()
	}
	return text
}
