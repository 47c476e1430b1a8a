package policy

import (
	"cmp"
	"time"

	"weir/gateway/policy/quota"
	"weir/internal/base/mono"
	"weir/limiter"
	"weir/limiter/escrow"
)

// Older versions kept a quota per override and scope, and each gateway saved its own part. This file takes in their files.
// Every start names a part by the same escrow.Source, so it counts once.

// compileFormers notes where older versions kept a count's variant.
func (s *Set) compileFormers(v *variant) {
	p := v.policy
	switch {
	case p.Algorithm != "quota":
	case p.Scope == "strict":
		s.addFormer(v, p.ownScope(), !p.gossips(), v.counter.ID())
	default:
		s.addFormer(v, "cluster", false, v.counter.ID())
		s.addFormer(v, "local", true, s.tableOf(v, naming{}, hashedBySecret))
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
