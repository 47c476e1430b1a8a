package events

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"weir/internal/telemetry/sink"
)

const (
	maxWitnesses = 64               // untried events that one trial may spend
	retrySuspect = time.Second      // between two attempts for a suspect, while they add evidence
	downAfter    = 30 * time.Second // without a success, suspects count against the receiver again
)

// dispatcher chooses what a worker sends next, by the rules in evidence.go. Only the worker's goroutine uses it.
type dispatcher struct {
	*window
	evidence
	// send delivers up to batch items. It marks those that are taken as done.
	send  func(ctx context.Context, items []*item) []sink.Outcome
	batch int
	// isRefusedKey reports whether an event with that key is set aside.
	isRefusedKey func(key string) bool

	down         bool             // the last step took nothing, so the next sends only one event before its trial
	suspectsTurn bool             // the last batch held suspects, which take turns with other events
	interrupted  []*item          // failed with a Retry-After; their trial follows the pause
	lastTaken    time.Time        // by this process
	blamed       map[string]blame // by key, from a strike until an event with that key is taken

	// The outcome of the current step.
	took    bool
	failure sink.Outcome // the last one
	halted  bool         // nothing more may be sent now
}

// blame is a strike, and the events that may share it.
type blame struct {
	since   int
	before  tally
	waiting map[*item]bool
}

// nextBatch returns the events for the next step, or nothing if none is due.
func (d *dispatcher) nextBatch() []*item {
	regular, complete := d.regular()
	if d.down && len(regular) > 0 {
		return regular[:1]
	}
	if d.down {
		return []*item{d.items[0]}
	}
	if d.interrupted != nil { // their trial comes first, and takes nobody's turn
		return d.interrupted
	}
	now := time.Now()
	var suspects []*item
	for _, it := range d.items {
		trialDue := len(regular) > 0 && d.needsWitness(&it.attempts) && !now.Before(it.trialAt)
		if it.suspect() && (trialDue || !now.Before(it.retryAt)) && len(suspects) < d.batch {
			suspects = append(suspects, it)
		}
	}
	d.suspectsTurn = len(suspects) > 0 && (len(regular) == 0 || !d.suspectsTurn)
	if d.suspectsTurn {
		return suspects
	}
	if complete && len(regular) > 1 {
		return d.keepWitness(regular)
	}
	return regular
}

// regular returns the first batch of events that are neither suspects nor behind one, and whether that is all of them.
func (d *dispatcher) regular() (batch []*item, complete bool) {
	blocked := map[string]bool{}
	for _, it := range d.items {
		switch {
		case it.suspect():
			blocked[it.Key] = blocked[it.Key] || it.blocksKey()
		case blocked[it.Key]:
		case len(batch) == d.batch:
			return batch, false
		default:
			batch = append(batch, it)
		}
	}
	return batch, true
}

// keepWitness holds one event back, so that a trial is possible if another fails. It is the last one with a good key.
func (d *dispatcher) keepWitness(batch []*item) []*item {
	for i, it := range slices.Backward(batch) {
		if _, blamed := d.blamed[it.Key]; !blamed && !d.isRefusedKey(it.Key) {
			return slices.Delete(batch, i, i+1)
		}
	}
	return batch[:len(batch)-1]
}

// run is one step: it sends a batch, and holds a trial for the events that fail.
// readAhead fills the window. If that is full, it may return a newer event, to be tried as a witness.
func (d *dispatcher) run(ctx context.Context, batch []*item, readAhead func() *item) {
	d.took = false
	d.failure = sink.Outcome{}
	d.halted = false
	failed := d.interrupted
	d.interrupted = nil
	if failed == nil {
		d.step++
		failed = d.attempt(ctx, batch, false)
		keepsPausing := func(it *item) bool { return it.failures >= refusedOvertake && sink.RetryAfter(it.last.Err) > 0 }
		if slices.ContainsFunc(failed, keepsPausing) {
			d.interrupted = slices.Clone(failed)
		}
	} else {
		d.failure = sink.Outcome{Kind: failed[0].last.Kind, Err: sink.WithoutRetryAfter(failed[0].last.Err)}
	}
	failed = slices.DeleteFunc(failed, func(it *item) bool { return it.done || !d.needsWitness(&it.attempts) })
	if len(failed) > 0 && !d.halted && d.findWitness(ctx, failed, readAhead) {
		d.retry(ctx, failed)
		d.down = false
	} else {
		d.down = d.failure.Kind == sink.Unreachable || d.unexplained() && d.failure.Err != nil
	}
	d.sweep()
	if len(d.items) == 0 {
		clear(d.blamed)
	}
}

// unexplained reports whether an event has failed that is no suspect, so that the receiver may be at fault.
func (d *dispatcher) unexplained() bool {
	return slices.ContainsFunc(d.items, func(it *item) bool { return !it.done && it.failures > 0 && !it.suspect() })
}

// attempt sends items once, and returns those that failed.
func (d *dispatcher) attempt(ctx context.Context, items []*item, afterWitness bool) (failed []*item) {
	start := time.Now()
	outcomes := d.send(ctx, items)
	for i, it := range items { // first, because a success can void the failures beside it
		if outcomes[i].Kind == sink.Taken {
			d.taken(&it.attempts)
			d.took = true
			d.lastTaken = time.Now()
			delete(d.blamed, it.Key)
		}
	}
	if ctx.Err() != nil {
		d.halted = true
		return nil
	}
	for i, it := range items {
		outcome := outcomes[i]
		if outcome.Err == nil {
			continue
		}
		if !d.halted {
			d.failure = outcome
			d.halted = outcome.Kind == sink.Unreachable || sink.RetryAfter(outcome.Err) > 0
		}
		if outcome.Kind == sink.Unreachable {
			d.unreachable()
			continue
		}
		if b := d.blamed[it.Key]; b.waiting[it] && !it.suspect() && outcome.Kind == sink.Refused {
			d.strike(&it.attempts, b.since)
			it.before = b.before
		}
		d.failed(&it.attempts, outcome, afterWitness)
		d.schedule(it, time.Since(start), afterWitness)
		failed = append(failed, it)
	}
	return failed
}

