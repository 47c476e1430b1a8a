package limiter

import (
	"fmt"
	"math/bits"
	"runtime"
	"sync"
	"sync/atomic"
	"unsafe"

	"weir/internal/base/mono"
	"weir/limiter/escrow"
)

// DefaultMaxBytes holds about 1.1 million active keys.
const DefaultMaxBytes = 64 << 20

// minShardBytes is what a shard gets at least: room for 64 keys.
const minShardBytes = 4 << 10

// MinMaxBytes is the smallest bound New accepts.
const MinMaxBytes = 16 * minShardBytes

// Options configures a Limiter.
type Options struct {
	// MaxBytes limits bucket memory, which is allocated as keys arrive; 0 means DefaultMaxBytes. A key costs 53 to 60 bytes. With more,
	// fewer keys share a bucket in a flood.
	MaxBytes int64
	Budget   *Budget // limits several limiters together; may be nil
	Epoch    int64   // Unix time of mono.Time(0) in nanoseconds; windows are aligned to it
	// Fleet shares the limit with other nodes; nil keeps it local. Buckets and windows follow the demand, within [Limiter.Excess].
	// With Concurrency, nodes exchange nothing: each of n enforces 1/n of the limit, rounded up, and a node that joins
	// starts with all of its part. For exact shared counts, use a [CountTable].
	Fleet *Fleet
	Share uint64 // identifies the limit within the fleet; the same on every node
}

// Limiter holds one policy's limit and a bucket per key. It is safe for concurrent use and does not allocate for known keys.
type Limiter struct {
	name    string
	max     atomic.Int64
	reserve atomic.Int64 // see SetReserve
	floor   atomic.Int64 // see SetFloor
	epoch   int64
	spec    atomic.Pointer[Spec]
	scale   atomic.Pointer[[2]float64] // see ScaleTiers
	shards  []shard
	shift   uint8 // hash to shard

	fleet *Fleet
	split bool // each node enforces a fixed part of the limit, and no key has a cell
	share atomic.Uint64
	peak  atomic.Int64 // 1/256 units a second: the most that a key of a shared limit was asked for
	over  atomic.Int64 // 1/256 units: the most that a shared limit was seen to be exceeded by
	large atomic.Int64 // 1/256 units: the largest request of several units that a hot key was granted here
	loan  atomic.Int64 // 1/256 units: the most by which a loan has exceeded this node's share

	mu      sync.Mutex // one SetSpec at a time
	retired bool

	waiters *waiters
	count   *count // if set, it does the counting, and there are no shards

	demand demand
	owned  atomic.Pointer[owned] // link to the owners of the keys, or nil; see UseOwners
}

// HasOwners reports whether the owners of the keys decide. Peek then shows what this node knows, and AskOwner what is true.
func (l *Limiter) HasOwners() bool { return l.owned.Load() != nil }

// ownedBuckets returns the limiter that has the buckets while keys have owners, or nil.
func (l *Limiter) ownedBuckets() *Limiter {
	if o := l.owned.Load(); o != nil {
		return o.buckets()
	}
	return nil
}

// New returns a limiter with all buckets full.
func New(name string, s Spec, o Options) (*Limiter, error) {
	if err := s.Validate(); err != nil {
		return nil, fmt.Errorf("limiter %s: %w", name, err)
	}
	if o.MaxBytes == 0 {
		o.MaxBytes = DefaultMaxBytes
	}
	if o.MaxBytes < MinMaxBytes {
		return nil, fmt.Errorf("limiter %s: %d bytes is too little memory for buckets: at least %d are needed", name, o.MaxBytes, MinMaxBytes)
	}
	n := shardCount(o.MaxBytes)
	l := &Limiter{name: name, epoch: o.Epoch, shards: make([]shard, n), waiters: new(waiters)}
	l.shift = uint8(64 - bits.TrailingZeros(uint(n)))
	l.spec.Store(&s)
	l.max.Store(o.MaxBytes)
	l.fleet = o.Fleet
	l.split = o.Fleet != nil && s.Algorithm == Concurrency
	l.share.Store(o.Share)
	m, limit := l.meter(s), shardLimit(o.MaxBytes, n)
	for i := range l.shards {
		s := &l.shards[i]
		s.owner, s.limit, s.budget, s.unknown = l, limit, o.Budget, m.fresh()
		s.setMeter(m)
		s.seats = l.Spec().Algorithm == Concurrency
		s.rings.grow = s.roomFor
	}
	return l, nil
}

