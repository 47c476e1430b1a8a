package shaping

import (
	"cmp"
	"time"

	"weir/internal/base/mono"
)

// This file chooses between a queue's two waits. A full server is not yet an overloaded one, so requests get the long wait
// for as long as their clients stay. Clients that give up in a queue that stands only delay the others, so they get the short
// wait. It applies only while the queue stands, and expires once it has refused no request for a while.
//
// Refusals and shedding empty the queue now and then, also in a flood. So after a mere moment with a free permit, the short wait
// returns as soon as the queue stands again. After a lull without waiting or shed requests, it needs new departures.

// standsAfter is how long a gate must have had no free permit beside an empty queue before its queue stands.
const standsAfter = 1500 * time.Millisecond

// ShortWaitCause says why requests have the short wait.
type ShortWaitCause uint8

// The causes.
const (
	NoShortWait   ShortWaitCause = iota
	ClientsLeft                  // clients have given up in this queue
	TimedOut                     // requests have used up the long wait
	CallersLeft                  // the clients of the services that call this pool are giving up
	PageLeft                     // the clients of one path of those services are giving up, and only its calls have the short wait
	ShortAtOthers                // another gate that shares the permits has the short wait
)

// ShortWait is the clients that have the short wait, as the gates that share permits tell each other.
type ShortWait struct {
	All    bool
	Client *uint64 // the only one, or nil
}

func (s ShortWait) has(client uint64) bool { return s.All || (s.Client != nil && *s.Client == client) }

// With returns the clients of two gates. Two different ones stand for all.
func (s ShortWait) With(other ShortWait) ShortWait {
	differ := s.Client != nil && other.Client != nil && *s.Client != *other.Client
	if s.All || other.All || differ {
		return ShortWait{All: true}
	}
	return ShortWait{Client: cmp.Or(s.Client, other.Client)}
}

// waitChoice is the evidence for the short wait. The gate's mutex guards it.
type waitChoice struct {
	departures Departures
	freeAt     mono.Time // last time that the gate was known to have had a free permit and an empty queue
	busyAt     mono.Time // last time that a request's wait has ended, or that one was shed
	stands     bool      // result of the last review
	short      Impatient // clients that have the short wait while the queue stands
	cause      ShortWaitCause
	pageUntil  mono.Time // end of the time in which the status reports PageLeft
	byFleet    ShortWait // clients that have it at some gate that shares the permits
}

// noteFree records that a request has found a free permit and an empty queue. It needs no lock, and rarely writes.
func (g *Gate) noteFree() {
	if !g.wasFree.Load() {
		g.wasFree.Store(true)
	}
}

// noteStartLocked follows a grant. Under a lease, a request may have waited only to fetch a permit that was free elsewhere.
func (g *Gate) noteStartLocked(w *waiter) {
	isAlone := g.lease != nil && len(g.lease.waiters) == 0
	if isAlone && w.band != Critical && g.now.Sub(w.arrived) < pollEvery {
		g.noteFree()
	} else {
		g.choice.busyAt = g.now
	}
}

// stoodLocked returns how long the gate has had no free permit beside an empty queue.
func (g *Gate) stoodLocked(at mono.Time) time.Duration {
	used, limit := g.usageLocked()
	isFree := gateState(g.word.Load())&waiting == 0 && used+int(g.reserve.size.Load()) < limit
	if isFree || g.wasFree.Load() {
		g.wasFree.Store(false)
		g.choice.freeAt = g.now
		if hadLull := g.now.Sub(g.choice.busyAt) >= standsAfter; hadLull {
			g.choice.short = Impatient{}
		}
	}
	return at.Sub(g.choice.freeAt)
}

// standsLocked reports whether the queue stands.
func (g *Gate) standsLocked(at mono.Time) bool { return g.stoodLocked(at) >= standsAfter }

// outlastsRefusalsLocked reports whether the queue has kept standing for a while under the short wait. A burst doesn't, so bursts
// at an idle server can't renew it.
func (g *Gate) outlastsRefusalsLocked(at mono.Time) bool { return g.stoodLocked(at) >= 2*standsAfter }

