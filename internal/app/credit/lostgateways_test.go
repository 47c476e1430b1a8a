package credit

import (
	"context"
	"testing"
	"time"

	"weir/gateway/policy"
	"weir/internal/fleet"
)

func TestLostGatewayIsAwaitedForAMinute(t *testing.T) {
	var lost lostGateways
	began := time.Unix(1e9, 0)
	for _, row := range []struct {
		second int
		state  string
		want   bool
	}{{0, "left", false}, {1, "suspect", true}, {2, "alive", true}, {5, "alive", false}, {59, "dead", true}, {63, "dead", false}} {
		members := []fleet.MemberView{{State: row.state, Since: began}}
		if got := lost.awaitsAny(members, began.Add(time.Duration(row.second)*time.Second)); got != row.want {
			t.Errorf("%+v: got %v", row, got)
		}
	}
}

func TestSilentGatewayIsAwaitedForAMinute(t *testing.T) {
	var lost lostGateways
	for second := int64(0); second < 90; second += 5 {
		if got := lost.awaitsSilent(time.Unix(1e9+second, 0)); got != (second < 60) {
			t.Errorf("after %d s: got %v", second, got)
		}
	}
	if !lost.awaitsSilent(time.Unix(1e9+200, 0)) {
		t.Error("a new silence is not awaited")
	}
}

func TestCustomerIsSettlingUntilItsCountHasSpread(t *testing.T) {
	var seen recentNames
	ended := time.Unix(1000, 0)
	stillSettling(&seen, map[string]policy.Reserved{"acme": {Requests: 1}, "idle": {Ended: 9}}, ended)
	if got := stillSettling(&seen, nil, ended.Add(rejoinTime)); len(got) != 1 || got[0] != "acme" {
		t.Errorf("right after the request, %v are settling", got)
	}
	if got := stillSettling(&seen, nil, ended.Add(2*rejoinTime)); len(got) > 0 {
		t.Errorf("long after the request, %v are settling", got)
	}
}

type fixedMembers struct{ running, lost []string }

func (m fixedMembers) Running() []string { return m.running }
func (m fixedMembers) Lost() []string    { return m.lost }

func TestGatewayThatDiesDuringACallIsSilent(t *testing.T) {
	after := fixedMembers{running: []string{"paused"}, lost: []string{"dead"}}
	for _, row := range []struct {
		name string
		err  error
		want bool
	}{
		{"paused", nil, false},
		{"paused", fleet.ErrNoHandler, false},
		{"paused", context.DeadlineExceeded, true},
		{"dead", context.DeadlineExceeded, true},
		{"dead", fleet.ErrLost, false},
		{"left", context.DeadlineExceeded, false},
	} {
		if got := isSilent(after, row.name, row.err); got != row.want {
			t.Errorf("%s with %v: got %v, want %v", row.name, row.err, got, row.want)
		}
	}
}