// shardCount is a power of two: 4 per processor so that two rarely want the same one, 64 to 256 so that a shard is changed
// or grown in little time, each of a useful size.
func shardCount(maxBytes int64) int {
	n := min(max(64, 1<<bits.Len(uint(4*runtime.GOMAXPROCS(0)-1))), 256)
	for int64(n)*minShardBytes > maxBytes {
		n /= 2
	}
	return n
}

// shardLimit is what each of n shards may take beyond itself.
func shardLimit(maxBytes int64, n int) int64 {
	return maxBytes/int64(n) - int64(unsafe.Sizeof(shard{}))
}

// FixedBytes returns the memory of an empty limiter with that MaxBytes. Stats.Bytes includes it; a Budget does not.
func FixedBytes(maxBytes int64) int64 {
	if maxBytes == 0 {
		maxBytes = DefaultMaxBytes
	}
	return int64(shardCount(maxBytes)) * int64(unsafe.Sizeof(shard{}))
}

func (l *Limiter) shard(k Key) (*shard, uint64) {
	h := mix(k)
	return &l.shards[h>>l.shift], h
}

// meter prepares s, shared with the fleet if there is one.
func (l *Limiter) meter(s Spec) meter {
	if l.split {
		s.Rate.N = partOf(s.Rate.N, l.fleet.view().n)
	} else if l.fleet != nil {
		return newShares(s, l.epoch, l.fleet, l.share.Load())
	}
	return newMeter(s, l.epoch)
}

// partOf returns limit/nodes, rounded up so that every node has a unit.
func partOf(limit int64, nodes int) int64 { return (limit-1)/int64(nodes) + 1 }

// Shared reports whether the limit is shared with other nodes.
func (l *Limiter) Shared() bool {
	return l.fleet != nil || l.count != nil && l.count.table.shared.Load()
}

// Join starts exchanging usage with the fleet. Until then the limiter enforces only this node's share. Further calls do nothing.
func (l *Limiter) Join(now mono.Time) {
	if l.fleet != nil && l.fleet.register(l) {
		l.reshare(now)
	}
}

// reshare has this node's share follow the size of the fleet.
func (l *Limiter) reshare(now mono.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	m := l.meter(l.Spec())
	for i := range l.shards {
		if m, ok := m.(*shares); ok {
			l.shards[i].heat(now, func(owed float64, old *shares) bool {
				return m.n > 1 && 2*owed > float64(m.part)*(old.size/m.size) // a tier has another size
			})
		}
		l.shards[i].change(m, now)
	}
	l.waiters.wakeAll()
}

// SetShare gives a shared limit another Options.Share, and keeps its buckets.
func (l *Limiter) SetShare(share uint64, now mono.Time) {
	if l.fleet != nil && l.fleet.rename(l, share) {
		l.reshare(now)
	}
}

// Name returns the policy's name.
func (l *Limiter) Name() string { return l.name }

// Spec returns the current limit.
func (l *Limiter) Spec() Spec { return *l.spec.Load() }

