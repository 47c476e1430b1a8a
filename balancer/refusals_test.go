package balancer

import (
	"testing"
	"time"
)

func TestQuickRefusalsWinNoTraffic(t *testing.T) {
	const requests, slowSteps = 3000, 30
	for name, c := range map[string]struct {
		quickRefusesUntil, slowRefuseUntil int
		wantMore                           bool
	}{
		"the quick endpoint refuses": {quickRefusesUntil: requests},
		"it has recovered":           {quickRefusesUntil: 200, wantMore: true},
		"all endpoints refuse":       {quickRefusesUntil: requests, slowRefuseUntil: requests, wantMore: true},
	} {
		for _, balance := range []Balance{P2C, LeastRequests, RingHash} {
			p := newPool(t, Config{Endpoints: hosts(3), Balance: balance, Passive: testPassive()}, Hooks{})
			var slow [slowSteps]Lease
			quick := 0
			for i := range requests {
				now := second(float64(i) / 100)
				respond := func(l *Lease, refuses bool, took time.Duration) {
					if refuses {
						l.Refused()
					}
					l.Report(Success, took, now)
					l.Done(now)
				}
				respond(&slow[i%slowSteps], i < c.slowRefuseUntil, 300*time.Millisecond)
				if l := lease(t, p, uint64(i), nil, now); l.Endpoint() == member(t, p, 0) {
					quick++
					respond(&l, i < c.quickRefusesUntil, time.Millisecond)
				} else {
					slow[i%slowSteps] = l
				}
			}
			if percent := 100 * quick / requests; percent < 26 || (percent > 42) != c.wantMore {
				t.Errorf("%s, balance %v: it gets %d %%, want more than its third: %v", name, balance, percent, c.wantMore)
			}
		}
	}
}

func TestQuickRefusalsMakeNoPeerLookSlow(t *testing.T) {
	p := newPool(t, Config{Endpoints: hosts(2)}, Hooks{})
	slow, quick := member(t, p, 0), member(t, p, 1)
	quick.answering.note(Success, second(1))
	for _, refuses := range []bool{true, false} {
		for range 20 {
			quick.refusals.note(refuses)
		}
		isOverdue, isBlamed := slow.isOverdue(second(0), second(1)), p.view.Load().wouldHaveAnswered(slow, time.Second)
		if isOverdue == refuses || isBlamed == refuses {
			t.Errorf("the peer refuses: %v; a wait of 1 s is overdue: %v, and blamed: %v", refuses, isOverdue, isBlamed)
		}
	}
}

func TestRefusalsSendNoTrafficToASlowPeer(t *testing.T) {
	p := newPool(t, Config{Endpoints: hosts(3), Balance: P2C}, Hooks{})
	took := map[*Endpoint]time.Duration{member(t, p, 0): time.Millisecond, member(t, p, 1): 20 * time.Millisecond, member(t, p, 2): 300 * time.Millisecond}
	const requests = 3000
	slow := 0
	for i := range requests {
		now := second(float64(i) / 100)
		l := lease(t, p, 0, nil, now)
		switch l.Endpoint() {
		case member(t, p, 0):
			l.Refused()
		case member(t, p, 2):
			slow++
		}
		l.Report(Success, took[l.Endpoint()], now)
		l.Done(now)
	}
	if percent := 100 * slow / requests; percent > 8 {
		t.Errorf("the slow endpoint gets %d %%, want at most 8", percent)
	}
}
