package credit

import (
	"crypto/rand"
	"maps"
	"slices"
	"sync"
	"time"

	"weir/internal/customer"
)

const (
	renewTallyEvery = customer.AbandonAfter / 3 // This keeps an open tally from looking abandoned.
	reuseTallyFor   = time.Hour                 // Otherwise each late request could get a tally of its own.
)

// lateReport is a version of a tally on its way to the control store.
type lateReport struct {
	Customer string    `json:"customer"`
	Policy   string    `json:"policy"`
	Until    time.Time `json:"until,omitzero"`
	customer.LateTally

	fromPeer bool // It is not offered to the other gateways again, or it could circulate without end.
}

// lateTallies adds up this gateway's late costs, and queues the reports that the store lacks. It is safe for concurrent use.
type lateTallies struct {
	mu      sync.Mutex
	settled []customer.LateCost              // These came after the last update.
	own     map[customer.LateCost]lateReport // The keys have no Units.
	queued  map[string]lateReport            // The keys are IDs.
}

func newLateTallies() *lateTallies {
	return &lateTallies{own: map[customer.LateCost]lateReport{}, queued: map[string]lateReport{}}
}

func (l *lateTallies) settle(cost customer.LateCost) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.settled = append(l.settled, cost)
}

// update queues a report of each tally that has changed or must be renewed. running has the estimates of the late requests.
func (l *lateTallies) update(running []customer.LateCost, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	estimated := l.sumLocked(running)
	costs, refunds := splitRefunds(l.settled)
	settled := l.sumLocked(costs)
	refunded := l.sumLocked(refunds)
	l.settled = nil
	for key, r := range l.own {
		age := now.Sub(r.Updated)
		open, isRunning := estimated[key]
		hasChanged := settled[key] > 0 || refunded[key] > 0 || open != r.Open || isRunning != r.Running
		switch {
		case hasChanged, isRunning && age >= renewTallyEvery:
			r.Settled += settled[key]
			r.Refunded += refunded[key]
			r.Open = open
			r.Running = isRunning
			r.Updated = laterThan(r.Updated, now)
			l.own[key] = r
			l.queued[r.ID] = r
		case age >= reuseTallyFor:
			delete(l.own, key)
		}
	}
}

// splitRefunds separates the refunds from the costs, and makes their units positive.
func splitRefunds(all []customer.LateCost) (costs, refunds []customer.LateCost) {
	for _, cost := range all {
		if cost.Units >= 0 {
			costs = append(costs, cost)
		} else {
			cost.Units = -cost.Units
			refunds = append(refunds, cost)
		}
	}
	return costs, refunds
}

// laterThan returns now, unless the clock has been set back.
func laterThan(previous, now time.Time) time.Time {
	return slices.MaxFunc([]time.Time{previous.Add(time.Millisecond), now.UTC()}, time.Time.Compare)
}

// sumLocked adds up costs by tally, and creates the tallies that are new.
func (l *lateTallies) sumLocked(costs []customer.LateCost) map[customer.LateCost]int64 {
	sums := map[customer.LateCost]int64{}
	for _, cost := range costs {
		key := cost
		key.Units = 0
		sums[key] += min(cost.Units, customer.MaxLimit)
		if _, exists := l.own[key]; !exists {
			tally := customer.LateTally{ID: rand.Text(), Base: cost.Base}
			l.own[key] = lateReport{Customer: cost.Customer, Policy: cost.Policy, Until: cost.Until, LateTally: tally}
		}
	}
	return sums
}

// adopt queues reports that this process did not create. It keeps the newest version of each.
func (l *lateTallies) adopt(reports ...lateReport) (hasNews bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range reports {
		if r.Updated.After(l.queued[r.ID].Updated) {
			l.queued[r.ID] = r
			hasNews = true
		}
	}
	return hasNews
}

func (l *lateTallies) undelivered() []lateReport {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Collect(maps.Values(l.queued))
}

// delivered removes reports from the queue, unless it has a later version.
func (l *lateTallies) delivered(reports []lateReport) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range reports {
		if l.queued[r.ID].Updated.Equal(r.Updated) {
			delete(l.queued, r.ID)
		}
	}
}
