package shaping

import (
	"math"
	"time"

	"weir/internal/mono"
)

// This file moves the limit of a [slowStart], and passes it to the estimator and back.

func (s *slowStart) double(e adjustable, limit int, now mono.Time) {
	if s.from == 0 {
		s.from = max(1, limit-s.spare)
		s.began = now
	}
	s.previous = limit
	s.limit = min(max(2*limit, s.forecast.next(limit, s.responseTime())), highest(e))
	s.spare = 0
	s.step = searchStep{began: now}
}

// endUnreached follows a step in which permits were left over.
func (s *slowStart) endUnreached(e adjustable, now mono.Time) {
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
	if s.latency.count >= 2*leastSample && !s.cut {
		s.trusted = true
		s.proven = true
	}
	s.from = 0
	s.spare = 0
	s.rate = 0
}

// awaitChange follows a step between two searches in which the limit was reached. It decides when the next search is due.
func (s *slowStart) awaitChange(limit int, rate float64, responses int, flooded bool, now mono.Time) {
	s.rate = rate
	margin := gain + 2/math.Sqrt(float64(responses))
	if s.latency.mean > fullLatency*s.baseline && rate*margin < s.capacity { // the upstream has shrunk
		s.capacity = rate * gain
		s.confirmed = min(s.confirmed, rate*s.baseline)
	}
	switch {
	case rate > s.capacity*margin:
		s.capacity = rate
		s.resumeAt = 0
	case float64(limit)*fullLatency < s.confirmed: // the estimator may have gone too far down
		s.resumeAt = 0
	case flooded && s.confirmed > 0:
		s.resumeAt = max(s.resumeAt, now.Add(3*s.stepTime()))
	}
}

// endSearch ends a search at which the upstream worked on size requests at once, if each takes B.
func (s *slowStart) endSearch(e adjustable, size, noise float64, now mono.Time) {
	before := max(float64(s.from), s.rate*s.latency.mean)
	gained := size > before*(flatLatency+2*noise)
	if !s.trusted && !s.cut {
		s.baseline = s.latency.mean
	}
	first := !s.trusted
	s.trusted = true
	shrunk := !gained && s.latency.mean > congested*s.baseline
	if size*fullLatency < float64(s.forecast.Seats) {
		s.forecast.cancel()
	}
	if gained {
		s.baseline = s.latency.mean
		s.proven = true
	} else if shrunk {
		size *= gain * s.baseline / s.latency.mean
	}

	// The first search after a cut may have met the rest of the incident.
	tooSmall := gain*size < float64(lowest(e))
	unsure := s.cut && (!tooSmall || !s.proven)
	switch {
	case s.cut && !s.proven && s.from > 1: // the upstream may have queued even before the search, so the next one starts lower
		s.limit = s.from / 2
		s.latency.count = 0
	case s.cut && tooSmall: // the estimator's minimum would overload this upstream again
		s.limit = int(math.Ceil(gain * size))
	case s.cut || gained || shrunk:
		s.handOver(e, math.Ceil(size), size, now)
	default:
		s.limit = 0
		if g, ok := e.(*gradient); ok {
			g.skipSearch()
		}
	}
	// The gradient tries a higher limit by itself, and so corrects a wrong result. The others depend on the next search.
	_, probes := e.(*gradient)
	mayGainMore := gained && (noise > 2*precise || !probes)
	mayBeWrong := !gained && (unsure || first && !probes)
	if mayGainMore || mayBeWrong {
		s.pauseSearches(shortPause, now)
		if s.cut && !s.proven {
			s.resumeAt = now.Add(s.responseTime())
		}
		return
	}
	s.pauseSearches(longPause, now)
	if probes && !s.cut {
		s.confirmed = size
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

// pauseSearches ends the search. The next may begin after so many response times.
func (s *slowStart) pauseSearches(pause int, now mono.Time) {
	s.resumeAt = now.Add(time.Duration(pause) * s.responseTime())
	s.confirmed = 0
	s.rate = 0
	s.abandonment.forget(now)
	s.ended = now
	s.from = 0
	s.spare = 0
	s.step = searchStep{began: now}
}

// adopt goes on from another estimator's result, without a search.
func (s *slowStart) adopt(l Learned, now mono.Time) {
	s.latency.mean = float64(l.Baseline)
	s.baseline = float64(l.Baseline)
	s.pauseSearches(longPause, now)
	s.confirmed = l.Seats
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
		s.limit = s.previous
	case s.previous > s.from:
		s.handOver(e, float64(s.previous), float64(s.previous)/gain, now)
	default:
		s.limit = 0
	}
	s.pauseSearches(longPause, now)
}

// cutTo lowers the limit. The latencies so far include the upstream's queue, so they are forgotten.
func (s *slowStart) cutTo(limit int, now mono.Time) {
	overshot := s.from > 0
	if !s.cut && !overshot && now.Sub(s.ended) < stepTimes*s.responseTime() { // the baseline has led the last search too far
		s.proven = false
	}
	s.limit = max(1, limit)
	s.cut = true
	s.forecast.cancel()
	s.busyAt = now
	s.pauseSearches(shortPause, now)
	s.latency.count = 0
	s.held = meanLatency{}
	switch {
	case !s.proven: // only time tells whether the upstream has worked off its queue
		s.resumeAt = now.Add(stepTimes * s.abandonment.wait)
	case !overshot:
		s.resumeAt = 0
	}
}
