package shaping

import (
	"time"

	"weir/internal/base/mono"
)

// This file chooses between a queue's two waits. A full server is not yet an overloaded one, so requests get the long wait
// for as long as their clients stay. A queue in which clients give up only delays the others, so it changes to the short
// wait. It changes back once that has refused no request for a while.

const (
	// A request that is served after a long wait makes up for this part of one that was abandoned.
	servedCredit = 0.2
	// Cancellations are stray if they come on fewer occasions than this, or are less than this share of the queue.
	strayRequests = 4
	strayShare    = 0.1
	// Cancellations within this time are one occasion, as when a browser tab closes.
	occasion = 2 * pollEvery
	// calmWaits is how many short waits without a refusal restore the long wait.
	calmWaits = 10
	// emptyWaits replaces it while the queue is empty. Otherwise, regular bursts at an idle server would keep the short wait.
	emptyWaits = 4
)

// waitChoice is the evidence for the short wait. The gate's mutex guards it.
type waitChoice struct {
	abandoned   float64   // requests abandoned after more than the short wait, less the credit for served ones
	occasions   int       // separate occasions among them
	abandonedAt mono.Time // start of the last occasion
	busyAt      mono.Time // last time that the queue held or refused a request
	shortUntil  mono.Time // end of the short wait, unless it refuses another request
	byFleet     bool      // whether some gate that shares the permits has the short wait
}

// hasLongWaitLocked reports whether requests may wait for LongWait now.
func (g *Gate) hasLongWaitLocked() bool {
	return g.config.LongWait > 0 && !g.wantsShortLocked(g.now) && !g.choice.byFleet
}

func (g *Gate) wantsShortLocked(now mono.Time) bool {
	hasRested := g.queue.length == 0 && now.Sub(g.choice.busyAt) >= emptyWaits*g.config.MaxWait
	if hasRested {
		g.choice.shortUntil = 0
	}
	return now < g.choice.shortUntil
}

// waitLocked returns how long a request may wait now, given its short wait.
func (g *Gate) waitLocked(short time.Duration) time.Duration {
	if g.hasLongWaitLocked() {
		return max(short, g.config.LongWait)
	}
	return short
}

// Wait returns how long a new request may wait: LongWait or MaxWait.
func (g *Gate) Wait(now mono.Time) time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.clockLocked(now)
	return g.waitLocked(g.config.MaxWait)
}

// dueLocked returns when the wait of w ends, if the queue keeps its current wait.
func (g *Gate) dueLocked(w *waiter) mono.Time {
	// A called request is about to get its permit. A reload that sets a wait leaves the deadlines as they are.
	if g.hasLongWaitLocked() || w.called || g.config.LongWait == 0 {
		return w.deadline
	}
	return w.shortDeadline
}

// extend follows the end of w's timer, and reports whether w goes on to its long wait. The timer is then running again.
func (g *Gate) extend(w *waiter) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	left := g.dueLocked(w).Sub(w.shortDeadline)
	if w.extended || left <= 0 {
		return false
	}
	w.extended = true
	w.timer.Reset(left)
	return true
}

// NoteLongWait takes the outcome of a request that got its permit after more than MaxWait. If the queue is as long as its
// clients' timeout, most of them give up just after they have left it.
func (g *Gate) NoteLongWait(abandoned bool, now mono.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if abandoned {
		g.noteAbandonedLocked(g.clockLocked(now))
	} else {
		g.choice.abandoned = max(0, g.choice.abandoned-servedCredit)
	}
}

// NoteShed notes a request that was shed because of this queue. It keeps the short wait, as a refusal does.
func (g *Gate) NoteShed(now mono.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.noteRefusalLocked(g.config.MaxWait, g.clockLocked(now))
}

// noteEndLocked follows the removal of a request that has got no permit.
func (g *Gate) noteEndLocked(w *waiter, r Refusal) {
	at := g.now
	g.choice.busyAt = max(g.choice.busyAt, at)
	if r == QueueTimeout {
		at = max(at, g.dueLocked(w))
	}
	allowed := w.deadline.Sub(w.arrived)
	hasOwnDeadline := allowed < g.config.LongWait
	switch {
	case !g.hasLongWaitLocked():
		if r != Gone {
			g.noteRefusalLocked(allowed, at)
		}
	case r == QueueTimeout && !hasOwnDeadline:
		g.shortenLocked(at)
	case !w.extended: // The short wait would have changed nothing for it.
	case r == QueueTimeout, r == Gone:
		g.noteAbandonedLocked(at)
	}
}

func (g *Gate) noteAbandonedLocked(at mono.Time) {
	if !g.hasLongWaitLocked() {
		return
	}
	c := &g.choice
	if c.abandoned == 0 || at.Sub(c.abandonedAt) > g.config.LongWait {
		c.abandoned = 0
		c.occasions = 0
	}
	c.abandoned++
	if at.Sub(c.abandonedAt) >= occasion {
		c.occasions++
		c.abandonedAt = at
	}
	if c.occasions >= strayRequests && c.abandoned >= max(strayRequests, strayShare*float64(g.queue.length)) {
		g.shortenLocked(at)
	}
}

// noteRefusalLocked keeps the short wait, unless the request's own deadline allowed even less.
func (g *Gate) noteRefusalLocked(allowed time.Duration, at mono.Time) {
	if g.config.LongWait > 0 && allowed >= g.config.MaxWait && !g.hasLongWaitLocked() {
		g.keepShortLocked(at)
	}
}

func (g *Gate) keepShortLocked(at mono.Time) {
	g.choice.busyAt = max(g.choice.busyAt, at)
	g.choice.shortUntil = max(g.choice.shortUntil, at.Add(calmWaits*g.config.MaxWait))
}

// shortenLocked changes to the short wait.
// It doesn't during the test of an adaptive limit, because a false alarm queues requests in front of an idle server.
func (g *Gate) shortenLocked(at mono.Time) {
	g.choice.abandoned = 0
	if g.meetsTestLocked(g.now) {
		return
	}
	wasLong := g.hasLongWaitLocked()
	g.keepShortLocked(at)
	if wasLong {
		g.wakeExtendedLocked()
	}
}

// wakeExtendedLocked ends the timers of the requests that have outlasted the short wait. The others notice by themselves.
func (g *Gate) wakeExtendedLocked() {
	for b := range g.queue.lanes {
		for w := g.queue.lanes[b].line.head; w != nil; w = w.links[byLane].next {
			if w.extended && w.timer != nil {
				w.timer.Reset(0)
			}
		}
	}
}

// WantsShortWait reports whether this gate's own requests call for the short wait.
func (g *Gate) WantsShortWait(now mono.Time) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.wantsShortLocked(now)
}

// SetShortWait says whether any gate that shares the permits wants the short wait.
func (l *Lease) SetShortWait(short bool) {
	g := l.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	if short && g.hasLongWaitLocked() {
		g.wakeExtendedLocked()
	}
	g.choice.byFleet = short
}
