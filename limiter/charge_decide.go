package limiter

import "weir/internal/base/mono"

// This file takes a Charge from its plan to its outcome.

// decide takes the steps in order, beginning with first. It returns the step that refuses or must wait, or else -1.
func (c *Charge) decide(first int, now mono.Time) (stoppedAt int) {
	for i := first; i < len(c.steps); i++ {
		p, d := &c.steps[i], &c.decisions[i]

		// Use the response to the step's call. One that was sent ahead gets its own wait, which has usually ended already.
		isDecided := false
		if c.waited && p.answered() != nil {
			if i > first {
				return c.wait(i)
			}
			isDecided = p.prepared == nil && c.receive(i, now)
		}

		// Otherwise decide locally, or call the other nodes for all remaining steps together.
		if p.tier.closed() {
			*d = closedDecision(p.n)
		} else if !isDecided {
			p.tentative = p.owners() != nil && c.mayWaitAfter(i)
			if !p.home.try(p, now, d) {
				return c.ask(i, now)
			}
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

// receive decides step i by its call. It returns false if other requests hold the key's last units tentatively. The charge then
// goes on in order, and waits for their outcome. A timeout refuses it, because its own key is known to be full.
func (c *Charge) receive(i int, now mono.Time) (decided bool) {
	if c.steps[i].finish(now, &c.decisions[i]) {
		return true
	}
	c.cancelCallsAfter(i, now)
	c.steps[i].contested = true
	return false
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
	o := p.owners()
	if o == nil { // A count has begun its round in try.
		c.askAhead(i, now)
		return c.wait(i)
	}

	// A flood must cause no messages about the keys that it has not exhausted.
	if j := c.findRefusalAfter(i, now); j >= 0 {
		return c.refuse(j, now)
	}

	// The owner may hold back a call that isn't eager, so the request must hold no later units meanwhile.
	p.eager = !p.contested && c.lastShared() > i && o.hasOwner(p.key)
	if p.eager {
		c.askAhead(i, now)
	} else {
		c.cancelCallsAfter(i, now)
	}
	p.call = o.ask(p, now)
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
	if c.waited {
		c.endAhead(now)
	}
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
	if c.waited {
		c.endAhead(now)
	}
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
