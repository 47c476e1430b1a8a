package limiter

import (
	"time"

	"weir/internal/escrow"
	"weir/internal/keyowner"
	"weir/internal/mono"
)

// Charge is what one request spends at several limiters, all or nothing. Call Add for each step, then Take, then Refund or Settle.
// Reset keeps its memory for the next request. The zero value is empty. Not safe for concurrent use.
//
// No lock spans the chain: steps are charged in order, and refunded if a later one rejects. Meanwhile other requests see those
// units as spent, and one that queues behind them reduces the refund. So add the narrowest limit first: user, then tenant, then
// global.
//
// A step of a shared CountTable, or of a limiter whose keys have owners, may have to wait for other nodes. See Waiting.
type Charge struct {
	state     chargeState
	open      bool // some step holds seats or an estimate
	waited    bool
	refusedBy int // the step, if refused or waiting
	waiter    *escrow.Waiter
	asking    *keyowner.Waiter // It replaces waiter if the step waits for its key's owner.
	steps     []step
	decisions []Decision
}

type chargeState uint8

const (
	planned chargeState = iota
	waiting
	refused
	charged
	refunded
	settled
)

// Add plans to spend n ≥ 0 units of k at l, with no effect yet.
func (c *Charge) Add(l *Limiter, k Key, n int64) { c.plan(l, k, n, false) }

// AddSoft plans a step that never rejects. It is counted and reported like any other, and charged if it fits.
func (c *Charge) AddSoft(l *Limiter, k Key, n int64) { c.plan(l, k, n, true) }

// Estimate says that the cost of the step that was added last will be corrected. Until then, the requests that don't fit
// beside it are told to retry Soon.
func (c *Charge) Estimate() { c.steps[len(c.steps)-1].estimate = true }

// Under gives the step that was added last the numbers of a tier.
func (c *Charge) Under(t *Tier) { c.steps[len(c.steps)-1].tier = t }

func (c *Charge) plan(l *Limiter, k Key, n int64, soft bool) {
	checkUnits(n)
	if c.state != planned {
		panic("BUG: limiter: Add was called after Take")
	}
	c.steps = append(c.steps, step{})
	s := &c.steps[len(c.steps)-1]
	s.limiter, s.key, s.n, s.soft = l, k, n, soft
}

// Take charges all steps in order and returns -1. If a step rejects, it refunds the others and returns that step's index. A second
// call panics unless Again came between.
func (c *Charge) Take(now mono.Time) (refusedBy int) {
	if c.state != planned {
		panic("BUG: limiter: Take was called twice on one charge")
	}
	c.decisions = c.decisions[:0]
	return c.proceed(now)
}

// Waiting returns nil, unless the step that Take or Resume returned is waiting for other nodes. Then wait for the channel, as long
// as the request can, and call Resume. The earlier steps stay charged meanwhile.
func (c *Charge) Waiting() <-chan struct{} {
	if c.state != waiting {
		return nil
	}
	if c.asking != nil {
		return c.asking.Done
	}
	return c.waiter.Done
}

// Resume continues a Take that is Waiting, with the same result. If the step's wait has not ended, a count rejects with Soon, and
// a key with an owner gets this node's part of the burst.
func (c *Charge) Resume(now mono.Time) (refusedBy int) {
	switch c.state {
	case waiting:
	case refused:
		return c.refusedBy
	default:
		return -1
	}
	i := c.refusedBy
	p := &c.steps[i]
	if c.asking != nil {
		p.owned.finish(p, c.asking, now, &c.decisions[i])
	} else {
		p.limiter.count.finish(p, c.waiter, now, &c.decisions[i])
	}
	c.waiter, c.asking = nil, nil
	if !c.accept(i, now) {
		return i
	}
	return c.proceed(now)
}

// proceed takes the steps that have no decision yet.
func (c *Charge) proceed(now mono.Time) (refusedBy int) {
	for i := len(c.decisions); i < len(c.steps); i++ {
		c.decisions = append(c.decisions, Decision{})
		p := &c.steps[i]
		if p.findOwners() {
			p.tentative = c.mayWaitAfter(i)
			if !p.owned.try(p, now, &c.decisions[i]) {
				return c.askOwner(i, now)
			}
		} else if c.waiter = p.take(now, &c.decisions[i]); c.waiter != nil {
			c.wait(i)
			return i
		}
		if !c.accept(i, now) {
			return i
		}
	}
	for i := range c.steps {
		p := &c.steps[i]
		if p.n > 0 {
			p.decided(p.spent, now)
		}
		if p.tentative {
			p.ownedHold.Confirm(now)
		}
		if c.waited && !p.estimate && !p.seats {
			p.close(now)
		}
	}
	c.state = charged
	return -1
}

// mayWaitAfter reports whether a step after i may wait for other nodes, and then reject.
func (c *Charge) mayWaitAfter(i int) bool {
	for j := i + 1; j < len(c.steps); j++ {
		if p := &c.steps[j]; !p.soft && p.n > 0 && p.limiter.Shared() {
			return true
		}
	}
	return false
}

// askOwner has step i wait for its key's owner, and returns i. If a later step is sure to reject, it returns that step instead, so
// that a flood causes no messages about the keys that it has not exhausted.
func (c *Charge) askOwner(i int, now mono.Time) (refusedBy int) {
	p := &c.steps[i]
	for j := i + 1; j < len(c.steps); j++ {
		later := &c.steps[j]
		if !later.isSureToReject(now) || !p.stands(now).OK {
			continue
		}
		d := later.stands(now)
		if d.OK {
			continue // Units have come back just now.
		}
		c.decisions = append(c.decisions, make([]Decision, j-i)...)
		c.decisions[j] = d
		if later.owned == nil {
			later.limiter.Count(later.key, false, now)
		}
		c.accept(j, now)
		return j
	}
	c.asking = p.owned.ask(p, now)
	c.wait(i)
	return i
}

