package limiter

import (
	"slices"
	"time"

	"weir/internal/base/mono"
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

// Strict makes the step that was added last reject with Soon if the other nodes don't respond in time.
func (c *Charge) Strict() { c.steps[len(c.steps)-1].strict = true }

// Under gives the step that was added last the numbers of a tier.
func (c *Charge) Under(t *Tier) { c.steps[len(c.steps)-1].tier = t }

func (c *Charge) plan(l *Limiter, k Key, n int64, soft bool) {
	checkUnits(n)
	if c.state != planned {
		panic("BUG: limiter: Add was called after Take")
	}
	c.steps = slices.Grow(c.steps, 1)[:len(c.steps)+1] // Reset has cleared the step.
	s := &c.steps[len(c.steps)-1]
	s.limiter, s.key, s.n, s.soft = l, k, n, soft
}

// Take charges all steps in order and returns -1. If a step rejects, it refunds the others and returns that step's index. A second
// call panics unless Again came between.
func (c *Charge) Take(now mono.Time) (refusedBy int) {
	if c.state != planned {
		panic("BUG: limiter: Take was called twice on one charge")
	}
	c.waited = false
	c.decisions = c.decisions[:0]
	for i := range c.steps {
		p := &c.steps[i]
		p.home, p.hash = p.limiter.homeOf(p.key)
		p.contested = false
		c.decisions = append(c.decisions, Decision{})
	}
	return c.decide(0, now)
}

// Waiting returns nil, unless the step that Take or Resume returned is waiting for other nodes. Then wait for the channel, as long
// as the request can, and call Resume. The earlier steps stay charged meanwhile. The calls of the later steps are already on
// their way, so all waits together take one round trip unless requests compete for the last units.
func (c *Charge) Waiting() <-chan struct{} {
	if c.state != waiting {
		return nil
	}
	return c.steps[c.refusedBy].answered()
}

// Resume continues a Take that is Waiting, with the same result. If the step's wait has not ended, this node decides by what it
// knows to be spent. See Strict for the exception.
func (c *Charge) Resume(now mono.Time) (refusedBy int) {
	switch c.state {
	case waiting:
		return c.decide(c.refusedBy, now)
	case refused:
		return c.refusedBy
	default:
		return -1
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
			p.home.noteRefund(p)
		}
		p.refund(true, now)
	}
	c.refuse(i, now)
}

// Again allows another Take after a rejection, and removes that rejection from the counters.
func (c *Charge) Again() {
	if c.state == refused {
		c.state = planned
		p := &c.steps[c.refusedBy]
		p.home.noteRetry(p)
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
		p.home.give(p, p.n-n, false, now)
	case n > p.n:
		p.home.charge(p, n-p.n, now)
	}
	p.home.close(p, now)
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
			p.refund(false, now)
			p.home.noteRefund(p)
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
			p.refund(false, now)
		} else {
			p.home.close(p, now)
		}
	}
}

// Reset empties c without refunding anything.
func (c *Charge) Reset() {
	clear(c.steps)
	*c = Charge{steps: c.steps[:0], decisions: c.decisions[:0]}
}
