package shaping

import (
	"cmp"
	"math"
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
// nothing, a lasting flood is left to the estimator until throughput rises.
//
// When clients give up because the upstream is overloaded (see [abandonment]), the limit is cut until responses
// arrive again, and a search then raises it. The zero value leaves the limit to the estimator.
type slowStart struct {
	limit int  // overrides the estimator's limit; 0 if it doesn't
	cut   bool // the override began with a cut
	spare int  // permits that were added because none came back

	latency  meanLatency // B, which stands still during a search
	held     meanLatency // the same without the scaling of mix
	baseline float64     // ns: the lowest B, or the last one at which the upstream proved to have room
	trusted  bool        // the baseline rests on more than the first responses, which are the fastest
	step     searchStep
	rate     float64 // responses per ns in the last step before a search, if that reached the limit

	passed       int       // the limit of the step before
	from         int       // the limit before the search; 0 if there is no search
	began, ended mono.Time // of the latest search; a cut also ends one
	found        float64   // the upstream's size, if the last search has only confirmed it; otherwise 0
	resumeAt     mono.Time // no search begins before this
	capacity     float64   // responses per ns at the end of the last search

	releasedAt mono.Time     // the end of the latest request, or when the latest spare permit was added
	stallWait  time.Duration // how long after that another is added
	busyAt     mono.Time     // when the limit was last reached or cut

	abandonment abandonment
	forecast    forecast
}

const (
	keepsUp       = 0.75                 // of the limit
	leastStep     = 5 * time.Millisecond // stands in for a shorter response time, which a scheduler's pause would hide
	stepTimes     = 3                    // response times until latency shows a new limit
	leastSample   = 16                   // responses to judge latency by
	patientStep   = 10                   // response times after which fewResponses will do
	fewResponses  = 4
	mostVariation = 16 // the squared coefficient of variation; beyond it, the slow requests are long polls

	flatLatency  = 1.15 // times B, plus two standard errors
	fullLatency  = 1.5  // times B means a queue, whatever the noise
	baselineRise = 1.1  // in a step that has permits to spare

	shortPause, longPause = 8, 32 // response times between searches

	firstStall = 200 * time.Millisecond // at least, without a release, until a permit is added
	cutFactor  = 4                      // leaves the upstream time to work off the abandoned requests
	cutLasts   = 16                     // times the wait of the abandoned requests, while the limit isn't reached
)

// searchStep sums up the responses under one limit.
type searchStep struct {
	began     mono.Time
	reached   bool          // all permits were in use
	abandoned bool          // a client gave up
	repeated  bool          // the step before had the same limit, and no result
	full      int           // responses that found all permits in use
	held      time.Duration // the sum of the times for which they held their permits
	latency   meanLatency
}

func (s *searchStep) add(latency float64, held time.Duration, full bool) {
	s.latency.add(latency, math.MaxInt)
	s.held += held
	if full {
		s.full++
	}
}

// isHeldElsewhere reports whether the responses account for less than a quarter of the permits.
func (s *searchStep) isHeldElsewhere(limit int, elapsed time.Duration) bool {
	return 4*s.held.Seconds() < float64(limit)*elapsed.Seconds()
}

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
	if s.baseline == 0 || s.ended == 0 && s.latency.count <= 2*leastSample {
		s.baseline = s.latency.mean
	}
}

func (s *slowStart) responseTime() time.Duration {
	return max(leastStep, time.Duration(min(s.latency.mean, float64(time.Hour))))
}

