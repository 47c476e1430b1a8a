package alerts

import (
	"testing"
	"time"
)

func TestConditionIsTransientOnlyUntilItAlerts(t *testing.T) {
	conditions := []Condition{{Kind: "usage_gap", Labels: Labels{"peer": "a", "cause": ""}, Transient: true}}
	if held := hold(nil, conditions, nil, time.Now()); !held[0].Transient {
		t.Error("it needs attention before it alerts")
	}
	if held := hold(nil, conditions, []Condition{conditions[0].cleaned()}, time.Now()); held[0].Transient {
		t.Error("it needs no attention although it alerts")
	}
}

func TestHoldingFollowsAReloadAtOnce(t *testing.T) {
	inWorld(t, func(w *world) {
		n := w.start("a")
		w.pass(0, full("api"))
		if held := n.Holding(); len(held) != 0 {
			t.Errorf("polled without a reload: %v", held)
		}
		n.Use(nil, time.Second)
		if held := n.Holding(); len(held) != 1 {
			t.Errorf("after a reload: got %v, want the full pool", held)
		}
	})
}