// shortLocked returns the clients for which this gate's own requests call for the short wait.
func (g *Gate) shortLocked() Impatient {
	c := &g.choice
	stood := c.stands
	c.stands = g.standsLocked(g.now)
	if !c.stands {
		return Impatient{}
	}
	if !stood && c.short.HasAny(g.now) {
		g.wakeExtendedLocked()
	}
	return c.short
}

// hasLongWaitLocked reports whether a client's requests may wait for LongWait now.
func (g *Gate) hasLongWaitLocked(client uint64) bool {
	return !g.shortLocked().Has(client, g.now) && g.config.LongWait > 0 && !g.choice.byFleet.has(client)
}

// waitOfLocked returns how long a client's request may wait now, given its short wait.
func (g *Gate) waitOfLocked(client uint64, short time.Duration) time.Duration {
	if g.hasLongWaitLocked(client) {
		return max(short, g.config.LongWait)
	}
	return short
}

// waitLocked is waitOfLocked for a client that has not given up itself.
func (g *Gate) waitLocked(short time.Duration) time.Duration {
	if g.shortLocked().HasAll(g.now) || g.choice.byFleet.All {
		return short
	}
	return max(short, g.config.LongWait)
}

// WaitOf returns how long a client's new request may wait: LongWait or MaxWait.
func (g *Gate) WaitOf(client uint64, now mono.Time) time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.clockLocked(now)
	return g.waitOfLocked(client, g.config.MaxWait)
}

// CommonWait is WaitOf for a client that has not given up itself.
func (g *Gate) CommonWait(now mono.Time) time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.clockLocked(now)
	return g.waitLocked(g.config.MaxWait)
}

// WaitState describes a queue's wait.
type WaitState struct {
	Wait        time.Duration // the shortest that any client gets
	Cause       ShortWaitCause
	IsOneClient bool // whether the other clients keep the long wait
}

// WaitState returns the queue's wait, and why it is short.
func (g *Gate) WaitState(now mono.Time) WaitState {
	g.mu.Lock()
	defer g.mu.Unlock()
	now = g.clockLocked(now)
	switch short := g.shortLocked(); {
	case g.config.LongWait == 0:
		return WaitState{Wait: g.config.MaxWait}
	case short.HasAll(now):
		return WaitState{Wait: g.config.MaxWait, Cause: g.choice.cause}
	case g.choice.byFleet.All:
		return WaitState{Wait: g.config.MaxWait, Cause: ShortAtOthers}
	case short.HasAny(now):
		return WaitState{Wait: g.config.MaxWait, Cause: g.choice.cause, IsOneClient: true}
	case g.choice.byFleet.Client != nil:
		return WaitState{Wait: g.config.MaxWait, Cause: ShortAtOthers, IsOneClient: true}
	case g.choice.stands && now < g.choice.pageUntil:
		return WaitState{Wait: g.config.MaxWait, Cause: PageLeft}
	}
	return WaitState{Wait: max(g.config.MaxWait, g.config.LongWait)}
}

// heedCallerLocked applies a call's impatience, and returns the longest time that it may wait, given its short wait.
func (g *Gate) heedCallerLocked(a *Ask, short time.Duration) time.Duration {
	if g.config.LongWait == 0 {
		return short
	}
	switch a.Impatience {
	case OfPool:
		g.shortenLocked(allClients(g.now), CallersLeft, g.now)
	case OfClient:
		g.shortenLocked(oneClient(a.ClientID, g.now), CallersLeft, g.now)
	case OfPath:
		if g.standsLocked(g.now) {
			g.choice.pageUntil = g.now.Add(impatienceLasts)
			return short
		}
	}
	return g.waitOfLocked(a.ClientID, short)
}

