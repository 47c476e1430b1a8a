// Package simulate says what limits would have done to recorded traffic, and proposes limits.
//
// A [Recording] holds what each request asks of which bucket. [Read] makes one from access logs with the gateway's compiled
// policies, but any other source may fill one. Replays run the gateway's limiter in virtual time. They read no clock and do no I/O.
package simulate

import (
	"cmp"
	"container/heap"
	"errors"
	"math"
	"slices"
	"time"

	"weir/gateway/policy"
	"weir/internal/base/mono"
	"weir/limiter"
)

// Recording is traffic as limits see it.
type Recording struct {
	Limits   []policy.Limit
	Senders  []Sender
	Asks     []Ask
	Requests []Request // in any order; a replay sorts them

	maxRetries int // of waiting requests in one replay; 0: any number
}

// Sender is a client in a Recording.
type Sender struct{ Name, What string }

// Ask is what a request asks of the limits. Requests that are alike share one.
type Ask struct {
	Sender int
	Steps  []policy.Step
}

// Request is one recorded request.
type Request struct {
	At       int64 // Unix nanoseconds
	Duration time.Duration
	Ask      int32
	Failed   bool // it was answered with 4xx or 5xx
}

func (rec *Recording) sort() {
	slices.SortStableFunc(rec.Requests, func(a, b Request) int { return cmp.Compare(a.At, b.At) })
}

// replay is one pass over a Recording.
type replay struct {
	*Recording
	limiters []*limiter.Limiter
	rules    *rules
	epoch    int64
	agenda   agenda
	queues   map[bucket][]*flight // wait for seats, oldest first
	spare    []*flight

	refuse          func(r *Request, limit int)
	delayed, tagged int
	retries         int
	longestWait     time.Duration
}

type bucket struct {
	limit int
	key   limiter.Key
}

// flight is a request that waits or is in progress.
type flight struct {
	request  int
	charge   limiter.Charge
	admitted bool
	due      mono.Time // when it ends if admitted, or else asks again
	place    int       // in the agenda
	queued   *bucket
}

// bucketBytes is high enough that clients don't share buckets. Memory is taken only as they arrive.
const bucketBytes = 16 << 30

// replay runs the sorted requests with every limit multiplied by factor. It leaves out the asks in skip, which may be nil.
func (rec *Recording) replay(factor float64, skip []bool, refuse func(r *Request, limit int)) (*replay, error) {
	p := &replay{Recording: rec, epoch: rec.Requests[0].At, queues: map[bucket][]*flight{}, refuse: refuse}
	for _, l := range rec.Limits {
		lim, err := limiter.New(l.Policy, scaled(l.Spec, factor), limiter.Options{MaxBytes: bucketBytes, Epoch: p.epoch})
		if err != nil {
			return nil, err
		}
		p.limiters = append(p.limiters, lim)
	}
	var err error
	if p.rules, err = newRules(rec.Limits, p.epoch); err != nil {
		return nil, err
	}
	immediate := make([]bool, len(rec.Asks))
	for i, a := range rec.Asks {
		immediate[i] = !slices.ContainsFunc(a.Steps, func(s policy.Step) bool { return !rec.immediate(&s) })
	}
	var charge limiter.Charge
	refused, by := -2, 0 // the last request that the short way refused, and at which step
	for i := range rec.Requests {
		r := &rec.Requests[i]
		if skip != nil && skip[r.Ask] {
			continue
		}
		now, steps := mono.Time(r.At-p.epoch), rec.Asks[r.Ask].Steps
		if len(p.agenda) > 0 {
			p.advance(now)
		}

		// The short way, for a request that its limits decide at once. A refusal also holds for a repeat at the same instant.
		if immediate[r.Ask] {
			switch {
			case refused == i-1 && rec.Requests[i-1].At == r.At && rec.Requests[i-1].Ask == r.Ask:
			case len(steps) == 1:
				if by = 0; p.limiters[steps[0].Limit].Take(steps[0].Key, steps[0].Units, now).OK {
					continue
				}
			default:
				charge.Reset()
				for j := range steps {
					charge.Add(p.limiters[steps[j].Limit], steps[j].Key, steps[j].Units)
				}
				if by = charge.Take(now); by < 0 {
					continue
				}
			}
			refused = i
			refuse(r, steps[by].Limit)
			continue
		}

		if len(p.spare) == 0 {
			p.spare = append(p.spare, new(flight))
		}
		f := p.spare[len(p.spare)-1]
		p.spare, f.request, f.admitted = p.spare[:len(p.spare)-1], i, false
		p.ask(f, now)
	}
	if p.advance(mono.Never); p.exhausted() {
		return nil, errors.New("too many requests would be queued: use a shorter period or a higher limit")
	}
	return p, nil
}

