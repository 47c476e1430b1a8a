package shaping

import (
	"math"
	"time"

	"weir/internal/base/mono"
)

// ceiling caps an adaptive limit at the size of an upstream that refuses requests when it is full, instead of queueing them.
//
// Latency says nothing about such an upstream, and one seat too many is as bad as a hundred: its requests fail at once, so
// the whole queue drains through it, and priorities have no effect. But a refusal may also be about the request, such as one
// broken path. So a ceiling needs two kinds of evidence:
//
//  1. Refusals come when more seats are in use than at the responses, or they fill the last seats themselves. Windows add up
//     their evidence for that as a CUSUM test does (Page, Biometrika 1954). That takes three windows at least.
//  2. With only the seats that were working, the share of refusals falls to a third. If it doesn't, the ceiling is taken back, and the
//     next trial waits twice as long.
//
// From time to time the ceiling rises by a step. Two refusals undo that at once. A window without them doubles the step.
// The zero value has no ceiling.
type ceiling struct {
	seats int // 0: none
	phase ceilingPhase

	window     refusalWindow
	evidence   float64   // for a full upstream, in standard errors
	background float64   // refusals per response in the last window
	refusedAt  mono.Time // the last refusal

	former int           // seats before the trial or the step
	before refusalWindow // what began the trial
	step   int

	raiseAt, tryAt       mono.Time
	raiseWait, trialWait time.Duration
}

type ceilingPhase uint8

const (
	ceilingHolds ceilingPhase = iota
	ceilingOnTrial
	ceilingRaised
)

const (
	windowTime     = 200 * time.Millisecond // at least, and no less than the mean latency
	windowAnswers  = 4                      // at least, without the refusals
	windowRefusals = 3                      // at least, to act on
	windowShare    = 0.02                   // of refusals at least, to act on
	wastedSeats    = 0.25                   // that refusals must fill to count as evidence
	nearlyAll      = 0.9                    // of the seats
	leastSpread    = 0.5                    // of levels, as they are whole numbers
	mostEvidence   = 3                      // of one window
	noEvidence     = 1                      // is taken off for each window
	enoughEvidence = 6
	undoRefusals   = 2 // above the former ceiling

	firstRaise, lastRaise = 2 * time.Second, 16 * time.Second // between steps that were undone
	firstTrial, lastTrial = 4 * time.Second, 2 * time.Minute  // between trials that failed
	ceilingLasts          = time.Minute                       // after the last refusal
)

// refusalWindow sums up the requests that have ended since start. A request's level is the seats in use at its end.
type refusalWindow struct {
	start, end      mono.Time
	served, refused outcomeSums
	servedAt        mono.Time // the last response
	lowest, peak    int       // the lowest level of a refusal, and the highest of a response
	refusedInStep   int       // refusals at levels that only the last step allows
}

type outcomeSums struct {
	count, levels int
	squares       float64 // of the levels
	time          time.Duration
}

func (s *outcomeSums) add(o Observation) {
	s.count++
	s.levels += o.InFlight
	s.squares += float64(o.InFlight) * float64(o.InFlight)
	s.time += o.RTT
}

func (s *outcomeSums) level() float64 { return float64(s.levels) / float64(max(1, s.count)) }

// deviations returns the sum of the squared distances of the levels from their mean.
func (s *outcomeSums) deviations() float64 { return max(0, s.squares-s.level()*float64(s.levels)) }

func (s *outcomeSums) latency() time.Duration { return s.time / time.Duration(max(1, s.count)) }

func (w *refusalWindow) share() float64 {
	return float64(w.refused.count) / float64(w.refused.count+w.served.count)
}

// wasted returns the mean number of seats that refused requests held.
func (w *refusalWindow) wasted() float64 {
	return float64(w.refused.time) / float64(w.end.Sub(w.start))
}

// working returns the mean number of seats whose requests the upstream worked on.
func (w *refusalWindow) working() float64 { return w.served.level() - w.wasted() }

// fillsLastSeats reports whether all seats were in use, and refused requests held some of them.
func (w *refusalWindow) fillsLastSeats() bool {
	return w.wasted() >= wastedSeats && w.refused.level() >= nearlyAll*float64(w.peak)
}

// evidence returns by how many standard errors the level of refusals is above that of responses.
func (w *refusalWindow) evidence() float64 {
	outage := w.end.Sub(w.servedAt) > max(2*w.served.latency(), windowTime/4)
	switch {
	case outage || w.refused.count == 0 || w.share() < windowShare:
		return 0
	case w.fillsLastSeats():
		return mostEvidence
	}
	refused, served := float64(w.refused.count), float64(w.served.count)
	spread := math.Sqrt((w.refused.deviations() + w.served.deviations()) / (refused + served - 2))
	standardError := max(spread, leastSpread) * math.Sqrt(1/refused+1/served)
	return min((w.refused.level()-w.served.level())/standardError, mostEvidence)
}

