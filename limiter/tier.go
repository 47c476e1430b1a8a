package limiter

import (
	"sync/atomic"
	"time"

	"weir/internal/base/mono"
)

// This file lets the keys of one limiter have different numbers. See Tiers in the package comment.

// Tier is a limit and a burst that replace a limiter's own for a request. The key keeps its one bucket, so what it has spent under
// another tier stays spent. A nil *Tier stands for the limiter's own numbers. It is safe for concurrent use.
type Tier struct {
	rate     Rate
	prepared atomic.Pointer[tierMeter] // the one that was used last
}

// maxShared is the most units that a fleet counts exactly.
const maxShared = 1 << 46

// NewTier returns the tier of a limiter with the spec s. It lowers numbers that the algorithm can't count to. A limit of 0 refuses
// every request that costs something.
func NewTier(s Spec, limit, burst int64) *Tier {
	if limit <= 0 {
		return new(Tier)
	}
	s.Rate.N = min(limit, maxShared)
	s.Rate.Burst = min(max(burst, 1), maxShared)
	switch s.Algorithm {
	case TokenBucket, LeakyBucket, Adaptive:
		for s.Rate.Burst > 1 && s.Rate.Validate() != nil {
			s.Rate.Burst /= 2
		}
	case SlidingWindow:
		s.Rate.N = min(s.Rate.N, maxWindowed)
		fallthrough
	default:
		s.Rate.Burst = s.Rate.N
	}
	return &Tier{rate: s.Rate}
}

// Rate returns the tier's numbers.
func (t *Tier) Rate() Rate { return t.rate }

// closed reports whether the limit is 0.
func (t *Tier) closed() bool { return t != nil && t.rate.N == 0 }

// closedDecision is what a limit of 0 says to n units.
func closedDecision(n int64) Decision {
	if n == 0 {
		return Decision{OK: true, Reset: Unknown}
	}
	return Decision{Retry: Never, Reset: Unknown}
}

// tierMeter is a limiter's meter with the numbers of a tier. A nil one stands for the limiter's own.
type tierMeter struct {
	meter meter
	rate  Rate  // of the tier, before scaling
	base  meter // the limiter's own, from which it was made
}

func (t *tierMeter) numbers() Rate {
	if t == nil {
		return Rate{}
	}
	return t.rate
}

// tierBytes is about what a key's place in shard.tiers takes.
const tierBytes = 32

// ScaleTiers multiplies the rate and the burst of every tier, from the next SetSpec on. It is for adaptive limits.
func (l *Limiter) ScaleTiers(rate, burst float64) { l.scale.Store(&[2]float64{rate, burst}) }

// BurstUnder returns the most that a key can have left under a tier at present.
func (l *Limiter) BurstUnder(t *Tier) int64 {
	if t == nil {
		return l.Spec().Rate.Burst
	}
	return l.scaled(t.rate).Burst
}

// scaled applies the factors of ScaleTiers, unless the result would be out of range.
func (l *Limiter) scaled(r Rate) Rate {
	f := l.scale.Load()
	if f == nil {
		return r
	}
	scaled := r.Scaled(f[0])
	scaled.Burst = r.Scaled(f[1]).Burst
	if scaled.Validate() != nil {
		return r
	}
	return scaled
}

// derive returns base, a meter of l, with other numbers. Windows keep the length that base has.
func (l *Limiter) derive(base meter, r Rate) *tierMeter {
	t := &tierMeter{rate: r, base: base}
	r = l.scaled(r)
	switch m := base.(type) {
	case *gcra:
		g := newGCRA(r)
		g.wait, g.smooth = m.wait, m.smooth
		t.meter = g
	case *sliding:
		w := *m
		w.limit = r.N
		t.meter = &w
	case *windows:
		t.meter = &windows{limit: r.N, periods: m.periods}
	case seats:
		t.meter = seats{limit: r.N}
	case *shares:
		spec := m.spec
		if m.kind != kindBucket {
			r.Per = spec.Rate.Per
		}
		spec.Rate = r
		shared := newShares(spec, l.epoch, m.fleet, m.id)
		shared.tier = t.rate
		t.meter = shared
	}
	return t
}

