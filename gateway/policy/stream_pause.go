package policy

import (
	"slices"
	"time"

	"weir/gateway/policy/turns"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
)

// This file has the waits of a stream's messages, which keep one stream from starving the others of its key.

// checkSenderEvery is how often a paused stream looks for a reset.
const checkSenderEvery = 500 * time.Millisecond

// Sender is the side of a stream whose messages may have to wait.
type Sender interface {
	// Pause announces a wait that ends at that time or earlier. Closing stop, which may be nil, ends the wait and the flow.
	// It is not ok if there is no memory for the bytes that would pile up meanwhile.
	Pause(until mono.Time) (stop <-chan struct{}, ok bool)
	// Gone reports whether the stream has been reset.
	Gone() bool
}

// pause waits for d or for a signal, because of one of the stream's limits.
func (a *admission) pause(limit int, d time.Duration, signal <-chan struct{}) verdict.Verdict {
	began := mono.Now()
	until := began.Add(d)
	stop, ok := a.sender.Pause(until)
	if !ok {
		return verdict.NoMemory
	}
	if a.pausedBy == nil {
		a.notePause(limit)
	}
	defer func() { a.paused += mono.Now().Sub(began) }()
	timer := time.NewTimer(min(d, checkSenderEvery))
	defer timer.Stop()
	for {
		select {
		case <-signal:
			return verdict.Verdict{}
		case <-stop:
			return verdict.Gone
		case <-timer.C:
		}
		if a.sender.Gone() {
			return verdict.Gone
		}
		left := until.Sub(mono.Now())
		if left <= 0 {
			return verdict.Verdict{}
		}
		timer.Reset(min(left, checkSenderEvery))
	}
}

func (a *admission) notePause(limit int) {
	s := a.stream
	s.mu.Lock()
	defer s.mu.Unlock()
	l := &s.limits[limit]
	a.pausedBy = l.p
	s.outcome.Pauses++
	s.outcome.PausedBy = l.p.Name
	l.p.cellIn(false).PausedStream()
	s.recordRefusalLocked(l, pauseRefusal|a.bill.refusalFlags())
}

// findLine returns a use of the bill at whose window others wait already, or -1. The messages must not overtake those.
func (a *admission) findLine() int {
	if a.waiter != nil {
		return -1
	}
	return slices.IndexFunc(a.bill.uses, func(u use) bool {
		return u.n > 0 && !u.isBucket() && a.bill.set.registry.lines.IsAsked(u.line())
	})
}

// waitInLine waits until it is the messages' turn to ask the window of use at. retry is the wait that it has just named, or 0.
func (a *admission) waitInLine(at int, retry time.Duration) verdict.Verdict {
	u := &a.bill.uses[at]
	limit := a.steps[at]
	now := mono.Now()
	due := a.dueAt(u, now)
	if a.waiter == nil || a.line != u.line() {
		if wait, joined := a.joinLine(at, due); !joined {
			return a.refuse(at, wait)
		}
	}
	w := a.waiter
	if retry > 0 && w.State() == turns.Called {
		a.refusals++
		if w.Refused(now.Add(retry)) {
			if v := a.pause(limit, retry+a.headStartOfOthers(u), w.Signal); v.Refuses() {
				return v
			}
		}
		w.Yield()
	}
	for w.State() != turns.Called { // A shutdown may displace the waiter, and then ends the stream.
		left := due.Sub(mono.Now())
		if left <= 0 {
			return a.refuse(at, max(w.OpensIn(), u.timeFor(u.n)))
		}
		if v := a.pause(limit, left, w.Signal); v.Refuses() {
			return v
		}
	}
	if a.pausedBy != nil {
		a.spacing.begin(u, limit)
	}
	return verdict.Verdict{}
}

// headStartOfOthers returns how late the messages ask a shared window. It shrinks with each refusal, so that the stream that has lost
// most races wins the next, at whichever gateway it is.
func (a *admission) headStartOfOthers(u *use) time.Duration {
	const partOfWindow = 50 // A sliding window loses that part of its rate at most.
	if u.p.Scope == "local" {
		return 0
	}
	return min(u.timeFor(u.rate().N)/partOfWindow, turnTime) / time.Duration(a.refusals)
}

// joinLine joins the line of use at, unless that would wait beyond due.
func (a *admission) joinLine(at int, due mono.Time) (wait time.Duration, joined bool) {
	a.leaveLine()
	b, u := a.bill, &a.bill.uses[at]
	w := &turns.Waiter{Class: a.stream.limits[a.steps[at]].class, Units: 1, Arrived: a.began, Signal: make(chan struct{}, 1)}
	if joined, wait = b.set.registry.lines.JoinToAsk(u.line(), w, b.terms(u), due); joined {
		a.waiter, a.line = w, u.line()
	}
	return wait, joined
}

// passLine calls the next in the line, after the window has granted the messages.
func (a *admission) passLine() {
	if w := a.waiter; w != nil && w.State() == turns.Called {
		w.Passed(slices.ContainsFunc(a.bill.uses, func(u use) bool { return u.p.Scope != "local" }))
		w.Finish(false)
		a.waiter = nil
	}
	a.leaveLine()
}

func (a *admission) leaveLine() {
	if a.waiter != nil {
		a.waiter.Leave(false)
		a.waiter = nil
	}
}

// spacingSpeed is how many times its limit's rate a flow may spend while its spacing applies.
const spacingSpeed = 10

// spacing slows a flow that has waited for a window. Lines order the streams of one gateway only, so without it the gateway that
// asks first would get all units of each window.
type spacing struct {
	line  turns.Key
	limit int       // index in the stream's limits
	until mono.Time // time by which one flow could have spent the whole window
	next  mono.Time // earliest time of the next take
}

func (s *spacing) begin(u *use, limit int) {
	*s = spacing{line: u.line(), limit: limit, until: mono.Now().Add(u.timeFor(u.rate().N) / spacingSpeed)}
}

func (s *spacing) applies(now mono.Time) bool { return now < s.until }

// note follows a take that has succeeded.
func (s *spacing) note(uses []use) {
	now := mono.Now()
	for i := range uses {
		if u := &uses[i]; s.applies(now) && u.line() == s.line {
			s.next = now.Add(u.timeFor(u.n) / spacingSpeed)
		}
	}
}

// keepSpacing waits until the flow may take again.
func (a *admission) keepSpacing() verdict.Verdict {
	if wait := a.spacing.next.Sub(mono.Now()); wait > 0 {
		return a.pause(a.spacing.limit, wait, nil)
	}
	return verdict.Verdict{}
}
