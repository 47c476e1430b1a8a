package pool

import (
	"testing"
	"time"

	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/shaping"
)

// begin takes a request to its first attempt.
func begin(t *testing.T, v *Visit) *Visit {
	t.Helper()
	if refusal := v.TakeSeat(); refusal.Refuses() {
		t.Fatal(refusal)
	}
	if _, refusal := v.Lease(false); refusal.Refuses() {
		t.Fatal(refusal)
	}
	return v
}

func (r *rig) longPoll() *Visit {
	v := r.visit()
	v.LongPoll = true
	return v
}

func TestLongPollsAreBoundedByTunnels(t *testing.T) {
	g := newRig(t, poolYAML("    connections: {max: 1, tunnels: 2, queue: 0}\n", "127.0.0.1:1"))
	first, second := begin(t, g.longPoll()), begin(t, g.longPoll())
	holds(t, g.pool, 0, 2, 0)
	begin(t, g.visit()).Leave(mono.Now()) // connections.max leaves room for it

	third := begin(t, g.longPoll())
	holds(t, g.pool, 1, 3, 0)
	if refusal := g.longPoll().TakeSeat(); refusal.Reason != verdict.QueueFull {
		t.Errorf("the fourth long poll got %+v", refusal)
	}

	first.Restart(mono.Now()) // as for a fallback pool
	if n := g.pool.readers.Load(); n != 1 {
		t.Errorf("%d slots are in use, want 1", n)
	}
	second.Leave(mono.Now())
	third.Leave(mono.Now())
	holds(t, g.pool, 0, 0, 0)
}

// sampleCounter is an estimator that counts the samples which would move a limit.
type sampleCounter struct{ samples int }

func (*sampleCounter) Limit() int { return 10 }

func (c *sampleCounter) Observe(o shaping.Observation) int {
	if o.Sample != shaping.Ignore {
		c.samples++
	}
	return c.Limit()
}

func TestLongPollsAreNotMeasured(t *testing.T) {
	for _, tunnels := range []string{"0", "10"} {
		g := newRig(t, `pools: [{name: api, endpoints: [{address: "127.0.0.1:1"}], connections: {tunnels: `+tunnels+`}}]`)
		limit := new(sampleCounter)
		g.pool.gate.Reshape(shaping.GateConfig{Limit: 10, Estimator: limit}, mono.Now())
		poll := func(r Result) {
			v := begin(t, g.longPoll())
			v.Begun = v.Begun.Add(-20 * time.Second)
			v.Report(r, response("", ""))
			v.Leave(mono.Now())
		}
		for range 20 {
			poll(Result{Status: 200, Sent: true})
			poll(Result{Fault: FaultTimeout, Sent: true})
			poll(Result{Fault: FaultClient, Sent: true, ClientLeft: true})
		}
		if e := g.pool.balancer.Stats().Endpoints[0]; limit.samples > 0 || e.EWMA > 0 || e.Faults+e.Failures > 0 {
			t.Errorf("tunnels: %s: %d samples, and the endpoint is %+v", tunnels, limit.samples, e)
		}

		poll(Result{Fault: FaultReset, Sent: true})
		if e := g.pool.balancer.Stats().Endpoints[0]; e.Faults != 1 {
			t.Errorf("tunnels: %s: %d faults after a reset", tunnels, e.Faults)
		}
	}
}
