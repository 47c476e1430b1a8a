package shaping

import (
	"math"
	"time"

	"weir/internal/mono"
)

// This file measures the steps of a [slowStart], and judges them.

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

func (s *slowStart) responseTime() time.Duration {
	return max(leastStep, time.Duration(min(s.latency.mean, float64(time.Hour))))
}

// stepTime returns how long it takes until latency shows a new limit. A few slow requests can hold most permits, so it also goes by the
// mean that weighs each request by its duration.
func (s *slowStart) stepTime() time.Duration {
	weighted := s.latency.mean * (1 + min(s.held.variance/max(1, s.held.mean*s.held.mean), mostVariation))
	return max(stepTimes*s.responseTime(), time.Duration(min(fullLatency*weighted, float64(time.Hour))))
}

// judge ends the step if there is a result.
func (s *slowStart) judge(e adjustable, limit int, now mono.Time) {
	seen := &s.step.latency
	elapsed := now.Sub(s.step.began)
	busy := float64(s.step.held) / float64(max(elapsed, s.responseTime()))
	inService := busy * min(1, s.latency.mean/max(1, seen.mean))
	atLeast := inService
	if s.from > 0 { // a search that goes on by luck would overshoot much further
		atLeast *= 1 - seen.noise()
	}
	switch {
	case atLeast >= keepsUp*float64(limit) && s.mayGrow(e, limit, now):
		s.forgetQueue(float64(limit) / busy)
		s.double(e, limit, now)
	case s.isOver(limit, elapsed):
		s.learn()
		s.conclude(e, limit, inService, now)
	}
}

// forgetQueue lowers B after a step in which the upstream kept up, because B may include a queue that has drained since.
// lag is the limit over the permits that the step's responses account for.
func (s *slowStart) forgetQueue(lag float64) {
	if seen := &s.step.latency; seen.count >= fewResponses {
		s.latency.mean = min(s.latency.mean, seen.high()*max(1, lag))
	}
	// The first responses after a cut are the shortest, and the next ones may have met the rest of the queue.
	if s.cut && s.proven && s.latency.mean <= fullLatency*s.baseline {
		s.latency.mean = s.baseline
	}
	if s.cut {
		s.baseline = min(s.baseline, s.latency.mean)
	}
}

// conclude ends a step by its latency. inService is X·B.
func (s *slowStart) conclude(e adjustable, limit int, inService float64, now mono.Time) {
	step := s.step
	seen := &step.latency
	rate := float64(seen.count) / float64(now.Sub(step.began))
	noise := s.noise()
	flat := seen.mean <= s.latency.mean*min(flatLatency+2*noise, fullLatency)
	steady := float64(step.full) >= fullShare*float64(seen.count)
	heldElsewhere := step.isHeldElsewhere(limit, now.Sub(step.began))
	mayDouble := flat && s.mayGrow(e, limit, now)

	// Latency lags behind a steady queue, and the last responses of a burst are its slowest. Either calls for a second step.
	mayHideQueue := flat && steady
	mayBeBurst := !flat && !steady
	doubtful := (mayHideQueue || mayBeBurst) && !step.repeated && !heldElsewhere

	s.step = searchStep{began: now}
	switch {
	case !step.reached && (flat || s.from == 0):
		s.endUnreached(e, now)
	case s.from == 0 && !mayDouble:
		s.awaitChange(limit, rate, seen.count, steady && !heldElsewhere, now)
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
		s.endSearch(e, max(inService, byLatency), noise, now)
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
	case elapsed >= longStep*s.responseTime() || s.step.isHeldElsewhere(limit, elapsed):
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
