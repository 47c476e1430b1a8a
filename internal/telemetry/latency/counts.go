package latency

import (
	"slices"
	"time"
)

// negligible is the weight below which a bucket is dropped.
const negligible = 1e-3

// Counts is an immutable reading of a histogram: the buckets that are not empty, in order. Package gob can encode it.
type Counts []bin

type bin struct {
	Bucket uint8
	N      float64
}

// Plus returns c with the durations of d, each counted weight times. A negative weight removes them.
func (c Counts) Plus(d Counts, weight float64) Counts {
	if len(d) == 0 {
		return c
	}
	sum := make(Counts, 0, max(len(c), len(d)))
	for len(c)+len(d) > 0 {
		var b bin
		if len(d) == 0 || (len(c) > 0 && c[0].Bucket <= d[0].Bucket) {
			b, c = c[0], c[1:]
		} else {
			b.Bucket = d[0].Bucket
		}
		if len(d) > 0 && d[0].Bucket == b.Bucket {
			b.N += weight * d[0].N
			d = d[1:]
		}
		if b.N >= negligible {
			sum = append(sum, b)
		}
	}
	return sum
}

// Add counts a duration n times, in counts that nothing else has seen yet.
func Add(c *Counts, d time.Duration, n int) {
	bucket := bucketOf(d)
	i := 0
	for i < len(*c) && (*c)[i].Bucket < bucket {
		i++
	}
	if i == len(*c) || (*c)[i].Bucket != bucket {
		*c = slices.Insert(*c, i, bin{Bucket: bucket})
	}
	(*c)[i].N += float64(n)
}

// Total returns the number of durations.
func (c Counts) Total() (n float64) {
	for _, b := range c {
		n += b.N
	}
	return n
}

// UpTo returns the number of durations in the bucket of d and below it.
func (c Counts) UpTo(d time.Duration) (n float64) {
	last := bucketOf(d)
	for _, b := range c {
		if b.Bucket <= last {
			n += b.N
		}
	}
	return n
}

// Quantile returns the duration that the share q of all durations doesn't exceed, or 0 if there are none.
func (c Counts) Quantile(q float64) time.Duration {
	rank := q * c.Total()
	for i, b := range c {
		rank -= b.N
		if rank <= 0 || i == len(c)-1 {
			return middle(b.Bucket)
		}
	}
	return 0
}
