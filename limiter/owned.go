package limiter

import (
	"encoding/binary"
	"fmt"
	"sync"

	"weir/internal/base/mono"
	"weir/limiter/escrow"
	"weir/limiter/keyowner"
)

// owned connects a Limiter to the owners of its keys. Package keyowner has the protocol.
type owned struct {
	limiter *Limiter
	id      uint64
	table   *keyowner.Table
	terms   keyowner.Terms
	ledger  *ownerLedger // It is nil for a concurrency limit.

	released sync.Once
}

// UseOwners has the owner of each key decide, which makes a shared limit exact. With a nil node, the limiter goes back to its Fleet
// or its CountTable. What keys have spent is kept either way. Call it again after SetSpec and SetShare.
//
// The limiter must be a rate with Options.Fleet, or a concurrency limit of a CountTable. With waitsForLost, the seats of a node
// that does not answer stay in use.
func (l *Limiter) UseOwners(n *keyowner.Node, waitsForLost bool, now mono.Time) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	old := l.owned.Load()
	var o *owned
	if n != nil {
		var err error
		if o, err = openOwned(l, n, waitsForLost, now); err != nil {
			return fmt.Errorf("limiter %s: %w", l.name, err)
		}
	}
	switch {
	case l.count != nil:
	case old == nil && o != nil:
		o.takeFromGossip(now)
	case old != nil && o == nil:
		old.giveToGossip(now)
	case old != nil && old.id != o.id:
		o.takeFromTable(old, now)
	}
	l.owned.Store(o)
	if old != nil {
		old.release(now)
	}
	return nil
}

func openOwned(l *Limiter, n *keyowner.Node, waitsForLost bool, now mono.Time) (o *owned, err error) {
	spec := l.Spec()
	o = &owned{limiter: l, id: l.share.Load(), terms: termsOf(spec)}
	switch spec.Algorithm {
	case Concurrency:
		o.id = l.count.table.ID()
		o.terms.WaitsForLost = waitsForLost
	case FixedWindow, SlidingWindow: // While gateways disagree about a window's length, each length has its own buckets.
		length := binary.AppendVarint(binary.AppendVarint(nil, int64(spec.Rate.Per)), int64(spec.Parts))
		o.id ^= Hasher{}.Sum(length).Lo
	}
	// Open would convert all buckets under the node's lock, which the other limits need. This locks one shard at a time.
	if old := l.owned.Load(); old != nil && old.id == o.id && old.ledger != nil {
		if err := old.ledger.SetSpec(specOf(o.terms), now); err != nil {
			return nil, err
		}
	}
	if o.table, err = n.Open(o.id, o.terms, waker{l.waiters}, now); err != nil {
		return nil, err
	}
	if o.ledger, _ = o.table.Ledger().(*ownerLedger); o.ledger != nil {
		o.ledger.SetMaxBytes(l.max.Load())
		o.ledger.SetReserve(l.reserve.Load())
		o.ledger.SetFloor(l.floor.Load())
	}
	return o, nil
}

// release ends the use of owners. Seats that are still in use move to the count.
func (o *owned) release(now mono.Time) {
	var adopt func(keyowner.Key, int64) func()
	if c := o.limiter.count; c != nil {
		adopt = func(k keyowner.Key, units int64) func() {
			hold := c.table.Debit(new(c.request(Key(k), nil, units, now)))
			return func() {
				c.table.Give(&hold, units, false)
				o.limiter.waiters.wake(Key(k))
			}
		}
	}
	o.released.Do(func() { o.table.Release(adopt, now) })
}

// waker is a keyowner.Waker.
type waker struct{ *waiters }

func (w waker) WakeOne(k keyowner.Key) bool { return w.wake(Key(k)) }
func (w waker) WakeAll()                    { w.wakeAll() }

// KeptByPeersSince reports whether other nodes have kept the limiter's keys since t. They then know better than a Debt of that time.
func (l *Limiter) KeptByPeersSince(t mono.Time) bool {
	o := l.owned.Load()
	return o != nil && o.table.PeersSince() < t
}

// AskOwner is PeekUnder at the key's owner. It returns nil if there is no other node to ask.
func (l *Limiter) AskOwner(t *Tier, k Key, n int64, now mono.Time) *keyowner.Waiter {
	o := l.owned.Load()
	if o == nil || t.closed() {
		return nil
	}
	r, ok := o.request(k, t, n, now)
	if !ok {
		return nil
	}
	r.Look = true
	return o.table.Ask(&r)
}

// buckets returns the local limiter that has this node's buckets. It is nil for a concurrency limit.
func (o *owned) buckets() *Limiter {
	if o.ledger == nil {
		return nil
	}
	return o.ledger.Limiter
}

func (o *owned) noteReset(k Key, now mono.Time) { o.table.NoteReset(keyowner.Key(k), now) }

