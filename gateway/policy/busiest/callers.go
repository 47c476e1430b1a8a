// Package busiest tracks who uses the limits most, because limiters know keys only by their hashes.
//
// [Callers] samples the busiest callers and the rates of their buckets. [Spenders] names the keys with the fullest quotas.
// [Crowding] reports the counts that have run out of memory. All of them are safe for concurrent use, and stay bounded however
// many keys there are. A request takes a lock only if it is sampled, or if its quota is new since the last drain.
package busiest

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"weir/gateway/policy/quota"
	"weir/internal/base/credential"
	"weir/internal/base/mono"
	"weir/limiter"
)

// MaxNameBytes is the length at which the name of a caller or bucket is cut.
const MaxNameBytes = 256

const (
	maxCallers   = 1024 // watched at a time
	maxAsked     = 256  // of those, how many stay just because they were asked about
	askedFor     = 10 * time.Minute
	exactPerTick = 256             // requests that are all counted before sampling begins
	exactInCrowd = 32              // the same after a busy tick with over crowdEvictions
	sampleShift  = 6               // after those, one request in 2^6 is counted
	heavyPerTick = 1024            // from this many requests on, samples are enough and the next tick has only those
	halfLife     = 3 * time.Second // of a request's weight in the ranking
	listedFor    = time.Minute     // after a caller's last request
	rateEvery    = time.Second
	maxBuckets   = 16 // watched for one caller

	crowdEvictions = 16
)

// Callers tracks the last minute of the busiest callers, and of those that an operator asked about. It finds the busiest by sampling
// with Space-Saving (Metwally, Agrawal, El Abbadi, 2005): any caller with more than about one in maxCallers of the requests is watched.
// Weights decay, so the ranking follows current traffic. V is the type of [Limit.Variant].
type Callers[V any] struct {
	mu      sync.Mutex
	all     map[string]*caller[V]
	list    []*caller[V] // the same callers, which are much faster to scan here
	victim  int          // in list: the last caller that replaced another
	least   float64      // the lowest weight at the last scan, with decay
	ticked  mono.Time
	serial  uint64       // of the request being noted
	total   uint64       // requests since the last tick
	evicted int          // callers replaced since the last tick
	exact   atomic.Int32 // what is left of exactPerTick
}

type caller[V any] struct {
	name    string
	count   uint64        // requests since it has been watched, estimated from the samples
	weight  float64       // the same with decay, plus the weight of the caller it replaced
	idle    time.Duration // since its last request
	serial  uint64        // of its last request
	asked   mono.Time     // when it was last asked about; 0: never
	buckets []*Bucket[V]
}

// NewCallers returns a tracker without callers.
func NewCallers[V any](now mono.Time) *Callers[V] {
	c := &Callers[V]{all: map[string]*caller[V]{}, ticked: now}
	c.exact.Store(exactPerTick)
	return c
}

// Sample returns for how many requests the one that began at start counts, or 0 if it is not to be noted. It picks every request in
// light traffic, and otherwise one in 2^sampleShift. It takes no lock.
func (c *Callers[V]) Sample(start mono.Time) uint64 {
	if c.exact.Load() > 0 && c.exact.Add(-1) >= 0 {
		return 1
	}
	if uint64(start)*0x9e3779b97f4a7c15>>(64-sampleShift) == 0 {
		return 1 << sampleShift
	}
	return 0
}

// Request is a sampled request.
type Request struct {
	From   quota.Caller // its strings are copied
	Start  mono.Time
	Weight uint64 // how many requests it counts for
}

// Use is what a request has spent of one bucket.
type Use[V any] struct {
	Caller []byte // the name of the request's sender at this limit; it is copied
	Limit  Limit[V]
	Key    limiter.Key
	Units  int64

	First bool // set by Note: this is the bucket's first sampled request
}

// Note counts a request for each caller that uses name, and notes what it has spent. A new bucket is named like its caller.
func (c *Callers[V]) Note(r Request, uses []Use[V]) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.serial++
	c.total += r.Weight
	for i := range uses {
		u := &uses[i]
		w := c.watchLocked(u.Caller, r.Start)
		if w.serial != c.serial { // several policies may know the sender by the same name
			w.serial = c.serial
			w.idle = 0
			w.count += r.Weight
			w.weight += float64(r.Weight)
		}
		b := w.watch(u.Limit, u.Key, r.Start)
		if b == nil {
			continue
		}
		b.Limit = u.Limit
		b.Seen = r.Start
		b.Caller = keepCaller(r.From, b.Caller)
		u.First = !b.isSampled
		b.isSampled = true
		if u.First {
			b.Name = w.name
			b.Cost = float64(u.Units)
			b.First = r.Start
			b.open()
		} else {
			b.Cost += (float64(u.Units) - b.Cost) / 16
		}
	}
}

