package policy

import (
	"math"
	"sync"
	"sync/atomic"

	"weir/internal/base/mono"
	"weir/limiter"
)

// batch runs decisions in order, but lets the next one begin when one waits for the other gateways. Decisions that compete for a bucket
// keep their order. If none waits, all run in the caller's goroutine, and a reused batch allocates nothing.
type batch struct {
	decider  decider
	turns    []turn
	running  sync.WaitGroup
	panicked atomic.Pointer[any]

	// waiting has the turns that have yielded for each bucket. Only the one turn that has not yielded uses it.
	waiting map[bucketID]waitingTurns
}

// waitingTurns are the turns that use one bucket and have yielded.
type waitingTurns struct {
	turns []*turn
	units int64 // sum of their costs
}

// minRoomyBurst is the smallest limit for which a batch trusts this gateway's estimate of what is left.
const minRoomyBurst = 100

// hasRoomBeside reports whether u passes in any order with that many other units, as under a global limit that is far off.
func (u *use) hasRoomBeside(units int64) bool {
	if u.v.soft {
		return true
	}
	isKnown := u.v.Burst >= minRoomyBurst && !u.v.inStore() && u.p.distinct == nil
	return isKnown && u.v.peek(u.key, 0, mono.Now()).Left-units >= max(1, u.n)
}

// decider makes the decisions of a batch.
type decider interface {
	decide(i int, t *turn)
}

// bucketID identifies what a use spends from.
type bucketID struct {
	policy *policy
	key    limiter.Key
}

// turn is one decision of a batch. A nil turn stands for a decision outside of any batch.
type turn struct {
	batch *batch
	index int
	uses  []use
	done  chan struct{} // nil until the turn yields; closed at its end
}

// run makes n decisions, and returns when all have ended. It passes on the panic of any of them.
func (b *batch) run(n int, d decider) {
	b.decider = d
	for i := range n {
		b.turns = append(b.turns, turn{batch: b, index: i})
	}
	defer b.finish()
	b.runFrom(0)
}

func (b *batch) finish() {
	b.running.Wait()
	clear(b.turns)
	b.turns = b.turns[:0]
	b.waiting = nil
	if cause := b.panicked.Swap(nil); cause != nil {
		panic(*cause)
	}
}

// runFrom runs turns until one has yielded, because another goroutine then runs the rest.
func (b *batch) runFrom(first int) {
	for i := first; i < len(b.turns); i++ {
		t := &b.turns[i]
		t.run()
		if t.done != nil {
			return
		}
	}
}

func (t *turn) run() {
	defer func() {
		if t.done != nil {
			close(t.done)
		}
	}()
	t.batch.decider.decide(t.index, t)
}

// claim notes the turn's buckets, and returns the earlier turns that it must follow. Call it before the turn waits for anything.
func (t *turn) claim(uses []use) (earlier []*turn) {
	if t == nil {
		return nil
	}
	t.uses = uses
	for i := range uses {
		if w, ok := t.batch.waiting[bucketID{uses[i].p, uses[i].key}]; ok && !uses[i].hasRoomBeside(w.units) {
			earlier = append(earlier, w.turns...)
		}
	}
	return earlier
}

// follow waits until the earlier turns have ended.
func (t *turn) follow(earlier []*turn) {
	for _, other := range earlier {
		t.yield()
		<-other.done
	}
}

// yield lets the next turn begin. Further calls do nothing.
func (t *turn) yield() {
	if t == nil || t.done != nil || t.index == len(t.batch.turns)-1 {
		return
	}
	b := t.batch
	t.done = make(chan struct{})
	if b.waiting == nil {
		b.waiting = map[bucketID]waitingTurns{}
	}
	for i := range t.uses {
		u := &t.uses[i]
		w := b.waiting[bucketID{u.p, u.key}]
		w.turns = append(w.turns, t)
		w.units += min(u.n, math.MaxInt64-w.units)
		b.waiting[bucketID{u.p, u.key}] = w
	}
	b.running.Go(func() {
		defer func() {
			if cause := recover(); cause != nil {
				b.panicked.Store(&cause)
			}
		}()
		b.runFrom(t.index + 1)
	})
}
