package policy

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"weir/gateway/quota"
	"weir/gateway/request"
	"weir/internal/credential"
	"weir/internal/mono"
	"weir/limiter"
)

const (
	maxCallers    = 1024 // watched at a time
	maxAsked      = 256  // of those, how many stay just because they were asked about
	askedFor      = 10 * time.Minute
	exactPerTick  = 256             // requests that are all counted before sampling begins
	sampleShift   = 6               // after those, one request in 2^6 is counted
	heavyPerTick  = 4096            // from this many requests on, samples are enough and the next tick has only those
	halfLife      = 3 * time.Second // of a request's weight in the ranking
	listedFor     = time.Minute     // after a caller's last request
	rateEvery     = time.Second
	rateSamples   = 61 // for rates over a minute
	maxNameBytes  = 256
	maxBuckets    = 16   // watched for one caller
	maxValueBytes = 1024 // of a secret key that is kept for a reset
)

// callers tracks the last minute of the busiest callers, and of those that an operator asked about. It finds the busiest by sampling
// with Space-Saving (Metwally, Agrawal, El Abbadi, 2005): any caller with more than about one in maxCallers of the requests is watched.
// Weights decay, so the ranking follows current traffic.
type callers struct {
	mu     sync.Mutex
	all    map[string]*caller
	list   []*caller // the same callers, which are much faster to scan here
	victim int       // in list: the last caller that replaced another
	least  float64   // the lowest weight at the last scan, with decay
	ticked mono.Time
	serial uint64       // of the request being noted
	total  uint64       // requests since the last tick
	exact  atomic.Int32 // what is left of exactPerTick
}

type caller struct {
	name    string
	count   uint64        // requests since it has been watched, estimated from the samples
	weight  float64       // the same with decay, plus the weight of the caller it replaced
	idle    time.Duration // since its last request
	serial  uint64        // of its last request
	asked   mono.Time     // when it was last asked about; 0: never
	buckets []*bucket
}

// bucket is the recent history of one of a caller's buckets.
type bucket struct {
	v       *variant     // that applied last
	caller  quota.Caller // of the last sampled request
	key     limiter.Key
	samples []sample // ascending, at most rateSamples
	name    string   // the values of the policy's dimensions; empty until a request is sampled
	cost    float64  // a moving average of the sampled requests' units
	trend   trend

	values      []string  // those behind a name that hides secrets, so that other gateways can reset the key; never shown
	first, seen mono.Time // of the first and the last sampled request; 0 without one
}

type sample struct {
	at               mono.Time
	allowed, refused uint32
}

func newCallers() *callers {
	c := &callers{all: map[string]*caller{}, ticked: mono.Now()}
	c.exact.Store(exactPerTick)
	return c
}

// sample counts a request that policies were charged for: every one in light traffic, otherwise one in 2^sampleShift.
func (c *callers) sample(r *request.Request, uses []use) {
	if c.exact.Load() > 0 && c.exact.Add(-1) >= 0 {
		c.note(r, uses, 1)
	} else if uint64(r.Start)*0x9e3779b97f4a7c15>>(64-sampleShift) == 0 {
		c.note(r, uses, 1<<sampleShift)
	}
}

// note counts n requests from r's sender.
func (c *callers) note(r *request.Request, uses []use, n uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.serial++
	c.total += n
	for _, u := range uses {
		name, byKey := callerName(r, u.p)
		if len(name) == 0 {
			continue
		}
		w := c.watchLocked(name, r.Start)
		if w.serial != c.serial { // several policies may know the sender by the same name
			w.serial, w.idle = c.serial, 0
			w.count += n
			w.weight += float64(n)
		}
		if b := w.watch(u.v, u.key, r.Start); b != nil {
			b.note(r, u, w.name, byKey)
		}
	}
}

