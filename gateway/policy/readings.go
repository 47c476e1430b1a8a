package policy

import (
	"cmp"
	"context"
	"slices"

	"weir/gateway/policy/quota"
	"weir/internal/base/mono"
	"weir/internal/base/timeslice"
	"weir/limiter"
	"weir/limiter/strict"
)

func (s *Set) bucketOf(v *variant, k limiter.Key) quota.Bucket {
	b := quota.Bucket{Identity: v.count, Hash: k}
	if v.policy.Scope == "local" {
		b.Node = s.conf.Node.Name
	}
	return b
}

// withSpenders adds to the known buckets what requests have used since the last call.
func (s *Set) withSpenders(known []quota.Reading) []quota.Reading {
	fresh := s.registry.spenders.Drain()
	known = append(make([]quota.Reading, 0, len(known)+len(fresh)), known...)
	for i := range known {
		r := &known[i]
		s.followMove(r)
		if sp, ok := fresh[r.Bucket]; ok {
			r.Variant, r.Seen = sp.Variant, sp.Seen.Wall()
			r.Caller = sp.Caller
			delete(fresh, r.Bucket)
		}
	}
	for b, sp := range fresh {
		known = append(known, quota.Reading{Bucket: b, Policy: sp.Policy, Key: sp.Name, Variant: sp.Variant, Caller: sp.Caller,
			Noticed: sp.First.Wall(), Seen: sp.Seen.Wall(), Before: sp.Before, Total: sp.Before})
	}

	// Spenders have only a bucket's first request since the last call. Of the watched callers, the last one is known.
	index := make(map[quota.Bucket]*quota.Reading, len(known))
	for i := range known {
		index[known[i].Bucket] = &known[i]
	}
	for _, b := range s.registry.callers.Active() {
		if r := index[s.bucketOf(b.Variant, b.Key)]; r != nil && b.Seen.Wall().After(r.Seen) {
			r.Variant, r.Seen = b.Variant.share, b.Seen.Wall()
			r.Caller = b.Caller
		}
	}
	return known
}

// ReadQuotas reads the known buckets again, and those that requests have used since the last call. It omits buckets that this
// gateway does not count, those that their keys have left, and those whose limit is 0 or unlimited.
// It asks the store of strict policies until ctx ends or the store fails.
func (s *Set) ReadQuotas(ctx context.Context, known []quota.Reading) (readings []quota.Reading) {
	known = s.withSpenders(known)
	counted := known[:0]
	sightings := make([]sighting, 0, len(known))
	keys := resolver{set: s}
	var slicer timeslice.Slicer
	for _, r := range known {
		slicer.Yield()
		last := s.variantOf(r.Policy, r.Variant, r.Identity)
		if last == nil || last.policy.Algorithm != "quota" || s.bucketOf(last, r.Hash) != r.Bucket {
			continue
		}
		if v := keys.applying(last, r.Key, r.Hash, r.Caller); v.count == last.count && v.Limit > 0 {
			counted = append(counted, r)
			sightings = append(sightings, sighting{v: v, key: r.Hash, first: r.Noticed, last: r.Seen})
		}
	}
	readings = counted[:0]
	storeUp := s.store != nil
	for i, moved := range s.movedOn(sightings) {
		if moved {
			continue
		}
		slicer.Yield()
		r, v := counted[i], sightings[i].v
		p, now := v.policy, mono.Now()
		r.Policy, r.Limit, r.Period, r.Zone = p.Name, v.Limit, p.window, cmp.Or(p.Timezone, "UTC")
		r.Variant, r.Override = v.share, s.overrideText(v)
		if s.showsSecret(p, r.Key) {
			r.Key = s.renamed(p, &r)
		}
		r.Start, r.End = v.spec.Calendar.Around(now.Wall())
		if v.strict == nil {
			r.Own, r.Total = 0, v.Limit-v.peek(r.Hash, 0, now).Left // the total is exact, so it needs no parts
		} else if r.Unread = !storeUp || ctx.Err() != nil; !r.Unread {
			answers := []strict.Answer{{}}
			_, err := s.store.Peek(context.Background(), []strict.Ask{{Policy: v.strict, Key: r.Hash}}, answers)
			storeUp, r.Unread, r.Total = err == nil, err != nil, v.Limit-answers[0].Left
		}
		readings = append(readings, r)
	}
	s.registry.spenders.Remember(readings)
	return readings
}

// QuotaHashes returns the hashes that a key may have in quotas. A key is the values of a policy's dimensions, joined by colons.
func (s *Set) QuotaHashes(key string) (hashes []limiter.Key) {
	for _, p := range s.policies {
		for _, values := range p.readings(key) {
			if k := p.hash(values); p.Algorithm == "quota" && !slices.Contains(hashes, k) {
				hashes = append(hashes, k)
			}
		}
	}
	return hashes
}
