package limiter

import (
	"cmp"
	"time"

	"weir/internal/base/mono"
)

// SlowRefill is the time to refill from which a limit must outlast a restart.
const SlowRefill = time.Hour

// Debt is what a key owes a token or leaky bucket. It does not change while the key is idle.
type Debt struct {
	Key    Key
	Tier   Rate    // zero: the key has the limiter's own numbers
	FullAt int64   // when the debt is paid, in Unix milliseconds
	Refill float64 // units a second by which the debt shrinks
	Size   float64 // the bucket's burst
	Shared bool    // it is the whole fleet's debt, and not only this node's part
}

// owed returns the units that are left of the debt at that time.
func (d Debt) owed(wall time.Time) float64 {
	return time.UnixMilli(d.FullAt).Sub(wall).Seconds() * d.Refill
}

func isSlow(m meter) bool {
	size, refill := bucketNumbers(m)
	return refill > 0 && size/refill > sec(SlowRefill-time.Millisecond) // allows for rounding
}

// slowAtOnce is how many keys are visited without releasing their shard's lock.
const slowAtOnce = 2048

// eachSlow visits the keys whose bucket takes SlowRefill or more to refill, with their shard locked. It calls unlocked in between.
func (l *Limiter) eachSlow(visit func(*shard, *entry), unlocked func()) {
	for i := range l.shards {
		for from, more := 0, true; more; from += slowAtOnce {
			more = l.shards[i].visitSlow(from, visit)
			unlocked()
		}
	}
}

func (s *shard) visitSlow(from int, visit func(*shard, *entry)) (more bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if isSlow(s.meter) {
		for slot := from; slot < min(from+slowAtOnce, s.used); slot++ {
			visit(s, s.at(slot))
		}
		return from+slowAtOnce < s.used
	}
	for e, t := range s.tiers {
		if isSlow(t.meter) && from == 0 {
			visit(s, e)
		}
	}
	return false
}

// ownBucket returns the meter of a bucket without a cell, or nil for other algorithms.
func ownBucket(m meter) *gcra {
	if shared, ok := m.(*shares); ok {
		m = shared.cold
	}
	g, _ := m.(*gcra)
	return g
}

// EachDebts lists what keys owe to buckets that take SlowRefill or more to refill. It leaves out the overflow bucket.
// visit gets short lists, without a lock. A list is valid during the call.
func (l *Limiter) EachDebts(now mono.Time, visit func([]Debt)) {
	owned := l.ownedBuckets()
	var debts []Debt
	flush := func() {
		if len(debts) > 0 {
			visit(debts)
			debts = debts[:0]
		}
	}
	cmp.Or(owned, l).eachSlow(func(s *shard, e *entry) {
		m := s.meterOf(e)
		d := Debt{Key: e.key, Tier: s.tierOf(e).numbers(), Shared: owned != nil}
		d.Size, d.Refill = bucketNumbers(m)
		fullAt := mono.Time(e.x)
		if c := s.cell(&e.bucket); c != nil {
			d.Shared = true
			fullAt = now.Add(roundUp(min((d.Size-c.left(now))/d.Refill, longestDebt)))
		} else {
			_, d.Refill = bucketNumbers(ownBucket(m))
		}
		if fullAt > now {
			d.FullAt = (l.epoch + int64(fullAt)) / int64(time.Millisecond)
			debts = append(debts, d)
		}
	}, flush)
}

// ShareDebts has the fleet told of the slow buckets that only this node knows, and reports whether there are any.
func (l *Limiter) ShareDebts(now mono.Time) (found bool) {
	if o := l.owned.Load(); o != nil {
		return o.shareDebts(now)
	}
	l.eachSlow(func(s *shard, e *entry) {
		if m, ok := s.meterOf(e).(*shares); ok && m.n > 1 && e.last != hot && !m.idle(&e.bucket, now) {
			found = true
			s.heatLocked(m, e, now)
		}
	}, func() {})
	return found
}

// RestoreDebt takes in a Debt of an earlier process, as of wall. Call it once for each, after the node has joined its fleet. As in
// SetSpec, the key owes as many units as before, but no more than a lower burst. It returns false if there is no room.
func (l *Limiter) RestoreDebt(d Debt, wall time.Time, now mono.Time) bool {
	owed := d.owed(wall)
	if l.count != nil || !(owed > 0) {
		return true
	}
	if o := l.owned.Load(); o != nil {
		o.restoreDebt(d.Key, d.Tier, owed, d.Size, d.Shared, now)
		return true
	}
	s, h := l.shard(d.Key)
	s.mu.Lock()
	defer s.mu.Unlock()
	if ownBucket(s.meter) == nil {
		return true
	}
	var tier *tierMeter
	if d.Tier != (Rate{}) && d.Tier.Validate() == nil {
		tier = l.derive(s.meter, d.Tier)
	}
	e := s.findLocked(d.Key, h)
	if e == nil {
		if e = s.enterLocked(d.Key, h, now); e == nil {
			return false
		}
		s.setTierLocked(e, tier)
	}
	size, _ := bucketNumbers(s.meterOf(e))
	s.oweLocked(e, min(owed, size+max(0, owed-d.Size)), d.Shared, now)
	return true
}

// oweLocked gives e a debt. The peers may have told this node of a shared one already, so that is not added.
func (s *shard) oweLocked(e *entry, owed float64, shared bool, now mono.Time) {
	c := s.cell(&e.bucket)
	if m, ok := s.meterOf(e).(*shares); ok && c == nil && (shared || !m.cool(&s.rings, &e.bucket, owed, now)) {
		c = s.heatLocked(m, e, now)
	}
	if c == nil {
		g := ownBucket(s.meterOf(e))
		_, refill := bucketNumbers(g)
		at, tat := g.at(&e.bucket, now)
		e.bucket = bucket{last: at, x: tat.ns + int64(roundUp(min(owed/refill, longestDebt)))}
		return
	}
	c.advance(now)
	if shared {
		c.setLevel(min(c.level, c.of.size-owed))
	} else {
		c.add(owed, now)
	}
	c.draw(now)
	c.call()
}
