// Package loadgen sends HTTP/1.1 requests at a constant rate and counts what becomes of them.
//
// Request n is due n/rate seconds after the start, however slow the responses are. Its latency counts from then, so a stalled
// server cannot hide behind the requests that it held back (coordinated omission). No request is sent twice.
package loadgen

import (
	"context"
	"math"
	"sync"
	"time"
)

// catchUp is how long overdue requests may still be sent after the duration has passed.
const catchUp = 250 * time.Millisecond

type run struct {
	Options
	population population
	start      time.Time
	senders    sync.WaitGroup

	mu     sync.Mutex
	result Result
	model  *model // nil without Limits
}

// Run sends the load and waits for the last responses. If ctx ends first, Run returns at once with the results so far.
// Failed requests are results, not errors.
func Run(ctx context.Context, o Options) (Result, error) {
	o = o.withDefaults()
	if err := o.Check(); err != nil {
		return Result{}, err
	}
	r := &run{Options: o, population: newPopulation(&o), result: newResult(&o)}
	var targets []*target
	for i, url := range o.URLs {
		t := newTarget(ctx, url, &o)
		t.drawn.Store(uint64(i) << 32) // targets don't pick the same caller in step
		defer t.client.CloseIdleConnections()
		entry(r.result.URLs, t.name)
		targets = append(targets, t)
	}
	if o.Limits != nil {
		var err error
		if r.model, err = newModel(&o, targets, r.population.callers); err != nil {
			return Result{}, err
		}
		r.result.Allowance = &r.model.Allowance
	}
	r.start = time.Now()
	for i, t := range targets {
		if o.Unpaced {
			r.flood(ctx, t)
		} else {
			r.senders.Go(func() { r.pace(ctx, t, i) })
		}
	}
	r.watch(ctx)
	r.result.SendingSeconds = min(r.now(), o.Duration).Seconds()
	r.senders.Wait()
	r.result.Interrupted = ctx.Err() != nil
	r.result.KeptRate = (r.result.Late+r.result.Unsent)*100 <= r.result.Sent
	return r.result, nil
}

func (r *run) now() time.Duration { return time.Since(r.start) }

// sleepUntil reports false if ctx has ended.
func (r *run) sleepUntil(ctx context.Context, at time.Duration) bool {
	if wait := at - r.now(); wait > 0 {
		select {
		case <-time.After(wait):
		case <-ctx.Done():
		}
	}
	return ctx.Err() == nil
}

// watch reports progress until the duration has passed.
func (r *run) watch(ctx context.Context) {
	for at := time.Second; at <= r.Duration && r.sleepUntil(ctx, at); at += time.Second {
		r.mu.Lock()
		second := *r.result.second(int(at/time.Second) - 1)
		r.mu.Unlock()
		if r.Progress != nil {
			r.Progress(second)
		}
	}
	r.sleepUntil(ctx, r.Duration)
}

// pace sends one target's share of the schedule, beginning with request n. It adds a sender whenever all are busy.
// Each target has its own senders, so a stalled target doesn't delay the others.
func (r *run) pace(ctx context.Context, t *target, n int) {
	sending, cancel := context.WithDeadline(ctx, r.start.Add(r.Duration+catchUp))
	defer cancel()
	queue := make(chan time.Duration)
	defer close(queue)
	senders, saturated, step := 0, false, len(r.URLs)
schedule:
	for total := r.dueBefore(r.Duration); n < total; n += step {
		due := time.Duration(float64(n) * float64(time.Second) / r.Rate)
		if !r.sleepUntil(sending, due) {
			break
		}
		select {
		case queue <- due:
			continue
		default:
		}
		if senders < r.Connections {
			senders++
			r.senders.Go(func() {
				s := t.newSender()
				for open := true; open; due, open = <-queue {
					r.send(ctx, s, due)
				}
			})
			continue
		}
		saturated = true
		select {
		case queue <- due:
		case <-sending.Done():
			break schedule
		}
	}
	overdue := r.dueBefore(min(r.now()-lateAfter, r.Duration)) - n
	r.mu.Lock()
	defer r.mu.Unlock()
	r.result.Unsent += max(0, (overdue+step-1)/step)
	r.result.Saturated = r.result.Saturated || saturated
}

func (r *run) dueBefore(at time.Duration) int {
	return int(math.Ceil(r.Rate * float64(at) / float64(time.Second)))
}

// flood keeps every connection to the target busy.
func (r *run) flood(ctx context.Context, t *target) {
	for range r.Connections {
		r.senders.Go(func() {
			s := t.newSender()
			for now := r.now(); now < r.Duration && ctx.Err() == nil; now = r.now() {
				r.send(ctx, s, now)
			}
		})
	}
}

func (r *run) send(ctx context.Context, from *sender, due time.Duration) {
	s := sample{caller: r.population.pick(from.drawn.Add(1)), url: from.name, due: due, began: due}
	if !r.Unpaced {
		s.began = r.now()
	}
	if r.model != nil {
		r.mu.Lock()
		r.model.decide(flow{s.url, s.caller}, time.Now())
		r.mu.Unlock()
	}
	from.exchange(&s)
	r.mu.Lock()
	defer r.mu.Unlock()
	if s.failure != "" && ctx.Err() != nil {
		r.result.Abandoned++
		return
	}
	s.ended = r.now() // under the lock, so that a second that watch has reported is final
	r.result.add(&s)
}
