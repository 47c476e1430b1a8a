package pool

import (
	"errors"
	"io"
	"os"
	"runtime"
	"slices"
	"testing"
	"time"

	"weir/gateway/pace"
	"weir/gateway/pool/load"
	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/net/grpc"
	"weir/internal/net/http1"
	"weir/shaping"
)

func TestClasses(t *testing.T) {
	g := newRig(t, `dimensions: [{name: plan, from: "header:x-plan"}]
pools: [{name: api, endpoints: [{address: "127.0.0.1:1"}]}]
routes: [{name: rest, pool: api, priority: critical}]
backpressure: {queue: {by: plan, weights: [{value: gold, weight: 4}], default_weight: 2}}
`)
	class := func(plan string) shaping.Class {
		r := g.visit("x-plan: " + plan).Request
		r.Priority = request.Critical
		return g.pool.tenants.Class(r)
	}
	gold, iron, none := class("gold"), class("iron"), class("")
	if gold.Weight != 4 || iron.Weight != 2 || none.Weight != 2 || gold.Band != shaping.Critical {
		t.Errorf("gold %+v, iron %+v, none %+v", gold, iron, none)
	}
	if gold.Flow == iron.Flow || none.Flow != 0 || gold.Flow != class("gold").Flow {
		t.Errorf("flows: gold %x, iron %x, none %x", gold.Flow, iron.Flow, none.Flow)
	}
}

func TestSeatsAreSamples(t *testing.T) {
	f := func(want shaping.Sample, byClient bool, r Result) {
		t.Helper()
		v := Visit{Client: client{}, Begun: 1, HeadAt: 100, Deadline: Deadline{Due: 100, ByClient: byClient}, Result: r}
		if got := v.sample(); got != want {
			t.Errorf("%+v (byClient %v): %v, want %v", r, byClient, got, want)
		}
	}
	f(shaping.Success, false, Result{Status: 200, Sent: true})
	f(shaping.Success, false, Result{Status: 404, Sent: true})
	f(shaping.Success, false, Result{Status: 429, Sent: true})
	f(shaping.Success, false, Result{Status: 500, Sent: true})
	f(shaping.Drop, false, Result{Status: 504, Sent: true})
	f(shaping.Ignore, false, Result{Status: 503, Sent: true})
	f(shaping.Drop, false, Result{Status: 503, Sent: true, rests: true})
	f(shaping.Drop, false, Result{Fault: FaultTimeout, Sent: true})
	f(shaping.Drop, false, Result{Fault: FaultReset, Sent: true})
	f(shaping.Abandoned, true, Result{Fault: FaultTimeout, Sent: true})
	f(shaping.Abandoned, false, Result{Fault: FaultClient, Sent: true, ClientLeft: true})
	f(shaping.Drop, false, Result{Fault: FaultTimeout, Sent: true, ClientLeft: true})
	f(shaping.Abandoned, false, Result{Status: 200, Sent: true, ClientLeft: true})
	f(shaping.Ignore, false, Result{Fault: FaultConnect})
	f(shaping.Ignore, false, Result{Fault: FaultClient, Sent: true})
	f(shaping.Ignore, false, Result{Fault: FaultProtocol, Sent: true})
	for c, want := range map[grpc.Code]shaping.Sample{grpc.OK: shaping.Success, grpc.NotFound: shaping.Success, grpc.Internal: shaping.Success,
		grpc.Unavailable: shaping.Ignore, grpc.ResourceExhausted: shaping.Ignore, grpc.Cancelled: shaping.Ignore, grpc.DeadlineExceeded: shaping.Ignore} {
		f(want, false, Result{Status: 200, Sent: true, Code: c})
	}
	f(shaping.Drop, false, Result{Status: 200, Sent: true, Code: grpc.Unavailable, rests: true})
	f(shaping.Ignore, false, Result{Status: 200, Sent: true, UploadEnd: mono.Never})
	f(shaping.Ignore, false, Result{Fault: FaultClient, Sent: true, ClientLeft: true, UploadEnd: mono.Never})
	v := Visit{Client: client{streamed: true}, Begun: 1, HeadAt: 100, Result: Result{Status: 200, Sent: true, UploadEnd: 70}}
	if got := v.sample(); got != shaping.Success || v.waited() != 30 {
		t.Errorf("a streamed upload is sample %v of %v, want a success of 30ns", got, v.waited())
	}
}

