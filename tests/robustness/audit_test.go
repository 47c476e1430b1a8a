package robustness

import (
	"sync"
	"time"
)

// audit ends a run. It stops the load, asks each gateway, and spends every limit to its last unit, so that the invariants find
// any unit that was lost or counted twice.
func (f *fleet) audit() {
	defer f.history.begin(event{kind: began, text: "audit"})()
	f.load.stop()
	time.Sleep(newsTime + settleTime)
	askEach(f)
	deadline := time.Now().Add(timeout)
	var wg sync.WaitGroup
	for _, t := range f.load.tenants {
		for _, p := range f.plan {
			exhaust := f.spendAll
			if p.seats {
				exhaust = f.fillSeats
			}
			wg.Go(func() {
				if last, ok := exhaust(t, p, deadline); !ok {
					f.t.Errorf("%v\n\tand no final answer came within %v", last, timeout)
				}
			})
		}
	}
	wg.Wait()
	f.auditInvoices()
}

// spendAll spends ever smaller amounts until each gateway has refused a single unit. Otherwise it returns the last call.
func (f *fleet) spendAll(t *tenant, p policy, deadline time.Time) (last call, ok bool) {
	cost := p.limitOf(t.name)
	for turn, refusals := 0, 0; refusals < len(f.members); turn++ {
		if time.Now().After(deadline) {
			return last, false
		}
		last = f.load.send(f.members[turn%len(f.members)], t, order{policy: p.name, cost: cost, used: cost})
		switch {
		case last.outcome == refused && cost == 1:
			refusals++
		case last.outcome == refused:
			cost /= 2
		case last.outcome != granted:
			time.Sleep(200 * time.Millisecond)
		}
	}
	return last, true
}

// fillSeats sends one request more than there are seats, all at once, until the upstream has had every seat's request together.
func (f *fleet) fillSeats(t *tenant, p policy, deadline time.Time) (last call, ok bool) {
	for time.Now().Before(deadline) {
		calls := make([]call, p.limitOf(t.name)+1)
		var wg sync.WaitGroup
		for i := range calls {
			wg.Go(func() {
				calls[i] = f.load.send(f.members[i%len(f.members)], t, order{policy: p.name, cost: 1, used: 1, hold: 500 * time.Millisecond})
			})
		}
		wg.Wait()
		seats := 0
		for _, c := range calls {
			if c.outcome == granted {
				seats++
			} else {
				last = c
			}
		}
		if seats >= len(calls)-1 {
			return last, true
		}
		time.Sleep(200 * time.Millisecond)
	}
	return last, false
}
