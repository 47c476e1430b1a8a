package overload

import (
	"cmp"
	"time"

	"weir/internal/base/mono"
)

// This file watches a pool that is not limited.

const (
	leastSilence = 300 * time.Millisecond // A fleet's responses can take this long to be reported.
	blindCrowd   = 200                    // requests that may pile up without a response where few responses are usual
	surgeRate    = 1.5                    // growth of the crowd over the usual rate of requests; a pause gives 1
	steadyCrowd  = 1.05                   // growth between two surveys
	fewPrompt    = 0.25                   // share of the responses; at least the lower quartile is usually prompt
	busyFades    = 0.85                   // in each survey
)

// calm is what the surveys of an open pool have found.
type calm struct {
	busy   float64 // most requests that the server has lately worked on without a queue
	steady bool    // The crowd has stopped growing at least once.

	firstSent mono.Time // of all requests
	rush      float64   // requests that were sent together with the first

	lastCrowd, lastIdle, lastMean float64 // results of the previous survey
}

// surge is the crowd that has built up since the last prompt response.
type surge struct {
	began mono.Time
	from  int // requests in flight at that time
}

// watch follows a late request.
func (c *Controller) watch(grp *group, r *Request) {
	if !c.isOpen() {
		c.reviewRole(grp)
		return
	}
	for _, s := range [...]*streak{&c.streak, &c.costly, &grp.streak} {
		if r.Answered && s.isOverrun(c.inFlight) && c.traffic.hasRisen(c.calm.steady) {
			s.demanded = true
			c.test(s, "overrun")
			return
		}
		if !s.isAlarming(c.now) || (!r.Answered && !s.isLosing()) {
			continue
		}
		if s == &grp.streak && c.hangsAlone(grp, r) {
			continue
		}
		s.demanded = s.demanded || c.traffic.hasRisen(c.calm.steady)
		s.keptPace = c.traffic.recentEnds.rate() > c.traffic.usualArrivals.rate()
		if s.isFlat(float64(c.inFlight), c.now) {
			c.relearn(s)
		} else if rule := s.findQueue(float64(c.inFlight), c.idle, c.now); rule != "" {
			c.test(s, rule)
			return
		}
	}
}

// hangsAlone reports whether r went unanswered because its group hangs. A queue would have slowed the group's responses until they
// neared the timeout, or delayed the other costly groups too.
func (c *Controller) hangsAlone(grp *group, r *Request) bool {
	nearedTimeout := grp.streak.slowest >= r.Latency/2
	overtaken := c.costly.overtaken > r.sent().Add(r.Latency/2)
	return !r.Answered && !nearedTimeout && overtaken
}

// relearn takes the latency of the streak s for the usual one.
func (c *Controller) relearn(s *streak) {
	for _, grp := range c.groups {
		if late := &grp.streak.answers; late.count >= few && (s == &c.streak || s == &c.costly || s == &grp.streak) {
			grp.usual.renew(late.stretch(), late.meanCrowd())
			grp.streak.restart(c.now)
		}
	}
	c.streak.restart(c.now)
	c.costly.restart(c.now)
}

// isSwamped reports whether a flood is piling up without the prompt responses of s. A server that shares its time among all
// requests may finish none of them then.
func (c *Controller) isSwamped(s *streak, responseTime float64) bool {
	// A pool's very first responses are prompt only compared with each other, so they end no surge.
	hadPrompt := s.promptAt >= s.surge.began
	if (hadPrompt && s.gaps >= some) || s.surge.began <= c.entered || c.inFlight <= s.surge.from {
		s.surge = surge{began: c.now, from: c.inFlight}
		return false
	}
	lasted := float64(c.now.Sub(s.surge.began))
	growth := float64(c.inFlight - s.surge.from)
	overdue := s.gaps == 0 || hadPrompt || lasted >= max(float64(leastSilence), 2*responseTime)
	huge := growth >= float64(max(blindCrowd, c.expected))
	surges := growth > surgeRate*c.traffic.usualEnds.rate()*lasted+enough
	missed := s.gaps >= enough && lasted >= some*s.gap
	return overdue && surges && (missed || huge) && s.promptAt >= c.episode.began
}

// watchCrowd looks for a flood at a tick.
func (c *Controller) watchCrowd() {
	switch {
	case c.isSwamped(&c.streak, c.usual):
		c.streak.demanded = true
		c.test(&c.streak, "swamped")
	case c.isSwamped(&c.costly, c.typical) && c.costly.gaps >= enough: // Health checks may stay prompt.
		c.costly.demanded = true
		c.test(&c.costly, "swamped")
	}
}

// survey takes a response, and notes what is normal every few response times.
func (c *Controller) survey(grp *group, r *Request) {
	c.calm.firstSent = min(cmp.Or(c.calm.firstSent, r.sent()), r.sent())
	if r.sent().Sub(c.calm.firstSent) < r.Latency/4 {
		c.calm.rush++
	}
	a := &c.round.answers
	if a.count == 0 {
		c.round.began = c.now
	}
	a.add(grp.usual.capped(r.Latency), grp.usual.mean, r.InFlight)
	c.round.fewest = min(cmp.Or(c.round.fewest, r.InFlight), r.InFlight)
	if r.Latency <= grp.usual.bound() {
		c.round.prompt++
	}
	elapsed := float64(c.now.Sub(c.round.began))
	if a.count < enough || elapsed < max(float64(leastSilence), settledStreak*a.mean()) {
		return
	}
	losing := c.round.losses() > lossShare
	idle := a.meanCrowd() - c.round.active(c.now)
	// Cheap responses can fill a survey while the costly requests wait in a queue. Those must not pass for idle.
	isLate := c.streak.late >= enough || c.costly.late >= some
	healthy := a.stretch() < fullStretch && !isLate && c.round.prompt > fewPrompt*a.count && !losing
	if healthy && (c.calm.steady || a.mean() < steadyCrowd*c.calm.lastMean) {
		c.idle = min(idle, c.calm.lastIdle) // This survey may include the start of a flood.
		c.calm.busy = max(a.usual/elapsed, busyFades*c.calm.busy)
	}
	if a.meanCrowd() < steadyCrowd*c.calm.lastCrowd && !c.traffic.isSwelling() {
		if c.cameAtOnce(a) {
			c.testCrowd()
			return
		}
		c.calm.steady = true
		c.settleReferences(a.meanCrowd())
	}
	c.calm.lastIdle = idle
	c.calm.lastMean = a.mean()
	c.calm.lastCrowd = a.meanCrowd()
	c.round = round{}
}

// cameAtOnce reports whether the pool has had one fixed crowd since its first request. No response has shown the server without it.
func (c *Controller) cameAtOnce(a *sums) bool {
	crowd := a.meanCrowd() - c.idle
	fixed := crowd >= enough && float64(c.round.fewest)-c.idle > crowd/2 && shallowCut*crowd > float64(c.min)
	return !c.calm.steady && c.episode.cause == nil && fixed && c.calm.rush > crowd/2 && a.mean() > float64(2*jitter)
}

// settleReferences lets new groups learn from a crowd that is steady and still gets prompt responses.
func (c *Controller) settleReferences(crowd float64) {
	for _, grp := range c.groups {
		u := &grp.usual
		due := !u.settled && u.isKnown() && float64(c.now.Sub(u.knownAt)) > standingStreak*u.mean
		if due && grp.streak.prompt == 0 && grp.streak.late < some {
			u.renew(1, max(u.room, crowd))
		}
	}
}
