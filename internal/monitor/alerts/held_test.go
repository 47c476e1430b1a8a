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

func TestWithRecentAddsOnlyNewConditions(t *testing.T) {
	polled := time.Unix(100, 0)
	now := polled.Add(time.Second)
	kafka := Condition{Kind: "sink_failing", Labels: Labels{"sink": "kafka"}}
	influx := Condition{Kind: "sink_failing", Labels: Labels{"sink": "influx"}}

	got := WithRecent(hold(nil, []Condition{kafka}, nil, polled), []Condition{influx, kafka}, now)
	if len(got) != 2 {
		t.Fatalf("got %+v, want one condition for each sink", got)
	}
	if got[0].Key != kafka.key() || !got[0].Since.Equal(polled) {
		t.Errorf("got %+v first, want kafka since the poll", got[0])
	}
	if got[1].Key != influx.key() || !got[1].Since.Equal(now) {
		t.Errorf("got %+v second, want influx since now", got[1])
	}
}
