package limiter

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/base/mono"
)

// What a fleet goes by. doc.go, Shared limits, says why; the figures come from simulation.
const (
	minGap      = 2 * time.Millisecond  // least time between two frames of a node
	denyGap     = 10 * time.Millisecond // least time between two looks at a key that refusals ask for
	midGap      = 20 * time.Millisecond // how often foretold rates are checked
	deadHold    = 2 * time.Second       // a dead member's share stays reserved for so long
	stepBack    = 4500 * time.Millisecond
	tieHold     = 10 * time.Second // an exact half takes over after this
	abandon     = time.Minute      // without a quorum for so long, everything is taken over
	slackShare  = 0.01             // of the size and a second's refill: what all nodes together may overdraw
	idleShare   = 0.01             // of the size, by which levels may differ for good
	askedShare  = 0.125            // of the size: what others may be asked for before they hear something, at most
	floorShare  = 0.02             // of the rate, for nodes that show no demand
	minority    = 0.1              // of its share, for a side that hears less than half
	lastWord    = time.Second / 2  // after the last request, what was not told is told
	lookAhead   = 0.05             // s of demand for which a node keeps stock
	lateShare   = 40               // of a sliding window, how late a spending is told at most, one by this
	stockTime   = 0.5              // s in which the stock of a window may be spent
	debtTime    = 0.5              // s of refill that a bucket may owe beyond its size
	maxPatience = 8
)

// longAgo is earlier than any instant; what is over since then does not overflow.
const longAgo mono.Time = math.MinInt64 / 2

// FleetOptions configures a Fleet.
type FleetOptions struct {
	Self        uint64        // this node; not 0
	Incarnation uint32        // higher after every restart
	Interval    time.Duration // between two regular frames
	Delay       time.Duration // one way, to the other nodes; SetDelay changes it
	Start       mono.Time     // time of the first regular frame; randomize it so that nodes don't all send at once
}

// Fleet shares this node's limits with other nodes. It has no socket or goroutine. Its owner broadcasts the frames from Step and
// passes incoming ones to Receive. Safe for concurrent use.
type Fleet struct {
	self        uint64
	incarnation uint32
	interval    time.Duration
	wake        chan struct{}
	life        atomic.Uint32
	seen        atomic.Pointer[view]

	calls struct {
		sync.Mutex
		cells []*cell
	}

	mu       sync.Mutex // before that of a shard
	limiters map[uint64]*Limiter
	peers    []*peer // by number; a number is never used for another node
	numbers  map[uint64]int
	cells    []*cell
	total    int // members when last complete
	seq      uint32
	next     mono.Time // regular step
	last     mono.Time // frame
	gainAt   mono.Time
	gaining  []*cell // those with gains
	agenda   schedule
	minorAt  mono.Time // last time the members were no majority
	few      bool      // less than half are heard
	turned   mono.Time // when that changed
	started  mono.Time // first step
	delay    time.Duration
	keep     float64
	unsent   recordBatch // told out of turn
	looks    uint64      // at cells, by Step
	stats    FleetStats

	rest      time.Duration // after the last regular frame; 0: interval
	recounted mono.Time     // when the members, or those heard, last changed
}

// view is what cells need to know of the fleet.
type view struct {
	n, fresh int // members, of these heard lately; this node included
	keep     float64
	delay    time.Duration
	others   []uint64 // by number; 0: not heard, or no member
}

// peer is another node.
type peer struct {
	id                    uint64
	heard, staleAt, dead  mono.Time // dead 0: alive
	member, stale, silent bool      // silent: back, but without a frame yet
	removed, alive        bool
	failed                bool      // removed, and not by its own will
	deaf                  mono.Time // since then it says that it does not hear this node; 0: it does
	incarnation, seq      uint32
	rest                  time.Duration // the pause that its last frame has announced
}

// NewFleet returns a fleet that contains only this node.
func NewFleet(o FleetOptions) *Fleet {
	f := &Fleet{self: o.Self, incarnation: o.Incarnation, interval: o.Interval, delay: o.Delay, next: o.Start, keep: 1, total: 1,
		wake: make(chan struct{}, 1), limiters: map[uint64]*Limiter{}, numbers: map[uint64]int{}, minorAt: longAgo}
	f.recount(0)
	return f
}

func (f *Fleet) view() *view { return f.seen.Load() }

// Wake returns a channel that signals when Step has something urgent to report.
func (f *Fleet) Wake() <-chan struct{} { return f.wake }

// SetDelay sets the one-way network delay to the other nodes.
func (f *Fleet) SetDelay(d time.Duration, now mono.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if d != f.delay {
		f.delay = d
		f.recount(now)
	}
}