func (p *replay) exhausted() bool { return p.maxRetries > 0 && p.retries > p.maxRetries }

// unaffected returns the asks that a higher limit cannot refuse, because their bucket refused nothing at a lower one.
// It returns nil if buckets can affect each other.
func (rec *Recording) unaffected(refused []bool) []bool {
	refusing := map[bucket]bool{}
	for i, a := range rec.Asks {
		if len(a.Steps) > 1 || len(a.Steps) == 1 && !rec.immediate(&a.Steps[0]) {
			return nil
		}
		if refused[i] {
			refusing[bucket{a.Steps[0].Limit, a.Steps[0].Key}] = true
		}
	}
	skip := make([]bool, len(rec.Asks))
	for i, a := range rec.Asks {
		skip[i] = len(a.Steps) == 0 || !refusing[bucket{a.Steps[0].Limit, a.Steps[0].Key}]
	}
	return skip
}

// immediate reports whether a step is simply admitted or refused on arrival.
func (rec *Recording) immediate(s *policy.Step) bool {
	l := &rec.Limits[s.Limit]
	return !l.Soft && l.Penalty == nil && l.RetriesFor == 0 && l.Spec.MaxWait == 0 && !rec.lasts(s)
}

// lasts reports whether the end of a request changes the step's bucket.
func (rec *Recording) lasts(s *policy.Step) bool {
	l := &rec.Limits[s.Limit]
	return s.Settled != s.Units || s.Resets || l.Distinct != "" || l.Spec.Algorithm == limiter.Concurrency
}

// scaled multiplies limit and burst, rounding up. A bucket keeps its exact rate, so half of 1 per second is 1 in two seconds.
func scaled(s limiter.Spec, factor float64) limiter.Spec {
	n := float64(s.Rate.N) * factor
	out := s
	out.Rate.N, out.Rate.Burst = int64(math.Ceil(n)), int64(math.Ceil(float64(s.Rate.Burst)*factor))
	if hasBurst(s) {
		out.Rate.Per = time.Duration(float64(s.Rate.Per) * (math.Ceil(n) / n))
	}
	if out.Validate() != nil { // too extreme to scale
		return s
	}
	return out
}

func hasBurst(s limiter.Spec) bool {
	return s.Algorithm == limiter.TokenBucket || s.Algorithm == limiter.LeakyBucket || s.Algorithm == limiter.Adaptive
}

// ask admits a request, refuses it or lets it wait, by the rules of policy.Bill.
func (p *replay) ask(f *flight, now mono.Time) {
	r := &p.Requests[f.request]
	steps, waited := p.Asks[r.Ask].Steps, now.Sub(mono.Time(r.At-p.epoch))
	isTagged := false
	for i := range steps {
		switch s := &steps[i]; {
		case !p.rules.isPenalized(s, now):
		case p.Limits[s.Limit].Soft:
			isTagged = true
		default:
			p.refuse(r, s.Limit)
			p.spare = append(p.spare, f)
			return
		}
	}
	p.plan(f, steps, now)
	if i := f.charge.Take(now); i >= 0 {
		s, retry := &steps[i], f.charge.Decisions()[i].Retry
		switch left := p.Limits[s.Limit].RetriesFor - waited; {
		case left <= 0, retry > left, retry == limiter.Never, p.exhausted():
			p.rules.penalize(s, f.charge.Decisions()[i], now)
			p.refuse(r, s.Limit)
			p.spare = append(p.spare, f)
			return
		case retry == limiter.Unknown:
			f.queued, retry = &bucket{s.Limit, s.Key}, left
			p.queues[*f.queued] = append(p.queues[*f.queued], f)
		}
		f.due = now.Add(max(retry, 1))
		heap.Push(&p.agenda, f)
		return
	}
	wait := f.charge.Wait()
	if waited+wait > 0 {
		p.delayed, p.longestWait = p.delayed+1, max(p.longestWait, waited+wait)
	}
	for i, d := range f.charge.Decisions() {
		if d.OK {
			p.rules.admit(&f.charge, i, &steps[i], now)
		} else {
			p.rules.penalize(&steps[i], d, now)
			isTagged = true
		}
	}
	if isTagged {
		p.tagged++
	}
	for i := range steps {
		if p.lasts(&steps[i]) {
			f.admitted, f.due = true, now.Add(wait+max(r.Duration, 0))
			heap.Push(&p.agenda, f)
			return
		}
	}
	p.spare = append(p.spare, f) // its end changes nothing
}