// wait stops at step i. The units of the earlier steps are open meanwhile, so that no other request is refused for good for them.
// At an owner they are tentative already.
func (c *Charge) wait(i int) {
	c.state, c.refusedBy = waiting, i
	c.waited = true
	for j := range c.steps[:i] {
		if p := &c.steps[j]; p.spent && p.limiter.count != nil && p.owned == nil {
			p.limiter.count.table.Reopen(&p.hold, p.n)
		}
	}
}

// accept follows the decision of step i. If that rejects the charge, it refunds the others and returns false.
func (c *Charge) accept(i int, now mono.Time) bool {
	p, d := &c.steps[i], &c.decisions[i]
	if !d.OK && !p.soft {
		p.decided(false, now)
		c.back(i, now)
		c.state, c.refusedBy = refused, i
		return false
	}
	p.spent = d.OK && p.n > 0
	p.own, p.more = p.n, 0
	c.open = c.open || p.seats || p.estimate
	return true
}

// back gives back what the steps before i spent, and asks all but i how they stand then: OK says whether they would take
// theirs, Left and Reset what they have with nothing spent.
func (c *Charge) back(i int, now mono.Time) {
	for j := range c.steps[:i] {
		c.steps[j].back(true, now)
	}
	for j := range c.steps {
		if j >= len(c.decisions) {
			c.decisions = append(c.decisions, Decision{})
		}
		if p := &c.steps[j]; j != i {
			d := p.stands(now)
			if d.OK && j > i {
				p.limiter.waiters.wake(p.key) // who was woken for seats and does not come to take them passes that on
			}
			c.decisions[j] = d
		}
	}
}

// Decline refunds a charge that was taken and records step i as having rejected it. It serves limits that are decided elsewhere.
func (c *Charge) Decline(i int, now mono.Time) {
	if c.state != charged {
		panic("BUG: limiter: Decline was called on a charge that was not taken")
	}
	for j := range c.steps {
		p := &c.steps[j]
		if p.spent {
			p.refunded()
		}
		p.back(true, now)
		if j == i {
			p.decided(false, now)
		}
	}
	c.back(i, now)
	c.state, c.refusedBy = refused, i
}

// Again allows another Take after a rejection, and removes that rejection from the counters.
func (c *Charge) Again() {
	if c.state == refused {
		c.state = planned
		c.steps[c.refusedBy].retried()
	}
}

// Len is the number of planned steps.
func (c *Charge) Len() int { return len(c.steps) }

// Decisions returns each step's decision after Take. After a rejection the other steps show their state with nothing spent. The
// slice is valid until Reset.
func (c *Charge) Decisions() []Decision {
	if c.state == planned {
		return nil
	}
	return c.decisions
}

// Wait returns how long after Take the request may proceed: the longest wait of any step that is not soft. Limiters with a shorter
// wait do not learn of the extra delay.
func (c *Charge) Wait() (longest time.Duration) {
	if c.state == charged {
		for i := range c.decisions {
			if !c.steps[i].soft {
				longest = max(longest, c.decisions[i].Wait)
			}
		}
	}
	return longest
}

// Step returns what step i planned, 0 ≤ i < Len.
func (c *Charge) Step(i int) (l *Limiter, k Key, n int64) {
	p := &c.steps[i]
	return p.limiter, p.key, p.n
}

// Correct sets the cost of step i to n ≥ 0 units. It refunds a surplus (see Refunds in the package comment), and charges a
// shortfall even beyond the limit. It works only between a successful Take and Refund or Settle. It ignores seats, and soft steps
// that did not fit.
func (c *Charge) Correct(i int, n int64, now mono.Time) {
	checkUnits(n)
	p := &c.steps[i]
	if c.state != charged || p.seats || p.tier.closed() || !p.spent && (p.soft && p.n > 0) {
		return
	}
	switch {
	case n < p.n:
		p.give(p.n-n, false, now)
	case n > p.n:
		p.charge(n-p.n, now)
	}
	p.close(now)
	p.n, p.spent = n, n > 0
}

// Keep makes the units of step i final, so that neither Correct nor Refund gives them back. It ignores seats.
func (c *Charge) Keep(i int) {
	if p := &c.steps[i]; c.state == charged && !p.seats {
		p.own, p.more = 0, 0
		p.spent = false
	}
}

// Refund undoes a successful Take, like Correct to 0, and updates the decisions. After Refund or Settle it does nothing.
func (c *Charge) Refund(now mono.Time) {
	if c.state != charged {
		return
	}
	c.state = refunded
	for i := range c.steps {
		if p := &c.steps[i]; p.spent {
			p.back(false, now)
			p.refunded()
		}
	}
	for i := range c.steps {
		p, d := &c.steps[i], &c.decisions[i]
		is := p.stands(now)
		d.Left, d.Reset = is.Left, is.Reset
	}
}

// Settle makes the charge final and releases its seats.
func (c *Charge) Settle(now mono.Time) {
	if c.state != charged {
		return
	}
	c.state = settled
	if !c.open {
		return // the steps have left the processor's cache by now
	}
	for i := range c.steps {
		if p := &c.steps[i]; p.seats {
			p.back(false, now)
		} else {
			p.close(now)
		}
	}
}

// Reset empties c without refunding anything.
func (c *Charge) Reset() {
	clear(c.steps)
	*c = Charge{steps: c.steps[:0], decisions: c.decisions[:0]}
}
