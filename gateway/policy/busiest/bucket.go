package busiest

import (
	"cmp"
	"slices"

	"weir/gateway/policy/quota"
	"weir/internal/base/mono"
	"weir/limiter"
)

const rateSamples = 61 // for rates over a minute

// Limit says where a bucket is counted.
type Limit[V any] struct {
	Variant V      // the owner's description of the limit, which this package only hands back
	Count   uint64 // equal for the limits that share their buckets
	Limiter *limiter.Limiter
}

// Bucket is the recent history of one of a caller's buckets.
type Bucket[V any] struct {
	Limit[V] // the one that applied last

	Key         limiter.Key
	Name        string       // the values of the policy's dimensions; empty without any, and until a request is sampled
	Values      []string     // those behind a name that hides secrets, so that other gateways can reset the key; never shown
	Caller      quota.Caller // the sender of the last sampled request
	Cost        float64      // a moving average of the sampled requests' units
	First, Seen mono.Time    // when the first and the last sampled request began; 0 without one

	isSampled bool     // whether a request has been noted
	samples   []sample // ascending, at most rateSamples
	opening   sample   // the decisions in the first sample that are known to be as recent as it is
	trend     trend
}

type sample struct {
	at               mono.Time
	allowed, refused uint32
}

// Rates are decisions per second.
type Rates struct{ Allowed, Refused float64 }

// Counts are the decisions of up to a minute.
type Counts struct {
	Allowed, Refused uint64
	Seconds          float64 // time that they cover
}

// snapshot returns a copy that can be read without the lock.
func (b *Bucket[V]) snapshot() Bucket[V] {
	c := *b
	c.samples = slices.Clone(b.samples)
	return c
}

// is reports whether b is the bucket of k in l, or in a limit that shares its counts.
func (b *Bucket[V]) is(l Limit[V], k limiter.Key) bool {
	return b.Key == k && b.Count == l.Count
}

// look takes a sample of the bucket's counters.
func (b *Bucket[V]) look(now mono.Time) {
	allowed, refused, _ := b.Limiter.Counts(b.Key)
	next := sample{at: now, allowed: allowed, refused: refused}
	if n := len(b.samples); n > 0 {
		last := b.samples[n-1]
		if allowed < last.allowed || refused < last.refused { // the bucket was replaced
			b.samples = b.samples[:0]
			b.opening = next
		} else {
			b.trend.advance(last, next)
		}
	}
	if len(b.samples) == rateSamples {
		b.samples = append(b.samples[:0], b.samples[1:]...)
		b.opening = sample{}
	}
	b.samples = append(b.samples, next)
}

// open notes the request that has created the bucket, because the first sample is taken after its decision.
func (b *Bucket[V]) open() {
	if first := b.samples[0]; len(b.samples) == 1 && first.allowed+first.refused == 1 {
		b.opening = first
	}
}

// recentCounts returns the decisions of the last minute, or since the bucket has been watched.
func (b *Bucket[V]) recentCounts() Counts {
	a, z := b.samples[0], b.samples[len(b.samples)-1]
	return Counts{
		Allowed: uint64(z.allowed-a.allowed) + uint64(b.opening.allowed),
		Refused: uint64(z.refused-a.refused) + uint64(b.opening.refused),
		Seconds: z.at.Sub(a.at).Seconds(),
	}
}

// recentRate is LastMinute, or zero. A first burst is spread over a whole second.
func (b *Bucket[V]) recentRate() Rates {
	rate := b.LastMinute()
	if rate == nil {
		return Rates{}
	}
	watched := b.samples[len(b.samples)-1].at.Sub(b.samples[0].at)
	part := min(1, watched.Seconds())
	return Rates{Allowed: rate.Allowed * part, Refused: rate.Refused * part}
}

// LastSecond returns the rates over the last second, or nil if the bucket has not been watched that long.
func (b *Bucket[V]) LastSecond() *Rates { return b.over(1) }

// LastMinute returns the rates over up to a minute. It is nil when LastSecond is.
func (b *Bucket[V]) LastMinute() *Rates { return b.over(rateSamples - 1) }

// LastHour returns a moving average of the rates over about an hour.
func (b *Bucket[V]) LastHour() Rates {
	t := &b.trend
	return Rates{t.decisions.Allowed / max(t.seconds, 1), t.decisions.Refused / max(t.seconds, 1)}
}

// LimitedSince returns when the latest stretch of refusals began.
func (b *Bucket[V]) LimitedSince() mono.Time { return b.trend.limited }

// sinceLimited returns the requests a second since the bucket's refusals began, for up to a minute. It leaves out the second in
// which they began, so a single burst doesn't count. It returns 0 without two further seconds.
func (b *Bucket[V]) sinceLimited() float64 {
	first := slices.IndexFunc(b.samples, func(s sample) bool { return s.at > b.trend.limited })
	seconds := len(b.samples) - 1 - first
	if first < 0 || seconds < 2 {
		return 0
	}
	rate := cmp.Or(b.over(seconds), new(Rates))
	return rate.Allowed + rate.Refused
}

// over is the rate over the last n samples; nil if there are none yet.
func (b *Bucket[V]) over(n int) *Rates {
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

// trend is what a bucket remembers beyond its samples.
type trend struct {
	decisions      Rates   // sums that fade within about an hour
	seconds        float64 // likewise
	limited, until mono.Time
}

// advance takes the next sample, z, which follows a. A minute without a refusal ends a stretch of being limited.
func (t *trend) advance(a, z sample) {
	passed := z.at.Sub(a.at).Seconds()
	keep := max(0, 1-passed/3600)
	t.decisions.Allowed = t.decisions.Allowed*keep + float64(z.allowed-a.allowed)
	t.decisions.Refused = t.decisions.Refused*keep + float64(z.refused-a.refused)
	t.seconds = t.seconds*keep + passed
	if z.refused > a.refused {
		if z.at > t.until {
			t.limited = a.at
		}
		t.until = z.at.Add(listedFor)
	}
}

// LastRefused returns when the latest refusal was seen. The bucket must have had one.
func (b *Bucket[V]) LastRefused() mono.Time { return b.trend.until.Add(-listedFor) }
