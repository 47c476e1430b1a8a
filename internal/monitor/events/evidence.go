package events

import (
	"math"
	"time"

	"weir/internal/telemetry/sink"
)

// This file decides whether a failure is the receiver's fault or the event's.
//
// A failure alone proves nothing, and neither does a success at some other time, because receivers go down and come
// back. So the worker runs a trial: right after an event has failed, it sends another one, the witness. If that is
// taken, it sends the first again at once. A second failure is a strike. To cause a false strike, a receiver must be up
// for the witness only.
//
// A receiver that fails at random can do that. It gives itself away when it takes an event that it has refused before,
// which voids the evidence gathered until then.
//
// One lucky success would still strike all that waits. So the successes during an event's failures limit how many
// events are set aside in that time: one success accounts for ten, two for a hundred, and so on.
const (
	// An event is set aside after this many strikes and failures, with nothing voided in between.
	refusedStrikes  = 1
	refusedFailures = 5
	failedStrikes   = 3 // a status such as 503, or a timeout, is seldom about the event
	failedFailures  = 10
	// This many strikes suffice in any case. A receiver that fails half of all requests gives them one event in 2^59.
	certainStrikes = 30

	// Later events with its key may be witnesses after an event has failed this often. Until then they keep their order.
	refusedOvertake = 3
	failedOvertake  = 8

	asidePerSuccess = 10 // the factor by which each success raises that limit
)

// attempts is the record of an event's failures.
type attempts struct {
	failures int
	last     sink.Outcome
	lastStep int
	strikes  int

	firstFailure time.Time
	before       tally // at the first failure
	successes    int   // of other events, between the first failure and the last

	// The evidence that began at step since, which is 0 before the first strike.
	since         int
	sinceStrikes  int
	sinceFailures int

	retryAt time.Time // after a strike: when to send it again
	trialAt time.Time // after a strike: when a new event may start another trial
}

// suspect reports whether the event has failed while another was taken. It then no longer counts against the receiver.
func (a *attempts) suspect() bool { return a.strikes > 0 }

// choose returns the first value if the last failure was a refusal, and else the second.
func (a *attempts) choose(refused, failed int) int {
	if a.last.Kind == sink.Refused {
		return refused
	}
	return failed
}

// blocksKey reports whether later events with the same key must wait.
func (a *attempts) blocksKey() bool {
	return a.failures > 0 && a.strikes < a.choose(refusedStrikes, failedStrikes)
}

func (a *attempts) mayBeOvertaken() bool {
	return a.failures >= a.choose(refusedOvertake, failedOvertake)
}

// evidence is what a worker knows about its receiver. It counts time in the worker's steps.
type evidence struct {
	step   int
	voided int // failures up to this step may be the receiver's fault
	tally  tally
}

// tally counts the events that a worker has settled.
type tally struct{ taken, setAside int }

// taken records that the receiver took an event.
func (e *evidence) taken(a *attempts) {
	e.tally.taken++
	if a.failures > 0 {
		e.voided = max(e.voided, a.lastStep, e.step-1)
	}
}

// unreachable records a failure that no event has caused.
func (e *evidence) unreachable() { e.voided = e.step }

// failed records a failure. afterWitness says that it came right after a witness was taken.
func (e *evidence) failed(a *attempts, outcome sink.Outcome, afterWitness bool) {
	if a.failures == 0 {
		a.firstFailure = time.Now().UTC()
	}
	if a.failures == 0 && !a.suspect() { // a shared strike brings its own tally
		a.before = e.tally
	}
	a.successes = e.tally.taken - a.before.taken
	failedBefore := a.failures > 0 && (a.lastStep == e.step || a.lastStep > e.voided)
	if afterWitness && failedBefore {
		e.strike(a, a.lastStep)
	}
	a.failures++
	a.sinceFailures++
	a.last = outcome
	a.lastStep = e.step
}

func (e *evidence) strike(a *attempts, since int) {
	if a.since <= e.voided {
		a.since = since
		a.sinceStrikes = 0
		a.sinceFailures = 0
	}
	a.strikes++
	a.sinceStrikes++
}

// needsWitness reports whether more failures alone cannot prove that the event is at fault.
func (e *evidence) needsWitness(a *attempts) bool {
	enough := a.since > e.voided && a.sinceStrikes >= a.choose(refusedStrikes, failedStrikes)
	return !enough && a.strikes < certainStrikes || !e.hasAllowance(a, 0)
}

// hasAllowance reports whether the successes during an event's failures account for setting it aside after that many others.
func (e *evidence) hasAllowance(a *attempts, others int) bool {
	used := e.tally.setAside - a.before.setAside + others
	return a.successes > 0 && float64(used) < math.Pow(asidePerSuccess, float64(a.successes))
}

// proven reports whether the event is at fault.
func (e *evidence) proven(a *attempts) bool {
	enough := a.strikes >= certainStrikes || a.sinceFailures >= a.choose(refusedFailures, failedFailures)
	return enough && !e.needsWitness(a)
}