// Describe sets the Name and the Values of the bucket that Note has noted u for, if that is still watched. It keeps values.
func (c *Callers[V]) Describe(u Use[V], name []byte, values []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	w := c.all[string(cut(u.Caller))]
	if w == nil {
		return
	}
	if b := w.find(u.Limit, u.Key); b != nil {
		b.Name = string(cut(name))
		b.Values = values
	}
}

func cut(name []byte) []byte { return name[:min(len(name), MaxNameBytes)] }

// keepCaller returns c in strings that outlive its request. It reuses those of last.
func keepCaller(c, last quota.Caller) quota.Caller {
	if c == last {
		return last
	}
	return quota.Caller{Customer: strings.Clone(c.Customer), Plan: strings.Clone(c.Plan)}
}

// Follow returns a copy of a bucket that an operator asks about, and keeps it watched. A new one is watched under name.
func (c *Callers[V]) Follow(name string, l Limit[V], k limiter.Key, now mono.Time) Bucket[V] {
	c.mu.Lock()
	defer c.mu.Unlock()
	w := c.watchLocked([]byte(name), now)
	w.asked = now
	latest := cmp.Or(w.watch(l, k, now), &Bucket[V]{Limit: l, Key: k})
	for _, other := range c.list { // requests may use it under another name
		for _, b := range other.buckets {
			if b.Seen > latest.Seen && b.is(l, k) {
				latest = b
			}
		}
	}
	return latest.snapshot()
}

// Named returns copies of the buckets that have that name, or whose caller has it.
func (c *Callers[V]) Named(name string, now mono.Time) (found []Bucket[V]) {
	name = credential.Shorten(name)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, w := range c.list {
		for _, b := range w.buckets {
			if name != "" && (w.name == name || b.Name == name) {
				w.asked = now
				found = append(found, b.snapshot())
			}
		}
	}
	return found
}

// WithValue returns the watched buckets that have a value among those of their names.
func (c *Callers[V]) WithValue(value string) (found []Bucket[V]) {
	first := value + ":"
	middle := ":" + value + ":"
	last := ":" + value
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, w := range c.list {
		for _, b := range w.buckets {
			if strings.HasPrefix(b.Name, first) || strings.Contains(b.Name, middle) || strings.HasSuffix(b.Name, last) {
				found = append(found, *b)
				found[len(found)-1].samples = nil
			}
		}
	}
	return found
}

// watchLocked returns the caller of that name. If the table is full, a new caller evicts another.
func (c *Callers[V]) watchLocked(name []byte, now mono.Time) *caller[V] {
	name = cut(name)
	if w := c.all[string(name)]; w != nil {
		return w
	}
	w := &caller[V]{name: string(name)}
	if len(c.all) >= maxCallers {
		i := c.victimLocked(now)
		c.victim = i
		c.evicted++
		delete(c.all, c.list[i].name)
		w.weight = c.list[i].weight
		c.list[i] = w
	} else {
		c.list = append(c.list, w)
	}
	c.all[w.name] = w
	return w
}

// victimLocked picks the least busy caller that was not asked about lately. If too many were, it picks the one asked about longest ago.
func (c *Callers[V]) victimLocked(now mono.Time) (index int) {
	// Among many similar callers, one of the next few is usually within a tenth of the least busy, which saves the scan.
	for step := range maxCallers / 8 {
		i := (c.victim + step) % maxCallers
		if c.list[i].asked != 0 {
			break
		}
		if step > 0 && c.list[i].weight <= 1.1*c.least {
			return i
		}
	}

	leastBusy, leastWeight := -1, math.Inf(1)
	firstAsked := -1
	asked := 0
	for i, w := range c.list {
		switch {
		case w.asked != 0 && now.Sub(w.asked) < askedFor:
			asked++
			if firstAsked < 0 || w.asked < c.list[firstAsked].asked {
				firstAsked = i
			}
		case w.weight < leastWeight:
			leastBusy, leastWeight = i, w.weight
		}
	}
	if leastBusy < 0 || asked > maxAsked {
		return firstAsked
	}
	c.least = leastWeight
	return leastBusy
}

