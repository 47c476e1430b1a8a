package cache

import (
	"errors"
	"fmt"
	"hash/maphash"
	"iter"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/maypok86/otter/v2"
)

// Options configures a Cache.
type Options struct {
	MaxSize int64  // bytes stored or being received; at least MinSize
	Name    string // in Cache-Status, a token; "" is weir
}

// MinSize is the smallest valid MaxSize.
const MinSize = 1 << 20

// memory is an *otter.Cache. If a field named that generic type, every package above this one would compile it again.
type memory interface {
	GetIfPresent(hash uint64) (*resource, bool)
	All() iter.Seq2[uint64, *resource]
	CleanUp()
	SetMaximum(weight uint64)
	GetMaximum() uint64
	WeightedSize() uint64
	EstimatedSize() int
}

// A Cache holds responses. It is safe for concurrent use, has no goroutine, and needs no closing.
type Cache struct {
	mem    memory
	seed   maphash.Seed
	status []byte // "Cache-Status: " and the name

	maxFilling atomic.Int64
	filling    atomic.Int64 // bytes of what is on its way
	lent       atomic.Int64 // bytes of bodies that answers have still to send, each counted once

	shards [shards]shard
	tags   tagIndex
	purges purgeLog
	solos  [1 << 12]atomic.Uint64 // what is not worth waiting for: upper half of a hash, and until when in seconds

	shareable [1 << 14]atomic.Uint64 // hashes of keys, inverted if the last response wasn't shareable

	counters counters
}

// New returns an empty cache.
func New(o Options) (*Cache, error) {
	if o.MaxSize < MinSize {
		return nil, fmt.Errorf("max_size %d is too small for a cache: use at least %d", o.MaxSize, MinSize)
	}
	if o.Name == "" {
		o.Name = "weir"
	}
	if _, ok := lowerToken(o.Name); !ok {
		return nil, errors.New("the cache name must be a valid HTTP token")
	}
	c := &Cache{seed: maphash.MakeSeed(), status: []byte("Cache-Status: " + o.Name)}
	c.tags.keys = make(map[string]map[uint64]struct{})
	for i := range c.shards {
		c.shards[i].spots = make(map[uint64]*urlEntry)
	}
	mem, err := otter.New(&otter.Options[uint64, *resource]{
		MaximumWeight:    uint64(o.MaxSize - fillingOf(o.MaxSize)),
		Weigher:          func(_ uint64, r *resource) uint32 { return r.weight() },
		OnAtomicDeletion: c.deleted,
		Executor:         func(f func()) { f() }, // on the caller's goroutine: no goroutine without an owner
	})
	if err != nil {
		return nil, fmt.Errorf("cache: %w", err)
	}
	c.mem = mem
	c.maxFilling.Store(fillingOf(o.MaxSize))
	return c, nil
}

// fillingOf is how much of a cache may be bodies on their way.
func fillingOf(size int64) int64 { return max(size/8, min(size/2, smallestFilling)) }

// Resize changes MaxSize and evicts any excess at once.
func (c *Cache) Resize(size int64) {
	size = max(size, MinSize)
	c.maxFilling.Store(fillingOf(size))
	c.mem.SetMaximum(uint64(size - fillingOf(size)))
	c.mem.CleanUp()
}

// room is how long a body may be.
func (c *Cache) room(p *Policy) int64 {
	n := min(c.maxFilling.Load(), int64(c.mem.GetMaximum())/2)
	if p.MaxObject > 0 {
		n = min(n, p.MaxObject)
	}
	return n
}

// update replaces what is stored under a hash by what change makes of it, in one step: nothing if that is nil. change gets nil
// if there is nothing, must not call the cache, and returns what it got to leave all as it is.
func (c *Cache) update(hash uint64, change func(*resource) *resource) {
	mem := c.mem.(*otter.Cache[uint64, *resource]) // through the interface, the closures would be allocated
	mem.Compute(hash, func(old *resource, found bool) (*resource, otter.ComputeOp) {
		if !found {
			old = nil
		}
		n := change(old)
		switch {
		case n == old:
			return old, otter.CancelOp
		case n == nil:
			return nil, otter.InvalidateOp // deleted takes it from the indices
		}
		if old != nil && old.urlHash != n.urlHash {
			c.unlist(old.urlHash, hash)
		}
		c.tags.change(hash, old, n)
		return n, otter.WriteOp
	})
	if c.mem.WeightedSize() > c.mem.GetMaximum() {
		c.mem.CleanUp()
	}
}

// deleted takes what is not stored any more from the indices.
func (c *Cache) deleted(e otter.DeletionEvent[uint64, *resource]) {
	if e.Cause == otter.CauseReplacement {
		return
	}
	if e.WasEvicted() {
		c.counters.evicted.Add(1)
	}
	c.unlist(e.Value.urlHash, e.Key)
	c.tags.change(e.Key, e.Value, nil)
}

// get returns what is stored for a key, or nil.
func (c *Cache) get(hash uint64, k *Key) *resource {
	r, ok := c.mem.GetIfPresent(hash)
	if !ok || !r.is(k) {
		return nil
	}
	return r
}

func (c *Cache) hash(b []byte) uint64 { return maphash.Bytes(c.seed, b) }

type counters struct {
	stored, freshened, evicted, purged, voided atomic.Int64

	refused [fates]atomic.Int64
}

