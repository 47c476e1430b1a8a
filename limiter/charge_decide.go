package limiter

import "weir/internal/mono"

// This file takes a Charge from its plan to its outcome.

// decide takes the steps in order, beginning with first. It returns the step that refuses or must wait, or else -1.
func (c *Charge) decide(first int, now mono.Time) (stoppedAt int) {
	for i := first; i < len(c.steps); i++ {
		p, d := &c.steps[i], &c.decisions[i]

		// Use the response that the charge has waited for, or decide locally, or call the other nodes.
		if c.state == waiting && i == first {
			p.finish(now, d)
		} else if !c.try(i, now) {
			return c.ask(i, now)
		}

		// One refusal refunds all steps.
		if !d.OK && !p.soft {
			return c.refuse(i, now)
		}
		p.spent = d.OK && p.n > 0
		p.own, p.more = p.n, 0
		c.open = c.open || p.seats || p.estimate
	}
	c.commit(now)
	return -1
}

// try decides step i if that needs no other node.
func (c *Charge) try(i int, now mono.Time) (decided bool) {
	p, d := &c.steps[i], &c.decisions[i]
	if p.tier.closed() {
		*d = closedDecision(p.n)
		return true
	}
	p.tentative = p.owners() != nil && c.mayWaitAfter(i)
	return p.home.try(p, now, d)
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

// ask has step i wait for other nodes. It returns i, or a later step that has refused.
func (c *Charge) ask(i int, now mono.Time) (stoppedAt int) {
	p := &c.steps[i]
	if o := p.owners(); o != nil {
		// A flood must cause no messages about the keys that it has not exhausted.
		if j := c.findRefusalAfter(i, now); j >= 0 {
			return c.refuse(j, now)
		}
		p.call = o.ask(p, now)
	}
	return c.wait(i)
}

// findRefusalAfter decides and returns a step after i that is sure to reject. It returns -1 if there is none.
func (c *Charge) findRefusalAfter(i int, now mono.Time) int {
	for j := i + 1; j < len(c.steps); j++ {
		later := &c.steps[j]
		if !later.isSureToReject(now) || !c.steps[i].stands(now).OK {
			continue
		}
		c.decisions[j] = later.stands(now)
		if c.decisions[j].OK {
			continue // Units have come back just now.
		}
		if later.owners() == nil {
			later.limiter.Count(later.key, false, now)
		}
		return j
	}
	return -1
}

// wait stops at step i, and returns i. The units of the earlier steps are open meanwhile, so that they cause no final refusal of
// another request. At an owner they are tentative already.
func (c *Charge) wait(i int) int {
	c.state, c.refusedBy = waiting, i
	c.waited = true
	for j := range c.steps[:i] {
		p := &c.steps[j]
		if counted, ok := p.home.(*count); ok && p.spent {
			counted.table.Reopen(&p.hold, p.n)
		}
	}
	return i
}

// commit ends a charge that no step has refused.
func (c *Charge) commit(now mono.Time) {
	c.state = charged
	for i := range c.steps {
		p := &c.steps[i]
		if p.n > 0 {
			p.home.noteDecision(p, p.spent, now)
		}
		if p.tentative {
			p.ownedHold.Confirm(now)
		}
		if c.waited && !p.estimate && !p.seats {
			p.home.close(p, now)
		}
	}
}

// refuse ends a charge that step i has refused, and returns i. The other steps are refunded, and their decisions show their state
// with nothing spent.
func (c *Charge) refuse(i int, now mono.Time) int {
	c.state, c.refusedBy = refused, i
	c.steps[i].home.noteDecision(&c.steps[i], false, now)
	for j := range c.steps[:i] {
		c.steps[j].refund(true, now)
	}
	for j := range c.steps {
		if j == i {
			continue
		}
		p := &c.steps[j]
		c.decisions[j] = p.stands(now)
		if c.decisions[j].OK && j > i {
			p.limiter.waiters.wake(p.key) // This request may have been woken for a permit that it no longer needs.
		}
	}
	return i
}