// request describes n units of a key. It is false if the seats that the count still has leave no room for them.
func (o *owned) request(k Key, t *Tier, n int64, now mono.Time) (r keyowner.Request, ok bool) {
	r = keyowner.Request{Key: keyowner.Key(k), Terms: o.termsUnder(t), Units: n, Now: now}
	c := o.limiter.count
	if c == nil {
		return r, true
	}

	// Requests that began before the keys had owners hold their seats in the count.
	held := c.table.Peek(&escrow.Request{Key: escrow.Key(k), Limit: r.Terms.Limit}).Used
	r.Terms.Limit -= held
	r.Terms.Burst -= held
	return r, held == 0 || r.Terms.Limit >= max(1, n)
}

func (o *owned) termsUnder(t *Tier) keyowner.Terms {
	if t == nil {
		return o.terms
	}
	return withRate(o.terms, o.limiter.scaled(t.rate))
}

func (o *owned) peek(k Key, t *Tier, n int64, now mono.Time) Decision {
	r, ok := o.request(k, t, n, now)
	if !ok {
		return o.limiter.count.peek(k, t, n, now)
	}
	return Decision(o.table.Peek(&r))
}

func (o *owned) stands(k Key, t *Tier, n int64, now mono.Time) Decision {
	d := o.peek(k, t, n, now)
	if d.OK && n > 0 {
		rest := o.peek(k, t, 0, now)
		d.Left, d.Reset = rest.Left, rest.Reset
	}
	return d
}

// try decides a step if that needs no other node. Otherwise ask and finish follow.
func (o *owned) try(p *step, now mono.Time, d *Decision) (decided bool) {
	p.seats = o.terms.Permits
	r, ok := o.request(p.key, p.tier, p.n, now)
	if p.isPlaceholder() || !ok {
		*d = o.peek(p.key, p.tier, p.n, now)
		return true
	}
	r.Open, r.Tentative = p.estimate, p.tentative
	r.Strict = p.isStrict()
	decision, hold, decided := o.table.Try(&r)
	*d, p.ownedHold = Decision(decision), hold
	return decided
}

func (o *owned) ask(p *step, now mono.Time) *keyowner.Waiter {
	r, ok := o.request(p.key, p.tier, p.n, now)
	if !ok { // The count has gained seats since try.
		r.Terms = o.termsUnder(p.tier)
	}
	r.Open, r.Tentative = p.estimate, p.tentative
	r.Eager = p.eager
	r.Strict = p.isStrict()
	return o.table.Ask(&r)
}

// askAhead calls the key's owner before the step's turn, unless this node can decide the step then.
func (o *owned) askAhead(p *step, now mono.Time) {
	p.seats = o.terms.Permits
	r, ok := o.request(p.key, p.tier, p.n, now)
	if !ok || p.isPlaceholder() || !o.table.NeedsPeer(&r) || !o.hasOwner(p.key) {
		return
	}
	p.tentative = true
	p.eager = true
	p.call = o.ask(p, now)
}

func (o *owned) hasOwner(k Key) bool { return o.table.HasOwner(keyowner.Key(k)) }

func (o *owned) isFlooded(p *step, now mono.Time) bool {
	r, ok := o.request(p.key, p.tier, p.n, now)
	return !ok || o.table.IsFlooded(&r)
}

func (o *owned) give(p *step, n int64, _ bool, now mono.Time) {
	r := keyowner.Request{Key: keyowner.Key(p.key), Terms: o.termsUnder(p.tier), Units: n, Now: now}
	o.table.Refund(&r, &p.ownedHold)
}

func (o *owned) charge(p *step, n int64, now mono.Time) {
	r := keyowner.Request{Key: keyowner.Key(p.key), Terms: o.termsUnder(p.tier), Units: n, Now: now}
	if hold := o.table.Debit(&r); !p.spent {
		p.ownedHold = hold
	}
}

func (o *owned) close(p *step, now mono.Time) { p.ownedHold.Close(now) }

// wake does nothing, because the owner tells the nodes whose requests queue.
func (o *owned) wake(*step) {}

func (o *owned) noteDecision(p *step, allowed bool, now mono.Time) {
	if p.n > 0 {
		o.limiter.Count(p.key, allowed, now)
	}
	o.limiter.localHomeOf(p.key).noteDecision(p, allowed, now)
}

func (o *owned) noteRefund(p *step) { o.limiter.localHomeOf(p.key).noteRefund(p) }

func (o *owned) noteRetry(p *step) {
	if c := o.limiter.count; c != nil {
		c.noteRetry(p)
		return
	}
	s, _ := o.limiter.shard(p.key)
	s.refused.Add(^uint64(0))
	s, h := o.buckets().shard(p.key)
	s.uncount(p.key, h)
}

func (o *owned) credit(k Key, n int64, now mono.Time) {
	if o.ledger != nil {
		o.table.Credit(&keyowner.Request{Key: keyowner.Key(k), Terms: o.terms, Units: n, Now: now})
	}
}
