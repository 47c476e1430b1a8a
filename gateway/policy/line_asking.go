package policy

import (
	"slices"
	"time"

	"weir/gateway/policy/turns"
	"weir/gateway/request/clienttimeout"
	"weir/internal/base/mono"
	"weir/limiter"
)

// This file has a request's wait at a window or a concurrency limit. Those can't book a turn, so their waiters ask in order.

// takeInOrder is take for a request that may queue. It returns the use that has refused in the end, or -1.
func (b *Bill) takeInOrder(now mono.Time, c Client) (refused int) {
	refused = b.findAskedLine(now)
	hasAsked := refused < 0
	if hasAsked {
		refused = b.take(now)
	}
	for {
		if refused >= 0 && b.uses[refused].p.retriesFor > 0 && !b.penalties.refused {
			p := b.uses[refused].p
			b.delayedBy = p.Name
			refused = b.askInLines(refused, hasAsked, c)
			p.cell.Waited(b.waited)
		}
		if b.gone || b.isDismissed {
			return refused
		}
		next := b.inheritTurns(refused)
		if next == refused || next < 0 {
			return next
		}
		refused, hasAsked = next, true // A request that inherits a turn may still wait at its other policies.
	}
}

// findAskedLine returns a use at which other requests wait already, or -1. It also returns -1 for a request that is sure to be
// refused, so that this happens at once.
func (b *Bill) findAskedLine(now mono.Time) int {
	at := slices.IndexFunc(b.uses, func(u use) bool {
		mustQueue := u.p.retriesFor > 0 && !u.v.soft && u.needs() > 0 && u.p.distinct == nil
		return mustQueue && b.set.registry.lines.IsAsked(u.line())
	})
	if at < 0 {
		return -1
	}
	b.decided = now
	if penalized, _ := longestPenalty(b.uses, now); penalized >= 0 {
		return -1
	}
	for i := range b.uses {
		u := &b.uses[i]
		if d := b.knownDecision(u); !d.OK && !u.v.soft && (u.p.Action != "queue" || d.Retry == limiter.Never) {
			return -1
		}
	}
	return at
}

// askInLines waits in the line of use at. If another queue then refuses the request, it moves there, so that it blocks nobody.
// hasAsked says that the last take has refused it there.
func (b *Bill) askInLines(at int, hasAsked bool, c Client) (refused int) {
	began, latest := mono.Now(), b.latest()
	for {
		u := &b.uses[at]
		due := min(began.Add(u.p.retriesFor), latest)
		if hasAsked && !b.mayPassBy(at, due) {
			return at
		}
		w := b.newWaiter(u, began, make(chan struct{}, 1))
		joined, wait := b.set.registry.lines.JoinToAsk(u.line(), w, b.terms(u), due)
		if !joined {
			return b.refuseInLine(at, hasAsked, wait)
		}
		b.places = append(b.places, place{Waiter: w, at: at})
		if refused = b.askInLine(w, at, hasAsked, due, c); refused < 0 {
			return -1
		}
		if refused == at && !b.gone && due == clienttimeout.Deadline(b.req) {
			w.Expire(due)
		}
		b.leaveLines(mono.Now())
		if refused == at && !b.penalties.refused {
			b.dismissIfShuttingDown()
		}
		if refused == at || b.gone || b.penalties.refused || b.uses[refused].p.retriesFor == 0 {
			return refused
		}
		at, hasAsked = refused, true
	}
}

// askInLine asks whenever w is called, until due, and for as long as use at refuses. It returns the use that has refused, or -1.
func (b *Bill) askInLine(w *turns.Waiter, at int, hasAsked bool, due mono.Time, c Client) (refused int) {
	isFresh := hasAsked && w.State() == turns.Called // It needn't ask again what it has just heard.
	for ; ; isFresh = false {
		b.noticeShutdown()
		due = b.beforeShutdown(due)
		for w.State() == turns.Waiting && !b.gone && mono.Now() < due {
			b.queue(due.Sub(mono.Now()), w.Signal, c)
			due = b.beforeShutdown(due)
		}
		if b.gone || w.State() != turns.Called {
			return b.refuseInLine(at, hasAsked, w.OpensIn())
		}
		refused = at
		if !isFresh {
			refused, hasAsked = b.askIfPresent(at, c), true
		}
		if refused == at && !b.gone && b.mayPassBy(at, due) {
			if refused = b.awaitUnits(w, at, due, c); refused == at && !b.gone {
				w.Yield()
				continue
			}
		}
		if refused < 0 {
			w.Passed(slices.ContainsFunc(b.uses, func(u use) bool { return u.p.Scope != "local" }))
		}
		return refused
	}
}

// askIfPresent is takeAgain for a request that has waited. If the client has left, it spends nothing and returns at.
func (b *Bill) askIfPresent(at int, c Client) (refused int) {
	refused = b.takeAgain()
	if refused < 0 && c.Gone() {
		b.gone = true
		b.Refund(mono.Now()) // This also calls the next in the line.
		return at
	}
	return refused
}

// mayPassBy reports whether use at, which has refused, may have units before due.
func (b *Bill) mayPassBy(at int, due mono.Time) bool {
	left := due.Sub(mono.Now())
	if b.failedClosed() || b.penalties.refused || left <= 0 {
		return false
	}
	retry := b.decisions()[at].Retry
	return retry == limiter.Soon || retry == limiter.Unknown || (retry != limiter.Never && retry <= left)
}

// awaitUnits waits until use at, which has refused w, may have units. It returns at, or the result of a take that it had to make.
func (b *Bill) awaitUnits(w *turns.Waiter, at int, due mono.Time, c Client) (refused int) {
	u := &b.uses[at]
	retry := b.decisions()[at].Retry
	left := due.Sub(mono.Now())
	isKnown := retry != limiter.Soon && retry != limiter.Unknown
	var opensAt mono.Time
	if isKnown {
		opensAt = mono.Now().Add(retry)
	}
	switch {
	case !w.Refused(opensAt):
	case isKnown:
		b.queue(retry, w.Signal, c)
	case retry == limiter.Soon || u.v.strict != nil:
		b.queue(min(left, askStoreEvery), nil, c)
	default:
		// Ask once more after subscribing: a permit may have been freed just before.
		freed, leave := u.v.limiter.Await(u.key)
		defer leave()
		if refused = b.askIfPresent(at, c); refused != at || b.gone {
			return refused
		}
		b.queue(left, freed, c)
	}
	return at
}

// refuseInLine refuses a request for the waiters ahead of it at use at. It returns at.
func (b *Bill) refuseInLine(at int, hasAsked bool, wait time.Duration) int {
	u := &b.uses[at]
	if !hasAsked && !b.gone {
		u.v.limiter.Count(u.key, false, mono.Now())
	}
	retry := max(wait, u.refill())
	if u.p.seats {
		retry = limiter.Unknown
	}
	b.summary = b.summary[:0]
	return b.refuseUnasked(at, limiter.Decision{Retry: retry, Reset: retry})
}
