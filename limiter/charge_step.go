package limiter

import (
	"weir/internal/base/mono"
	"weir/limiter/escrow"
	"weir/limiter/keyowner"
)

// step is one limiter's part of a Charge.
type step struct {
	limiter   *Limiter
	home      home // place of the key, as of the last Take
	tier      *Tier
	key       Key
	hash      uint64 // of key, if its home is a shard
	n         int64
	soft      bool // never refuses
	estimate  bool // n will be corrected
	strict    bool // whether a late response refuses
	eager     bool // whether call has keyowner.Request.Eager
	contested bool // whether the key's owner has turned the step away
	expected  bool // whether the limiter's demand includes n
	spent     bool
	seats     bool
	tentative bool  // a later step may still undo the charge at the key's owner
	reserves  bool  // the shard has n as an estimate
	own       int64 // units of n under the spending or the hold; the rest was charged later
	more      int64 // as above, under later or laterHold
	later     spending
	spending

	hold, laterHold escrow.Hold
	ownedHold       keyowner.Hold

	prepared *escrow.Waiter   // round that was begun before the step's turn, or nil
	round    *escrow.Waiter   // pending call to a count's peers, or nil
	call     *keyowner.Waiter // pending call to the key's owner, or nil
}

// home is where a key lives: in a local shard, in a count, or at its owner.
type home interface {
	// try spends the step's units or refuses them, and sets d. It returns false if that needs other nodes.
	try(p *step, now mono.Time, d *Decision) (decided bool)
	// stands returns whether n units would pass, and what is left with nothing spent.
	stands(k Key, t *Tier, n int64, now mono.Time) Decision
	// give returns n units, beginning with those that were charged last. With undo, the request no longer counts as allowed.
	give(p *step, n int64, undo bool, now mono.Time)
	// charge spends n more units, even beyond the limit.
	charge(p *step, n int64, now mono.Time)
	// close makes the step's units final.
	close(p *step, now mono.Time)
	// wake signals the requests that queue for the permits that the step has returned.
	wake(p *step)

	// These update the limiter's Stats. noteRetry takes a rejection out of them.
	noteDecision(p *step, allowed bool, now mono.Time)
	noteRefund(p *step)
	noteRetry(p *step)
}

// homeOf returns where a key lives now, and its hash if that is a shard.
func (l *Limiter) homeOf(k Key) (home, uint64) {
	if o := l.owned.Load(); o != nil {
		return o, 0
	}
	if l.count != nil {
		return l.count, 0
	}
	s, hash := l.shard(k)
	return shardHome{s}, hash
}

// localHomeOf returns the home that a key has without owners. It keeps the Stats in any case.
func (l *Limiter) localHomeOf(k Key) home {
	if l.count != nil {
		return l.count
	}
	s, _ := l.shard(k)
	return shardHome{s}
}

// owners returns the step's home if the key's owner decides, or else nil.
func (p *step) owners() *owned {
	o, _ := p.home.(*owned)
	return o
}

// isSureToReject reports whether the step would reject, as far as that can be known without asking.
func (p *step) isSureToReject(now mono.Time) bool {
	if p.soft || p.n == 0 || p.call != nil { // A pending call may have won the last units.
		return false
	}
	if o := p.owners(); o != nil && !p.tier.closed() {
		return o.isFlooded(p, now)
	}
	d := p.stands(now)
	return !d.OK && d.Retry != Soon && d.Retry != Unknown
}

// answered returns the channel of the step's pending call, or nil if it has none.
func (p *step) answered() <-chan struct{} {
	switch {
	case p.call != nil:
		return p.call.Done
	case p.round != nil:
		return p.round.Done
	case p.prepared != nil:
		return p.prepared.Done
	}
	return nil
}

// finish ends the step's pending call, and sets d. It returns false if the key's owner wants to be asked again in order.
func (p *step) finish(now mono.Time, d *Decision) (decided bool) {
	if p.round != nil {
		p.limiter.count.finish(p, now, d)
		p.round = nil
		return true
	}
	decision, hold := p.call.Finish(now)
	*d, p.ownedHold = Decision(decision), hold
	p.call = nil
	return !p.eager || *d != Decision{Retry: Soon}
}

// isStrict reports whether the step is refused if its wait times out.
func (p *step) isStrict() bool { return p.strict || (p.contested && !p.soft) }

// isPlaceholder reports whether the step only keeps a place in the charge. It must not wait then.
func (p *step) isPlaceholder() bool { return p.n == 0 && (p.soft || p.seats) }

// stands returns whether the step would pass, and what is left with nothing spent.
func (p *step) stands(now mono.Time) Decision {
	if p.tier.closed() {
		return closedDecision(p.n)
	}
	h, _ := p.limiter.homeOf(p.key) // A reload may have moved the key since Take.
	return h.stands(p.key, p.tier, p.n, now)
}

// refund gives back all that the step has spent.
func (p *step) refund(undo bool, now mono.Time) {
	if !p.spent {
		return
	}
	p.spent = false
	p.home.give(p, p.n, undo, now)
	if p.seats {
		p.home.wake(p)
	}
}
