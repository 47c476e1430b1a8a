// Package latency counts durations in buckets that give any percentile within 13 %, from 10 µs to 1000 s.
package latency

import (
	"math"
	"math/bits"
	"slices"
	"sync/atomic"
	"time"
)

const decades = 8

// decade has the bounds of the first decade, in ns. Each is at most 1.25 times the one before. All decades together include the
// bounds of the duration metrics. Gateways exchange bucket numbers, so these never change.
var decade = [...]time.Duration{10000, 12500, 15000, 17500, 20000, 25000, 30000, 35000, 40000, 50000, 60000, 70000, 80000}

const buckets = decades*len(decade) + 1

// bounds are the inclusive upper bounds of the buckets. The last bucket also takes all longer durations.
var bounds = func() (all [buckets]time.Duration) {
	for i := range all {
		all[i] = decade[i%len(decade)] * time.Duration(math.Pow10(i/len(decade)))
	}
	return all
}()

// firstBucket has the bucket of the shortest duration of each bit length.
var firstBucket = func() (first [64]uint8) {
	for n := 1; n < len(first); n++ {
		i, _ := slices.BinarySearch(bounds[:buckets-1], 1<<(n-1))
		first[n] = uint8(i)
	}
	return first
}()

func bucketOf(d time.Duration) uint8 {
	i := int(firstBucket[bits.Len64(uint64(max(d, 0)))])
	for i < buckets-1 && d > bounds[i] {
		i++
	}
	return uint8(i)
}

// middle returns the duration that stands for a bucket.
func middle(bucket uint8) time.Duration {
	i := min(int(bucket), buckets-1)
	return (bounds[max(i-1, 0)] + bounds[i]) / 2
}

// Histogram counts durations. The zero value is empty. It is safe for concurrent use.
type Histogram struct{ counts [buckets]atomic.Uint64 }

// Observe counts d with one atomic addition.
func (h *Histogram) Observe(d time.Duration) { h.counts[bucketOf(d)].Add(1) }

// Read returns the counts.
func (h *Histogram) Read() (c Counts) {
	for i := range h.counts {
		if n := h.counts[i].Load(); n > 0 {
			c = append(c, bin{Bucket: uint8(i), N: float64(n)})
		}
	}
	return c
}

// Take returns the counts, and empties h.
func (h *Histogram) Take() Counts {
	c := h.Read()
	for _, b := range c {
		h.counts[b.Bucket].Add(-uint64(b.N))
	}
	return c
}
