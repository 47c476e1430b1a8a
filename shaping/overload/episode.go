package overload

import (
	"time"

	"weir/internal/base/mono"
)

// This file imposes a limit, and lifts it.

const (
	firstGuess  = 1.5  // at most so many times throughput × usual latency, which is low at the start of a flood
	firstCut    = 0.7  // at most this share of the requests in flight
	gentleCut   = 0.5  // at least this share if the demand has not risen,
	gentleGuess = 3.0  // but no more than so many times the guess
	deepestCut  = 16.0 // at least one in so many

	// A limit is lifted if it is reached for less than this share of the longer of two times.
	neededShare = 0.25
	demandTime  = 3 * time.Second
	demandTimes = 15.0 // response times

	testTimes  = 30.0 // longest test, in response times of at least a second
	testLosses = 10.0 // lead of the clients that give up, at which requests stop waiting for a test
)

// episode is what the controller knows from an alarm until it lifts the limit.
type episode struct {
	began mono.Time
	cause *streak
	alarm sums    // late responses of the cause
	crowd int     // requests in flight at the alarm
	guess float64 // best guess of the server's size

	helped   bool    // A lower limit has made the server faster.
	hadRoom  bool    // A round has found no long queue, since the alarm or the last stall.
	stalled  bool    // The server has stopped answering at least once.
	losses   float64 // lead of the unanswered requests over half of the answered ones
	recovery int     // lead of the answered requests in a stall

	reviewed mono.Time     // when the demand was last judged
	fullFor  time.Duration // time since then with all permits in use

	guard guard
	cycle
}

// begin begins an episode for the streak s.
func (c *Controller) begin(s *streak) {
	active := max(2, float64(c.inFlight)-c.idle)
	working := c.traffic.work.rate()
	prompt := min(dip*(s.crowd-c.idle), firstGuess*working)
	// The throughput lags at the start of a flood, but the late responses show the size directly, as N·B/R.
	shown := firstCut * (s.answers.meanCrowd() - c.idle) / max(1, s.answers.stretch())
	guess := max(2, working, prompt, shown, c.calm.busy, c.size, active/deepestCut)
	// Without more demand, the server may only have become slower. Its usual latency then makes the guess far too low.
	mayOnlyBeSlower := !s.demanded && !s.isLosing() && s.answers.count >= enough
	if mayOnlyBeSlower {
		guess = max(guess, min(gentleCut*active, gentleGuess*guess))
	}
	c.episode = episode{
		began:    c.now,
		cause:    s,
		alarm:    s.answers,
		crowd:    c.inFlight,
		guess:    min(guess, firstCut*active),
		reviewed: c.now,
		cycle:    cycle{step: searchStep},
	}
	c.assignRoles(s)
	c.startGuard()
}

// test drains the server's queue, to see whether that makes it faster.
func (c *Controller) test(s *streak, rule string) {
	switch {
	case c.inFlight > c.min:
		c.begin(s)
		c.enter(Testing, c.idle+c.episode.guess, rule)
	case c.inFlight >= c.permits(): // An initial limit at the minimum leaves no room for a test.
		c.limit = min(2*c.limit, unlimited)
	}
}

// testCrowd cuts a crowd that may have filled the server from the start.
func (c *Controller) testCrowd() {
	c.begin(&c.streak)
	c.episode.crowd = unlimited // Prompt responses refute nothing, because the usual latency is in doubt.
	c.episode.phase = doubting
	c.enter(Testing, float64(c.inFlight), "came_at_once")
}

// isOutOfTime reports whether a test has lasted too long. It has then proved nothing, so neither its limit nor its latencies stay.
func (c *Controller) isOutOfTime() bool {
	e := &c.episode
	unit := max(float64(time.Second), c.responseTime(), e.guard.unlimited.mean())
	return c.state == Testing && float64(c.now.Sub(e.began)) > testTimes*unit
}

// confirm ends a test with the limit in place.
func (c *Controller) confirm(rule string) {
	if c.state == Testing {
		c.state = Limiting
		c.rule = rule
		c.publish()
	}
}