// plan sets a request's charge to what its steps cost now.
func (p *replay) plan(f *flight, steps []policy.Step, now mono.Time) {
	f.charge.Reset()
	for i := range steps {
		s := &steps[i]
		units := s.Units
		if p.rules.isCounted(s, now) {
			units = 0
		}
		if p.Limits[s.Limit].Soft {
			f.charge.AddSoft(p.limiters[s.Limit], s.Key, units)
		} else {
			f.charge.Add(p.limiters[s.Limit], s.Key, units)
		}

		// Units that will be refunded cause no penalty.
		if p.Limits[s.Limit].Penalty != nil && s.Settled < s.Units {
			f.charge.Estimate()
		}
	}
}

// advance handles everything that is due by now.
func (p *replay) advance(now mono.Time) {
	for len(p.agenda) > 0 && p.agenda[0].due <= now {
		if f := p.agenda[0]; f.admitted {
			heap.Pop(&p.agenda)
			p.end(f)
		} else {
			p.wake(f, f.due)
		}
	}
}

// end settles a request, and offers its seats to the requests that wait for them.
func (p *replay) end(f *flight) {
	steps := p.Asks[p.Requests[f.request].Ask].Steps
	for i, d := range f.charge.Decisions() {
		if s := &steps[i]; d.OK && (s.Settles || p.Limits[s.Limit].Distinct == "") {
			f.charge.Correct(i, p.rules.settled(s, f.due), f.due)
		}
	}
	f.charge.Settle(f.due)
	for _, s := range steps {
		if s.Resets {
			p.limiters[s.Limit].Credit(s.Key, p.limiters[s.Limit].Spec().Rate.Burst, f.due)
		}
		b := bucket{s.Limit, s.Key}
		for n := len(p.queues[b]); n > 0 && p.limiters[s.Limit].Peek(s.Key, 1, f.due).OK; n-- {
			p.wake(p.queues[b][0], f.due)
		}
	}
	p.spare = append(p.spare, f)
}

// wake lets a waiting request ask again.
func (p *replay) wake(f *flight, now mono.Time) {
	p.retries++
	heap.Remove(&p.agenda, f.place)
	if b := f.queued; b != nil {
		q := p.queues[*b]
		copy(q[1:], q[:slices.Index(q, f)]) // f is usually first
		p.queues[*b], f.queued = q[1:], nil
	}
	p.ask(f, now)
}

// agenda is a heap of flights, the next due first.
type agenda []*flight

func (a agenda) Len() int { return len(a) }

func (a agenda) Less(i, j int) bool {
	return cmp.Or(cmp.Compare(a[i].due, a[j].due), a[i].request-a[j].request) < 0
}

func (a agenda) Swap(i, j int) {
	a[i], a[j] = a[j], a[i]
	a[i].place, a[j].place = i, j
}

func (a *agenda) Push(x any) {
	f := x.(*flight)
	f.place, *a = len(*a), append(*a, f)
}

func (a *agenda) Pop() any {
	f := (*a)[len(*a)-1]
	*a = (*a)[:len(*a)-1]
	return f
}