// find returns a bucket of the caller, or nil.
func (w *caller[V]) find(l Limit[V], k limiter.Key) *Bucket[V] {
	for _, b := range w.buckets {
		if b.is(l, k) {
			return b
		}
	}
	return nil
}

// watch returns a bucket of the caller, and watches it from now on. It returns nil if the caller has too many.
func (w *caller[V]) watch(l Limit[V], k limiter.Key, now mono.Time) *Bucket[V] {
	b := w.find(l, k)
	if b == nil && len(w.buckets) < maxBuckets {
		b = &Bucket[V]{Limit: l, Key: k}
		b.look(now)
		w.buckets = append(w.buckets, b)
	}
	return b
}

// Tick ages the ranking and takes a sample of every bucket that is watched, once a second.
func (c *Callers[V]) Tick(now mono.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now.Sub(c.ticked) < rateEvery-rateEvery/10 {
		return
	}
	switch {
	case c.total >= heavyPerTick: // Samples are enough.
	case c.total > exactPerTick && c.evicted > crowdEvictions: // So many callers would only replace each other.
		c.exact.Store(exactInCrowd)
	default:
		c.exact.Store(exactPerTick)
	}
	c.evicted = 0
	passed := now.Sub(c.ticked)
	decay := math.Exp2(-float64(passed) / float64(halfLife))
	c.ticked = now
	c.total = 0
	c.least *= decay
	for _, w := range c.list {
		w.weight *= decay
		w.idle += passed
		for _, b := range w.buckets {
			b.look(now)
		}
	}
}

// Retain moves each bucket to the limit that successor returns for its variant, and forgets it if there is none.
// successor runs under the tracker's lock, so it must be a plain lookup.
func (c *Callers[V]) Retain(successor func(V) (Limit[V], bool)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for name, w := range c.all {
		w.buckets = slices.DeleteFunc(w.buckets, func(b *Bucket[V]) bool {
			l, ok := successor(b.Variant)
			b.Limit = l
			return !ok
		})
		if len(w.buckets) == 0 {
			delete(c.all, name)
		}
	}
	c.list = slices.DeleteFunc(c.list, func(w *caller[V]) bool { return len(w.buckets) == 0 })
	c.least = 0 // new callers start from there
}

// Ranked is one of the busiest callers. Its figures are estimated from the samples.
type Ranked struct {
	Name     string
	Requests uint64  // since it has been watched
	Rate     float64 // requests a second, a moving average
}

// Top returns the n callers with the most recent requests, the busiest first. The empty name stands for all requests,
// and is left out.
func (c *Callers[V]) Top(n int) []Ranked {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := make([]Ranked, 0, len(c.all))
	for _, w := range c.all {
		if w.name != "" && w.count > 0 && w.idle <= listedFor {
			all = append(all, Ranked{Name: w.name, Requests: w.count, Rate: w.weight * math.Ln2 / halfLife.Seconds()})
		}
	}
	slices.SortFunc(all, func(a, b Ranked) int {
		return cmp.Or(cmp.Compare(b.Rate, a.Rate), strings.Compare(a.Name, b.Name))
	})
	return all[:min(n, len(all))]
}

// Active is a copy of a bucket without its samples.
type Active[V any] struct {
	Bucket[V]
	Rate   Rates  // over the last minute
	Recent Counts // of the last minute
	IsIdle bool   // whether it has had no request in that time

	SinceLimited float64 // requests a second since the refusals began; 0 if that is not known
}

// Active returns the watched buckets that had a request in the last minute.
func (c *Callers[V]) Active() []Active[V] {
	return c.ActiveOr(func(V, time.Duration) bool { return false })
}

// ActiveOr is Active with the idle buckets that keep selects. keep runs under the tracker's lock, so it must be a plain lookup.
func (c *Callers[V]) ActiveOr(keep func(variant V, idle time.Duration) bool) []Active[V] {
	c.mu.Lock()
	watched := len(c.list)
	c.mu.Unlock()
	all := make([]Active[V], 0, watched) // outside the lock, which requests take too
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, w := range c.list {
		for _, b := range w.buckets {
			rate := b.recentRate()
			isRecent := rate != Rates{} || w.idle <= listedFor
			if !b.isSampled || (!isRecent && !keep(b.Variant, w.idle)) {
				continue
			}
			active := Active[V]{Bucket: *b, Rate: rate, Recent: b.recentCounts(), IsIdle: !isRecent}
			if rate.Refused > 0 {
				active.SinceLimited = b.sinceLimited()
			}
			active.samples = nil
			all = append(all, active)
		}
	}
	return all
}