// SetSpec changes the limit in place. An invalid spec or another algorithm is an error and changes nothing.
//
// Spent units stay spent, and a higher limit applies at once. A bucket's debt is capped at the new burst, plus what was admitted
// early. If a window's length changes, its usage counts as spent now. That, or any change to a token or leaky bucket, voids the
// refunds of requests in flight. Each bucket takes about 20 ns under its shard's mutex.
func (l *Limiter) SetSpec(s Spec, now mono.Time) error {
	if err := s.Validate(); err != nil {
		return fmt.Errorf("limiter %s: %w", l.name, err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	old := l.Spec()
	if s.Algorithm != old.Algorithm {
		return fmt.Errorf("limiter %s: cannot change the algorithm from %v to %v", l.name, old.Algorithm, s.Algorithm)
	}
	if s == old {
		return nil
	}
	l.spec.Store(&s)
	if l.count != nil {
		l.count.rule.Store(newRule(s, l.epoch))
	}
	m := l.meter(s)
	for i := range l.shards {
		l.shards[i].change(m, now)
	}
	l.waiters.wakeAll()
	return nil
}

// SetMaxBytes changes the memory limit. Lowering it stops growth but frees nothing. The number of shards is fixed, so below
// MinMaxBytes most keys share a bucket. After Retire it affects only Stats.
func (l *Limiter) SetMaxBytes(n int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.max.Store(n)
	if g := l.ownedBuckets(); g != nil {
		g.SetMaxBytes(n)
	}
	if l.retired || l.count != nil {
		return
	}
	limit := shardLimit(n, len(l.shards))
	for i := range l.shards {
		s := &l.shards[i]
		s.mu.Lock()
		s.limit = limit
		s.mu.Unlock()
	}
}

// SetReserve says how many bytes of its Budget the limiter must leave to others.
func (l *Limiter) SetReserve(bytes int64) {
	l.reserve.Store(bytes)
	if g := l.ownedBuckets(); g != nil {
		g.SetReserve(bytes)
	}
}

// SetFloor says how many bytes the limiter may take even if others have used up its Budget.
func (l *Limiter) SetFloor(bytes int64) {
	l.floor.Store(bytes)
	if g := l.ownedBuckets(); g != nil {
		g.SetFloor(bytes)
	}
}

// Retire returns the limiter's memory to the budget. Requests in flight may still use the limiter.
func (l *Limiter) Retire() {
	if o := l.owned.Load(); o != nil {
		o.release(0)
	}
	if l.fleet != nil {
		l.fleet.retire(l)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.retired {
		return
	}
	l.retired = true
	for i := range l.shards {
		s := &l.shards[i]
		s.mu.Lock()
		s.budget.give(s.bytes)
		s.budget, s.limit = nil, s.bytes // it grows no more
		s.mu.Unlock()
	}
}

// Take spends n ≥ 0 units of k's budget, or nothing if it rejects. n = 0 always succeeds. A now before the bucket's last change
// counts as the time of that change. It takes expected O(1) under one shard's mutex. Where a Charge would wait for other nodes, it
// decides as [Charge.Resume] does without their answer.
func (l *Limiter) Take(k Key, n int64, now mono.Time) (d Decision) {
	checkUnits(n)
	if l.count != nil || l.HasOwners() {
		var c Charge
		c.Add(l, k, n)
		c.Take(now)
		c.Resume(now)
		return c.decisions[0]
	}
	s, h := l.shard(k)
	s.take(k, h, nil, n, now, &d, nil)
	if n > 0 {
		s.count(d.OK)
	}
	return d
}

// Peek returns the decision that Take would make, without spending, creating or counting anything.
func (l *Limiter) Peek(k Key, n int64, now mono.Time) Decision { return l.PeekUnder(nil, k, n, now) }

// PeekUnder is Peek with the numbers of a tier.
func (l *Limiter) PeekUnder(t *Tier, k Key, n int64, now mono.Time) Decision {
	checkUnits(n)
	if t.closed() {
		return closedDecision(n)
	}
	if o := l.owned.Load(); o != nil {
		return o.peek(k, t, n, now)
	}
	if l.count != nil {
		return l.count.peek(k, t, n, now)
	}
	s, h := l.shard(k)
	return s.peek(k, h, t, n, now)
}

// Count records for Counts a decision that was made elsewhere. It spends nothing, but creates k's bucket if there is room.
func (l *Limiter) Count(k Key, allowed bool, now mono.Time) {
	if l.count != nil {
		l.count.table.Note(escrow.Key(k), allowed)
		return
	}
	if g := l.ownedBuckets(); g != nil {
		g.Count(k, allowed, now)
		return
	}
	s, h := l.shard(k)
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.findLocked(k, h)
	if e == nil {
		if e = s.enterLocked(k, h, now); e == nil {
			return
		}
	}
	if allowed {
		e.count(&e.allowed)
	} else {
		e.count(&e.refused)
	}
}

// Reset clears k's usage and reports whether there was any. Seats in use and charges to the overflow bucket stay. It voids the
// refunds of requests in flight in the same shard.
func (l *Limiter) Reset(k Key, now mono.Time) bool {
	cleared := l.reset(k, now)
	if o := l.owned.Load(); o != nil && o.buckets() != nil {
		cleared = o.buckets().reset(k, now)
		o.noteReset(k, now)
	}
	return cleared
}

func (l *Limiter) reset(k Key, now mono.Time) bool {
	if l.count != nil {
		return l.count.table.Reset(new(l.count.request(k, nil, 0, now)))
	}
	s, h := l.shard(k)
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.findLocked(k, h)
	if e == nil || s.seats || s.meterOf(e).idle(&e.bucket, now) {
		return false
	}
	if c := s.cell(&e.bucket); c != nil {
		return c.restart(now)
	}
	s.drop(&s.rings, &e.bucket)
	e.bucket = s.fresh()
	s.gen++ // what k has in flight is forgotten too; others' of the shard cannot be told from it
	s.forward(&s.rings, &e.bucket, now)
	return true
}

// Counts returns the decisions about k since its bucket was created, or false if it has none. Eviction resets them.
func (l *Limiter) Counts(k Key) (allowed, refused uint32, ok bool) {
	if l.count != nil {
		return l.count.table.Decisions(escrow.Key(k))
	}
	if g := l.ownedBuckets(); g != nil {
		return g.Counts(k)
	}
	s, h := l.shard(k)
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.findLocked(k, h)
	if e == nil {
		return 0, 0, false
	}
	return e.allowed, e.refused, true
}

func checkUnits(n int64) {
	if n < 0 {
		panic("BUG: limiter: negative number of units")
	}
}

// Stats holds a limiter's counters and current size.
type Stats struct {
	Allowed   uint64 // excludes steps of a chain that another step rejected
	Refused   uint64 // includes soft steps
	Refunded  uint64 // allowed, then refunded
	Overflow  uint64 // charges to an overflow bucket, and buckets that it has taken over
	Evictions uint64 // buckets replaced by another key
	Keys      int64  // buckets in memory, including idle ones
	Bytes     int64  // bucket memory, excluding garbage left by growth
	MaxBytes  int64  // limit on Bytes
}

// Stats adds up the shards, about 20 ns each. All limiters of a CountTable have the same Stats.
func (l *Limiter) Stats() Stats {
	if l.count != nil {
		return l.count.stats(l.max.Load())
	}
	var st Stats
	if g := l.ownedBuckets(); g != nil {
		st = g.Stats()
	}
	st.MaxBytes = l.max.Load()
	for i := range l.shards {
		s := &l.shards[i]
		st.Allowed += s.allowed.Load()
		st.Refused += s.refused.Load()
		st.Refunded += s.refunded.Load()
		s.mu.Lock()
		st.Overflow += s.overflow
		st.Evictions += s.evictions
		st.Keys += int64(s.used)
		st.Bytes += int64(unsafe.Sizeof(*s)) + s.bytes
		s.mu.Unlock()
	}
	return st
}

// Await queues the caller for k's seats. The channel signals one caller at a time, in order, when seats may be free. Call Take
// after Await so that no release is missed, and leave when done waiting. A woken caller must try to take, or the next one sleeps
// until another release. A caller that is rejected again queues at the back.
func (l *Limiter) Await(k Key) (back <-chan struct{}, leave func()) {
	w := l.waiters
	c := make(chan struct{}, 1)
	w.mu.Lock()
	if w.keys == nil {
		w.keys = map[Key][]chan struct{}{}
	}
	w.keys[k] = append(w.keys[k], c)
	w.n.Add(1)
	w.mu.Unlock()
	return c, func() { w.leave(k, c) }
}

// Excess returns the worst-case and the largest observed overshoot of a shared limit, in units. The bound assumes a connected
// fleet, and the peak demand, largest loan and largest request seen so far. The package comment derives it.
func (l *Limiter) Excess() (bound, seen float64) {
	if l.count != nil {
		return 0, float64(l.count.table.Excess())
	}
	if l.fleet == nil || l.HasOwners() {
		return 0, 0
	}
	if l.split {
		limit, nodes := l.Spec().Rate.N, l.fleet.view().n
		return float64(partOf(limit, nodes)*int64(nodes) - limit), 0
	}
	s := &l.shards[0]
	s.mu.Lock()
	m := s.meter.(*shares)
	s.mu.Unlock()
	peak, loan := float64(l.peak.Load())/256, float64(l.loan.Load())/256
	return m.bound(peak, loan) + l.overlap(m), float64(l.over.Load()) / 256
}

// overlap is what the other nodes grant if each gets this node's largest request before it hears of the rest.
func (l *Limiter) overlap(m *shares) float64 {
	return float64(m.n-1) * min(float64(l.large.Load())/256, m.size)
}
