package busiest

import (
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"weir/gateway/policy/quota"
	"weir/internal/base/credential"
	"weir/internal/base/mono"
)

// Spenders collects the names of the keys that use quotas. It keeps the fullest. A request takes the lock only if its key is new
// since the last drain and full enough. The zero value is empty.
type Spenders struct {
	floor atomic.Uint64          // the least fullness that gets in
	seen  [1 << 13]atomic.Uint64 // tags of the buckets in all

	mu       sync.Mutex
	all      map[quota.Bucket]Spender
	followed []quota.Reading
}

// Spender is who has used the bucket of a quota since the last drain.
type Spender struct {
	Name        string
	Policy      string
	Caller      quota.Caller
	Variant     uint64    // the share of the one that applied last
	First, Seen mono.Time // when the first request began, and the first under that variant
	Before      int64     // units that were spent before the first request

	fullness uint64
}

// Spending is one request's use of a quota.
type Spending struct {
	Bucket  quota.Bucket
	Variant uint64
	Caller  quota.Caller // its strings are copied
	At      mono.Time
	Units   int64
	Used    int64 // units of Limit, with this request's
	Limit   int64
}

// fullness returns the bits of a float64, which sort like it.
func fullness(used, limit int64) uint64 { return math.Float64bits(float64(used) / float64(limit)) }

// Knows reports whether a key has been noted under a variant since the last drain. keyHi is the upper half of the key's hash.
// Knows may forget a key, and takes no lock.
func (sp *Spenders) Knows(keyHi, variant uint64) bool {
	tag := keyHi ^ variant
	return sp.seen[tag%uint64(len(sp.seen))].Load() == tag
}

// Admits reports whether a bucket is full enough to be noted. It takes no lock.
func (sp *Spenders) Admits(used, limit int64) bool { return fullness(used, limit) >= sp.floor.Load() }

// Update notes another use of a bucket. It returns false if the bucket is new, and needs Add.
func (sp *Spenders) Update(s *Spending) bool {
	sp.mu.Lock()
	defer sp.mu.Unlock()
	return sp.updateLocked(s)
}

func (sp *Spenders) updateLocked(s *Spending) bool {
	tag := s.Bucket.Hash.Hi ^ s.Variant
	sp.seen[tag%uint64(len(sp.seen))].Store(tag)
	known, ok := sp.all[s.Bucket]
	if ok {
		known.Variant = s.Variant
		known.Seen = s.At
		known.Caller = keepCaller(s.Caller, known.Caller)
		sp.all[s.Bucket] = known
	}
	return ok
}

// Add notes the first use of a bucket, with the names of its policy and its key.
func (sp *Spenders) Add(s *Spending, policy, name string) {
	sp.mu.Lock()
	defer sp.mu.Unlock()
	if sp.updateLocked(s) { // another request was first
		return
	}
	if sp.all == nil {
		sp.all = map[quota.Bucket]Spender{}
	}
	sp.all[s.Bucket] = Spender{
		Name:     name,
		Policy:   policy,
		Caller:   keepCaller(s.Caller, quota.Caller{}),
		Variant:  s.Variant,
		First:    s.At,
		Seen:     s.At,
		Before:   max(0, s.Used-s.Units),
		fullness: fullness(s.Used, s.Limit),
	}
	if len(sp.all) >= 2*quota.MaxFollowed {
		sp.halveLocked()
	}
}

func (sp *Spenders) halveLocked() {
	levels := make([]uint64, 0, len(sp.all))
	for _, s := range sp.all {
		levels = append(levels, s.fullness)
	}
	slices.Sort(levels)
	median := levels[len(levels)/2]
	maps.DeleteFunc(sp.all, func(_ quota.Bucket, s Spender) bool { return s.fullness < median })
	maps.DeleteFunc(sp.all, func(_ quota.Bucket, s Spender) bool {
		return s.fullness == median && len(sp.all) > quota.MaxFollowed
	})
	sp.reopenLocked(median + 1)
}

func (sp *Spenders) reopenLocked(floor uint64) {
	sp.floor.Store(floor)
	for i := range sp.seen {
		sp.seen[i].Store(0)
	}
}

// Drain returns the buckets that were used since the last call.
func (sp *Spenders) Drain() (all map[quota.Bucket]Spender) {
	sp.mu.Lock()
	defer sp.mu.Unlock()
	all, sp.all = sp.all, nil
	sp.reopenLocked(0)
	return all
}

// Remember keeps the names of the followed quotas, so that an operator can ask by them.
func (sp *Spenders) Remember(readings []quota.Reading) {
	sp.mu.Lock()
	defer sp.mu.Unlock()
	sp.followed = slices.Clone(readings)
}

// Named returns the followed quotas whose key is shown by that name.
func (sp *Spenders) Named(name string) (found []quota.Reading) {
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