// note takes a sampled request. Unless the caller is named by the dimension `key`, its name is the bucket's too.
func (b *bucket) note(r *request.Request, u use, caller string, byKey bool) {
	b.v, b.seen = u.v.listed, r.Start
	b.caller = keepCaller(r, b.caller)
	if b.name != "" {
		b.cost += (float64(u.n) - b.cost) / 16
		return
	}
	b.name, b.cost = caller, float64(u.n)
	b.first, b.values = r.Start, secretValues(r, u.p.dims)
	if byKey {
		name := joinValues(r, u.p.dims)
		b.name = string(name[:min(len(name), maxNameBytes)])
	}
}

// secretValues returns a copy of r's values of dims if one of them is secret, and they are short enough to keep.
func secretValues(r *request.Request, dims []int) (values []string) {
	if !slices.ContainsFunc(dims, func(d int) bool { return r.Rules.Dimensions[d].Secret }) {
		return nil
	}
	size := 0
	for _, d := range dims {
		v, _ := r.Dimension(d)
		if size += len(v); size > maxValueBytes {
			return nil
		}
		values = append(values, strings.Clone(v))
	}
	return values
}

// knownValues returns the values of the bucket's dimensions, or nil. caller is the name that it is watched under.
func (b *bucket) knownValues(caller string) []string {
	if b.values != nil {
		return b.values
	}
	return b.v.policy.valuesOf(cmp.Or(b.name, caller), b.key)
}

// snapshot returns a copy that can be read without the lock.
func (b *bucket) snapshot() bucket {
	c := *b
	c.samples = slices.Clone(b.samples)
	return c
}

// is reports whether b is the bucket of k in v, or in a variant that shares its counts.
func (b *bucket) is(v *variant, k limiter.Key) bool {
	return b.key == k && b.v.count == v.count
}

// follow returns a copy of a bucket that an operator asks about, and keeps it watched. A new one is watched under name.
func (c *callers) follow(name string, v *variant, k limiter.Key, now mono.Time) bucket {
	c.mu.Lock()
	defer c.mu.Unlock()
	w := c.watchLocked([]byte(name), now)
	w.asked = now
	latest := cmp.Or(w.watch(v, k, now), &bucket{v: v.listed, key: k})
	for _, other := range c.list { // requests may use it under another name
		for _, b := range other.buckets {
			if b.seen > latest.seen && b.is(v, k) {
				latest = b
			}
		}
	}
	return latest.snapshot()
}

// named returns copies of the buckets that have that name, or whose caller has it.
func (c *callers) named(name string, now mono.Time) (found []bucket) {
	name = credential.Shorten(name)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, w := range c.list {
		for _, b := range w.buckets {
			if name != "" && (w.name == name || b.name == name) {
				w.asked = now
				found = append(found, b.snapshot())
			}
		}
	}
	return found
}

// watchLocked returns the caller of that name. If the table is full, a new caller evicts another.
func (c *callers) watchLocked(name []byte, now mono.Time) *caller {
	name = name[:min(len(name), maxNameBytes)]
	if w := c.all[string(name)]; w != nil {
		return w
	}
	w := &caller{name: string(name)}
	if len(c.all) >= maxCallers {
		i := c.victimLocked(now)
		c.victim = i
		delete(c.all, c.list[i].name)
		w.weight, c.list[i] = c.list[i].weight, w
	} else {
		c.list = append(c.list, w)
	}
	c.all[w.name] = w
	return w
}

// victimLocked picks the least busy caller that was not asked about lately. If too many were, it picks the one asked about longest ago.
func (c *callers) victimLocked(now mono.Time) (index int) {
	// Among many similar callers, one of the next few is usually within a tenth of the least busy, which saves the scan.
	for i := c.victim; i < c.victim+maxCallers/8 && c.list[i%maxCallers].asked == 0; i++ {
		if i > c.victim && c.list[i%maxCallers].weight <= 1.1*c.least {
			return i % maxCallers
		}
	}
	idle, old, asked, least := -1, -1, 0, math.Inf(1)
	for i, w := range c.list {
		switch {
		case w.asked != 0 && now.Sub(w.asked) < askedFor:
			if asked++; old < 0 || w.asked < c.list[old].asked {
				old = i
			}
		case w.weight < least:
			idle, least = i, w.weight
		}
	}
	if idle < 0 || asked > maxAsked {
		return old
	}
	c.least = least
	return idle
}

