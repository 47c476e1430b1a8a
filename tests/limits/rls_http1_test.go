package limits

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"testing"

	"weir/tests/harness"
)

func TestEnvoyThatCallsByHTTP1IsReported(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web", decide: rls}]
rls: [{domain: shop, rules: [{match: [user], policy: per-user}]}]
policies: [{name: per-user, dimensions: [descriptor], limit: 2, window: 1h}]
alerts: {after: 0s}
`, nil)
	w.Send(t, "GET", "/healthz").Has("status 404") // A probe is no call.
	for range 3 {
		conn, err := net.Dial("tcp", w.Addr("web"))
		harness.NoError(t, err)
		fmt.Fprint(conn, "POST /envoy.service.ratelimit.v3.RateLimitService/ShouldRateLimit HTTP/1.1\r\nhost: outbound|8081||weir\r\n"+
			"te: trailers\r\ncontent-type: application/grpc\r\ntransfer-encoding: chunked\r\n\r\n0\r\n\r\n")
		response, err := http.ReadResponse(bufio.NewReader(conn), nil)
		harness.NoError(t, err)
		response.Body.Close()
		conn.Close()
	}
	w.AwaitStatus("3 calls from Envoy failed", true)
	w.AwaitStatus("set http2_protocol_options", true)
}
