package limiter

import (
	"math"
	"time"

	"weir/internal/base/mono"
	"weir/limiter/keyowner"
)

// This file moves what keys have spent between their owners and the gossip, another table, or the disk.

// each visits the keys that owe units in the ledger.
func (o *owned) each(now mono.Time, visit func(keyowner.Key, keyowner.Terms)) {
	for part := range keyowner.LedgerParts {
		o.ledger.Each(part, now, visit)
	}
}

// takeFromTable continues a limit that had another name or another window length.
func (o *owned) takeFromTable(old *owned, now mono.Time) {
	lengthChanged := isWindow(o.terms) && (o.terms.Per != old.terms.Per || o.terms.Parts != old.terms.Parts)
	old.each(now, func(k keyowner.Key, terms keyowner.Terms) {
		bucket := old.ledger.Export(nil, k, now)
		if lengthChanged { // As in SetSpec, the usage counts as spent now.
			for i := range bucket {
				bucket[i].At = now
			}
		}
		if lengthChanged || terms == old.terms {
			terms = o.terms
		}
		o.table.Merge(k, terms, bucket, now)
	})
}

// gossiped is what the gossip knows of a key.
type gossiped struct {
	request keyowner.Request // Units is what this node has spent of a cold key.
	bucket  []keyowner.Spend // This is what the whole fleet has spent, if that is known.
}

// takeFromGossip tells the owners what the keys have spent so far.
func (o *owned) takeFromGossip(now mono.Time) {
	for i := range o.limiter.shards {
		for _, g := range o.drainGossip(&o.limiter.shards[i], now) {
			if r := &g.request; r.Units > 0 {
				o.table.Debit(r)
			} else if len(g.bucket) > 0 {
				o.table.Merge(r.Key, r.Terms, g.bucket, now)
			}
		}
	}
}

// drainGossip lists the keys of a shard that owe units. It clears the cold ones, because their units would count twice the next time.
func (o *owned) drainGossip(s *shard, now mono.Time) (list []gossiped) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for slot := range s.used {
		e := s.at(slot)
		m := s.meterOf(e).(*shares)
		if m.idle(&e.bucket, now) {
			continue
		}
		g := gossiped{request: keyowner.Request{Key: keyowner.Key(e.key), Terms: termsOf(m.spec), Now: now}}
		if c := s.cell(&e.bucket); c != nil {
			g.bucket = exportCell(c, now)
			list = append(list, g)
			continue
		}
		if m.n == 1 { // A lone node's bucket is the fleet's.
			g.bucket = exportBucket(nil, m.cold, &s.rings, &e.bucket, now)
		} else {
			g.request.Units = int64(math.Round(m.owed(&s.rings, &e.bucket, now)))
		}
		list = append(list, g)
		m.drop(&s.rings, &e.bucket)
		e.bucket = m.fresh()
	}
	return list
}

// exportCell returns what the fleet has spent of a hot key.
func exportCell(c *cell, now mono.Time) (bucket []keyowner.Spend) {
	c.advance(now)
	owed := c.of.size - c.left(now)
	if c.of.kind == kindBucket {
		return debtAsBucket(owed, c.of.refill, now)
	}
	rest := int64(math.Round(owed))
	if w, isSliding := c.of.whole.(*sliding); isSliding {
		for part := c.win.number - w.parts; part < c.win.number; part++ {
			if units := min(rest, int64(math.Round(c.win.part(part).total))); units > 0 {
				bucket = append(bucket, keyowner.Spend{At: w.begin(part + 1), Units: units})
				rest -= units
			}
		}
	}
	if rest > 0 {
		bucket = append(bucket, keyowner.Spend{At: now, Units: rest})
	}
	return bucket
}