// capacity returns how many requests the upstream seems to take at once, or 0 if it doesn't look full.
func (w *refusalWindow) capacity() int {
	if w.refused.count < windowRefusals || w.evidence() <= noEvidence {
		return 0
	}
	seats := int(math.Round(w.working()))
	if !w.fillsLastSeats() {
		seats = max(seats, w.lowest-1)
	}
	return max(0, min(seats, int(math.Round(w.refused.level()))-1))
}

// limit returns own below the ceiling, but not below floor.
func (c *ceiling) limit(own, floor int) int {
	if c.seats == 0 {
		return own
	}
	return min(own, max(c.seats, floor))
}

// observe takes the end of a request. It costs two comparisons while the upstream refuses nothing.
func (c *ceiling) observe(o Observation) {
	w := &c.window
	switch {
	case o.Refused && c.phase == ceilingOnTrial && o.Now.Sub(w.start) < o.RTT: // admitted under the former limit
		return
	case o.Refused:
		c.noteRefusal(o)
	case o.Sample != Success && c.seats > 0 && o.Now.Sub(c.refusedAt) > ceilingLasts: // uploads alone end no window
		*c = ceiling{}
		return
	case w.start == 0 || o.Sample != Success:
		return
	default:
		w.served.add(o)
		w.servedAt = o.Now
		w.peak = max(w.peak, o.InFlight)
	}
	usual := c.background * float64(2*w.served.count+4)
	switch {
	case c.phase == ceilingRaised && float64(w.refusedInStep) >= undoRefusals+usual:
		c.raiseWait = min(2*c.raiseWait, lastRaise)
		c.hold(c.former, o.Now)
	case w.served.count >= windowAnswers && o.Now.Sub(w.start) >= max(windowTime, w.served.latency()):
		w.end = o.Now
		c.judge(w)
	default:
		return
	}
	*w = refusalWindow{}
	if c.seats > 0 || c.evidence > 0 {
		w.start = o.Now
	}
}

func (c *ceiling) noteRefusal(o Observation) {
	w := &c.window
	if w.start == 0 {
		w.start = o.Now
	}
	if w.refused.count == 0 || o.InFlight < w.lowest {
		w.lowest = o.InFlight
	}
	w.refused.add(o)
	if o.InFlight > c.former {
		w.refusedInStep++
	}
	c.refusedAt = o.Now
}

// judge decides at the end of a window.
func (c *ceiling) judge(w *refusalWindow) {
	now, capacity := w.end, w.capacity()
	c.evidence = min(max(0, c.evidence+w.evidence()-noEvidence), enoughEvidence)
	full := capacity > 0 && (c.seats == 0 || capacity < c.seats) && now >= c.tryAt
	if c.phase != ceilingRaised || w.refusedInStep == 0 {
		c.background = float64(w.refused.count) / float64(w.served.count)
	}
	switch {
	case c.phase == ceilingOnTrial:
		c.endTrial(w, capacity)
	case full && c.evidence == enoughEvidence:
		c.phase = ceilingOnTrial
		c.before = *w
		c.former = c.seats
		c.seats = capacity
	case c.seats == 0 || full:
	case now.Sub(c.refusedAt) > ceilingLasts:
		*c = ceiling{}
	case c.phase == ceilingHolds && now >= c.raiseAt:
		c.raise(1)
	case c.phase == ceilingRaised && w.peak >= c.seats:
		c.raiseWait = firstRaise
		c.raise(2 * c.step)
	}
}

// endTrial keeps a ceiling that has helped. It lowers one that is still too high, as long as that takes no working seat.
func (c *ceiling) endTrial(w *refusalWindow, capacity int) {
	c.evidence = 0
	switch {
	case capacity > 0 && capacity < c.seats && float64(capacity) >= nearlyAll*c.before.working()-1:
		c.seats = capacity
	case w.share() <= c.before.share()/3:
		c.raiseWait = firstRaise
		c.trialWait = 0
		c.hold(c.seats, w.end)
	default:
		c.trialWait = min(max(2*c.trialWait, firstTrial), lastTrial)
		c.tryAt = w.end.Add(c.trialWait)
		c.hold(c.former, w.end)
	}
}

func (c *ceiling) hold(seats int, now mono.Time) {
	c.phase = ceilingHolds
	c.seats = seats
	c.raiseAt = now.Add(c.raiseWait)
}

func (c *ceiling) raise(step int) {
	c.phase = ceilingRaised
	c.step = step
	c.former = c.seats
	c.seats += step
}
