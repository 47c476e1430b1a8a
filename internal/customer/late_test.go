package customer

import (
	"strconv"
	"testing"
	"time"
)

func TestTalliesAreCoveredOnceInAnyOrder(t *testing.T) {
	first := LateTally{ID: "a", Updated: time.Unix(1, 0), Base: 100, Settled: 5, Open: 50}
	second := LateTally{ID: "a", Updated: time.Unix(2, 0), Base: 100, Settled: 12}
	other := LateTally{ID: "b", Updated: time.Unix(1, 0), Base: 100, Settled: 3}
	for _, order := range [][]LateTally{{first, second, other}, {second, other, first}, {other, first, first, second, other, second}} {
		p := Checkpoint{Number: 2, Spent: 20, Covered: 20}
		for _, tally := range order {
			p = p.Cover(tally)
		}
		if p.Covered != 35 || p.Spent != 35 || p.Abandoned(time.Unix(1000, 0), MaxLimit) != nil {
			t.Errorf("%+v gives %+v", order, p)
		}
	}
}

func TestEstimatesOfALostGateway(t *testing.T) {
	began := time.Unix(1, 0)
	p := Checkpoint{Number: 2, Spent: 70, Covered: 70}.Cover(LateTally{ID: "a", Updated: began, Base: 100, Settled: 5, Open: 50})
	if early := p.Abandoned(began.Add(AbandonAfter/2), MaxLimit); early != nil || p.Covered != 75 {
		t.Fatalf("while the request runs, %d units are covered and %v is abandoned", p.Covered, early)
	}
	p = p.Cover(p.Abandoned(began.Add(AbandonAfter), MaxLimit)[0])
	if p.Covered != 100 {
		t.Errorf("%d units are covered, want the whole higher limit", p.Covered)
	}
	p = p.Cover(LateTally{ID: "a", Updated: began.Add(time.Second), Base: 100, Settled: 12})
	if p.Covered != 82 || p.Spent != 82 {
		t.Errorf("after the gateway has returned, the checkpoint is %+v", p)
	}
}

func TestOnlyClosedTalliesAreForgotten(t *testing.T) {
	p := Checkpoint{}.Cover(LateTally{ID: "open", Updated: time.Unix(1, 0), Open: 1})
	for i := range 10 {
		p = p.Cover(LateTally{ID: strconv.Itoa(i), Updated: time.Unix(2, 0).Add(time.Duration(i) * keepTallies)})
	}
	if len(p.Late) != 3 || p.Late[0].ID != "open" {
		t.Errorf("the checkpoint has %+v", p.Late)
	}
}

func TestResetDoesNotReviveLateCosts(t *testing.T) {
	p := Checkpoint{Spent: 90, Covered: 90}.Cover(LateTally{ID: "a", Updated: time.Unix(1, 0), Base: 100, Settled: 50, Open: 9})
	p = p.Reset().Cover(LateTally{ID: "a", Updated: time.Unix(2, 0), Base: 100, Settled: 50, Open: 9})
	if p.Covered != 0 {
		t.Errorf("%d units of the old count are covered", p.Covered)
	}
}

func TestFrequentDowngradesDontPileUpTallies(t *testing.T) {
	p := Checkpoint{Number: 1}
	for minute := range 1000 {
		p = p.Including([]LateTally{{ID: strconv.Itoa(minute), Updated: time.Unix(int64(60*minute), 0)}})
	}
	if len(p.Late) != 121 {
		t.Errorf("the checkpoint has %d tallies, want those of the last two hours", len(p.Late))
	}
}

func TestTallyWithoutEstimatesIsAwaitedUntilItIsAbandoned(t *testing.T) {
	began := time.Unix(1, 0)
	p := Checkpoint{Number: 2}.Cover(LateTally{ID: "a", Updated: began, Base: 100, Running: true})
	if !p.AwaitsLateCosts() {
		t.Fatal("a running request is not awaited")
	}
	if p = p.Cover(p.Abandoned(began.Add(AbandonAfter), MaxLimit)[0]); p.AwaitsLateCosts() {
		t.Errorf("the tally of a lost gateway stays open: %+v", p.Late)
	}
}

func TestRefundsGoBackToWhatPaid(t *testing.T) {
	for name, c := range map[string]struct{ spent, covered, wantSpent, wantCovered int64 }{
		"the higher limit had room":   {40, 40, 37, 37},
		"top-ups paid in the past":    {50, 40, 47, 37},
		"the higher limit was full":   {100, 100, 97, 97},
		"top-ups paid for a part":     {101, 100, 98, 98},
		"top-ups paid for all":        {110, 100, 107, 100},
		"the count was reset by then": {0, 0, 0, 0},
	} {
		refund := LateTally{ID: "a", Updated: time.Unix(1, 0), Base: 100, Refunded: 3}
		renewed := refund
		renewed.Updated = time.Unix(2, 0)
		p := Checkpoint{Number: 2, Spent: c.spent, Covered: c.covered}.Cover(refund).Cover(renewed)
		if p.Spent != c.wantSpent || p.Covered != c.wantCovered {
			t.Errorf("%s: %d units are spent and %d covered, want %d and %d", name, p.Spent, p.Covered, c.wantSpent, c.wantCovered)
		}
	}
}

func TestRefundedLateCostChangesNothing(t *testing.T) {
	cost := LateTally{ID: "a", Updated: time.Unix(1, 0), Base: 100, Settled: 5}
	refund := LateTally{ID: "b", Updated: time.Unix(1, 0), Base: 100, Refunded: 5}
	both := LateTally{ID: "a", Updated: time.Unix(2, 0), Base: 100, Settled: 5, Refunded: 5}
	for _, covered := range []int64{40, 98, 100} {
		for _, order := range [][]LateTally{{both}, {cost, both}, {cost, refund}, {refund, cost}} {
			p := Checkpoint{Number: 2, Spent: covered, Covered: covered}
			for _, tally := range order {
				p = p.Cover(tally)
			}
			if p.Covered != covered || p.Spent != covered {
				t.Errorf("from %d, %+v gives %+v", covered, order, p)
			}
		}
	}
}

func TestLostEstimateCoversNoMoreThanWasCounted(t *testing.T) {
	began := time.Unix(1, 0)
	for spent, want := range map[int64]int64{290: 700, 302: 302, 700: 700, 750: 700} {
		p := Checkpoint{Number: 2, Spent: 300, Covered: 300}.Cover(LateTally{ID: "a", Updated: began, Base: 1000, Open: 400})
		if p = p.Cover(p.Abandoned(began.Add(AbandonAfter), spent)[0]); p.Covered != want {
			t.Errorf("at a count of %d, %d units are covered, want %d", spent, p.Covered, want)
		}
	}
}