func (c *Controller) lift(rule string) {
	for _, grp := range c.groups {
		grp.role = unproven
		grp.restartUnlimited(c.now)
		grp.streak.restart(c.now)
	}
	c.streak.restart(c.now)
	c.costly.restart(c.now)
	c.idle = min(c.idle, float64(c.inFlight))
	c.enter(Open, unlimited, rule)
}

// noteRoom takes a prompt response, which shows that the server had room for its request's crowd.
func (c *Controller) noteRoom(grp *group, r *Request) {
	switch {
	case c.state == Starting && r.Crowd >= c.permits():
		c.limit = 2 * float64(c.permits())
		if c.limit >= float64(c.max) { // The initial limit no longer holds anything back.
			c.enter(Open, unlimited, "at_maximum")
		}
	case !c.isOpen() && c.isCostly(grp) && grp.role == delayed && c.refutesAlarm(r):
		c.lift("prompt_in_crowd")
	}
}

// refutesAlarm reports whether a prompt request had joined the crowd that raised the alarm.
func (c *Controller) refutesAlarm(r *Request) bool {
	e := &c.episode
	pending := !e.helped && !e.hadRoom && (e.alarm.count == 0 || e.losses < few) && (c.state == Testing || r.sent() < c.entered)
	joined := 4*r.Crowd >= 3*e.crowd && float64(r.Crowd) > c.idle+promptFactor*e.guess
	passed := e.alarm.count < some || (float64(r.Latency) < e.alarm.delay() && 4*r.InFlight >= 3*r.Crowd)
	return pending && joined && passed && e.cause.late == 0
}

// noteLoss takes an unanswered request of a delayed group.
func (c *Controller) noteLoss(r *Request) {
	e := &c.episode
	if r.sent() >= c.entered {
		e.recovery = max(0, e.recovery-1)
	} else { // The server may still have the request in its queue.
		c.round.postpone(r.End.Add(min(r.Latency, time.Duration(e.alarm.mean()))))
	}
	e.losses++
	// Requests wait long during a test. If clients give up meanwhile, the server only gets those that are about to leave.
	if e.losses >= testLosses {
		c.confirm("clients_leave")
	}
}

// reviewEpisode acts on the time that has passed under a limit.
func (c *Controller) reviewEpisode(elapsed time.Duration) {
	e := &c.episode
	if c.inFlight >= c.permits() {
		e.fullFor += elapsed
	}
	if c.inFlight > c.permits()+1 && !c.round.drained { // The server's queue is still draining.
		c.round.postpone(c.now)
	} else {
		c.round.drained = true
	}
	if c.isOutOfTime() {
		c.lift("out_of_time")
		return
	}
	period := float64(c.now.Sub(e.reviewed))
	switch {
	case period < max(float64(demandTime), demandTimes*c.responseTime()):
	// A limit that is rarely reached protects nothing, and would delay the next burst.
	case float64(e.fullFor) < neededShare*period && !c.pinned:
		c.lift("demand_fits")
	default:
		e.reviewed = c.now
		e.fullFor = 0
	}
}

// Size returns the limit that the server needs when it is full, or 0 if it has never been. needed says that it is limited now.
func (c *Controller) Size() (limit float64, needed bool) {
	switch {
	case c.isOpen() || c.state == Testing:
		return c.size, false
	case c.state == Stalled:
		return c.episode.guess, true
	}
	return max(c.idle+c.size, c.limit/leastRebound), true
}

// Adopt goes on from the Size of another controller.
func (c *Controller) Adopt(limit float64, needed bool, now mono.Time) {
	limit = min(limit, float64(c.max))
	c.size = limit
	c.hasFloor = true
	if needed {
		c.now = max(c.now, now)
		c.takeOver(limit/leastRebound, queueStep) // The groups must learn their latency without a queue.
		c.episode.adopted = limit
	}
}

// takeOver begins to limit without an alarm.
func (c *Controller) takeOver(limit, step float64) {
	c.episode = episode{cause: &c.streak, guess: limit, helped: true, reviewed: c.now, cycle: cycle{phase: learning, step: step}}
	c.enter(Limiting, limit, "handed_over")
}
