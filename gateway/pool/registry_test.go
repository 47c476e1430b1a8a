package pool

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"weir/internal/base/mono"
	"weir/internal/net/http1"
	"weir/shaping"
)

func TestGateFollowsConfiguration(t *testing.T) {
	const pool = `pools: [{name: api, connections: {max: 100}, endpoints: [{address: "127.0.0.1:1"}]}]
routes: [{name: rest, pool: api}]
`
	g := newRig(t, pool)
	limit := func(want int) {
		t.Helper()
		if got := g.pool.gate.Stats().Limit; got != want {
			t.Errorf("limit %d, want %d", got, want)
		}
	}
	limit(100)
	reload(t, g, pool+"backpressure: {concurrency: {algorithm: aimd, min: 2, initial: 10}}\n")
	limit(10)
	p := g.pool
	seat, _ := p.gate.TryEnter()
	seat.Leave(shaping.Drop, time.Millisecond, mono.Now())
	halved := p.gate.Stats().Limit
	if halved >= 10 {
		t.Fatalf("limit %d after a drop", halved)
	}
	reload(t, g, pool+"backpressure: {concurrency: {algorithm: aimd, min: 3, initial: 10}}\n")
	limit(halved)
	reload(t, g, pool+"backpressure: {concurrency: {algorithm: aimd, min: 40, initial: 40}}\n")
	limit(40)
	reload(t, g, pool+"backpressure: {concurrency: {algorithm: vegas, min: 3, initial: 12}}\n")
	limit(12)
	reload(t, g, pool)
	limit(100)
}

func TestPoolsOutliveReloads(t *testing.T) {
	const routes = "routes: [{name: all, pool: api}]\n"
	pool := func(rest, endpoints string) string {
		return "pools: [{name: api, breaker: {failure_threshold: 3, timeout: 5m}, health: {passive: {consecutive_failures: 0, error_rate: 0%}}, retry: {attempts: 1}, " + rest + "endpoints: [" + endpoints + "]}]\n"
	}
	const one, two = "{address: '127.0.0.1:1'}", "{address: '127.0.0.1:2'}"
	g := newRig(t, pool("", one)+routes)
	before := g.pool.state
	for range 3 {
		serve(t, g.visit(), "GET", nil, Result{Fault: FaultConnect})
	}
	opened := func() string { return before.balancer.Stats().Endpoints[0].BreakerState }
	if opened() != "open" {
		t.Fatalf("the breaker is %s", opened())
	}
	id := before.balancer.Stats().Endpoints[0].ID

	reload(t, g, pool("connections: {max: 7}, timeout: {response_header: 1s}, balance: least_requests, ", one+", "+two)+routes)
	now := g.pool
	if now.state != before || now.balancer.Stats().Endpoints[0].ID != id || opened() != "open" {
		t.Errorf("the endpoint that stays is another one, or well: %s", opened())
	}
	if got := now.gate.Stats().Limit; got != 7 {
		t.Errorf("%d permits, want 7 for the endpoint whose breaker is closed", got)
	}
	if now.Conf.Timeout.ResponseHeader != time.Second || now.balancer.Stats().Balance.String() != "least_requests" {
		t.Error("new numbers are not in force")
	}

	reload(t, g, pool("tls: {enabled: true}, ", one)+routes)
	if g.pool.state == before {
		t.Error("a pool that speaks TLS now is the one that did not")
	}
	serve(t, g.visit(), "GET", nil, Result{Status: 200}) // goleak checks that the old pool has stopped
}

// TestDemoLifetime checks that a demo listens until its set is discarded, or, once installed, until its pool is retired.
func TestDemoLifetime(t *testing.T) {
	f := func(d *demo, want bool) {
		t.Helper()
		c, err := net.Dial("tcp", d.address)
		if err == nil {
			c.Close()
		}
		if (err == nil) != want {
			t.Errorf("dial: %v; want listening %v", err, want)
		}
	}
	g := newRig(t, "pools: [{name: old, demo: {}}]")
	s, err := g.Compile(parse(t, "pools: [{name: old, demo: {}}, {name: new, demo: {}}]"), g.rules)
	if err != nil {
		t.Fatal(err)
	}
	f(s.Get("new").demo, true)
	s.Discard()
	s.Discard()
	g.current.Load().Discard()
	f(s.Get("new").demo, false)
	f(s.Get("old").demo, true)
	reload(t, g, poolYAML("", "127.0.0.1:1"))
	g.background.Wait()
	f(s.Get("old").demo, false)
}

type recorder struct{ strings.Builder }

func (r *recorder) Head(h *http1.Head, _ mono.Time) { fmt.Fprint(r, h.Status, " ") }
func (r *recorder) Piece(p []byte)                  { r.Write(p) }
func (r *recorder) End()                            { r.WriteString(" end") }

func (r *recorder) request(method, target string) *Background {
	h := new(http1.Head)
	h.EndTarget(append(h.BeginRequest(method), target...), "a")
	return &Background{Head: h, Receiver: r, Done: func() { r.WriteString(" done") }}
}

func TestBackground(t *testing.T) {
	for protocol, idle := range map[string]int{"http1": 1, "h2c": 0} {
		g := newRig(t, "pools: [{name: api, protocol: "+protocol+", demo: {body: hello}}]")
		for method, want := range map[string]string{"GET": "200 hello end done", "HEAD": "200  end done"} {
			var got recorder
			g.Revalidate(g.pool, g.visit().Request, got.request(method, "/"))
			g.background.Wait()
			if n := g.pool.view().Endpoints[0].Idle; got.String() != want || n != idle {
				t.Errorf("%s %s: %q, %d idle connections", protocol, method, &got, n)
			}
		}
		panics := new(recorder).request("GET", "/")
		panics.Receiver = struct{ Receiver }{}
		g.Revalidate(g.pool, g.visit().Request, panics)
		g.background.Wait()
		holds(t, g.pool, 0, 0, 0)
	}
}

// TestBackgroundGivesUp checks that Done is called once without a seat, over the bound, and at Close.
func TestBackgroundGivesUp(t *testing.T) {
	asked := make(chan struct{})
	s := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		close(asked)
		<-r.Context().Done()
	}))
	defer s.Close()
	g := newRig(t, poolYAML("    connections: {max: 1}\n", s.Listener.Addr().String()))
	var got [3]recorder
	g.Revalidate(g.pool, g.visit().Request, got[0].request("GET", "/"))
	<-asked
	g.mirrors.Store(maxBackground)
	if g.Revalidate(g.pool, g.visit().Request, got[1].request("GET", "/")) || g.Mirror(g.pool, got[2].request("GET", "/")) {
		t.Error("sent without room")
	}
	began := time.Now()
	g.Close()
	for i := range got {
		if took := time.Since(began); got[i].String() != " done" || took > 5*time.Second {
			t.Errorf("request %d: %q after %v", i, &got[i], took)
		}
	}
	holds(t, g.pool, 0, 0, 0)
}