// schedule sets a failed event's next attempt. One that takes long to fail, or that makes the worker pause, gets at most
// a fifth of the worker's time.
func (d *dispatcher) schedule(it *item, took time.Duration, afterWitness bool) {
	pause := max(retrySuspect, 4*took, 5*sink.RetryAfter(it.last.Err))
	if afterWitness {
		it.trialAt = time.Now().Add(pause)
	}
	if it.sinceFailures > failedFailures {
		pause = max(pause, maxPause)
	}
	it.retryAt = time.Now().Add(pause)
}

// findWitness sends other events, one at a time, and reports whether one was taken.
func (d *dispatcher) findWitness(ctx context.Context, failed []*item, readAhead func() *item) bool {
	newest := readAhead()
	candidates := d.witnesses(failed)
	if newest != nil && failed[0].last.Kind == sink.Refused {
		candidates = slices.Insert(candidates, 0, newest)
	}
	for _, it := range candidates {
		d.attempt(ctx, []*item{it}, false)
		if it.done {
			return true
		}
		if d.halted || it.last.Kind != sink.Refused { // a receiver that is busy gets no more
			return false
		}
	}
	return false
}

// witnesses returns the events to try as witnesses, best first.
func (d *dispatcher) witnesses(failed []*item) []*item {
	var first, overtaking []*item // untried: the first with their key, and those behind a failure
	var stalest *item             // tried before
	const free, open, closed = 0, 1, 2
	keys := map[string]int{}
	for _, it := range d.items {
		state := keys[it.Key]
		switch {
		case it.done:
			continue
		case state == closed, it.suspect(), slices.Contains(failed, it):
		case it.failures > 0:
			if stalest == nil || it.lastStep < stalest.lastStep {
				stalest = it
			}
		case state == free:
			first = append(first, it)
		default:
			overtaking = append(overtaking, it)
		}
		switch {
		case state != free:
		case it.failures == 0, it.blocksKey() && !it.mayBeOvertaken():
			keys[it.Key] = closed
		case it.blocksKey():
			keys[it.Key] = open
		}
	}
	// Bad events come in runs. So begin far from the failure, and then look anywhere.
	slices.Reverse(first)
	if len(first) > 1 {
		rest := first[1:]
		rand.Shuffle(len(rest), func(i, j int) { rest[i], rest[j] = rest[j], rest[i] })
	}
	first = first[:min(len(first), maxWitnesses-min(len(overtaking), maxWitnesses/2))]
	all := append(first, overtaking...)
	all = all[:min(len(all), maxWitnesses)]
	if stalest != nil {
		all = append(all, stalest)
	}
	return all
}

// retry ends a trial whose witness was taken. It sends the failed events again, and all others that have no strike.
func (d *dispatcher) retry(ctx context.Context, failed []*item) {
	var rest []*item
	for _, it := range d.items {
		if !it.done && it.failures > 0 && (!it.suspect() || slices.Contains(failed, it)) {
			rest = append(rest, it)
		}
	}
	struck := map[string]*item{}
	for len(rest) > 0 && !d.halted {
		batch := rest[:min(len(rest), d.batch)]
		again := d.attempt(ctx, batch, true)
		for _, it := range again {
			if it.suspect() && it.last.Kind == sink.Refused {
				struck[it.Key] = it
			}
		}
		if slices.ContainsFunc(again, func(it *item) bool { return it.last.Kind != sink.Refused }) {
			break // the receiver may be down again
		}
		skipped := slices.DeleteFunc(slices.Clone(batch), func(it *item) bool { return it.done || slices.Contains(again, it) })
		rest = rest[len(batch)-len(skipped):]
		copy(rest, skipped)
	}
	d.blame(struck)
}

// blame lets the events that wait behind a struck one share its strike if they are refused too. They could not be
// sent before the witness, and there may be no other. That does not apply if an event with their key was just taken.
func (d *dispatcher) blame(struck map[string]*item) {
	for _, it := range d.items {
		if it.done {
			delete(struck, it.Key)
		}
	}
	for key, it := range struck {
		d.blamed[key] = blame{since: it.since, before: it.before, waiting: map[*item]bool{}}
	}
	for _, it := range d.items {
		if _, ok := struck[it.Key]; ok && it.failures == 0 {
			d.blamed[it.Key].waiting[it] = true
		}
	}
}

// provenItems returns the events to set aside. There are none while the receiver may be at fault for any failure.
func (d *dispatcher) provenItems() (all []*item) {
	if d.down || d.unexplained() {
		return nil
	}
	for _, it := range d.items {
		if d.proven(&it.attempts) && d.hasAllowance(&it.attempts, len(all)) {
			all = append(all, it)
		}
	}
	return all
}

// stalled reports whether only failures have happened for long, and they will prove nothing.
func (d *dispatcher) stalled() bool {
	undecided := func(it *item) bool { return it.suspect() && d.needsWitness(&it.attempts) }
	return d.failure.Err != nil && time.Since(d.lastTaken) > downAfter && slices.ContainsFunc(d.items, undecided)
}

// nextRetry returns the time until a suspect is due, or 0 if there is none.
func (d *dispatcher) nextRetry() (wait time.Duration) {
	for _, it := range d.items {
		if until := max(time.Until(it.retryAt), time.Millisecond); it.suspect() && (wait == 0 || until < wait) {
			wait = until
		}
	}
	return wait
}
