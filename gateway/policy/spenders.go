package policy

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"weir/gateway/quota"
	"weir/gateway/request"
	"weir/internal/credential"
	"weir/internal/mono"
	"weir/limiter"
	"weir/strict"
)

// spenders collects the names of the keys that use quotas, because limiters know only hashes. It keeps the fullest. A request
// takes the lock only if its key is new since the last drain and full enough.
type spenders struct {
	floor atomic.Uint64          // the least fullness that gets in
	seen  [1 << 13]atomic.Uint64 // tags of the buckets in all

	mu       sync.Mutex
	all      map[quota.Bucket]spender
	followed []quota.Reading // the last result of ReadQuotas
}

type spender struct {
	name     string
	policy   string
	caller   quota.Caller
	variant  uint64    // the share of the one that applied last
	at, seen mono.Time // of the first request, and of the first under that variant
	before   int64
	fullness uint64 // the bits of a float64, which sort like it
}

// noteSpender remembers who is behind a use of a quota.
func (s *Set) noteSpender(r *request.Request, u *use, d *limiter.Decision) {
	sp, tag := &s.registry.spenders, u.key.Hi^u.v.share
	seen := &sp.seen[tag%uint64(len(sp.seen))]
	if seen.Load() == tag || d.Left == notAsked {
		return
	}
	used := max(0, u.v.Limit-d.Left)
	fullness := math.Float64bits(float64(used) / float64(u.v.Limit))
	if fullness < sp.floor.Load() {
		return
	}
	sp.mu.Lock()
	defer sp.mu.Unlock()
	seen.Store(tag)
	b := s.bucketOf(u.v, u.key)
	if known, ok := sp.all[b]; ok {
		known.variant, known.seen = u.v.share, r.Start
		known.caller = keepCaller(r, known.caller)
		sp.all[b] = known
		return
	}
	if sp.all == nil {
		sp.all = map[quota.Bucket]spender{}
	}
	sp.all[b] = spender{name: s.spenderName(r, u.p), policy: u.p.Name, variant: u.v.share, caller: keepCaller(r, quota.Caller{}),
		at: r.Start, seen: r.Start, before: max(0, used-u.n), fullness: fullness}
	if len(sp.all) >= 2*quota.MaxFollowed {
		sp.halveLocked()
	}
}

func (sp *spenders) halveLocked() {
	levels := make([]uint64, 0, len(sp.all))
	for _, s := range sp.all {
		levels = append(levels, s.fullness)
	}
	slices.Sort(levels)
	median := levels[len(levels)/2]
	maps.DeleteFunc(sp.all, func(_ quota.Bucket, s spender) bool { return s.fullness < median })
	maps.DeleteFunc(sp.all, func(_ quota.Bucket, s spender) bool { return s.fullness == median && len(sp.all) > quota.MaxFollowed })
	sp.reopenLocked(median + 1)
}

func (sp *spenders) reopenLocked(floor uint64) {
	sp.floor.Store(floor)
	for i := range sp.seen {
		sp.seen[i].Store(0)
	}
}

func (sp *spenders) drain() (all map[quota.Bucket]spender) {
	sp.mu.Lock()
	defer sp.mu.Unlock()
	all, sp.all = sp.all, nil
	sp.reopenLocked(0)
	return all
}

// remember keeps the names of the followed quotas, so that an operator can ask by them.
func (sp *spenders) remember(readings []quota.Reading) {
	sp.mu.Lock()
	defer sp.mu.Unlock()
	sp.followed = slices.Clone(readings)
}

// named returns the followed quotas whose key is shown by that name.
func (sp *spenders) named(name string) (found []quota.Reading) {
	name = credential.Shorten(name)
	sp.mu.Lock()
	defer sp.mu.Unlock()
	for _, r := range sp.followed {
		if credential.Shorten(r.Key) == name && name != "" {
			found = append(found, r)
		}
	}
	return found
}

func (s *Set) bucketOf(v *variant, k limiter.Key) quota.Bucket {
	b := quota.Bucket{Identity: v.count, Hash: k}
	if v.policy.Scope == "local" {
		b.Node = s.conf.Node.Name
	}
	return b
}

// withSpenders adds to the known buckets what requests have used since the last call.
func (s *Set) withSpenders(known []quota.Reading) []quota.Reading {
	fresh := s.registry.spenders.drain()
	known = slices.Clone(known)
	for i := range known {
		r := &known[i]
		s.followMove(r)
		if sp, ok := fresh[r.Bucket]; ok {
			r.Variant, r.Seen = sp.variant, sp.seen.Wall()
			r.Caller = sp.caller
			delete(fresh, r.Bucket)
		}
	}
	for b, sp := range fresh {
		known = append(known, quota.Reading{Bucket: b, Policy: sp.policy, Key: sp.name, Variant: sp.variant, Caller: sp.caller,
			Noticed: sp.at.Wall(), Seen: sp.seen.Wall(), Before: sp.before, Total: sp.before})
	}

	// Spenders have only a bucket's first request since the last call. Of the watched callers, the last one is known.
	index := make(map[quota.Bucket]*quota.Reading, len(known))
	for i := range known {
		index[known[i].Bucket] = &known[i]
	}
	for _, b := range s.registry.callers.active() {
		if r := index[s.bucketOf(b.v, b.key)]; r != nil && b.seen.Wall().After(r.Seen) {
			r.Variant, r.Seen = b.v.share, b.seen.Wall()
			r.Caller = b.caller
		}
	}
	return known
}

// ReadQuotas reads the known buckets again, and those that requests have used since the last call. It omits buckets that this
// gateway does not count, those that their keys have left, and those whose limit is 0 or unlimited.
// It asks the store of strict policies until ctx ends or the store fails.
func (s *Set) ReadQuotas(ctx context.Context, known []quota.Reading) (readings []quota.Reading) {
	var counted []quota.Reading
	var sightings []sighting
	keys := resolver{set: s}
	for _, r := range s.withSpenders(known) {
		last := s.variantOf(r.Policy, r.Variant, r.Identity)
		if last == nil || last.policy.Algorithm != "quota" || s.bucketOf(last, r.Hash) != r.Bucket {
			continue
		}
		if v := keys.applying(last, r.Key, r.Hash, r.Caller); v.count == last.count && v.Limit > 0 {
			counted = append(counted, r)
			sightings = append(sightings, sighting{v: v, key: r.Hash, first: r.Noticed, last: r.Seen})
		}
	}
	storeUp := s.store != nil
	for i, moved := range s.movedOn(sightings) {
		if moved {
			continue
		}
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
	s.registry.spenders.remember(readings)
	return readings
}

// QuotaHashes returns the hashes that a key may have in quotas. A key is the values of a policy's dimensions, joined by colons.
func (s *Set) QuotaHashes(key string) (hashes []limiter.Key) {
	for _, p := range s.policies {
		for _, values := range splits(key, len(p.dims)) {
			if k := p.hash(values); p.Algorithm == "quota" && !slices.Contains(hashes, k) {
				hashes = append(hashes, k)
			}
		}
	}
	return hashes
}
