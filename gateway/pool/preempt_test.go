package pool

import (
	"testing"

	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
)

func (r *rig) visitAt(p request.Priority, preemptible bool) *Visit {
	v := r.visit()
	v.Request.Priority = p
	v.Preemptible = preemptible
	return v
}

func TestPreemptionHandsOverThePermit(t *testing.T) {
	g := newRig(t, poolYAML("    connections: {max: 2, queue: 0}\n", "127.0.0.1:1"))
	refused := func(p request.Priority) {
		t.Helper()
		if refusal := g.visitAt(p, true).TakeSeat(); refusal.Reason != verdict.QueueFull {
			t.Errorf("a request of priority %v got %+v", p, refusal)
		}
	}
	export := begin(t, g.visitAt(request.Low, true))
	first := begin(t, g.visitAt(request.Critical, false))
	refused(request.Low)
	if !export.ReadsFrom(nil) {
		t.Fatal("the export was cancelled for a free permit, or for its own priority")
	}

	second := begin(t, g.visitAt(request.Normal, false))
	holds(t, g.pool, 2, 2, 0)
	refused(request.Critical) // the others are not preemptible
	if !export.Preempted() {
		t.Fatal("the export was not cancelled")
	}
	export.Report(Result{Fault: FaultPreempted, Sent: true}, nil)
	if export.RetryWithin(nil, "GET") {
		t.Error("the export is retried")
	}
	export.Leave(mono.Now())
	holds(t, g.pool, 2, 2, 0)
	first.Leave(mono.Now())
	second.Leave(mono.Now())
	holds(t, g.pool, 0, 0, 0)
}

func TestPoolThatFinishesPreemptsNothing(t *testing.T) {
	g := newRig(t, poolYAML("    connections: {max: 1, queue: 0, on_disconnect: finish}\n", "127.0.0.1:1"))
	export := begin(t, g.visitAt(request.Low, true))
	if !g.visitAt(request.Critical, false).TakeSeat().Refuses() || export.Preempted() {
		t.Error("the export was cancelled")
	}
}

func TestPreemptionAllocatesNothing(t *testing.T) {
	g := newRig(t, poolYAML("    connections: {max: 1, queue: 0}\n", "127.0.0.1:1"))
	export, payment := g.visitAt(request.Low, true), g.visitAt(request.Critical, false)
	allocs := testing.AllocsPerRun(100, func() {
		for _, v := range []*Visit{export, payment} {
			v.Pool = g.pool
			v.TakeSeat()
			v.Lease(false)
		}
		if !export.Preempted() {
			t.Fatal("the export was not cancelled")
		}
		export.Restart(mono.Now())
		payment.Restart(mono.Now())
	})
	if allocs > 0 {
		t.Errorf("%v allocations", allocs)
	}
}