// call has Step look at c. c's shard is locked.
func (f *Fleet) call(c *cell) {
	f.calls.Lock()
	f.calls.cells = append(f.calls.cells, c)
	f.calls.Unlock()
	f.wakeUp()
}

func (f *Fleet) wakeUp() {
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

// admit lists the cells that called.
func (f *Fleet) admit() {
	f.calls.Lock()
	list := f.calls.cells
	f.calls.cells = nil
	f.calls.Unlock()
	for _, c := range list {
		c.shard.mu.Lock()
		if !c.listed && !c.gone && f.limiters[c.limiter.share.Load()] == c.limiter {
			c.listed, c.place = true, len(f.cells)
			f.cells = append(f.cells, c)
		}
		if c.listed {
			f.agenda.called = append(f.agenda.called, c)
		}
		c.dirty = c.dirty && c.listed // of a limiter that has not joined, or is retired
		c.urgent = c.urgent && c.listed
		c.shard.mu.Unlock()
	}
}

// each calls do for every cell, its shard locked.
func (f *Fleet) each(do func(c *cell)) {
	f.admit()
	for _, c := range f.cells {
		c.shard.mu.Lock()
		if !c.gone {
			do(c)
		}
		c.shard.mu.Unlock()
	}
}

func (f *Fleet) register(l *Limiter) (fresh bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	fresh = f.limiters[l.share.Load()] != l
	f.limiters[l.share.Load()] = l
	return fresh
}

// rename registers a limiter under another share, and reports whether that is a change.
func (f *Fleet) rename(l *Limiter, share uint64) (changed bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	was := l.share.Swap(share)
	if was != share && f.limiters[was] == l {
		delete(f.limiters, was)
		f.limiters[share] = l
	}
	return was != share
}

// retire forgets a limiter that is of no more use.
func (f *Fleet) retire(l *Limiter) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.limiters[l.share.Load()] == l {
		delete(f.limiters, l.share.Load())
	}
	f.admit()
	f.cells = slices.DeleteFunc(f.cells, func(c *cell) bool {
		c.shard.mu.Lock()
		defer c.shard.mu.Unlock()
		c.listed = c.limiter != l
		return !c.listed
	})
	for i, c := range f.cells {
		c.place = i
	}
}

// A schedule lists the cells that Step must visit: those that asked for it and those that are due. A key about which nothing changes
// costs a look every few regular steps, and a glance where its foretold spending may fail to come. The cells' marks (dirty, round, tick)
// are guarded by their shards, the rest by the fleet's mutex.
type schedule struct {
	called []*cell // dirty ones
	round  int64   // regular steps so far
	rounds [128][]*cell
	tick   int64 // ticks of midGap that are over
	ticks  [128][]*cell
}

// note has Step look at c when it is called next. c's shard is locked, and so is the fleet.
func (a *schedule) note(c *cell) {
	if !c.dirty && c.listed {
		c.dirty = true
		a.called = append(a.called, c)
	}
}

// recount shows cells the fleet as it is. The limiters' numbers for cold keys follow.
func (f *Fleet) recount(now mono.Time) {
	v := &view{n: 1, fresh: 1, keep: f.keep, delay: f.delay, others: make([]uint64, len(f.peers))}
	for i, p := range f.peers {
		if !p.member || p.removed {
			continue
		}
		v.n++
		if !p.stale {
			v.fresh++
			v.others[i] = p.id
		}
	}
	old := f.seen.Swap(v)
	if old != nil && !slices.Equal(old.others, v.others) {
		f.recounted = now
	}
	if old != nil && old.n != v.n {
		for _, l := range f.limiters {
			l.reshare(now)
		}
	}
}

// silence is how long a peer may say nothing and still count.
func (f *Fleet) silence() time.Duration { return 4 * (f.interval + f.delay) }

func (f *Fleet) silent(now mono.Time, p *peer) bool {
	return now.Sub(p.heard) > max(f.silence(), 4*(p.rest+f.delay))
}

// FleetStats holds a fleet's counters and current size.
type FleetStats struct {
	Nodes, Heard int     // members, and those heard recently; both include this node
	Share        float64 // fraction of its share that this node uses; below 1 in a minority
	Cells        int     // hot keys
	Frames       uint64  // sent, to every node
	Records      uint64  // sent
	Strangers    uint64  // frames from invalid senders
	NoRoom       uint64  // records dropped for lack of memory
}

// Stats returns the counters.
func (f *Fleet) Stats() FleetStats {
	f.mu.Lock()
	defer f.mu.Unlock()
	s, v := f.stats, f.view()
	s.Nodes, s.Heard, s.Share, s.Cells = v.n, v.fresh, v.keep, len(f.cells)
	return s
}
