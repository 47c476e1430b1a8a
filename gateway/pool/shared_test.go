package pool

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/shaping/permits"
)

func sharedYAML(connections, backpressure string) string {
	return "node: {name: gw}\ncluster: {enabled: true}\n" +
		"dimensions: [{name: tenant, from: 'header:x-tenant'}, {name: token, from: 'header:authorization'}]\n" +
		"backpressure: {" + backpressure + "}\n" +
		poolYAML("    connections: {"+connections+"}\n", "127.0.0.1:1", "127.0.0.1:2")
}

// sharedRig returns a rig whose gateway is its own coordinator, and the function that lets the coordinator work.
func sharedRig(t testing.TB, yaml string) (*rig, func()) {
	r := newRig(t, poolYAML("", "127.0.0.1:1"))
	r.Permits = permits.NewNode("gw")
	r.Permits.SetPeers(nil)
	reload(t, r, yaml)
	now := mono.Now()
	step := func() {
		for range 3 {
			now = now.Add(time.Second)
			r.Permits.Step(now)
		}
	}
	step()
	return r, step
}

func TestScopeChangesByReload(t *testing.T) {
	r, step := sharedRig(t, sharedYAML("max: 10", "concurrency: {scope: cluster}"))
	v := r.visit()
	if v.TakeSeat().Refuses() {
		t.Fatal("no permit")
	}
	want := func(what, scope string, fleetLimit int) {
		t.Helper()
		step()
		q := r.pool.queueView()
		if q.Scope != scope || q.InFlight != 1 || (q.Fleet == nil) != (fleetLimit == 0) {
			t.Fatalf("%s: %+v", what, q)
		}
		if f := q.Fleet; f != nil && (f.Limit != fleetLimit || f.InFlight != 1 || f.Coordinator != "gw" || len(f.Problems) > 0) {
			t.Errorf("%s: %+v", what, f)
		}
		if q.Fleet == nil && q.Limit != 20 {
			t.Errorf("%s: the gateway has %d permits of its own", what, q.Limit)
		}
	}
	want("at first", "cluster", 20)
	reload(t, r, sharedYAML("max: 10", "concurrency: {scope: cluster, algorithm: aimd, initial: 9}"))
	want("with an algorithm", "cluster", 9)
	reload(t, r, sharedYAML("max: 10, scope: local", "concurrency: {scope: cluster}"))
	want("the pool leaves the scope", "local", 0)
	reload(t, r, sharedYAML("max: 3, scope: cluster", ""))
	want("it sets the scope by itself", "cluster", 6)
	v.Leave(mono.Now())
	holds(t, r.pool, 0, 0, 0)
}

func TestSharedPoolWithoutAQueueIsFull(t *testing.T) {
	r, _ := sharedRig(t, sharedYAML("max: 1, queue: 0, scope: cluster", ""))
	synctest.Test(t, func(t *testing.T) {
		for range 2 {
			r.pool.gate.TryEnter()
		}
		if got := r.visit().TakeSeat(); got.Reason != verdict.QueueFull {
			t.Errorf("got %+v", got)
		}
	})
}

func TestTenantsAreShown(t *testing.T) {
	for by, want := range map[string]string{"tenant": "[acme 0.75] [ 0.25] ", "token": "[#6 0.75] [ 0.25] "} {
		r := newRig(t, sharedYAML("max: 10", "queue: {share: time, by: "+by+"}"))
		r.rules.AppendHash = func(b []byte, value string) []byte { return fmt.Append(b, "#", len(value)) }
		visits := []*Visit{r.visit()}
		for range 3 {
			visits = append(visits, r.visit("X-Tenant: acme", "Authorization: secret"))
		}
		begun := mono.Now()
		for _, v := range visits {
			v.Begun = begun
			v.TakeSeat()
		}
		r.Load.Tick(begun.Add(time.Hour))
		got := ""
		for _, tenant := range r.pool.queueView().Tenants {
			got += fmt.Sprintf("[%s %v] ", tenant.Name, tenant.Share)
		}
		if e, _ := visits[1].Explain(r.pool, false); got != want || e.Queue.Work.Tenant != e.Queue.Work.Tenants[0].Name {
			t.Errorf("by %s: got %s, want %s; explained as %+v", by, got, want, e.Queue.Work)
		}
	}
}

func TestFreeSharedPermitAllocatesNothing(t *testing.T) {
	r, _ := sharedRig(t, sharedYAML("max: 100", "concurrency: {scope: cluster, algorithm: gradient}, queue: {by: tenant, share: time}"))
	v := r.visit("X-Tenant: acme")
	allocations := testing.AllocsPerRun(1000, func() {
		if v.TakeSeat().Refuses() {
			t.Fatal("no permit")
		}
		v.HeadAt, v.Result = v.Begun+1, Result{Status: 200, Sent: true}
		v.LeaveSeat(v.HeadAt)
	})
	if allocations > 0 {
		t.Errorf("%v allocations", allocations)
	}
}

func BenchmarkFreePermit(b *testing.B) {
	for name, backpressure := range map[string]string{
		"local":   "concurrency: {algorithm: gradient, scope: local}, queue: {by: tenant}",
		"cluster": "concurrency: {algorithm: gradient, scope: cluster}, queue: {by: tenant}",
		"time":    "concurrency: {algorithm: gradient, scope: cluster}, queue: {by: tenant, share: time}",
	} {
		b.Run(name, func(b *testing.B) {
			r, _ := sharedRig(b, sharedYAML("max: 100", backpressure))
			v := r.visit("X-Tenant: acme")
			v.HeadAt, v.Result = v.Begun+1, Result{Status: 200, Sent: true}
			for b.Loop() {
				v.TakeSeat()
				v.LeaveSeat(v.HeadAt)
			}
		})
	}
}
