package policy

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"weir/gateway/quota"
	"weir/gateway/request"
	"weir/internal/mono"
	"weir/limiter"
	"weir/strict"
)

// spenders collects the names of the keys that use quotas, because limiters know only hashes. It keeps the fullest. A request
// takes the lock only if its key is new since the last drain and full enough.
type spenders struct {
	floor atomic.Uint64          // the least fullness that gets in
	seen  [1 << 13]atomic.Uint64 // tags of the buckets in all

	mu  sync.Mutex
	all map[quota.Bucket]spender
}

type spender struct {
	name     string
	at       mono.Time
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
	if _, ok := sp.all[b]; ok {
		return
	}
	if sp.all == nil {
		sp.all = map[quota.Bucket]spender{}
	}
	sp.all[b] = spender{s.spenderName(r, u.p), r.Start, max(0, used-u.n), fullness}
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

// spenderName joins the values of p's dimensions. It hashes secrets, and what the books hash.
func (s *Set) spenderName(r *request.Request, p *policy) string {
	parts := make([]string, len(p.dims))
	for i, d := range p.dims {
		if v, _ := r.Dimension(d); slices.Contains(s.payerDims, d) {
			parts[i] = s.Payers.Stored(p.Dimensions[i], v)
		} else {
			parts[i] = string(appendName(nil, 0, s.rules, d, v))
		}
	}
	name := strings.Join(parts, ":")
	return strings.Clone(strings.ToValidUTF8(name[:min(len(name), maxNameBytes)], "?"))
}

// showsSecret reports whether a spender was named before one of p's dimensions became secret or hashed.
func (s *Set) showsSecret(p *policy, name string) bool {
	hashes := strings.Count(":"+name, ":#")
	for i, d := range p.dims {
		if s.rules.Dimensions[d].Secret || slices.Contains(s.payerDims, d) && slices.Contains(s.conf.Usage.Hash, p.Dimensions[i]) {
			hashes--
		}
	}
	return hashes < 0
}

func (s *Set) bucketOf(v *variant, k limiter.Key) quota.Bucket {
	b := quota.Bucket{Identity: v.share, Hash: k}
	if v.policy.Scope == "local" {
		b.Node = s.conf.Node.Name
	}
	return b
}

// ReadQuotas reads the known buckets again, and those that requests have used since the last call. It omits buckets that this
// gateway does not count. It asks the store of strict policies until ctx ends or the store fails.
func (s *Set) ReadQuotas(ctx context.Context, known []quota.Reading) (readings []quota.Reading) {
	variants := map[uint64]*variant{}
	for _, v := range s.variants {
		if v.quota != nil {
			variants[v.share] = v
		}
	}
	fresh := s.registry.spenders.drain()
	for _, r := range known {
		delete(fresh, r.Bucket)
	}
	for b, sp := range fresh {
		known = append(known, quota.Reading{Bucket: b, Key: sp.name, Noticed: sp.at.Wall(), Before: sp.before, Total: sp.before})
	}
	storeUp := s.store != nil
	for _, r := range known {
		v, now := variants[r.Identity], mono.Now()
		if v == nil || s.bucketOf(v, r.Hash) != r.Bucket {
			continue
		}
		p := v.policy
		r.Policy, r.Limit, r.Period, r.Zone = p.Name, v.Limit, p.window, cmp.Or(p.Timezone, "UTC")
		if row := slices.Index(p.table, v) / p.columns; row > 0 {
			r.Override = p.Overrides[row-1].When
		}
		if s.showsSecret(p, r.Key) {
			r.Key = fmt.Sprintf("%s%012x", quota.Renamed, r.Hash.Lo>>16)
		}
		r.Start, r.End = v.spec.Calendar.Around(now.Wall())
		if v.strict == nil {
			r.Own, r.Total = v.limiter.Spent(r.Hash, now), v.Limit-v.limiter.Peek(r.Hash, 0, now).Left
		} else if r.Unread = !storeUp || ctx.Err() != nil; !r.Unread {
			answers := []strict.Answer{{}}
			_, err := s.store.Peek(context.Background(), []strict.Ask{{Policy: v.strict, Key: r.Hash}}, answers)
			storeUp, r.Unread, r.Total = err == nil, err != nil, v.Limit-answers[0].Left
		}
		readings = append(readings, r)
	}
	return readings
}

// QuotaHashes returns the hashes that a key may have in quotas. A key is the values of a policy's dimensions, joined by colons.
func (s *Set) QuotaHashes(key string) (hashes []limiter.Key) {
	for _, p := range s.policies {
		for _, values := range splits(key, len(p.dims)) {
			var parts []byte
			for _, v := range values {
				parts = limiter.AppendPart(parts, v)
			}
			if k := p.hasher.Sum(parts); p.Algorithm == "quota" && !slices.Contains(hashes, k) {
				hashes = append(hashes, k)
			}
		}
	}
	return hashes
}
