package policy

import (
	"cmp"
	"time"

	"weir/gateway/quota"
	"weir/internal/base/mono"
	"weir/internal/fleet/escrow"
	"weir/limiter"
)

// Older versions kept a quota per override and scope, and each gateway saved and reported its own part. This file takes in their
// files and reports. Both name a part by the same escrow.Source, so it counts once.

// maxTold bounds the overrides under which an older gateway is told of one key. It looks up only the one that applies.
const maxTold = 32

// compileFormers notes where older versions kept a count's variant.
func (s *Set) compileFormers(v *variant) {
	p := v.policy
	if p.Scope == "cluster" && !p.seats {
		_, v.formerShare = s.identify(v, "cluster", naming{byCondition: true})
	}
	switch {
	case p.Algorithm != "quota":
	case p.Scope == "strict":
		s.addFormer(v, p.ownScope(), !p.gossips(), v.counter.ID())
	default:
		s.addFormer(v, "cluster", false, v.counter.ID())
		s.addFormer(v, "local", true, s.tableOf(v, naming{}, hashedBySecret))
	}
	s.addFormersOf(v)
}

func (s *Set) addFormersOf(v *variant) {
	if v.formerShare != 0 {
		s.byFormerShare[v.formerShare] = v
	}
	s.formers = append(s.formers, v.formers...)
}

func (s *Set) addFormer(v *variant, scope string, local bool, table uint64) {
	id, share := s.identify(v, scope, naming{byCondition: true})
	g, calendar := s.registry, v.spec.Calendar
	take := func(gateway uint64, k limiter.Key, window, used int64) bool {
		now := g.time(mono.Now())
		_, end := calendar.Around(time.Unix(window, 0))
		until := escrow.Time(end.UnixNano())
		if used <= 0 || until <= now {
			return true
		}
		from := escrow.Source{Counter: share, Gateway: gateway, Local: local, Final: true}
		return g.Counts.Table(table, now).Import(from, escrow.Key(k), until, used, now)
	}
	v.formers = append(v.formers, quota.Former{Identity: id, Import: take})
}

// followMove gives a reading of an older version the bucket that its count has now, so that its forecast keeps its history.
func (s *Set) followMove(r *quota.Reading) {
	r.Was = quota.Bucket{}
	v := s.variantOf(r.Policy, cmp.Or(r.Variant, r.Identity), r.Identity)
	if v == nil || v.counter == nil {
		return
	}
	k := r.Hash
	for _, was := range v.counter.rehashed {
		for _, values := range splits(r.Key, len(v.policy.dims)) {
			if was.hasher.Sum(framed(values)) == r.Hash {
				k = v.policy.hash(values)
				v.recall(framed(values), k, mono.Now())
			}
		}
	}
	if b := s.bucketOf(v, k); b != r.Bucket && b.Node == r.Node && (r.Variant == 0 || k != r.Hash) {
		r.Was, r.Bucket = r.Bucket, b
	}
}

// HearOlder takes in what a gateway of an older version has spent.
func (s *Set) HearOlder(t limiter.Tally) {
	now := mono.Now()
	if v := s.byFormerShare[t.Share]; v != nil && t.Units > 0 && t.Window == v.limiter.Window(now) {
		from := escrow.Source{Counter: t.Share, Gateway: t.Node}
		v.counter.Import(from, escrow.Key(t.Key), v.limiter.Period(now).Until, t.Units, v.counter.Time(now))
	}
}

// OlderLimit returns the limiter of the count that older versions share under that number, or nil.
func (s *Set) OlderLimit(share uint64) *limiter.Limiter {
	if v := s.byFormerShare[share]; v != nil {
		return v.limiter
	}
	return nil
}

// OlderTally returns what this gateway has spent of a key, as older versions must hear it. It is false for an unknown share.
func (s *Set) OlderTally(share uint64, k limiter.Key) (limiter.Tally, bool) {
	v, now := s.byFormerShare[share], mono.Now()
	if v == nil {
		return limiter.Tally{}, false
	}
	return limiter.Tally{Share: share, Key: k, Units: v.limiter.Spent(k, now), Window: v.limiter.Window(now)}, true
}

// OlderTallies returns OlderTally for all keys that had a request here lately.
func (s *Set) OlderTallies() (all []limiter.Tally) {
	now := mono.Now()
	for _, c := range s.counters {
		first := c.variants[0]
		if first.formerShare == 0 {
			continue
		}
		window := first.limiter.Window(now)
		c.EachOwn(first.limiter.Period(now), func(k escrow.Key, units int64) {
			if first.spec.Algorithm == limiter.SlidingWindow {
				units = 0 // they report only the sum of all that they hear of, so this would come back
			}
			for _, v := range c.variants[:min(len(c.variants), maxTold)] {
				all = append(all, limiter.Tally{Share: v.formerShare, Key: limiter.Key(k), Units: units, Window: window})
			}
		})
	}
	return all
}
