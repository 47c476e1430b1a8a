package shaping

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	corelane "weir/internal/base/lane"
	"weir/internal/base/mono"
)

// batchFor is how long a busy gate collects observations.
const batchFor = time.Millisecond

// batch collects a busy gate's observations by lane, so that few requests take the tuner's mutex. The first request
// that ends after batchFor passes them on, or else the next Tick. The zero value collects nothing.
type batch struct {
	parts    atomic.Pointer[[]batchPart] // nil until the gate has been busy
	until    atomic.Int64                // mono.Time at which the batch is due; 0 while the gate is quiet
	isFilled atomic.Bool                 // whether a part may have observations

	// The tuner's mutex guards the rest.
	gauge     corelane.Gauge
	delivered int // observations since the last fit
	taken     []Observation
}

type batchPart struct {
	mu           sync.Mutex
	observations []Observation
	_            corelane.Pad
}

// add reports whether it has kept o. Otherwise the caller must pass on the batch, and then o.
func (b *batch) add(o Observation) bool {
	until := b.until.Load()
	if until == 0 {
		return false
	}
	if int64(o.Now) >= until && b.until.CompareAndSwap(until, int64(o.Now.Add(batchFor))) {
		return false
	}
	parts := *b.parts.Load()
	p := &parts[corelane.Pick(len(parts))]
	p.mu.Lock()
	defer p.mu.Unlock()
	p.observations = append(p.observations, o)
	if !b.isFilled.Load() {
		b.isFilled.Store(true)
	}
	return true
}

// take empties the batch, and returns its observations in the order of their times. They are valid until the next call.
func (b *batch) take() []Observation {
	if !b.isFilled.Load() {
		return nil
	}
	b.isFilled.Store(false)
	b.taken = b.taken[:0]
	parts := *b.parts.Load()
	for i := range parts {
		p := &parts[i]
		p.mu.Lock()
		b.taken = append(b.taken, p.observations...)
		p.observations = p.observations[:0]
		p.mu.Unlock()
	}
	// Each release lowers InFlight, which orders those of the same instant.
	slices.SortFunc(b.taken, func(x, y Observation) int {
		return cmp.Or(cmp.Compare(x.Now, y.Now), cmp.Compare(y.InFlight, x.InFlight))
	})
	return b.taken
}

// fit turns collecting on while the gate is busy, if there are several lanes.
func (b *batch) fit(now mono.Time) {
	lanes := b.gauge.Lanes(b.delivered, now)
	b.delivered = 0
	if lanes == 1 {
		b.until.Store(0)
		return
	}
	if b.parts.Load() == nil {
		b.parts.Store(new(make([]batchPart, lanes)))
	}
	b.until.Store(int64(now.Add(batchFor)))
}
