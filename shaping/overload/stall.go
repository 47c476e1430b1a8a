package overload

import (
	"time"

	"weir/internal/base/mono"
)

// This file deals with a server that gives no responses, or hardly any.

const (
	leastStall  = time.Second // Requests must go unanswered for this long, so that one cancelled burst is no stall.
	mostlyLost  = 3.0         // timeouts for each response at which the limit is halved
	probeEvery  = 16.0        // One in so many permits is used to look for signs of life.
	scoutTimes  = 1.5         // response times without a response until scouts are sent
	leastScout  = 150 * time.Millisecond
	mostScout   = time.Second // longest wait between scouts, unless responses take longer
	scoutResume = 0.7         // share of the guess that a quick scout adds to the limit
)

// silence is the requests that have gone unanswered since the last response.
type silence struct {
	missed              int
	group               uint32 // of the last one
	firstSent, lastSent mono.Time
}

// addSilence takes an unanswered request, and reports whether the server has stopped answering.
func (c *Controller) addSilence(r *Request, usual *reference) bool {
	s := &c.silence
	sent := r.sent()
	if sent < max(c.streak.since, c.streak.overtaken) {
		return false
	}
	if s.missed == 0 || sent.Sub(s.lastSent) > 2*max(leastStall, r.Latency) {
		*s = silence{firstSent: sent}
	}
	s.missed++
	s.lastSent = sent
	s.group = r.Group
	unusual := max(leastStall, min(time.Duration(some*c.streak.gap), 3*r.Latency))
	crowded := r.InFlight >= min(few, c.permits())
	least := min(enough, 2*c.permits()+2)
	if usual.isKnown() && float64(r.Latency) > outlier*usual.mean {
		least = min(least, some) // No client is just impatient after so long.
	}
	return crowded && s.missed >= least && sent.Sub(s.firstSent) >= unusual
}

// noteTimeout halves a limit under which nearly all requests time out. The few responses prevent a stall, but a round would
// take very long to collect enough of them.
func (c *Controller) noteTimeout(r *Request) {
	if r.sent() < c.round.set {
		return
	}
	c.round.timeouts++
	if c.round.timeouts < max(enough, float64(c.permits())) || c.round.timeouts <= mostlyLost*c.round.heard {
		return
	}
	e := &c.episode
	e.guess = max(2, min(e.guess, c.limit/2))
	e.cycle = cycle{step: searchStep}
	c.setLimit(c.limit / 2)
}

// stall lets the server work off the requests whose clients have left.
func (c *Controller) stall() {
	e := &c.episode
	if c.isOpen() {
		c.begin(&c.streak)
	}
	e.stalled = true
	e.hadRoom = false
	e.recovery = 0
	e.cycle = cycle{step: searchStep}
	c.idle = 0
	c.enter(Stalled, 0.5+e.guess/probeEvery, "no_responses")
}

// awaitRecovery takes a response during a stall. A quick one counts for several.
func (c *Controller) awaitRecovery(grp *group, r *Request) {
	e := &c.episode
	if r.sent() <= c.entered {
		return
	}
	e.recovery++
	if grp.role == delayed && grp.usual.isQuick(r.Latency) {
		e.recovery += few
		c.idle = float64(max(0, min(r.Crowd, r.InFlight)-c.permits()))
	}
	if e.recovery >= max(few, c.permits()) {
		c.enter(Limiting, c.idle+dip*e.guess, "responses_return")
	}
}

// scouts are requests beyond the limit. They are sent if all permits are taken and no response comes, because long polls or hung
// requests may hold the permits.
type scouts struct {
	limit int           // limit that lets them through; 0 if none is due
	since mono.Time     // latest response, scout or free permit
	wait  time.Duration // from then until the next ones
}

func (c *Controller) sendScouts(full bool) {
	s := &c.scouts
	s.limit = 0
	if !full {
		if c.inFlight < c.permits() {
			s.since = c.now
		}
		return
	}
	first := max(leastScout, time.Duration(scoutTimes*c.responseTime()))
	if wait := max(first, s.wait); c.now.Sub(s.since) >= wait {
		s.limit = c.inFlight + 1 + int(float64(c.permits())/probeEvery)
		s.since = c.now
		s.wait = min(wait+wait/2, max(mostScout, 4*first))
	}
}

// hearScout takes any response. A quick one to a scout shows that the requests in flight don't keep it waiting.
func (c *Controller) hearScout(grp *group, r *Request) {
	if float64(r.Latency) <= outlier*grp.usual.mean {
		c.scouts.since = c.now
	}
	if !grp.usual.isQuick(r.Latency) {
		return
	}
	c.scouts.wait = 0
	e := &c.episode
	switch {
	case c.isOpen() || r.sent() <= c.round.set || r.Crowd <= c.permits():
	// The scout has passed the queue, so its group is exempt.
	case grp.role == unproven && grp.wouldShow(e.alarm.delay()):
		grp.role = exempt
		c.publish()
	// The scout would have met a queue, so the requests in flight are idle.
	case grp.role == delayed && c.state != Stalled && float64(r.InFlight) > e.guess:
		e.cycle = cycle{step: max(e.step, searchStep)}
		c.idle = float64(min(r.Crowd, r.InFlight) - 1)
		c.setLimit(c.idle + max(2, scoutResume*e.guess))
	}
}
