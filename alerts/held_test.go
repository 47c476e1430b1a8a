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
