package gateway

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
)

const removesA = ", response: {json: {remove: [a]}}"

// TestChangedJSONFraming: a chunked response that was read whole gets a length, unless it has trailers.
func TestChangedJSONFraming(t *testing.T) {
	f := func(fields, trailers, want string) {
		t.Helper()
		up := plainUpstream(t, "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nTransfer-Encoding: chunked\r\n"+fields+"\r\n7\r\n{\"a\":1}\r\n0\r\n"+trailers+"\r\n")
		c := newTrip("GET", "/").run(newGateway(t, poolYAML("", up)+"routes: [{name: all, pool: api"+removesA+"}]\n"))
		if got := c.out.String(); c.body != "{}" || !strings.Contains(got, want) || !strings.Contains(got, trailers) {
			t.Errorf("%q lacks %q", got, want)
		}
	}
	f("", "", "Content-Length: 2\r\n")
	f("Trailer: X-Sum\r\n", "X-Sum: 1\r\n", "Trailer: X-Sum\r\n")
}

// TestCostOfStaleJSON: if a stored response stands in for an error whose JSON was read already, the cost comes from the stored one.
func TestCostOfStaleJSON(t *testing.T) {
	var asked atomic.Int32
	g := newGateway(t, poolYAML("", endpoint(t, "http1", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if asked.Add(1) == 1 {
			w.Header().Set("Cache-Control", "max-age=0, stale-if-error=600")
			w.Header().Set("Etag", `"1"`)
		} else {
			w.WriteHeader(500)
		}
		fmt.Fprintf(w, `{"a":%d}`, 100*asked.Load())
	}))+"routes: [{name: all, pool: api, cache: {enabled: true}"+removesA+"}]\n"+
		"policies: [{name: p, dimensions: [ip], algorithm: fixed_window, limit: 1000, window: 8760h, settle: response.json.a}]\n")
	newTrip("GET", "/").run(g)
	c := newTrip("GET", "/").run(g)
	if left := must(g.Snapshot().Policies.UsageAmong(nil, "192.0.2.1")).Policies[0].Remaining; c.status != 200 || asked.Load() != 2 || left != 800 {
		t.Errorf("status %d after %d attempts, %d left", c.status, asked.Load(), left)
	}
}