// TestShedByPool checks that a standing queue sheds only the flows that crowd it, and only in that pool.
func TestShedByPool(t *testing.T) {
	g := newRig(t, `dimensions: [{name: tenant, from: "header:x-tenant"}]
pools: [{name: api, connections: {max: 1}, endpoints: [{address: "127.0.0.1:1"}]}, {name: other, connections: {max: 1}, endpoints: [{address: "127.0.0.1:2"}]}]
routes: [{name: other, match: {path: "/other"}, pool: other}, {name: rest, pool: api}]
backpressure: {signals: {cpu: off, memory: off, queue_delay: 10ms, inflight: off}, queue: {by: tenant, max_wait: 10m}, load_shedding: {}}
`)
	gate := g.pool.gate
	held, _ := gate.TryEnter()
	class := func(tenant string) shaping.Class {
		return g.pool.tenants.Class(g.visit("x-tenant: " + tenant).Request)
	}
	now, waits := mono.Now(), make(chan shaping.Refusal)
	for range 3 {
		go func() {
			seat, r := gate.Enter(shaping.Ask{Class: class("crowd"), Due: mono.Never}, now)
			seat.Leave(shaping.Ignore, 0, now)
			waits <- r
		}()
	}
	for gate.Stats().Waiting < 3 {
		runtime.Gosched()
	}
	for at := now; at < now.Add(20*time.Second); at = at.Add(load.TickEvery) {
		g.Load.Tick(at)
	}
	set := g.current.Load()
	shed := func(pool, tenant string) (n int) {
		for range 50 {
			if v := g.visit("x-tenant: "+tenant).Enter(set.Get(pool), true); v.Refuses() {
				n++
				if v.Reason != verdict.Shed || v.Retry == 0 {
					t.Fatalf("%+v", v)
				}
			}
		}
		return n
	}
	if n := shed("api", "crowd"); n < 40 {
		t.Errorf("%d of 50 of the crowd are shed", n)
	}
	if n := shed("api", "alone"); n != 0 {
		t.Errorf("%d of 50 are shed from a flow with nothing queued", n)
	}
	if n := shed("other", "crowd"); n != 0 {
		t.Errorf("%d of 50 are shed before another pool", n)
	}
	if v := g.Load.View(); v.Worst != "queue_delay" || v.Pool != "api" || set.Queues()[0].Shed["normal"].Requests < 40 || set.Queues()[1].Load != 0 {
		t.Errorf("%+v", v)
	}
	held.Leave(shaping.Ignore, 0, now)
	for range 3 {
		if r := <-waits; r != shaping.OK {
			t.Error(r)
		}
	}
}

func TestRest(t *testing.T) {
	for value, want := range map[string]bool{"": false, "0": false, "-1": false, "5000": true} {
		for field, r := range map[string]Result{"retry-after": {Status: 503}, "grpc-retry-pushback-ms": {Status: 200, Code: grpc.Unavailable}} {
			g := newRig(t, poolYAML("    retry: {attempts: 1}\n    balance: round_robin\n", "127.0.0.1:1", "127.0.0.1:2"))
			var v *Visit
			for i := range 7 { // the first endpoint fails four requests, and the second serves those between them
				v = g.visit()
				serve(t, v, "GET", response(field, value), []Result{r, {Status: 200}}[i%2])
				if i < 6 && v.Result.rests {
					t.Errorf("%s: %s: a rest after request %d", field, value, i)
				}
			}
			resting := slices.ContainsFunc(v.Pool.view().Endpoints, func(e EndpointView) bool { return e.State == "resting" })
			if v.Result.rests != want || resting != want {
				t.Errorf("%s: %s: asked %v, resting %v", field, value, v.Result.rests, resting)
			}
		}
	}
}

func TestCallsJudged(t *testing.T) {
	f := func(name, timeout string, want uint64, end func(*Visit)) {
		t.Helper()
		for pieces := range 2 {
			v, h := newRig(t, poolYAML("", "127.0.0.1:1")).visit("grpc-timeout: "+timeout), response("content-type", "application/grpc")
			v.SetDeadline(0)
			v.Lease(false)
			if v.Report(Result{Status: 200, Sent: true, Code: HeadCode(h, true)}, h); pieces > 0 {
				v.CallPiece()
			}
			end(v)
			if got := v.Pool.view().Endpoints[0].Failures; got != want {
				t.Errorf("%s after %d pieces: %d failures, want %d", name, pieces, got, want)
			}
		}
	}
	status := func(s string) func(*Visit) { return func(v *Visit) { v.CallEnd(response("grpc-status", s)) } }
	f("ok", "", 0, status("0"))
	f("no status", "", 0, status(""))
	f("internal", "", 0, status("13"))
	f("unavailable", "", 1, status("14"))
	f("late", "", 1, status("4"))
	f("late for the client", "1S", 0, status("4"))
	f("broken", "", 1, func(v *Visit) { v.CallCut(io.ErrUnexpectedEOF) })
	f("quiet", "", 0, func(v *Visit) { v.CallCut(os.ErrDeadlineExceeded) })
}

func TestServerErrorIsCountedApartFromFailures(t *testing.T) {
	v := newRig(t, poolYAML("", "127.0.0.1:1")).visit()
	v.Lease(false)
	v.Report(Result{Status: 500, Sent: true}, response("", ""))
	if e := v.Pool.view().Endpoints[0]; e.Failures != 0 || e.ServerErrors != 1 {
		t.Errorf("after a 500: %d failures and %d server errors, want 0 and 1", e.Failures, e.ServerErrors)
	}
}

