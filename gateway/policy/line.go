package policy

import (
	"cmp"
	"math"
	"slices"
	"time"

	"weir/gateway/policy/turns"
	"weir/gateway/request/clienttimeout"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/limiter"
	"weir/shaping"
)

// This file has a request's wait for its turn at a bucket. Package turns keeps the order.

// turnGrace keeps a turn at the very end of max_wait from losing to the timeout.
const turnGrace = 100 * time.Millisecond

// queueing is the part of a bill that has its places in lines.
type queueing struct {
	places  []place
	hasTurn bool      // whether some bucket has given the request a later turn
	onTime  *use      // the use whose turn ended the wait, or nil
	due     mono.Time // a retry's own deadline, or 0
	gaveUp  bool      // whether the client had no time for the response

	stopsAt     mono.Time // end of all waits in a shutdown, or 0 until the request has noticed one
	isDismissed bool      // whether a shutdown has ended the wait
}

// place is a use's place in its line.
type place struct {
	*turns.Waiter
	at        int   // index of the use
	givenBack int64 // units of its estimate that the line has taken
}

func (u *use) line() turns.Key { return turns.Key{Limiter: u.v.limiter, Key: u.key} }

// sharesTurns reports whether the turn that u books belongs to its line. A probe has given its unit back already.
func (u *use) sharesTurns() bool { return u.p.books && !u.v.soft && u.n > 0 }

// rate returns the numbers that u's limiter goes by.
func (u *use) rate() limiter.Rate {
	if u.v.tier == nil {
		return u.v.limiter.Spec().Rate // An adaptive limit changes them.
	}
	return u.v.spec.Rate
}

// refill returns the time in which u's units come back.
func (u *use) refill() time.Duration {
	return time.Duration(float64(u.p.Window.Every) * min(1e3, float64(u.n)/float64(max(1, u.v.Limit))))
}

func (b *Bill) terms(u *use) turns.Terms {
	t := turns.Terms{Fair: u.p.fair, Aging: b.set.aging, Rate: u.rate(), Paced: u.v.spec.Algorithm == limiter.LeakyBucket}
	if u.p.seats { // Permits come back when requests end, not with time.
		t.Rate.Per = 0
	}
	if u.p.settle == nil {
		return t
	}

	// The line may lend as many units as the bucket and its queue hold.
	lends := float64(max(1, t.Rate.Burst))
	if u.p.books && !t.Paced {
		lends += float64(t.Rate.N) * float64(u.p.MaxWait) / float64(t.Rate.Per)
	}
	t.Lends = int64(min(lends, math.MaxInt64/4))
	return t
}

// newWaiter describes the request as a pool's queue does.
func (b *Bill) newWaiter(u *use, arrived mono.Time, signal chan struct{}) *turns.Waiter {
	return &turns.Waiter{Class: b.classAt(u), Units: max(1, u.n), Arrived: arrived, Signal: signal}
}

func (b *Bill) classAt(u *use) shaping.Class {
	class := b.set.tenants.Class(b.req)
	if !u.p.fair {
		class.Band = shaping.Normal
	}
	return class
}

// latest returns when the request's own time runs out, or mono.Never.
func (b *Bill) latest() mono.Time {
	return min(clienttimeout.Deadline(b.req), cmp.Or(b.due, mono.Never))
}

// inheritTurns lets a request that a full bucket has refused wait for a turn that another request has booked. Its other policies
// still decide. It returns the last result of take.
func (b *Bill) inheritTurns(refused int) int {
	for refused >= 0 {
		u := &b.uses[refused]
		isFinal := b.penalties.refused || b.failedClosed() || b.decisions()[refused].Retry == limiter.Never
		if isFinal || !u.sharesTurns() || u.inherits || u.p.distinct != nil {
			break
		}
		if !b.set.registry.lines.HasPlace(u.line(), b.newWaiter(u, 0, nil)) {
			break
		}
		u.inherits = true
		b.planAgain()
		refused = b.takeAgain()
	}
	return refused
}

// mustWait reports whether a request that was charged has a later turn at some bucket.
func (b *Bill) mustWait(ds []limiter.Decision) bool {
	for i := range ds {
		if u := &b.uses[i]; u.inherits || (ds[i].Wait > 0 && !u.v.soft) {
			return true
		}
	}
	return false
}

// awaitTurns waits until all buckets let a charged request go on, and counts the outcome. Otherwise it refunds the request.
func (b *Bill) awaitTurns(c Client) verdict.Verdict {
	began := mono.Now()
	refused := b.standInLines(began, c)
	if waited := mono.Now().Sub(began); b.onTime != nil {
		b.delayedBy = b.onTime.p.Name
		b.onTime.p.cell.Waited(waited)
	}
	if b.isDismissed {
		b.isUncounted = false // The policy has neither allowed nor refused it.
		b.Refund(mono.Now())
		return shuttingDown
	}
	if refused >= 0 {
		return b.refuseLate(refused, b.decisions()[refused].Wait-mono.Now().Sub(began))
	}
	b.countAdmission()
	if b.gone {
		b.Refund(mono.Now())
		return verdict.Gone
	}
	for _, p := range b.places {
		if u := &b.uses[p.at]; u.inherits { // Its limiter was asked for nothing.
			u.v.limiter.Count(u.key, true, mono.Now())
		}
	}
	return verdict.Verdict{}
}

