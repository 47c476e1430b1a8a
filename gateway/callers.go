package gateway

import (
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/mono"
	"weir/limiter"
)

const (
	maxCallers   = 1024 // that are watched at a time
	maxAsked     = 256  // of them, those who stay however little they spend, as they were asked about
	askedFor     = 10 * time.Minute
	exactPerTick = 256             // requests that are all counted before sampling begins
	sampleShift  = 6               // after those, one request in 2^6 is counted
	heavyPerTick = 4096            // from this many requests on, samples are enough and the next tick has only those
	halfLife     = 3 * time.Second // of a request's weight in the ranking
	listedFor    = time.Minute     // after a caller's last request
	rateEvery    = time.Second
	rateSamples  = 61 // for rates over a minute
	maxNameBytes = 256
)

// callers watches those who spend most and those who were asked about: what each bucket of theirs has counted over the last minute.
// All else about a key is in its buckets. The busiest are found by sampling with Space-Saving (Metwally, Agrawal, El Abbadi, 2005):
// whoever makes more than one in maxCallers of the requests is watched. Weights decay, so the ranking follows current traffic.
type callers struct {
	mu     sync.Mutex
	all    map[string]*caller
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
	asked   mono.Time     // when somebody asked about it last; 0: never
	buckets []*watched
}

// watched is a bucket of a caller.
type watched struct {
	p       *policy
	v       *variant
	key     limiter.Key
	samples []sample // ascending, at most rateSamples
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
func (c *callers) sample(x *Exchange) {
	if c.exact.Load() > 0 && c.exact.Add(-1) >= 0 {
		c.note(x, 1)
	} else if uint64(x.start)*0x9e3779b97f4a7c15>>(64-sampleShift) == 0 {
		c.note(x, 1<<sampleShift)
	}
}

// note counts n requests of whoever sent x.
func (c *callers) note(x *Exchange, n uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.serial++
	c.total += n
	for i := range x.uses {
		u := &x.uses[i]
		name := x.caller(u)
		if len(name) == 0 {
			continue
		}
		w := c.watchLocked(name, x.start)
		if w.serial != c.serial { // several policies may know the sender by the same name
			w.serial, w.idle = c.serial, 0
			w.count += n
			w.weight += float64(n)
		}
		w.see(u.p, u.v, u.key, x.start)
	}
}

// watchLocked returns the caller of that name, in the place of another if it is new and there are many.
func (c *callers) watchLocked(name []byte, now mono.Time) *caller {
	if w := c.all[string(name)]; w != nil {
		return w
	}
	w := &caller{name: string(name)}
	if len(c.all) >= maxCallers {
		gone := c.leastLocked(now)
		delete(c.all, gone.name)
		w.weight = gone.weight
	}
	c.all[w.name] = w
	return w
}

// leastLocked returns who can be missed most: the least busy of those nobody asked about lately; if that is many, who was asked about
// the longest ago.
func (c *callers) leastLocked(now mono.Time) *caller {
	var idle, old *caller
	asked := 0
	for _, w := range c.all {
		switch {
		case w.asked != 0 && now.Sub(w.asked) < askedFor:
			if asked++; old == nil || w.asked < old.asked {
				old = w
			}
		case idle == nil || w.weight < idle.weight:
			idle = w
		}
	}
	if idle == nil || asked > maxAsked {
		return old
	}
	return idle
}

func (w *caller) bucket(v *variant, k limiter.Key) *watched {
	for _, b := range w.buckets {
		if b.v.limiter == v.limiter && b.key == k {
			return b
		}
	}
	return nil
}

// maxBuckets bounds the buckets watched for one caller.
const maxBuckets = 16

// see returns the bucket of a caller, watched from now on; nil if it has too many.
func (w *caller) see(p *policy, v *variant, k limiter.Key, now mono.Time) *watched {
	b := w.bucket(v, k)
	if b == nil && len(w.buckets) < maxBuckets {
		b = &watched{p: p, v: v, key: k}
		b.look(now)
		w.buckets = append(w.buckets, b)
	}
	return b
}

// look takes a sample of the bucket's counters.
func (b *watched) look(now mono.Time) {
	allowed, refused, _ := b.v.limiter.Counts(b.key)
	if n := len(b.samples); n > 0 && (allowed < b.samples[n-1].allowed || refused < b.samples[n-1].refused) {
		b.samples = b.samples[:0] // the bucket is another one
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
func (b *watched) over(n int) *Rates {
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
	c.ticked, c.total = now, 0
	for _, w := range c.all {
		w.weight *= decay
		w.idle += passed
		for _, b := range w.buckets {
			b.look(now)
		}
	}
}

// retain forgets buckets of limiters that are gone, and shows those that stay with the policies of s.
func (c *callers) retain(s *Snapshot) {
	type place struct {
		p *policy
		v *variant
	}
	now := map[*limiter.Limiter]place{}
	for _, p := range s.policies {
		for _, v := range p.each {
			now[v.limiter] = place{p, v}
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for name, w := range c.all {
		w.buckets = slices.DeleteFunc(w.buckets, func(b *watched) bool {
			at, ok := now[b.v.limiter]
			b.p, b.v = at.p, at.v
			return !ok
		})
		if len(w.buckets) == 0 {
			delete(c.all, name)
		}
	}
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

// caller is what the sender of x is called at a policy: the dimension `key` if it has one, else the values of the policy's dimensions,
// joined by colons. Secret values are shown by a hash. A policy without dimensions has no callers.
// The result is valid until the next call.
func (x *Exchange) caller(u *use) []byte {
	if len(u.p.dims) == 0 {
		return nil
	}
	x.frame = x.frame[:0]
	if k := x.snap.keyDim; !x.snap.dims[k].secret {
		if v, ok := x.Dimension(k); ok {
			x.frame = append(x.frame, v[:min(len(v), maxNameBytes)]...)
			return x.frame
		}
	}
	for i, d := range u.p.dims {
		v, _ := x.Dimension(d)
		x.frame = x.gw.appendName(x.frame, i, v, x.snap.dims[d].secret)
	}
	return x.frame[:min(len(x.frame), maxNameBytes)]
}

// appendName appends the i-th value of a caller's name.
func (g *Gateway) appendName(b []byte, i int, v string, secret bool) []byte {
	if i > 0 {
		b = append(b, ':')
	}
	if secret {
		return append(b, g.alias(v)...)
	}
	return append(b, v...)
}

// alias stands for a secret value.
func (g *Gateway) alias(secret string) string {
	k := g.hasher.Sum(limiter.AppendPart(nil, secret))
	return "#" + hex.EncodeToString(binary.BigEndian.AppendUint64(nil, k.Lo)[:6])
}
