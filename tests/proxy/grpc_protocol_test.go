package proxy

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"weir/tests/harness"
)

// TestCallToAnHTTP1PoolNamesTheProtocol sends gRPC calls to a server that speaks only HTTP/2, through a pool without a protocol.
func TestCallToAnHTTP1PoolNamesTheProtocol(t *testing.T) {
	t.Parallel()
	ln := harness.ListenFree(t)
	server := &http.Server{Protocols: new(http.Protocols)}
	server.Protocols.SetUnencryptedHTTP2(true)
	go server.Serve(ln)
	defer server.Close()
	w := harness.Start(t, `
node: {name: test, data_dir: ""}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes: [{name: all, pool: up}]
`, map[string]string{"up": ln.Addr().String()})
	for range 3 {
		_, _, err := harness.TryFetch(harness.H2(t), "POST", w.URL("/shop.Cart/Get"), "\x00\x00\x00\x00\x00", "Content-Type: application/grpc")
		harness.NoError(t, err)
	}
	harness.Eventually(t, 10*time.Second, "one warning and three access log lines have the advice", func() bool {
		return strings.Count(w.Log.String(), "set `protocol: h2c`") == 4
	})
}
