package credit

import (
	"context"
	"testing"
	"time"

	"weir/internal/customer"
)

func lateCost(units int64) customer.LateCost {
	return customer.LateCost{Customer: "acme", Policy: "credit", Base: 100, Units: units}
}

// withPrepaid returns a gateway where acme has only a top-up of 6 units.
func withPrepaid(t *testing.T) *fixture {
	f := withQuotas(t)
	f.send(topUpAcme, `{"policy":"credit","units":6}`, 200)
	f.send(changeAcme, `{"limits":{"credit":{"limit":0}}}`, 200)
	return f
}

func TestTallyFollowsItsRequests(t *testing.T) {
	tallies := newLateTallies()
	expect := func(settled, open int64) []lateReport {
		t.Helper()
		got := tallies.undelivered()
		if len(got) != 1 || got[0].Settled != settled || got[0].Open != open {
			t.Fatalf("the queue has %+v, want %d settled and %d open", got, settled, open)
		}
		return got
	}
	now := time.Unix(1000, 0)
	running := []customer.LateCost{lateCost(9), lateCost(9)}
	tallies.update(running, now)
	tallies.delivered(expect(0, 18))
	tallies.update(running, now.Add(time.Second))
	if got := tallies.undelivered(); len(got) > 0 {
		t.Fatalf("an unchanged tally is reported again: %+v", got)
	}
	tallies.update(running, now.Add(renewTallyEvery))
	renewal := expect(0, 18)

	tallies.settle(lateCost(2))
	tallies.update(running[1:], now) // The clock was set back.
	tallies.delivered(renewal)
	tallies.adopt(renewal...)
	expect(2, 9)

	tallies.settle(lateCost(3))
	tallies.update(nil, now)
	tallies.delivered(expect(5, 0))
	tallies.settle(lateCost(1))
	tallies.update(nil, now)
	tallies.delivered(expect(6, 0))
	tallies.update(nil, now.Add(2*reuseTallyFor))
	if len(tallies.own)+len(tallies.queued) > 0 {
		t.Errorf("a finished tally takes memory: %v %v", tallies.own, tallies.queued)
	}
}

func TestLateCostsSurviveARestartOnce(t *testing.T) {
	f := withPrepaid(t)
	stopping := startWith(t, file(t.TempDir())).recorder.late
	stopping.settle(lateCost(7))
	stopping.updateTallies()
	next := f.recorder.late
	next.process = stopping.process
	for range 2 {
		stopping.save()
		next.load()
		next.commitQueued(t.Context())
		f.expectLimit("acme", "credit", 0, 6+7)
	}
}

func TestLostGatewayLeavesTopUpsAlone(t *testing.T) {
	f := withCredit(t, "cost: 5")
	f.send(changeAcme, `{"limits":{"credit":{"limit":0}}}`, 200)
	k := f.recorder
	f.startRequest() // It stands for the lost gateway's estimate in the count.
	crash := time.Unix(1000, 0)
	lost := newLateTallies()
	lost.update([]customer.LateCost{lateCost(5)}, crash)
	must(t, k.cover(t.Context(), lost.undelivered()))
	for i, want := range []int64{6, 6 + 5, 6 + 5} {
		k.closeAbandoned(k.toppedUp(), crash.Add(time.Duration(i)*customer.AbandonAfter))
		k.late.commitQueued(t.Context())
		f.expectLimit("acme", "credit", 0, want)
		if _, err := k.checkpointsOf(t.Context(), []wallet{{"acme", "credit"}}); (err != nil) != (i == 0) {
			t.Errorf("a reset must wait only for the open estimate, but gets %v after %d minutes", err, i)
		}
	}
	expectWarning(t, doubtWarnings(k.toppedUp(), crash), "balances of acme may be wrong")
	expectWarning(t, doubtsOf(f.directory.Customer("acme"), crash), "the credit balance may be wrong")

	lost.settle(lateCost(12))
	lost.update(nil, crash.Add(time.Second))
	must(t, k.cover(t.Context(), lost.undelivered()))
	f.expectLimit("acme", "credit", 0, 6+12)
	if left := doubtWarnings(k.toppedUp(), crash); left != nil {
		t.Errorf("the gateway has returned with its report, but the status says %q", left)
	}
}

func TestRefundDuringADowngradeIsNotCredit(t *testing.T) {
	f := withPrepaid(t)
	late := f.recorder.late
	late.settle(lateCost(7))
	late.report(t.Context())
	late.settle(lateCost(-2))
	for range 2 {
		late.report(t.Context())
		f.expectLimit("acme", "credit", 0, 6+5)
	}
}

func TestOnlyARunningGatewayTakesOverReports(t *testing.T) {
	late := withPrepaid(t).recorder.late
	stopping, stop := context.WithCancel(t.Context())
	defer stop()
	late.process.Stopping = stopping
	for _, id := range []string{"running", "stopping"} {
		report := lateReport{LateTally: customer.LateTally{ID: id, Updated: time.Unix(1, 0)}}
		took, _ := late.takeOver(t.Context(), []lateReport{report})
		if queued := late.tallies.undelivered(); took != (id == "running") || len(queued) != 1 {
			t.Errorf("a %s gateway answers %v, and has queued %v", id, took, queued)
		}
		stop()
	}
}

func TestRepeatedOfferWakesNobody(t *testing.T) {
	tallies := newLateTallies()
	report := lateReport{LateTally: customer.LateTally{ID: "a", Updated: time.Unix(1, 0)}}
	if first, second := tallies.adopt(report), tallies.adopt(report); !first || second {
		t.Errorf("the first offer is news: %v, and the second: %v", first, second)
	}
}