// Stats holds a cache's size and counters.
type Stats struct {
	Resources           int   // keys with something stored
	Bytes, MaxBytes     int64 // stored responses
	Filling, MaxFilling int64 // bytes being received
	Lent                int64 // bytes of bodies that are being sent, see Answer.Lend
	Stored, Freshened   int64 // responses
	Evicted             int64 // resources evicted to make room
	Purged              int64 // variants purged or invalidated
	Voided              int64 // fills discarded by a purge or invalidation

	Refused [fates]int64 // responses to GET that were not stored, by Fate
}

// Stats returns a snapshot.
func (c *Cache) Stats() Stats {
	k := &c.counters
	s := Stats{
		Resources: c.mem.EstimatedSize(), Bytes: int64(c.mem.WeightedSize()), MaxBytes: int64(c.mem.GetMaximum()),
		Filling: c.filling.Load(), MaxFilling: c.maxFilling.Load(), Lent: c.lent.Load(),
		Stored: k.stored.Load(), Freshened: k.freshened.Load(), Evicted: k.evicted.Load(), Purged: k.purged.Load(),
		Voided: k.voided.Load(),
	}
	for f := range k.refused {
		s.Refused[f] = k.refused[f].Load()
	}
	return s
}

const shards = 64

// A shard has the spots of a part of the URLs.
type shard struct {
	mu    sync.Mutex
	spots map[uint64]*urlEntry // by the hash of the URL
}

// A urlEntry says what there is of a URL: the hashes of its keys that have something stored, and the flights under way.
type urlEntry struct {
	keys    []uint64
	flights []*Flight
}

func (c *Cache) shard(urlHash uint64) *shard { return &c.shards[urlHash%shards] }

func (s *shard) spotLocked(urlHash uint64) *urlEntry {
	p := s.spots[urlHash]
	if p == nil {
		p = new(urlEntry)
		s.spots[urlHash] = p
	}
	return p
}

func (s *shard) tidyLocked(urlHash uint64, p *urlEntry) {
	if len(p.keys) == 0 && len(p.flights) == 0 {
		delete(s.spots, urlHash)
	}
}

// Locks: the table's own come first, then at most one of those here. Nothing calls the table while it holds one.

// list notes that a key of f's URL has something stored, unless f was voided.
func (c *Cache) list(f *Flight) bool {
	s := c.shard(f.urlHash)
	s.mu.Lock()
	defer s.mu.Unlock()
	if f.void {
		return false
	}
	p := s.spotLocked(f.urlHash)
	if !slices.Contains(p.keys, f.hash) {
		p.keys = append(p.keys, f.hash)
	}
	return true
}

// unlist notes that a key of a URL has nothing stored any more.
func (c *Cache) unlist(urlHash, hash uint64) {
	s := c.shard(urlHash)
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.spots[urlHash]
	if p == nil {
		return
	}
	if i := slices.Index(p.keys, hash); i >= 0 {
		p.keys = slices.Delete(p.keys, i, i+1)
	}
	s.tidyLocked(urlHash, p)
}

// drop removes all that is stored for a URL, under whatever dimensions, and keeps what is on its way from being stored. It returns how many
// variants it removed.
func (c *Cache) drop(url []byte) (n int) {
	h := c.hash(url)
	s := c.shard(h)
	s.mu.Lock()
	p := s.spots[h]
	if p == nil {
		s.mu.Unlock()
		return 0
	}
	for _, f := range p.flights {
		f.void = true
	}
	keys := slices.Clone(p.keys)
	s.mu.Unlock()
	for _, k := range keys {
		c.update(k, func(r *resource) *resource {
			if r == nil || r.urlHash != h {
				return r
			}
			n += len(r.variants)
			return nil
		})
	}
	c.counters.purged.Add(int64(n))
	return n
}

// dropVariants removes the variants under a hash that which says, and returns how many.
func (c *Cache) dropVariants(hash uint64, which func(*resource, *variant) bool) (n int) {
	c.update(hash, func(r *resource) *resource {
		if r == nil {
			return nil
		}
		left := r.without(func(s *variant) bool { return which(r, s) })
		n = len(r.variants)
		if left != nil {
			n -= len(left.variants)
		}
		return left
	})
	c.counters.purged.Add(int64(n))
	return n
}

// A tagIndex says under which hashes something with a tag is stored. Its memory is part of what the variants weigh.
type tagIndex struct {
	mu   sync.Mutex
	keys map[string]map[uint64]struct{}
}

// change notes that what is stored under a hash changed. Either may be nil.
func (t *tagIndex) change(hash uint64, old, n *resource) {
	if !old.tagged() && !n.tagged() {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	old.eachTag(func(tag string) {
		if m := t.keys[tag]; m != nil {
			delete(m, hash)
			if len(m) == 0 {
				delete(t.keys, tag)
			}
		}
	})
	n.eachTag(func(tag string) {
		m := t.keys[tag]
		if m == nil {
			m = make(map[uint64]struct{}, 1)
			t.keys[tag] = m
		}
		m[hash] = struct{}{}
	})
}

// with returns the hashes under which something has a tag.
func (t *tagIndex) with(tag string) []uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Keys(t.keys[tag]))
}

func (r *resource) tagged() bool {
	return r != nil && slices.ContainsFunc(r.variants, func(s *variant) bool { return len(s.tags) > 0 })
}

func (r *resource) eachTag(f func(string)) {
	if r == nil {
		return
	}
	for _, s := range r.variants {
		for _, tag := range s.tags {
			f(tag)
		}
	}
}
