//go:build linux

package cores

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"weir/internal/base/need"
)

// everywhere lists the shared locks that any request may take, with the reasons.
var everywhere = map[string]string{
	"internal/telemetry.(*AccessLog).put": "the log is one ordered file; the lock covers only the copy of a finished line",
	"internal/usage.(*Meter).Add":         "usage is exact, and all anonymous requests of a route have one account",

	"gateway/pool/upstream.(*idleConns).pop": "a few clients must keep to the newest connections",
	"gateway/pool/upstream.(*idleConns).put": "the same list",
}

type scenario struct {
	name     string
	config   string // UPSTREAM stands for the server's address
	gateways int    // 0 is 1; only the first gets requests
	status   int    // 0 is 200

	isGRPC    bool
	reconnect bool // each request has its own connection
	idle      int  // further connections

	allowed map[string]string // further shared locks, with the reasons; docs/sizing.md has their ceilings
}

const (
	pool      = "pools: [{name: api, endpoints: [{address: UPSTREAM}]}]\n"
	route     = "routes: [{name: api, pool: api, hold: headers}]\n"
	perClient = "policies: [{name: per-client, dimensions: [ip], limit: 100000, window: 1s}]\n"
)

var scenarios = []scenario{
	{name: "local limits", config: pool + route + `
dimensions: [{name: api_key, from: "header:x-api-key", secret: true}]
policies:
  - {name: per-client, dimensions: [ip], limit: 100000, window: 1s}
  - {name: running, dimensions: [ip], algorithm: concurrency, limit: 100}
  - {name: monthly, dimensions: [api_key], algorithm: quota, limit: 1000000, window: month}
`},
	{name: "the README's fleet", gateways: 3, config: pool + route + `
policies: [{name: per-client, dimensions: [ip], algorithm: sliding_window, limit: 100000, window: 1m, scope: cluster}]
backpressure: {concurrency: {scope: cluster}, queue: {by: ip}}
`},
	{name: "API keys", gateways: 3, config: pool + customers() + `
routes: [{name: api, pool: api, auth: {require: [key]}}]
policies: [{name: monthly, dimensions: [customer], algorithm: quota, limit: 1000000, window: month, scope: cluster}]
`},
	{name: "shared rate", gateways: 3, config: pool + route + `
policies: [{name: per-client, dimensions: [ip], limit: 1000, window: 1s, scope: cluster}]
`},
	{name: "shared concurrency policy", gateways: 3, config: pool + route + `
policies: [{name: running, dimensions: [ip], algorithm: concurrency, limit: 100, scope: cluster}]
`},
	{name: "shared open costs", gateways: 3, config: pool + route + `
policies: [{name: tokens, dimensions: [ip], limit: 100000, window: 1s, scope: cluster, settle: "1"}]
`, allowed: map[string]string{
		"limiter/keyowner.(*Node).lock": "the key's owner must hear of each refund and each further cost at once",
	}},
	{name: "gradient and shared time", config: pool + route + perClient + `
backpressure: {signals: {cpu: "off"}, concurrency: {algorithm: gradient, min: 256}, queue: {by: ip, share: time}}
`},
	{name: "gradient in a fleet", gateways: 3, config: pool + route + perClient + `
backpressure: {signals: {cpu: "off"}, concurrency: {algorithm: gradient, min: 256, scope: cluster}, queue: {by: ip, share: time}}
`},
	{name: "gRPC", isGRPC: true, config: perClient + `
pools: [{name: api, protocol: h2c, endpoints: [{address: UPSTREAM}]}]
routes: [{name: api, pool: api}]
`},
	{name: "2,000 connections", idle: 2000, config: pool + route + perClient},
	{name: "a connection for each request", reconnect: true, config: pool + route + perClient, allowed: map[string]string{
		"internal/net/socket.(*listener).Accept": "acceptors wait for it only while no connection is queued",
	}},
	{name: "refusals", status: http.StatusTooManyRequests, config: pool + route + `
policies: [{name: per-client, dimensions: [ip], limit: 1, window: 1h}]
`},
}

func apiKey(client int) string { return fmt.Sprint("k-", client) }

func customers() string {
	var b strings.Builder
	b.WriteString("customers:\n")
	for i := range clients {
		fmt.Fprintf(&b, "  - {name: c-%d, keys: [{sha256: \"%x\"}]}\n", i, sha256.Sum256([]byte(apiKey(i))))
	}
	return b.String()
}

func TestLongSharedLocks(t *testing.T) {
	need.Long(t)
	binary := buildWithProbe(t)
	for _, s := range scenarios {
		t.Run(s.name, func(t *testing.T) {
			shared := sharedLocks(s.record(t, binary))
			if len(shared) == 0 {
				t.Error("found no shared lock, want at least the access log's")
			}
			for _, function := range slices.Sorted(maps.Keys(shared)) {
				reason := cmp.Or(everywhere[function], s.allowed[function])
				if reason == "" {
					t.Errorf("%s takes a shared lock %.1f times for each request, want none", function, shared[function])
				} else {
					t.Logf("%s, %.1f times for each request: %s", function, shared[function], reason)
				}
			}
		})
	}
}

// sharedLocks returns the functions in which at least half of the requests take one and the same lock, and how often. A function
// that spreads its calls over eight or more locks doesn't count.
func sharedLocks(counts lockCounts) map[string]float64 {
	shared := map[string]float64{}
	for function, byLock := range counts {
		all, busiest := 0, 0
		for _, n := range byLock {
			all += n
			busiest = max(busiest, n)
		}
		if busiest >= requests/2 && busiest > all/8 {
			shared[function] = float64(busiest) / requests
		}
	}
	return shared
}
