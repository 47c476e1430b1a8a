package telemetry

import (
	"sync/atomic"
	"time"

	"weir/internal/telemetry/latency"
)

// bounds are the upper bounds of the exported buckets, inclusive; one more bucket takes what is longer.
var bounds = [...]time.Duration{
	50 * time.Microsecond, 100 * time.Microsecond, 250 * time.Microsecond, 500 * time.Microsecond,
	1 * time.Millisecond, 2500 * time.Microsecond, 5 * time.Millisecond, 10 * time.Millisecond,
	25 * time.Millisecond, 50 * time.Millisecond, 100 * time.Millisecond, 250 * time.Millisecond,
	500 * time.Millisecond, 1 * time.Second, 2500 * time.Millisecond, 5 * time.Second,
	10 * time.Second, 30 * time.Second, 60 * time.Second,
}

// histogram counts durations. The zero value is empty. Observe is two atomic additions; safe for concurrent use.
type histogram struct {
	counts latency.Histogram
	micros atomic.Uint64 // sum, in microseconds
}

// observe counts d. A negative duration counts as none.
func (h *histogram) observe(d time.Duration) {
	d = max(d, 0)
	h.counts.Observe(d)
	h.micros.Add((uint64(d) + 500) / 1000)
}

// reading is a snapshot of a histogram, with cumulative buckets.
type reading struct {
	count   uint64
	seconds float64
	bounds  []float64 // upper bounds in seconds, ascending
	upTo    []uint64  // count for each of bounds
}

var boundsInSeconds = inSeconds(bounds[:])

func inSeconds(durations []time.Duration) (seconds []float64) {
	for _, d := range durations {
		seconds = append(seconds, d.Seconds())
	}
	return seconds
}

// read returns what h holds; ok is false if it is empty.
func (h *histogram) read() (r reading, ok bool) {
	counts := h.counts.Read()
	if len(counts) == 0 {
		return r, false
	}
	r.bounds = boundsInSeconds
	r.upTo = make([]uint64, len(bounds))
	for i, b := range bounds {
		r.upTo[i] = uint64(counts.UpTo(b))
	}
	r.count = uint64(counts.Total())
	r.seconds = float64(h.micros.Load()) / 1e6
	return r, true
}