// prepareLocked returns the meter of a tier. It allocates only when the shard's own meter has changed.
func (s *shard) prepareLocked(t *Tier) *tierMeter {
	if t == nil {
		return nil
	}
	m := t.prepared.Load()
	if m == nil || m.base != s.meter {
		m = s.owner.derive(s.meter, t.rate)
		t.prepared.Store(m)
	}
	return m
}

// tierOf returns the tier under which e's bucket is kept.
func (s *shard) tierOf(e *entry) *tierMeter {
	if len(s.tiers) == 0 {
		return nil
	}
	return s.tiers[e]
}

func (s *shard) meterUnder(t *tierMeter) meter {
	if t == nil {
		return s.meter
	}
	return t.meter
}

// meterOf returns the meter that e's bucket is kept by. e may be nil.
func (s *shard) meterOf(e *entry) meter { return s.meterUnder(s.tierOf(e)) }

// setTierLocked notes e's tier. It does not convert the bucket.
func (s *shard) setTierLocked(e *entry, t *tierMeter) {
	before := len(s.tiers)
	switch {
	case t == nil:
		delete(s.tiers, e)
	case s.tiers == nil:
		s.tiers = map[*entry]*tierMeter{e: t}
	default:
		s.tiers[e] = t
	}
	if grown := int64(len(s.tiers)-before) * tierBytes; grown != 0 {
		s.bytes += grown
		s.budget.give(-grown)
	}
}

// enterTierLocked puts k under a tier, and returns its entry if it has one. If the key owes too much for that, the bucket stays as it
// is, and wait says for how long.
func (s *shard) enterTierLocked(k Key, h uint64, t *tierMeter, now mono.Time) (e *entry, wait time.Duration) {
	e = s.findLocked(k, h)
	if e == nil && (t != nil || !s.idle(&s.unknown, now)) { // With room, the overflow bucket must not decide.
		e = s.enterLocked(k, h, now)
	}
	if e == nil || s.tierOf(e).numbers() == t.numbers() {
		return e, 0
	}
	return e, s.moveLocked(e, t, now)
}

// moveLocked converts e's bucket to another tier, or returns for how long it owes too much for that.
func (s *shard) moveLocked(e *entry, t *tierMeter, now mono.Time) (wait time.Duration) {
	from, to := s.meterOf(e), s.meterUnder(t)
	if wait = s.overhang(&e.bucket, from, to, now); wait > 0 {
		if m, ok := from.(*shares); ok && m.n > 1 && e.last != hot {
			s.heatLocked(m, e, now) // the other nodes must hear of the debt
		}
		return wait
	}
	if c := s.cell(&e.bucket); c != nil {
		c.convert(to.(*shares), now)
	} else {
		rebase(&e.bucket, from, to, now)
	}
	s.setTierLocked(e, t)
	return 0
}

// bucketNumbers returns the size of a token or leaky bucket and its refill a second. Both are 0 for other algorithms.
func bucketNumbers(m meter) (size, refill float64) {
	switch m := m.(type) {
	case *gcra:
		return float64(m.rate.Burst), float64(m.rate.N) / sec(m.rate.Per)
	case *shares:
		if m.kind == kindBucket {
			return m.size, m.refill
		}
	}
	return 0, 0
}

// overhang returns how long b must go on refilling by from until a slower bucket can hold its debt.
func (s *shard) overhang(b *bucket, from, to meter, now mono.Time) time.Duration {
	fromSize, fromRefill := bucketNumbers(from)
	size, refill := bucketNumbers(to)
	if refill >= fromRefill {
		return 0
	}
	var owed float64
	if c := s.cell(b); c != nil {
		owed = fromSize - c.left(now)
	} else if m, ok := from.(*shares); ok {
		owed = m.owed(&s.rings, b, now)
	} else {
		at, tat := from.(*gcra).at(b, now)
		owed = sec(time.Duration(tat.ns-int64(at))) * fromRefill
	}
	return roundUp(min(max(0, owed-size)/fromRefill, longestDebt))
}

// overhung is the decision for n units of a bucket whose overhang lasts for wait.
func overhung(to meter, n int64, wait time.Duration) Decision {
	size, refill := bucketNumbers(to)
	after := func(units float64) time.Duration { return wait + roundUp(min(units/refill, longestDebt)) }
	d := Decision{OK: n == 0, Reset: after(size)}
	if float64(n) > size {
		d.Retry = Never
	} else if n > 0 {
		d.Retry = after(float64(n))
	}
	return d
}