// debtAsBucket returns the one charge after which a token bucket owes so many units now. refill is in units a second.
func debtAsBucket(owed, refill float64, now mono.Time) []keyowner.Spend {
	if owed < grain {
		return nil
	}
	units := math.Ceil(min(owed, refill*longestDebt, maxLimit))
	refilled := time.Duration(min(max(0, units-owed)/refill, longestDebt) * float64(time.Second))
	return []keyowner.Spend{{At: now.Add(-refilled), Units: int64(units)}}
}

// giveToGossip tells the gossip what the keys have spent.
func (o *owned) giveToGossip(now mono.Time) {
	l := o.limiter
	o.each(now, func(key keyowner.Key, terms keyowner.Terms) {
		k, tier := Key(key), &Tier{rate: rateOf(terms)}
		d := o.ledger.PeekUnder(tier, k, 0, now)
		if terms == o.terms || l.Spec().Algorithm == Adaptive { // The limiter would scale an adaptive tier again.
			tier = nil
		}
		s, h := l.shard(k)
		if !isWindow(terms) {
			lowerLevel(s, k, tier, sec(d.Reset)*float64(terms.Limit)/sec(terms.Per), now)
		} else if untold := s.peek(k, h, tier, 0, now).Left - d.Left; untold > 0 && o.table.Owns(key) {
			s.debit(k, h, tier, untold, false, now)
		}
	})

	// A cold key would keep its units from the other nodes.
	for i := range l.shards {
		l.shards[i].heat(now, func(owed float64, m *shares) bool { return m.n > 1 && owed > 0 })
	}
}

// lowerLevel gives a token bucket a debt that the whole fleet owes. Charging the units would count them twice at a gateway that
// has restored them from its disk.
func lowerLevel(s *shard, k Key, tier *Tier, owed float64, now mono.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e, _ := s.enterTierLocked(k, mix(k), s.prepareLocked(tier), now)
	if e == nil {
		if e = s.enterLocked(k, mix(k), now); e == nil {
			return
		}
	}
	s.oweLocked(e, owed-8*margin, true, now)

	// Peers adopt the level of a cell that is older than theirs, and a cell is reported only if its count has grown.
	if c := s.cell(&e.bucket); c != nil {
		c.born = min(c.born, now.Add(-time.Hour))
		c.add(margin, now) // The debt above leaves room for this at several nodes.
	}
}

func isWindow(t keyowner.Terms) bool {
	return t.Algorithm == uint8(FixedWindow) || t.Algorithm == uint8(SlidingWindow)
}

// Beyond so many debts, only those of this share of a burst are sent to all gateways. The others still go to their next owner.
const (
	mostSharedDebts = 20_000
	notableDebt     = 0.1
)

func (o *owned) shareDebts(now mono.Time) (found bool) {
	if o.ledger == nil {
		return false
	}
	wall := time.Unix(0, o.limiter.epoch+int64(now))
	shared := 0
	o.ledger.EachDebts(now, func(list []Debt) {
		for _, d := range list {
			if shared >= mostSharedDebts && d.owed(wall) < notableDebt*d.Size {
				continue
			}
			terms := o.terms
			if d.Tier != (Rate{}) {
				terms = withRate(terms, d.Tier)
			}
			o.table.Publish(keyowner.Key(d.Key), terms, now)
			shared++
		}
	})
	return shared > 0
}

func (o *owned) restoreDebt(k Key, tier Rate, owed, oldBurst float64, shared bool, now mono.Time) {
	terms := o.terms
	if isWindow(terms) {
		return
	}
	if tier.Validate() == nil {
		terms = withRate(terms, tier)
	}
	owed = min(owed, float64(terms.Burst)+max(0, owed-oldBurst))
	if shared {
		o.table.Merge(keyowner.Key(k), terms, debtAsBucket(owed, float64(terms.Limit)/sec(terms.Per), now), now)
	} else if units := int64(math.Round(min(owed, maxLimit))); units > 0 {
		o.table.Debit(&keyowner.Request{Key: keyowner.Key(k), Terms: terms, Units: units, Now: now})
	}
}
