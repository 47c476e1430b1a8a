package policy

import (
	"slices"
	"time"

	"weir/gateway/policy/turns"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/limiter"
)

// This file decides how many of a stream's next messages pass, and when.

// admission is one call of Flow.Admit.
type admission struct {
	*Flow
	sender   Sender
	messages int64   // number that it asks for; it only shrinks
	booked   []int64 // units that each of the stream's limits has been debited ahead; nil before the first booking

	began    mono.Time // start of its wait for units, or 0
	pausedBy *policy   // nil until it has paused
	paused   time.Duration

	waiter   *turns.Waiter // place in a window's line, or nil
	line     turns.Key
	refusals int // by a window, while the messages were first in its line
}

// run waits until all limits have granted a.messages.
func (a *admission) run() (v verdict.Verdict) {
	if v = a.keepSpacing(); v.Refuses() {
		return v
	}
	for !v.Refuses() {
		if !a.plan() {
			return verdict.Gone
		}
		if at := a.findLine(); at >= 0 {
			v = a.waitInLine(at, 0)
			continue
		}
		refused := a.take()
		if refused < 0 {
			return a.pass()
		}
		v = a.waitForUnits(refused)
	}
	return v
}

// plan prepares the flow's bill for the next take. It returns false if the stream has ended.
func (a *admission) plan() bool {
	s, now := a.stream, mono.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isOver {
		return false
	}
	isDue := now.Sub(s.refreshed) >= refreshEvery
	if isDue {
		s.refreshLocked(now)
	}
	s.catchUpLocked(isDue, now)
	withShadow := now.Sub(a.probed) >= refreshEvery
	if withShadow {
		a.probed = now
	}
	for isPlanned := false; !isPlanned; {
		isPlanned = a.planUsesLocked(withShadow, now)
	}
	b := a.bill
	for i := range b.uses {
		b.add(&b.uses[i])
	}
	return true
}

// planUsesLocked gives the bill a use for each limit that a.messages cost something at. With withShadow, it adds a probe for each
// limit in shadow mode. It returns false if it has lowered a.messages instead.
func (a *admission) planUsesLocked(withShadow bool, now mono.Time) bool {
	s := a.stream
	b := a.resetBill()
	for i := range s.limits {
		l := &s.limits[i]
		u := use{p: l.p, v: l.v, key: l.key, toppedUp: l.toppedUp}
		switch {
		case !l.counts[a.direction], l.isLifted:
			continue
		case l.v.soft:
			u.probes = withShadow && l.inShadow() && !l.v.exempt && l.p.Action != "tag"
		default:
			total, _ := l.costWith(&s.progress, a.direction, a.messages)
			u.n = total - l.paid() - a.bookedAt(i)
			if a.shrink(u.n, a.unitsAtOnce(l, now)) {
				return false
			}
		}
		if u.n > 0 || u.probes {
			b.uses = append(b.uses, u)
			a.steps = append(a.steps, i)
		}
	}
	return true
}

func (f *Flow) resetBill() *Bill {
	if f.bill == nil {
		f.bill = new(Bill)
	}
	b := f.bill
	b.Reset()
	b.set, b.req = f.stream.set, f.stream.request
	f.steps = f.steps[:0]
	return b
}

func (a *admission) bookedAt(limit int) int64 {
	if a.booked == nil {
		return 0
	}
	return a.booked[limit]
}

// unitsAtOnce returns how many units the flow may ask of l in one take.
func (a *admission) unitsAtOnce(l *messageLimit, now mono.Time) int64 {
	smooths := l.p.books && l.v.spec.Algorithm == limiter.LeakyBucket
	if smooths || a.waiter != nil || a.spacing.applies(now) {
		return l.turnUnits()
	}
	return max(l.left, l.turnUnits())
}

// shrink lowers a.messages, which cost price, to what so many units pay for. It reports whether that is fewer.
func (a *admission) shrink(price, units int64) bool {
	if price <= units || a.messages == 1 {
		return false
	}
	fitting := int64(float64(a.messages) * float64(units) / float64(price))
	a.messages = max(1, min(fitting, a.messages-1))
	return true
}

// take spends the planned units at all limits, or at none. It returns the use that has refused, or -1.
func (a *admission) take() (refused int) {
	b, s := a.bill, a.stream
	if len(b.uses) == 0 {
		return -1
	}
	b.onLeave, _ = b.set.registry.enterCount(b.req)
	refused = b.take(mono.Now())
	b.leaveCount()

	s.mu.Lock()
	defer s.mu.Unlock()
	for at, d := range b.decisions() {
		l := &s.limits[a.steps[at]]
		if d.Left != notAsked {
			l.noteDecision(d, b.decided)
		}
		if l.inShadow() && !d.OK {
			l.wouldHaveRefused = true
			s.recordRefusalLocked(l, shadowRefusal|pauseRefusal)
		}
	}
	if b.usesStore() {
		a.noteStoreLocked(b.remote)
	}
	return refused
}

// noteStoreLocked notes where the last take has counted, so that debits and credits go there too.
func (a *admission) noteStoreLocked(r *remote) {
	for i := range r.steps {
		l := &a.stream.limits[a.steps[r.steps[i].at]]
		l.isInOutage = r.isInOutage
		if r.chargedBy == byStore {
			l.mark = r.answers[i].Mark
		}
	}
}

