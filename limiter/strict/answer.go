package strict

import (
	"strconv"
	"time"

	"weir/limiter"
)

// Ask is one step of a chain.
type Ask struct {
	Policy *Policy
	Key    limiter.Key
	N      int64 // units, ≥ 0; 0 only reads the bucket
	Soft   bool  // shadow: decided, and spent if it fits, but never refuses

	// Estimate says that N may be corrected until [Store.Release]. It has an effect only with [Policy.TrackEstimates].
	Estimate bool

	// Group selects the cluster slot; the zero value means Key. A chain within one group takes one round trip. It must follow from
	// Policy and Key, because the same key in two groups is two buckets.
	Group limiter.Key
}

// Answer is the result of one step.
type Answer struct {
	limiter.Decision
	Asked bool // false if an earlier step rejected and this step's server gave no result
	Mark  Mark // identifies the charge
}

// Mark identifies a charge for a later refund. It is valid only in the store that made it.
type Mark struct {
	tat   span  // a bucket's, after the spending
	given span  // of a bucket: what had been given back before
	born  int64 // of a bucket: since when marks have their meaning
	at    int64 // the start of a window, the number of a sub-window
	n     int64 // units spent
	seat  uint64

	charged int64 // This is the server's time of the charge, in microseconds.
}

// Covering turns the mark of a step of 0 units into one under which the key's last n units can be given back. Of a sliding window,
// that covers only the current sub-window.
func (m Mark) Covering(n int64) Mark {
	m.n = n
	return m
}

// seatID is unique among what this process holds; the store's own part is in front.
func seatID(n uint64) string { return processID + strconv.FormatUint(n, 36) }

// decide is the answer to n units of a bucket that the script found as raw.
func (p *Policy) decide(raw *[stride]int64, n, now int64) limiter.Decision {
	d := p.decideCounted(raw, n, now)
	if !d.OK && p.estimates != nil && p.fitsWithoutEstimates(raw, n, now) {
		d.Retry = limiter.Soon
	}
	return d
}

// decideCounted treats estimates like final costs.
func (p *Policy) decideCounted(raw *[stride]int64, n, now int64) limiter.Decision {
	switch p.kind {
	case 't':
		return p.decideBucket(span{raw[0], uint64(raw[1])}, n, now)
	case 'w':
		rest := limiter.Never
		if p.spec.Calendar.Renews() {
			rest = time.Duration(raw[1]-now) * time.Microsecond
		}
		return decideWindow(p.spec.Rate.N, raw[2], n, rest)
	case 's':
		return p.decideSliding(raw, n, now)
	}
	return decideSeats(p.spec.Rate.N, raw[0], n)
}

// stands is the answer but for Left and Reset, which are those with nothing spent.
func (p *Policy) stands(raw *[stride]int64, n, now int64) limiter.Decision {
	d, rest := p.decide(raw, n, now), p.decide(raw, 0, now)
	d.Left, d.Reset = rest.Left, rest.Reset
	return d
}

// mark is that of n units spent of a bucket that the script found as raw.
func (p *Policy) mark(raw *[stride]int64, n, now int64, seat uint64) Mark {
	switch p.kind {
	case 't':
		tat := span{raw[0], uint64(raw[1])}
		next := p.add(tat, p.cost(n))
		if end := (span{us: now + longest}); !end.after(next) {
			if next = end; tat.after(next) {
				next = tat
			}
		}
		return Mark{tat: next, given: span{raw[2], uint64(raw[3])}, born: raw[4], charged: now, n: n, seat: seat}
	case 'c':
		return Mark{seat: seat, n: n}
	}
	return Mark{at: raw[0], charged: now, n: n, seat: seat}
}

// left is how many units there are: none if more is owed than the burst, or if the next request would wait too long.
func (p *Policy) left(empty, tat span) int64 {
	if tat.after(empty) || p.smooth && p.sub(tat, span{us: p.wait}).after(p.sub(empty, p.full)) {
		return 0
	}
	return p.units(p.sub(empty, tat))
}

func (p *Policy) decideBucket(tat span, n, now int64) limiter.Decision {
	at := span{us: now}
	empty := p.add(at, p.full)
	switch {
	case n == 0:
		return limiter.Decision{OK: true, Left: p.left(empty, tat), Reset: tat.until(now)}
	case n > p.spec.Rate.Burst:
		return limiter.Decision{Left: p.left(empty, tat), Retry: limiter.Never, Reset: tat.until(now)}
	}
	next := p.add(tat, p.cost(n))
	if !next.after(empty) && !p.smooth {
		return limiter.Decision{OK: true, Left: p.units(p.sub(empty, next)), Reset: next.until(now)}
	}
	start := p.sub(next, p.full) // when the bucket holds what is asked for
	due := start                 // when it could be let in, to wait no longer than it may
	due.us -= p.wait
	if p.smooth {
		due = tat
		due.us -= p.wait
		if start.after(due) {
			due = start
		}
		start = tat
	}
	if !due.after(at) {
		return limiter.Decision{OK: true, Left: p.left(empty, next), Wait: max(0, start.until(now)), Reset: next.until(now)}
	}
	return limiter.Decision{Left: p.left(empty, tat), Retry: due.until(now), Reset: tat.until(now)}
}

func decideWindow(limit, used, n int64, rest time.Duration) limiter.Decision {
	d := limiter.Decision{OK: n <= limit-used || n == 0, Left: max(0, limit-used)}
	if used > 0 {
		d.Reset = rest
	}
	switch {
	case d.OK && n > 0:
		d.Left -= n
		d.Reset = rest
	case n > limit:
		d.Retry = limiter.Never
	case !d.OK:
		d.Retry = rest
	}
	return d
}

func (p *Policy) decideSliding(raw *[stride]int64, n, now int64) limiter.Decision {
	k, used, latest, room, limit := raw[0], raw[1], raw[2], raw[3], p.spec.Rate.N
	d := limiter.Decision{OK: n <= limit-used || n == 0, Left: max(0, limit-used)}
	if used > 0 && (!d.OK || n == 0) {
		d.Reset = p.back(latest, now)
	}
	switch {
	case d.OK && n > 0:
		d.Left -= n
		d.Reset = p.back(k, now)
	case n > limit:
		d.Retry = limiter.Never
	case !d.OK:
		d.Retry = p.back(room, now)
	}
	return d
}

func decideSeats(limit, used, n int64) limiter.Decision {
	d := limiter.Decision{OK: n <= limit-used || n == 0, Left: max(0, limit-used)}
	switch {
	case d.OK:
		d.Left -= n
	case n > limit:
		d.Retry = limiter.Never
	default:
		d.Retry = limiter.Unknown
	}
	if used > 0 || d.OK && n > 0 {
		d.Reset = limiter.Unknown
	}
	return d
}