// watch returns a bucket of the caller, and watches it from now on. It returns nil if the caller has too many.
func (w *caller) watch(v *variant, k limiter.Key, now mono.Time) (b *bucket) {
	for _, b := range w.buckets {
		if b.is(v, k) {
			return b
		}
	}
	if len(w.buckets) < maxBuckets {
		b = &bucket{v: v.listed, key: k}
		b.look(now)
		w.buckets = append(w.buckets, b)
	}
	return b
}

// look takes a sample of the bucket's counters.
func (b *bucket) look(now mono.Time) {
	allowed, refused, _ := b.v.limiter.Counts(b.key)
	if n := len(b.samples); n > 0 && (allowed < b.samples[n-1].allowed || refused < b.samples[n-1].refused) {
		b.samples = b.samples[:0] // the bucket was replaced
	} else if n > 0 {
		b.trend.advance(b.samples[n-1], sample{now, allowed, refused})
	}
	if len(b.samples) == rateSamples {
		b.samples = append(b.samples[:0], b.samples[1:]...)
	}
	b.samples = append(b.samples, sample{now, allowed, refused})
}

// Rates are decisions per second.
type Rates struct {
	Allowed float64 `json:"allowed"`
	Refused float64 `json:"refused"`
}

// over is the rate over the last n samples; nil if there are none yet.
func (b *bucket) over(n int) *Rates {
	last := len(b.samples) - 1
	if last < 1 {
		return nil
	}
	a, z := b.samples[max(0, last-n)], b.samples[last]
	s := z.at.Sub(a.at).Seconds()
	if s <= 0 {
		return nil
	}
	return &Rates{float64(z.allowed-a.allowed) / s, float64(z.refused-a.refused) / s}
}

// tick ages the ranking and takes a sample of every bucket that is watched, once a second.
func (c *callers) tick(now mono.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now.Sub(c.ticked) < rateEvery-rateEvery/10 {
		return
	}
	if c.total < heavyPerTick {
		c.exact.Store(exactPerTick)
	}
	passed := now.Sub(c.ticked)
	decay := math.Exp2(-float64(passed) / float64(halfLife))
	c.ticked, c.total, c.least = now, 0, c.least*decay
	for _, w := range c.all {
		w.weight *= decay
		w.idle += passed
		for _, b := range w.buckets {
			b.look(now)
		}
	}
}

// retain moves the buckets to the variants of a new configuration, and forgets those whose counts are gone.
func (c *callers) retain(variants map[string]*variant) {
	byCount := make(map[uint64]*variant, len(variants))
	for _, v := range variants {
		if byCount[v.count] == nil || v.row == 0 {
			byCount[v.count] = v
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for name, w := range c.all {
		w.buckets = slices.DeleteFunc(w.buckets, func(b *bucket) bool {
			b.v = cmp.Or(variants[b.v.identity], byCount[b.v.count])
			return b.v == nil
		})
		if len(w.buckets) == 0 {
			delete(c.all, name)
		}
	}
	c.list = slices.DeleteFunc(c.list, func(w *caller) bool { return len(w.buckets) == 0 })
	c.least = 0 // new callers start from there
}

// busiest returns the n callers with the most recent requests, the busiest first.
func (c *callers) busiest(n int) []caller {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := make([]caller, 0, len(c.all))
	for _, w := range c.all {
		if w.count > 0 && w.idle <= listedFor {
			all = append(all, caller{name: w.name, count: w.count, weight: w.weight})
		}
	}
	slices.SortFunc(all, func(a, b caller) int {
		return cmp.Or(cmp.Compare(b.weight, a.weight), strings.Compare(a.name, b.name))
	})
	return all[:min(n, len(all))]
}