// dueLocked returns when the wait of w ends, if the queue keeps its current wait.
func (g *Gate) dueLocked(w *waiter) mono.Time {
	// A called request is about to get its permit. A reload that sets a wait leaves the deadlines as they are.
	if g.hasLongWaitLocked(w.client) || w.called || g.config.LongWait == 0 {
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
func (g *Gate) NoteLongWait(client uint64, abandoned bool, now mono.Time) {
	if !abandoned {
		g.choice.departures.Served(now)
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.noteAbandonedLocked(client, g.clockLocked(now))
}

// NoteShed notes a request that was shed because of this queue. It renews the short wait, as a refusal does.
func (g *Gate) NoteShed(now mono.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.clockLocked(now)
	if g.outlastsRefusalsLocked(g.now) {
		g.choice.short = g.choice.short.renewed(g.now)
	}
	g.choice.busyAt = g.now
}

// noteEndLocked follows the removal of a request that has got no permit.
func (g *Gate) noteEndLocked(w *waiter, r Refusal) {
	at := g.now
	if r == QueueTimeout { // A timer doesn't tell the gate the time.
		at = max(at, g.dueLocked(w))
	}
	g.choice.busyAt = at
	allowed := w.deadline.Sub(w.arrived)
	hasOwnDeadline := allowed < g.config.LongWait
	switch {
	case !g.hasLongWaitLocked(w.client):
		if r != Gone {
			g.noteRefusalLocked(w.client, allowed, at)
		}
	case r == QueueTimeout && !hasOwnDeadline:
		g.shortenLocked(oneClient(w.client, at), TimedOut, at)
	case !w.extended: // The short wait would have changed nothing for it.
	case r == QueueTimeout, r == Gone:
		g.noteAbandonedLocked(w.client, at)
	}
}

func (g *Gate) noteAbandonedLocked(client uint64, at mono.Time) {
	if !g.hasLongWaitLocked(client) {
		return
	}
	// The evidence is kept until the queue stands, so that a flood gets the short wait at that moment.
	departures := &g.choice.departures
	if leaving := departures.Left(client, g.queue.length, at); leaving.HasAny(at) && g.standsLocked(at) {
		departures.Restart()
		g.shortenLocked(leaving, ClientsLeft, at)
	}
}

// noteRefusalLocked renews the short wait if the request had it, unless its own deadline allowed even less.
func (g *Gate) noteRefusalLocked(client uint64, allowed time.Duration, at mono.Time) {
	hadShortWait := g.config.LongWait > 0 && allowed >= g.config.MaxWait && !g.hasLongWaitLocked(client)
	if !hadShortWait || !g.outlastsRefusalsLocked(at) {
		return
	}
	c := &g.choice
	if !c.short.HasAny(at) {
		c.cause = ShortAtOthers
	}

	// The gate that began the short wait may have no further refusal, so this one takes it over.
	c.short = c.short.renewed(at)
	if c.byFleet.All {
		c.short = c.short.With(allClients(at), at)
	} else if c.byFleet.has(client) {
		c.short = c.short.With(oneClient(client, at), at)
	}
}

// shortenLocked gives clients the short wait, if the queue stands.
// It doesn't during the test of an adaptive limit, because a false alarm queues requests in front of an idle server.
func (g *Gate) shortenLocked(clients Impatient, cause ShortWaitCause, at mono.Time) {
	if !clients.HasAny(at) || !g.standsLocked(at) || g.meetsTestLocked(g.now) {
		return
	}
	c := &g.choice
	before := c.short
	c.short = before.With(clients, at)
	isWider := !before.HasAll(at) && (c.short.HasAll(at) || !before.Has(clients.client, at))
	if isWider {
		c.cause = cause
		g.wakeExtendedLocked()
	}
}

// wakeExtendedLocked ends the timers of the requests that have the short wait, and have outlasted it. The others notice by themselves.
func (g *Gate) wakeExtendedLocked() {
	for b := range g.queue.lanes {
		for w := g.queue.lanes[b].line.head; w != nil; w = w.links[byLane].next {
			if w.extended && w.timer != nil && !g.hasLongWaitLocked(w.client) {
				w.timer.Reset(0)
			}
		}
	}
}

// WantsShortWait returns the clients for which this gate's own requests call for the short wait.
func (g *Gate) WantsShortWait(now mono.Time) ShortWait {
	g.mu.Lock()
	defer g.mu.Unlock()
	now = g.clockLocked(now)
	switch short := g.shortLocked(); {
	case short.HasAll(now):
		return ShortWait{All: true}
	case short.HasAny(now):
		return ShortWait{Client: new(short.client)}
	}
	return ShortWait{}
}

// SetShortWait says for which clients the gates that share the permits want the short wait.
func (l *Lease) SetShortWait(s ShortWait) {
	g := l.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	before := g.choice.byFleet
	g.choice.byFleet = s
	hasNewClient := s.Client != nil && !before.has(*s.Client)
	if hasNewClient || (s.All && !before.All) {
		g.wakeExtendedLocked()
	}
}
