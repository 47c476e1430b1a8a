package limiter

import (
	"weir/internal/escrow"
	"weir/internal/keyowner"
	"weir/internal/mono"
)

// step is one limiter's part of a Charge. Its methods go to the key's owner, to the limiter's count, or else to a shard.
type step struct {
	limiter   *Limiter
	tier      *Tier
	key       Key
	n         int64
	soft      bool // never refuses
	estimate  bool // n will be corrected
	spent     bool
	seats     bool
	tentative bool  // a later step may still undo the charge at the key's owner
	reserves  bool  // the shard has n as an estimate
	own       int64 // units of n under the spending or the hold; the rest was charged later
	more      int64 // as above, under later or laterHold
	later     spending
	spending

	hold, laterHold escrow.Hold

	owned     *owned // as of the last take
	ownedHold keyowner.Hold
}

// findOwners sets p.owned, and reports whether the key's owner decides the step.
func (p *step) findOwners() bool {
	p.owned = p.limiter.owned.Load()
	return p.owned != nil && !p.tier.closed()
}

// isSureToReject reports whether the step would reject, as far as that can be known without asking.
func (p *step) isSureToReject(now mono.Time) bool {
	if p.soft || p.n == 0 {
		return false
	}
	if p.findOwners() {
		return p.owned.isFlooded(p, now)
	}
	d := p.stands(now)
	return !d.OK && d.Retry != Soon && d.Retry != Unknown
}

// take spends the step's units and sets d, or returns the waiter of a count.
func (p *step) take(now mono.Time, d *Decision) *escrow.Waiter {
	if p.tier.closed() {
		*d = closedDecision(p.n)
		return nil
	}
	if c := p.limiter.count; c != nil {
		p.seats = p.limiter.spec.Load().Algorithm == Concurrency
		return c.take(p, now, d)
	}
	s, h := p.limiter.shard(p.key)
	s.take(p.key, h, p.tier, p.n, now, d, &p.spending)
	p.seats = s.seats
	if p.estimate && d.OK && p.n > 0 {
		p.reserves = true
		s.reserve(p.key, p.n)
	}
	return nil
}

// unreserve ends the step's estimate at its shard.
func (p *step) unreserve() {
	if p.reserves {
		p.reserves = false
		s, _ := p.limiter.shard(p.key)
		s.reserve(p.key, -p.n)
	}
}

// stands returns whether the step would pass, and what is left with nothing spent.
func (p *step) stands(now mono.Time) Decision {
	if p.tier.closed() {
		return closedDecision(p.n)
	}
	if o := p.limiter.owned.Load(); o != nil {
		return o.stands(p.key, p.tier, p.n, now)
	}
	if c := p.limiter.count; c != nil {
		return c.stands(p.key, p.tier, p.n, now)
	}
	s, h := p.limiter.shard(p.key)
	return s.stands(p.key, h, p.tier, p.n, now)
}

// back gives back all that the step has spent.
func (p *step) back(undo bool, now mono.Time) {
	if !p.spent {
		return
	}
	p.spent = false
	p.give(p.n, undo, now)
	switch l := p.limiter; {
	case !p.seats, p.owned != nil: // An owner tells the nodes whose requests wait.
	case l.count != nil && p.hold.Overflowed(escrow.Key(p.key)):
		l.waiters.wakeSharing(func(Key) bool { return true })
	case p.shared:
		own, _ := l.shard(p.key)
		l.waiters.wakeSharing(func(k Key) bool { other, _ := l.shard(k); return other == own })
	default:
		l.waiters.wake(p.key)
	}
}

// give gives n units of p back, those that were charged last first.
func (p *step) give(n int64, undo bool, now mono.Time) {
	if p.owned != nil {
		p.owned.give(p, n, now)
		return
	}
	if c := p.limiter.count; c != nil {
		c.give(p, n, undo)
		return
	}
	defer p.unreserve()
	s, h := p.limiter.shard(p.key)
	if m := min(n, p.more); m > 0 {
		s.give(p.key, h, m, &p.later, false, now)
		p.more -= m
		n -= m
	}
	if n = min(n, p.own); n > 0 {
		s.give(p.key, h, n, &p.spending, undo, now)
		p.own -= n
	}
}

// charge charges n units more.
func (p *step) charge(n int64, now mono.Time) {
	if p.owned != nil {
		p.owned.charge(p, n, now)
		return
	}
	if c := p.limiter.count; c != nil {
		c.charge(p, n, now)
		return
	}
	s, h := p.limiter.shard(p.key)
	sp := s.debit(p.key, h, p.tier, n, p.shared && p.spent, now)
	switch {
	case !p.spent:
		p.spending, p.own, p.more = sp, n, 0
	case p.more > 0 && sp.shared == p.later.shared && sp.gen == p.later.gen && sp.tier == p.later.tier:
		p.more += n // under the older mark, which gives back less
	default:
		p.later, p.more = sp, n
	}
}

// close says that the step's units are not expected back.
func (p *step) close(now mono.Time) {
	switch c := p.limiter.count; {
	case p.owned != nil:
		p.ownedHold.Close(now)
	case c != nil:
		c.table.Close(&p.hold)
	default:
		p.unreserve()
	}
}

// decided adds the step's final outcome to the limiter's Stats.
func (p *step) decided(allowed bool, now mono.Time) {
	if p.owned != nil && p.n > 0 {
		p.limiter.Count(p.key, allowed, now)
	}
	if c := p.limiter.count; c != nil {
		c.table.Decided(escrow.Key(p.key), allowed)
		return
	}
	s, _ := p.limiter.shard(p.key)
	s.count(allowed)
}

// refunded adds a refund to the limiter's Stats.
func (p *step) refunded() {
	if c := p.limiter.count; c != nil {
		c.table.Refunded(escrow.Key(p.key))
		return
	}
	s, _ := p.limiter.shard(p.key)
	s.refunded.Add(1)
}

// retried takes the step's rejection out of the counters.
func (p *step) retried() {
	if c := p.limiter.count; c != nil {
		c.table.Retried(escrow.Key(p.key))
		return
	}
	s, h := p.limiter.shard(p.key)
	s.refused.Add(^uint64(0))
	if p.owned != nil {
		s, h = p.owned.buckets().shard(p.key)
	}
	s.uncount(p.key, h)
}
