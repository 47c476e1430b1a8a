package pool

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"weir/gateway/request"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/internal/net/conn"
	"weir/internal/net/http1"
	"weir/internal/telemetry"
	"weir/limiter"
	"weir/tls"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const ms = time.Millisecond

func parse(t testing.TB, yaml string) *config.Config {
	t.Helper()
	const web = "listeners: [{name: web, address: '127.0.0.1:0'}]\n"
	c, err := config.Parse("test.yaml", []byte(web+yaml), func(string) (string, bool) { return "", false })
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func poolYAML(pool string, endpoints ...string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "pools:\n  - name: api\n    health: {panic: 0%%, passive: {consecutive_failures: 0, error_rate: 0%%}}\n    breaker: {failure_threshold: 0}\n%s    endpoints:\n", pool)
	for _, e := range endpoints {
		fmt.Fprintf(&b, "      - {address: '%s'}\n", e)
	}
	return b.String()
}

// rig is a registry with the first pool of its configuration.
type rig struct {
	*Registry
	rules *request.Rules
	pool  *Pool
}

func newRig(t testing.TB, yaml string) *rig {
	t.Helper()
	r := &rig{Registry: NewRegistry(telemetry.NewHub(), slog.New(slog.DiscardHandler), new(conn.FloodLog), nil)}
	t.Cleanup(r.Close)
	reload(t, r, yaml)
	return r
}

func reload(t testing.TB, r *rig, yaml string) {
	t.Helper()
	conf := parse(t, yaml)
	rules, err := request.NewRules(conf, limiter.NewHasher([16]byte{}), nil)
	if err != nil {
		t.Fatal(err)
	}
	s, err := r.Compile(conf, rules)
	if err != nil {
		t.Fatal(err)
	}
	r.Install(s, mono.Now())()
	r.rules, r.pool = rules, s.pools[0]
}

type client struct{ streamed bool }

func (client) Gone() bool         { return false }
func (c client) Replayable() bool { return !c.streamed }

// visit returns the visit of a request with those header lines.
func (r *rig) visit(fields ...string) *Visit {
	req, _ := request.Parse(r.rules, &tls.Conn{}, "GET / HTTP/1.1\r\n"+strings.Join(append(fields, "Host: a\r\n\r\n"), "\r\n"))
	return &Visit{Request: req, Client: client{}, Begun: req.Start, Pool: r.pool}
}

// response returns a head with one field, or none if value is empty.
func response(name, value string) *http1.Head {
	h := new(http1.Head)
	if h.BeginResponse(200, "OK"); value != "" {
		h.Add(name, value)
	}
	return h
}

// serve takes a request through the pool with scripted results, and returns the distinct endpoints that it tried.
func serve(t *testing.T, v *Visit, method string, h *http1.Head, script ...Result) (picked []string) {
	t.Helper()
	if v.Enter(v.Pool, true).Refuses() || v.TakeSeat().Refuses() {
		t.Fatal("no seat")
	}
	for again := true; again; again = v.RetryWithin(nil, method) {
		if _, refusal := v.Lease(false); refusal.Refuses() {
			t.Fatal(refusal)
		}
		picked = append(picked, v.Endpoint)
		v.Report(script[v.Tries-1], h)
	}
	v.Leave(mono.Now())
	holds(t, v.Pool, 0, 0, 0)
	slices.Sort(picked)
	return slices.Compact(picked)
}

// holds checks how much of p is in use.
func holds(t *testing.T, p *Pool, seats, leases, slots int) {
	t.Helper()
	v, leased := p.view(), 0
	for _, e := range v.Endpoints {
		leased += int(e.InFlight + e.Tunnels)
	}
	if v.InUse != seats || leased != leases || v.Tunnels != slots {
		t.Errorf("%d seats, %d leases, %d slots; want %d, %d, %d", v.InUse, leased, v.Tunnels, seats, leases, slots)
	}
}