// stepTime returns how long it takes until latency shows a new limit. A few slow requests can hold most permits, so it also goes by the
// mean that weighs each request by its duration.
func (s *slowStart) stepTime() time.Duration {
	weighted := s.latency.mean * (1 + min(s.held.variance/max(1, s.held.mean*s.held.mean), mostVariation))
	return max(stepTimes*s.responseTime(), time.Duration(min(fullLatency*weighted, float64(time.Hour))))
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

// judge ends the step if there is a result.
func (s *slowStart) judge(e adjustable, limit int, now mono.Time) {
	seen := &s.step.latency
	elapsed := now.Sub(s.step.began)
	busy := float64(s.step.held) / float64(max(elapsed, s.responseTime()))
	working := busy * min(1, s.latency.mean/max(1, seen.mean))
	certain := working
	if s.from > 0 { // a search that goes on by luck would overshoot much further
		certain *= 1 - seen.noise()
	}
	switch {
	case certain >= keepsUp*float64(limit) && s.mayGrow(e, limit, now):
		s.forgetQueue(float64(limit) / busy)
		s.double(e, limit, now)
	case s.isOver(limit, elapsed):
		s.learn()
		s.conclude(e, limit, working, now)
	}
}

// forgetQueue lowers B after a step in which the upstream kept up, because B may include a queue that has drained since.
// lag is the limit over the permits that the step's responses account for.
func (s *slowStart) forgetQueue(lag float64) {
	if seen := &s.step.latency; seen.count >= fewResponses {
		s.latency.mean = min(s.latency.mean, seen.high()*max(1, lag))
	}
	if s.cut && s.isNear(s.baseline) {
		s.latency.mean = s.baseline
	}
}

// isNear reports whether B may well be that latency. A few responses can all be short by chance, whatever their variance is.
func (s *slowStart) isNear(latency float64) bool {
	ratio := s.latency.mean / latency
	return ratio <= fullLatency && ratio*(1+3/math.Sqrt(float64(s.latency.count))) >= 1
}

// conclude ends a step by its latency. working is X·B.
func (s *slowStart) conclude(e adjustable, limit int, working float64, now mono.Time) {
	step := s.step
	seen := &step.latency
	rate := float64(seen.count) / float64(now.Sub(step.began))
	noise := s.noise()
	flat := seen.mean <= s.latency.mean*min(flatLatency+2*noise, fullLatency)
	steady := float64(step.full) >= fullShare*float64(seen.count)
	heldElsewhere := step.isHeldElsewhere(limit, now.Sub(step.began))
	mayDouble := flat && s.mayGrow(e, limit, now)

	// Latency lags behind a steady queue, and the last responses of a burst are its slowest.
	doubtful := flat == steady && !step.repeated && !heldElsewhere

	s.step = searchStep{began: now}
	switch {
	case !step.reached && (flat || s.from == 0):
		s.rest(e, now)
	case s.from == 0 && !mayDouble:
		s.hold(limit, rate, seen.count, steady && !heldElsewhere, now)
		if !flat { // otherwise the spare permits are needed until the next search
			s.spare = 0
		}
	case s.from > 0 && doubtful:
		s.step.repeated = true
	case mayDouble:
		s.double(e, limit, now)
	default:
		s.capacity = max(rate, float64(s.from)/s.latency.mean)
		byLatency := float64(limit) * s.latency.mean / (fullLatency * seen.mean) // in case long polls hold some permits
		s.settle(e, max(working, byLatency), noise, now)
	}
}

// isOver reports whether the step has lasted long enough to judge it by its latency.
func (s *slowStart) isOver(limit int, elapsed time.Duration) bool {
	enough := min(leastSample, max(limit, fewResponses))
	switch {
	case elapsed < s.stepTime():
		return false
	case !s.step.reached:
		return true
	case elapsed >= patientStep*s.responseTime() || s.step.isHeldElsewhere(limit, elapsed):
		enough = min(enough, fewResponses)
	}
	return s.step.latency.count >= enough
}

// learn updates B and the baseline at the end of a step.
func (s *slowStart) learn() {
	seen := &s.step.latency
	if margin := flatLatency + 2*s.noise(); seen.count >= fewResponses {
		faster := seen.mean*margin < s.latency.mean
		slower := seen.mean > s.latency.mean*margin && s.from == 0
		if faster || slower {
			s.latency = *seen
		}
	}
	if !s.step.reached && !s.step.abandoned && seen.count > 0 {
		s.baseline *= baselineRise
	}
	// The first responses after a cut are those of the shortest requests.
	if s.step.began.Sub(s.ended) >= stepTimes*s.responseTime() && s.latency.count >= leastSample {
		s.baseline = min(s.baseline, s.latency.high())
	}
}

func (s *slowStart) mayGrow(e adjustable, limit int, now mono.Time) bool {
	maySearch := now >= s.resumeAt && s.latency.count >= min(limit, fewResponses)
	return s.step.reached && (s.from > 0 || maySearch) && limit < highest(e)
}

// noise returns the standard error of the ratio between the step's latency and B.
func (s *slowStart) noise() float64 { return math.Hypot(s.latency.noise(), s.step.latency.noise()) }

func (s *slowStart) double(e adjustable, limit int, now mono.Time) {
	if s.from == 0 {
		s.from = max(1, limit-s.spare)
		s.began = now
	}
	s.passed = limit
	s.limit = min(max(2*limit, s.forecast.next(limit, s.responseTime())), highest(e))
	s.spare = 0
	s.step = searchStep{began: now}
}

// rest follows a step in which permits were left over.
func (s *slowStart) rest(e adjustable, now mono.Time) {
	if s.from > 0 {
		s.baseline = s.latency.mean
	}
	switch {
	case s.from > 0 && s.limit >= e.Limit():
		s.handOver(e, float64(s.limit), float64(s.limit)/gain, now)
	case s.cut && now.Sub(s.busyAt) > cutLasts*s.abandonment.wait:
		s.limit = 0
		s.cut = false
	}
	s.trusted = s.trusted || s.latency.count >= 2*leastSample
	s.from = 0
	s.spare = 0
	s.rate = 0
}

// hold follows a step between two searches, in which the limit was reached.
func (s *slowStart) hold(limit int, rate float64, responses int, flooded bool, now mono.Time) {
	s.rate = rate
	margin := gain + 2/math.Sqrt(float64(responses))
	if s.latency.mean > fullLatency*s.baseline && rate*margin < s.capacity { // the upstream has shrunk
		s.capacity = rate * gain
		s.found = min(s.found, rate*s.baseline)
	}
	switch {
	case rate > s.capacity*margin:
		s.capacity = rate
		s.resumeAt = 0
	case float64(limit)*fullLatency < s.found: // the estimator may have gone too far down
		s.resumeAt = 0
	case flooded && s.found > 0:
		s.resumeAt = max(s.resumeAt, now.Add(3*s.stepTime()))
	}
}

// settle ends a search at which the upstream worked on size requests at once, if each takes B.
func (s *slowStart) settle(e adjustable, size, noise float64, now mono.Time) {
	before := max(float64(s.from), s.rate*s.latency.mean)
	gained := size > before*(flatLatency+2*noise)
	if !s.trusted && !s.cut {
		s.baseline = s.latency.mean
	}
	s.trusted = true
	shrunk := !gained && s.latency.mean > congested*s.baseline
	if size*fullLatency < float64(s.forecast.Seats) {
		s.forecast.cancel()
	}
	if gained {
		s.baseline = s.latency.mean
	} else if shrunk {
		size *= gain * s.baseline / s.latency.mean
	}
	switch {
	case s.cut && gain*size < float64(lowest(e)): // the estimator's minimum would overload this upstream again
		s.limit = int(math.Ceil(gain * size))
	case s.cut || gained || shrunk:
		s.handOver(e, math.Ceil(size), size, now)
	default:
		s.limit = 0
		if g, ok := e.(*gradient); ok {
			g.skipSearch()
		}
	}
	unsure := s.cut && size < fewResponses
	if gained || unsure {
		s.holdOff(shortPause, now)
		return
	}
	s.holdOff(longPause, now)
	if !s.cut { // no estimator would raise the limit after a cut
		s.found = size
	}
}

// handOver makes the estimator go on from limit. The gradient takes knee instead, because it runs above that much of the time.
func (s *slowStart) handOver(e adjustable, limit, knee float64, now mono.Time) {
	if _, twoLevels := e.(*gradient); twoLevels {
		limit = knee
	}
	e.adopt(Learned{Seats: limit, Baseline: time.Duration(min(s.latency.mean, s.baseline)), Settled: true}, now)
	s.limit = 0
	s.cut = false
}

// holdOff ends the search. The next may begin after so many response times.
func (s *slowStart) holdOff(pause time.Duration, now mono.Time) {
	s.resumeAt = now.Add(pause * s.responseTime())
	s.found = 0
	s.rate = 0
	s.ended = now
	s.from = 0
	s.spare = 0
	s.step = searchStep{began: now}
}

// adopt goes on from another estimator's result, without a search.
func (s *slowStart) adopt(l Learned, now mono.Time) {
	s.latency.mean = float64(l.Baseline)
	s.baseline = float64(l.Baseline)
	s.holdOff(longPause, now)
	s.found = l.Seats
	s.trusted = true
	s.capacity = l.Seats / float64(l.Baseline)
}

// drop leaves a timeout or a refusal to the estimator, and begins no search while they go on.
func (s *slowStart) drop(e adjustable, now mono.Time) {
	switch {
	case s.from == 0:
		s.resumeAt = max(s.resumeAt, now.Add(stepTimes*s.responseTime()))
		return
	case s.cut:
		s.limit = s.passed
	case s.passed > s.from:
		s.handOver(e, float64(s.passed), float64(s.passed)/gain, now)
	default:
		s.limit = 0
	}
	s.holdOff(longPause, now)
}

// cutTo lowers the limit. The latencies so far include the upstream's queue, so they are forgotten.
func (s *slowStart) cutTo(limit int, now mono.Time) {
	overshot := s.from > 0
	s.limit = max(1, limit)
	s.cut = true
	s.forecast.cancel()
	s.busyAt = now
	s.holdOff(shortPause, now)
	s.latency.count = 0
	s.held = meanLatency{}
	if !overshot {
		s.resumeAt = 0
	}
}