// pass follows a take that no limit has refused. It waits for the turn that a queueing bucket has given, and counts the messages.
func (a *admission) pass() verdict.Verdict {
	b := a.bill
	a.passLine()
	if len(b.uses) > 0 {
		a.spacing.note(b.uses)
		b.Settle(mono.Now())
	}
	if wait, by := b.longestWait(b.decisions()); wait > 0 {
		at := slices.IndexFunc(b.uses, func(u use) bool { return u.p == by })
		if v := a.pause(a.steps[at], wait, nil); v.Refuses() {
			a.giveBack()
			return v
		}
	}

	if !a.count() {
		a.giveBack()
		return verdict.Gone
	}
	return verdict.Verdict{}
}

// count adds the messages, and the units that they have taken, to the stream. It returns false if the stream has ended.
func (a *admission) count() bool {
	s := a.stream
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isOver {
		return false
	}
	for at, u := range a.bill.uses {
		s.limits[a.steps[at]].spent += u.n
	}
	a.counter.Add(a.messages)
	for i := range s.limits {
		l := &s.limits[i]
		l.spent += a.bookedAt(i)
		l.updateCost(&s.progress)
	}
	return true
}

// giveBack undoes the last take, whose messages won't pass. A bucket keeps its units, because later turns follow from them.
func (a *admission) giveBack() {
	s := a.stream
	s.mu.Lock()
	defer s.mu.Unlock()
	for at, u := range a.bill.uses {
		if !u.isBucket() {
			s.limits[a.steps[at]].credit(s.set, u.n, mono.Now())
		}
	}
}

// waitForUnits follows a take that use at has refused. Unless it refuses the stream, the next take may succeed.
func (a *admission) waitForUnits(at int) verdict.Verdict {
	b, now := a.bill, mono.Now()
	u, d := &b.uses[at], b.decisions()[at]
	isBlocked := b.penalties.refused || b.failedClosed()
	retry, isKnown := u.retryAfter(d)
	left := a.dueAt(u, now).Sub(now)
	if u.p.books && isKnown { // After retry, the bucket only has room in its queue.
		left -= min(u.p.MaxWait, d.Reset)
	}
	isInTime := retry <= left
	overdraws := u.isBucket() && !u.p.books && isKnown && isInTime && !isBlocked
	units := d.Left
	if overdraws {
		units = max(units, u.turnUnits())
	}
	switch {
	case !isBlocked && a.shrink(u.n, units):
		return verdict.Verdict{}
	case !isInTime:
		return a.refuse(at, retry)
	case !u.isBucket() && !isBlocked:
		return a.waitInLine(at, retry)
	case overdraws:
		a.book(at, now)
	}
	a.leaveLine()
	return a.pause(a.steps[at], retry, nil)
}

// retryAfter returns when to ask again after the refusal d, and whether the limit has units then.
func (u *use) retryAfter(d limiter.Decision) (retry time.Duration, isKnown bool) {
	if d.Retry != limiter.Soon && d.Retry != limiter.Unknown {
		return d.Retry, true
	}

	// Reservations hide a bucket's wait, but not the time until it is full.
	if u.isBucket() {
		if retry = d.Reset - u.timeFor(u.v.Burst-u.n); retry > 0 && retry < u.longestWait() {
			return retry, true
		}
	}
	return turnTime, false
}

// dueAt returns when the messages have waited too long for u. The first call starts the wait.
func (a *admission) dueAt(u *use, now mono.Time) mono.Time {
	if a.began == 0 {
		a.began = now
	}
	return a.began.Add(u.longestWait())
}

// book overdraws the bucket of use at. The debt is the messages' place in a queue that all gateways see.
func (a *admission) book(at int, now mono.Time) {
	s := a.stream
	s.mu.Lock()
	defer s.mu.Unlock()
	if a.booked == nil {
		a.booked = make([]int64, len(s.limits))
	}
	limit, units := a.steps[at], a.bill.uses[at].n
	s.limits[limit].debit(s.set, units, now)
	a.booked[limit] += units
}

// refuse ends the stream because of use at, unless a reload or a top-up has just changed that limit.
func (a *admission) refuse(at int, retry time.Duration) verdict.Verdict {
	s, flags := a.stream, a.bill.refusalFlags()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refreshLocked(mono.Now())
	l := &s.limits[a.steps[at]]
	if !l.isEnforced() || l.v.declared != a.bill.uses[at].v.declared {
		return verdict.Verdict{}
	}
	if s.outcome.ClosedBy == nil && !s.isOver {
		s.outcome.ClosedBy = &l.v.text
		l.p.cellIn(false).ClosedStream()
		s.recordRefusalLocked(l, closeRefusal|flags)
	}
	v := verdict.Verdict{Reason: verdict.Limited, Close: true, Limit: &l.v.text, Retry: retry}
	v.Detail = "message limit exceeded: policy " + l.p.Name
	if flags == outageRefusal {
		v.Detail = "the store of policy " + l.p.Name + " is unavailable"
	}
	return v
}

// end releases what the admission holds, and counts its pause.
func (a *admission) end() {
	a.leaveLine()
	if a.pausedBy == nil {
		return
	}
	a.pausedBy.cellIn(false).Waited(a.paused)
	s := a.stream
	s.mu.Lock()
	defer s.mu.Unlock()
	s.outcome.Paused += a.paused
}