// standInLines joins the line of each bucket that has given the request a later turn, and waits until all have called it.
// It returns the use that has refused, or -1.
func (b *Bill) standInLines(began mono.Time, c Client) (refused int) {
	latest, signal := b.latest(), make(chan struct{}, 1)
	first := len(b.places)
	var ownTurn mono.Time // the last of those that are in no line
	for i, d := range b.decisions() {
		u := &b.uses[i]
		if u.v.soft || (d.Wait <= 0 && !u.inherits) {
			continue
		}
		var booked mono.Time
		if !u.inherits {
			booked = b.turnTime(u, d.Wait, began)
		}
		if !u.sharesTurns() || u.p.distinct != nil {
			if booked >= latest {
				return i
			}
			ownTurn, b.onTime = max(ownTurn, booked), u
			continue
		}
		w := b.newWaiter(u, began, signal)
		if !b.set.registry.lines.Join(u.line(), w, b.terms(u), booked, latest) {
			return i
		}
		b.places = append(b.places, place{Waiter: w, at: i})
	}
	refused = b.awaitCalls(b.places[first:], latest, signal, c)
	if refused >= 0 || !b.pauseUntil(ownTurn, c) {
		b.dismissIfShuttingDown()
	}
	return refused
}

// turnTime returns when a turn is that the last take has booked. Another node's wait counts from its response.
func (b *Bill) turnTime(u *use, wait time.Duration, now mono.Time) mono.Time {
	if u.p.Scope == "local" {
		return b.decided.Add(wait)
	}
	return now.Add(wait)
}

// awaitCalls waits until all places are called, or the client leaves. It returns the use whose line has refused, or -1.
func (b *Bill) awaitCalls(places []place, latest mono.Time, signal <-chan struct{}, c Client) (refused int) {
	for !b.gone {
		due, at := mono.Never, -1
		for _, p := range places {
			switch p.State() {
			case turns.Displaced:
				return p.at
			case turns.Waiting:
				if end := min(latest, p.Arrived.Add(b.uses[p.at].p.MaxWait+turnGrace)); end < due {
					due, at = end, p.at
				}
			}
		}
		switch left := b.beforeShutdown(due).Sub(mono.Now()); {
		case at < 0:
			b.gone = len(places) > 0 && c.Gone()
			return -1
		case left <= 0:
			return at
		default:
			b.onTime = &b.uses[at]
			b.pause(left, signal, c)
		}
	}
	return -1
}

// refuseLate takes back the charge of a request that use at can't serve in time, and counts the request as refused only.
func (b *Bill) refuseLate(at int, retry time.Duration) verdict.Verdict {
	now, u := mono.Now(), &b.uses[at]
	if b.isUncounted {
		b.isUncounted = false
		b.countDecisions(b.decisions(), at)
	}
	if !b.isRetry {
		b.noteRefusal(b.req, at)
	}
	b.leaveLines(now)
	b.local.Decline(at, now)
	b.Refund(now)
	retry = max(retry, u.refill())
	b.summary = b.summary[:0]
	b.refuseUnasked(at, limiter.Decision{Retry: retry, Reset: retry})
	b.refusedBy = u.p
	if u.inherits {
		u.v.limiter.Count(u.key, false, now)
	}
	return b.refusal(at, retry)
}

// leaveLines ends the request's places before a refund. The turns that stay in a line are not refunded.
func (b *Bill) leaveLines(now mono.Time) {
	for _, p := range b.places {
		u := &b.uses[p.at]
		mayRefund := p.Leave(b.gone || b.gaveUp || now >= clienttimeout.Deadline(b.req)) && p.givenBack == 0
		if mayRefund || !u.p.books || u.inherits {
			continue
		}
		if u.v.strict != nil {
			b.remote.keep(p.at)
		} else {
			b.local.Correct(p.at, p.Units, now) // This ends the reservation of an estimate.
			b.local.Keep(p.at)
		}
	}
	b.places = nil
}

// finishLines ends the places of a request that was sent.
func (b *Bill) finishLines() {
	for _, p := range b.places {
		p.Finish(b.gaveUp)
	}
	b.places = nil
}

// GaveUp says that the client has left, or has run out of time, before its response. Call it before Settle or Refund.
func (b *Bill) GaveUp() { b.gaveUp = true }

// chargeTenant tells the line of use at that the request has cost n units.
func (b *Bill) chargeTenant(at int, n int64) {
	for _, p := range b.places {
		if p.at == at {
			p.Settle(n)
		}
	}
}

// shareSurplus offers the line of use at what the request doesn't need at a cost of n, because a bucket with waiters can't take
// that back. It returns the units that the limiter is to charge the request, for itself and for others.
func (b *Bill) shareSurplus(at int, n int64) int64 {
	u := &b.uses[at]
	i := slices.IndexFunc(b.places, func(p place) bool { return p.at == at })
	if i < 0 || !u.p.books {
		return n
	}
	p := &b.places[i]
	if surplus := p.Units - p.givenBack - n; surplus > 0 {
		p.givenBack += p.GiveBack(surplus)
	}
	n += min(p.givenBack, math.MaxInt64-n)
	if !p.HadOwnTurn() { // Its own turn is another request's now.
		n = max(n, p.Units)
	}
	if u.inherits {
		return n - p.Units
	}
	return n
}

// donateSurplus offers the line of use at what a request that has not waited there doesn't need at a cost of n. The bucket would
// give those units to newcomers only. Units that are older than max_wait go back to the bucket, which keeps a burst bounded.
func (b *Bill) donateSurplus(at int, n int64, now mono.Time) {
	u := &b.uses[at]
	hasPlace := slices.ContainsFunc(b.places, func(p place) bool { return p.at == at })
	if u.sharesTurns() && n < u.n && !hasPlace && now.Sub(b.decided) <= u.p.MaxWait {
		u.donated += b.set.registry.lines.Donate(u.line(), u.n-n)
	}
}