// rebase makes a cold bucket owe as many units by one meter as it did by another. Windows count in units, so they need nothing.
func rebase(b *bucket, from, to meter, now mono.Time) {
	if m, ok := from.(*shares); ok {
		from, to = m.cold, to.(*shares).cold
	}
	old, ok := from.(*gcra)
	if !ok {
		return
	}
	g := to.(*gcra)
	at, tat := old.at(b, now)
	start := span{ns: int64(at)}
	tat = g.add(start, g.carry(old, old.sub(tat, start)))
	*b = bucket{last: at, x: tat.ns, y: tat.frac}
}

// peekOtherLocked is peekLocked for a tier that the bucket is not kept under. e may be nil.
func (s *shard) peekOtherLocked(e *entry, to meter, n int64, now mono.Time) Decision {
	b, from := bucket{}, s.meterOf(e)
	if e != nil {
		b = e.bucket
	} else {
		b = *s.bucketOfNewKeyLocked(now)
	}
	if wait := s.overhang(&b, from, to, now); wait > 0 {
		return overhung(to, n, wait)
	}
	if c := s.cell(&b); c != nil {
		return c.peekAs(to.(*shares), n, now)
	}
	rebase(&b, from, to, now)
	return to.decide(&s.rings, &b, n, now)
}

// peekAs is the decision for n units if c had the numbers of m. It goes by what the whole fleet has left.
func (c *cell) peekAs(m *shares, n int64, now mono.Time) Decision {
	c.advance(now)
	f, left := float64(n), c.left(now)+m.size-c.of.size
	d := Decision{OK: n == 0 || f <= left+grain}
	if d.OK {
		left -= f
	}
	d.Left = max(0, int64(left+grain))
	d.Reset = c.reset(left-m.size+c.of.size, now)
	if m.kind == kindBucket {
		d.Reset = roundUp(max(0, m.size-left) * m.unit)
	}
	switch {
	case d.OK:
	case f > m.size:
		d.Retry = Never
	case m.kind == kindBucket:
		d.Retry = roundUp((f - left) * m.unit)
	default:
		d.Retry = d.Reset
	}
	return d
}

// tierMark turns a limit's share into the one under which frames and states carry the numbers of a tier. A version without tiers
// knows no such limit, and skips them.
const tierMark = 0x9e3779b97f4a7c15

// heardTier returns the meter for numbers that a peer has sent. It is false if they are out of range.
func (s *shard) heardTier(r Rate) (t *tierMeter, ok bool) {
	if r == (Rate{}) {
		return nil, true
	}
	if s.heard.numbers() != r || s.heard.base != s.meter {
		spec := s.common.spec
		spec.Rate = r
		if spec.Validate() != nil || r.N > maxShared || r.Burst > maxShared {
			return nil, false
		}
		s.heard = s.owner.derive(s.meter, r)
	}
	return s.heard, true
}

// heardCellLocked returns the cell of a key that a peer keeps under the tier t, or nil if there is no room. A key that was cold gets
// that tier.
func (s *shard) heardCellLocked(k Key, t *tierMeter, now mono.Time) (*entry, *cell) {
	h := mix(k)
	e := s.findLocked(k, h)
	if e == nil {
		if e = s.enterLocked(k, h, now); e == nil {
			return nil, nil
		}
	}
	if e.last != hot && s.tierOf(e).numbers() != t.numbers() {
		s.moveLocked(e, t, now)
	}
	if c := s.cell(&e.bucket); c != nil {
		return e, c
	}
	return e, s.heatLocked(s.meterOf(e).(*shares), e, now)
}

// reconcileLocked handles a peer's record under another tier than the key has here. A peer that has just granted units knows the
// key's tier, so this node follows it. Otherwise the record's level is restated for this node's size.
func (s *shard) reconcileLocked(e *entry, q *peerLine, r *record, t *tierMeter, now mono.Time) {
	c, theirs := s.cell(&e.bucket), s.meterUnder(t).(*shares)
	granted := float64(r.count)/256 > q.own || r.life != q.life && r.count > 0
	if granted && s.moveLocked(e, t, now) == 0 {
		return
	}
	level := c.of.size - (1-float64(r.level)/8192)*theirs.size
	r.level = int16(max(-levelRange, min(levelRange, level/c.of.size*8192)))
	r.age &^= calmBit
}