func TestTunnelSlots(t *testing.T) {
	g := newRig(t, poolYAML("    connections: {tunnels: 1}\n", "127.0.0.1:1"))
	visits := []*Visit{g.visit(), g.visit(), g.visit()} // two slow readers and a tunnel
	for i, v := range visits {
		if i == 2 {
			v.TakeSlot() // the next call replaces it
		}
		if i == 2 && (v.TakeSlot().Refuses() || g.visit().TakeSlot().Reason != verdict.QueueFull) {
			t.Error("want room for exactly one tunnel beside the slow readers")
		}
		v.TakeSeat()
		v.Lease(false)
		v.BecomeTunnel(mono.Now())
		v.BecomeTunnel(mono.Now())
	}
	holds(t, g.pool, 1, 3, 1) // the second reader keeps its seat
	for _, v := range visits {
		v.Leave(mono.Now())
		v.Leave(mono.Now())
	}
	if holds(t, g.pool, 0, 0, 0); g.pool.readers.Load() != 0 {
		t.Error("a slow reader's slot leaked")
	}
}

// TestLeaveBetweenAttempts checks that a panic after Retry leaks neither lease.
func TestLeaveBetweenAttempts(t *testing.T) {
	v := newRig(t, poolYAML("", "127.0.0.1:1", "127.0.0.1:2")).visit()
	v.TakeSeat()
	v.Lease(false)
	v.Report(Result{Status: 503, Sent: true}, response("", ""))
	v.RetryWithin(nil, "GET")
	holds(t, v.Pool, 1, 2, 0)
	v.Leave(mono.Now())
	holds(t, v.Pool, 0, 0, 0)
}

func TestVisitDoesNotAllocate(t *testing.T) {
	g := newRig(t, poolYAML("", "127.0.0.1:1")+"backpressure: {load_shedding: {}}")
	v, h := g.visit("grpc-timeout: 1H"), response("", "")
	var upload pace.Body
	if n := testing.AllocsPerRun(100, func() {
		v.Reset()
		v.Begun = mono.Now()
		v.Enter(g.pool, true)
		v.SetDeadline(time.Second)
		v.Pace(&upload, 10)
		v.TakeSeat()
		v.Lease(false)
		v.Report(Result{Status: 200, Sent: true}, h)
		v.RetryWithin(nil, "GET")
		v.Leave(v.HeadAt)
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestExplain(t *testing.T) {
	g := newRig(t, poolYAML("    protocol: h2c\n    retry: {attempts: 3, on: [connect, 503, grpc-unavailable]}\n", "127.0.0.1:1"))
	v, s := g.visit("content-type: application/grpc", "grpc-timeout: 250m"), g.current.Load()
	v.SetDeadline(time.Second)
	want := ExplainedCall{"250ms, grpc-timeout", "connect, grpc-unavailable: 3 attempts in total", "grpc-status 14; 4 means that the client's own deadline expired"}
	if e, refusal := v.Explain(g.pool, false); refusal.Refuses() || *e.Call != want || e.Queue != (ExplainedQueue{Priority: "normal", AtOnce: true}) {
		t.Errorf("%+v, %+v, %+v", e, e.Call, refusal)
	}
	holds(t, g.pool, 0, 0, 0)
	s.Get("api").balancer.SetDrains(map[string]bool{"127.0.0.1:1": true})
	if _, _, err := new(Set).Endpoint("a", ""); err == nil || err.Error() != `unknown pool "a": the configuration has no pools` {
		t.Errorf("without pools: %v", err)
	}
	if _, _, err := s.Endpoint("other", ""); !errors.Is(err, ErrUnknown) {
		t.Error("only api should drain")
	}
	if _, refusal := v.Explain(g.pool, false); refusal.Reason != verdict.NoEndpoint {
		t.Errorf("drained: %+v", refusal)
	}
}

func TestResetAtTheDeadlineOfACallIsATimeout(t *testing.T) {
	g := newRig(t, poolYAML("", "127.0.0.1:1"))
	for deadline, want := range map[Deadline]Fault{
		{Due: 1, TimeoutField: http1.GRPCTimeout}:          FaultTimeout,
		{Due: mono.Never, TimeoutField: http1.GRPCTimeout}: FaultReset,
		{Due: 1}: FaultReset,
	} {
		v := g.visit()
		v.Lease(false)
		v.Deadline = deadline
		v.Report(Result{Fault: FaultReset, Sent: true}, nil)
		v.Leave(v.HeadAt)
		if v.Result.Fault != want {
			t.Errorf("%+v: got %v, want %v", deadline, v.Result.Fault, want)
		}
	}
}
