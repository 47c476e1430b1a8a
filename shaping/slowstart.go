package shaping

import (
	"cmp"
	"time"

	"weir/internal/mono"
)

// slowStart moves an adaptive limit by factors of two, as TCP's slow start and BBR's startup do. The estimators count responses and
// take small steps, which suits a steady flood. A spike or an incident is over before they have moved.
//
// Let N be the limit and B the latency before a search. By Little's law, an upstream that completes X requests a second works on
// X·B of them at once; its queue adds nothing to that. While the limit is reached, each step of a search ends in one of three ways:
//
//	X·B ≥ ¾·N             The upstream keeps up, so N doubles. This takes one response time.
//	latency is still B    Long polls, streams or bursts take the permits, so N doubles. This takes three response times.
//	otherwise             The upstream queues, and X·B is its size. The estimator goes on from there.
//
// X can't exceed the upstream's capacity, so a search overshoots its size by a factor of 2.7 at most. After a search that finds
// nothing, the next waits for 32 response times. The gradient is left alone with a lasting flood until throughput rises.
//
// When clients give up because the upstream is overloaded (see [abandonment]), the limit is cut until responses
// arrive again, and a search then raises it. The zero value leaves the limit to the estimator.
type slowStart struct {
	limit int  // overrides the estimator's limit; 0 if it doesn't
	cut   bool // the override began with a cut
	spare int  // permits that were added because none came back

	latency  meanLatency // B, which stands still during a search
	held     meanLatency // the same times as B has, but without the scaling of [mix]
	baseline float64     // ns: the lowest B, or the last one at which the upstream proved to have room
	trusted  bool        // the baseline rests on more than the first responses, which are the fastest
	proven   bool        // the upstream had room at the baseline
	step     searchStep
	rate     float64 // responses per ns in the last step before a search, if that reached the limit

	previous     int       // the limit of the step before
	from         int       // the limit before the search; 0 if there is no search
	began, ended mono.Time // of the latest search; a cut also ends one
	confirmed    float64   // the upstream's size, if the last search has only confirmed it; otherwise 0
	resumeAt     mono.Time // no search begins before this
	capacity     float64   // responses per ns at the end of the last search

	releasedAt mono.Time     // the end of the latest request, or when the latest spare permit was added
	stallWait  time.Duration // how long after that another is added
	busyAt     mono.Time     // when the limit was last reached or cut

	abandonment abandonment
	forecast    forecast
}

const (
	keepsUp       = 0.75                 // the share of the limit that the upstream must work on
	leastStep     = 5 * time.Millisecond // stands in for a shorter response time, which a scheduler's pause would hide
	stepTimes     = 3                    // response times until latency shows a new limit
	leastSample   = 16                   // responses to judge latency by
	longStep      = 10                   // response times after which fewResponses will do
	fewResponses  = 4
	mostVariation = 16 // the squared coefficient of variation; beyond it, the slow requests are long polls

	flatLatency  = 1.15 // Latency is flat up to so many times B, plus two standard errors.
	fullLatency  = 1.5  // So many times B means a queue, whatever the noise.
	baselineRise = 1.1  // The baseline may rise by this factor in a step that has permits to spare.

	shortPause, longPause = 8, 32 // response times between searches

	firstStall = 200 * time.Millisecond // the least time without a release until a permit is added
	cutFactor  = 4                      // leaves the upstream time to work off the abandoned requests
	cutLasts   = 16                     // A cut ends when the limit has not been reached for so many waits of the abandoned requests.
)

// adjustable is an estimator that a search can move.
type adjustable interface {
	Estimator
	learner
	within(limit float64) float64
}

func lowest(e adjustable) int  { return int(e.within(0)) }
func highest(e adjustable) int { return int(e.within(maxSeats)) }

// active returns the limit to apply, given the one that would apply otherwise.
func (s *slowStart) active(own int) int { return cmp.Or(s.limit, own) + s.spare }

// observe takes the end of a request, at a time when the given limit applied. scale is the factor of [mix] for its flow.
func (s *slowStart) observe(e adjustable, o Observation, scale float64, limit int) {
	s.releasedAt = o.Now
	s.stallWait = 0
	if o.InFlight > limit && o.Now.Add(-o.Held) < s.ended { // the upstream has yet to get the lower limit
		s.step = searchStep{began: o.Now}
	}
	if o.InFlight >= limit {
		s.reach(o.Now)
	}
	switch o.Sample {
	case Success:
		if s.cut && s.baseline == 0 && o.Held > s.abandonment.wait { // the first response shows that nobody waited long enough
			s.limit = 0
			s.cut = false
		}
		s.abandonment.respond(o)
		s.respond(o, scale, limit)
	case Abandoned:
		s.step.abandoned = true
		if s.abandonment.abandon(o, limit, s.baseline) {
			s.cutTo(min(limit, o.InFlight)/cutFactor, o.Now)
		}
	case Drop:
		s.drop(e, o.Now)
	}
	s.judge(e, limit, o.Now)
}

// tick acts on the time that has passed. full says that requests wait, and that all permits are in use.
func (s *slowStart) tick(e adjustable, limit int, full bool, now mono.Time) {
	if full {
		s.reach(now)
		s.addSpare(e, limit, now)
	} else if s.stallWait == 0 {
		s.releasedAt = now
	}
	s.judge(e, limit, now)
}

func (s *slowStart) reach(now mono.Time) {
	s.busyAt = now
	if !s.step.reached && s.from == 0 { // the responses before this moment had fewer permits
		s.step = searchStep{began: now}
	}
	s.step.reached = true
}

func (s *slowStart) respond(o Observation, scale float64, limit int) {
	sent := o.Now.Add(-o.Held)
	if sent < s.ended { // it has met the queue of a higher limit
		return
	}
	latency := scale * float64(o.Held)
	if o.Now >= s.step.began { // a fleet reports late while it has permits to spare
		s.step.add(latency, o.Held, o.InFlight >= limit)
	}

	// The first responses are those of the shortest requests, so a new mean needs the slower ones that were sent with them.
	memory := max(4*leastSample, limit)
	straggler := s.latency.count < memory && sent < s.began
	if s.from == 0 || straggler {
		s.latency.add(latency, memory)
		s.held.add(float64(o.Held), 4*memory)
	}
	isEarly := s.ended == 0 && s.latency.count <= 2*leastSample
	if s.baseline == 0 || isEarly {
		s.baseline = s.latency.mean
	}
}

// addSpare adds a permit if none has come back for a long time. The response to its request shows whether the upstream
// has stalled, or whether long polls hold the others.
func (s *slowStart) addSpare(e adjustable, limit int, now mono.Time) {
	s.releasedAt = cmp.Or(s.releasedAt, now)
	wait := max(firstStall, stepTimes*s.responseTime(), s.stallWait)
	if s.cut {
		wait = max(wait, 2*s.abandonment.wait)
	}
	if now.Sub(s.releasedAt) < wait || limit >= highest(e) {
		return
	}
	s.spare++
	s.releasedAt = now
	s.stallWait = wait + wait/2
}
