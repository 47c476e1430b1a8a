package turns

import (
	"container/heap"
	"time"

	"weir/internal/base/mono"
	"weir/limiter"
)

// This file hands out the turns that a bucket has booked.

// handBack is how long after its call a request may return its units, such as when it finds its client gone.
const handBack = 20 * time.Millisecond

// schedule is the part of a line that has a bucket's turns.
type schedule struct {
	turns  ranking[turn]
	latest *turn     // the one that was booked last, or nil
	lastAt mono.Time // time of the last turn

	saved []saving // units whose turn has come, the oldest first
	spare int64    // sum over saved
	held  int64    // spare, and the units of all turns
	lent  int64    // units of running requests whose surplus may come back
}

type turn struct {
	at       mono.Time
	units    int64
	owner    *Waiter
	number   uint64
	rate     limiter.Rate // under which at was found
	position int
	isVoid   bool // whether it comes too late for a shutdown, and so is not in the line
}

type saving struct {
	units int64
	until mono.Time
}

// HasPlace reports whether a request that the bucket has refused may wait for a turn that another one has booked.
func (ls *Lines) HasPlace(k Key, w *Waiter) (has bool) {
	ls.visit(k, func(l *line, _ mono.Time) { has = l.hasPlace(w) })
	return has
}

func (l *line) hasPlace(w *Waiter) bool {
	// A long backlog that others overtake gets no unclaimed turn. Otherwise each of its timeouts would admit a request that times out too.
	needed := w.Units
	if backlog := l.order.backlogOf(w.Class); l.terms.Fair && backlog < l.order.units {
		needed += backlog
	}
	if l.held-l.order.units >= needed {
		return true
	}
	return l.terms.Fair && l.held >= w.Units && l.order.outranksWorst(w)
}

// Join adds w to a bucket's line, with the time of the turn that it has booked, or 0 after HasPlace.
// It returns false if that place is gone, or if w's turn would come after its client's deadline. A leaky bucket can't take back
// a turn once the next one is booked, so its line keeps the turn instead, and displaces w.
func (ls *Lines) Join(k Key, w *Waiter, terms Terms, booked, deadline mono.Time) (joined bool) {
	ls.open(k, terms, func(l *line, now mono.Time) { joined = l.join(w, booked, deadline, now) })
	return joined
}

func (l *line) join(w *Waiter, booked, deadline, now mono.Time) bool {
	missesDeadline := deadline != mono.Never && l.expectedTurn(w, booked, now) >= deadline
	if booked == 0 && (missesDeadline || !l.hasPlace(w)) {
		return false
	}
	if missesDeadline && !l.terms.Paced {
		return false
	}
	l.admit(w)
	if booked != 0 {
		w.turn = &turn{at: booked, units: w.Units, owner: w, number: w.number, rate: l.terms.Rate}
		l.addTurn(w.turn)
	}
	if missesDeadline {
		l.displace(w)
	}
	for l.terms.Fair && l.order.units > l.held {
		l.displace(l.order.worst())
	}
	l.dismissLate(now)
	return true
}

func (l *line) addTurn(t *turn) {
	if l.isTooLate(t.at) {
		t.isVoid = true
		return
	}
	l.turns.add(t)
	l.latest = t
	l.lastAt = max(l.lastAt, t.at)
	l.held += t.units
}

func (l *line) displace(w *Waiter) {
	l.order.remove(w)
	w.become(Displaced)
}

// expectedTurn estimates when a newcomer is served. It assumes that the turns are evenly spread.
func (l *line) expectedTurn(w *Waiter, booked, now mono.Time) mono.Time {
	coming := float64(l.held - l.spare)
	if booked != 0 {
		coming += float64(w.Units)
	}

	// The unused parts of estimates come back, from the waiters ahead and from running requests.
	ahead := l.order.ahead(w, &l.terms, now)
	surplus := (ahead + float64(l.lent)) * max(0, 1-l.accuracy.ratio())
	lacking := ahead - surplus + float64(w.Units-l.spare)
	if lacking <= 0 {
		return now
	}
	all := max(l.lastAt, booked, now).Sub(now)
	expected := now.Add(time.Duration(float64(all) * min(1, lacking/coming)))
	if booked != 0 && !l.terms.Fair {
		return min(expected, booked)
	}
	return expected
}

// serveTurns hands out the turns that have come. Each is judged at its own time, so that a late timer loses none.
func (l *line) serveTurns(now mono.Time) {
	for t := l.turns.first(); t != nil && t.at <= now; t = l.turns.first() {
		l.turns.remove(t)
		l.expire(t.at)
		if l.goesToOwner(t, now) {
			t.owner.hadOwnTurn = true
			l.grant(t.owner, now)
			continue
		}
		l.save(t.units, t.at.Add(l.lifetime(t.units)))
		l.serveSaved(now)
	}
	l.expire(now)
	l.serveSaved(now)
}

func (l *line) goesToOwner(t *turn, now mono.Time) bool {
	w := t.owner
	if l.terms.Fair {
		return l.spare == 0 && l.order.next(&l.terms, now) == w
	}
	return w.state == Waiting && !w.tenant.expectsToLose(w, t.at)
}

// lifetime returns how long after a turn its units stay good.
func (l *line) lifetime(units int64) time.Duration {
	burst := l.terms.Rate.Burst
	if l.terms.Paced { // A leaky bucket's request goes before its units refill, so it needs its own part of the burst.
		burst /= 2
	}
	return l.terms.refill(float64(max(0, burst-units)))
}

func (l *line) save(units int64, until mono.Time) {
	l.saved = append(l.saved, saving{units, until})
	l.spare += units
}

// expire drops the saved units that are no longer good.
func (l *line) expire(now mono.Time) {
	isWanted := l.order.length > 0
	if isWanted && (l.terms.Fair || l.terms.Lends > 0) {
		return
	}
	dropsAll := !isWanted && l.terms.Paced // The next requests would leave in a clump.
	for len(l.saved) > 0 && (dropsAll || l.saved[0].until < now) {
		l.spare -= l.saved[0].units
		l.held -= l.saved[0].units
		l.saved = l.saved[1:]
	}
}

// serveSaved gives the saved units to the best waiters.
func (l *line) serveSaved(now mono.Time) {
	for isFirst := true; l.spare > 0; isFirst = false {
		w := l.order.next(&l.terms, now)
		if w == nil || w.Units > l.spare {
			return
		}
		l.spend(w.Units)
		w.sharesTurn = !isFirst
		l.grant(w, now)
	}
}

func (l *line) spend(units int64) {
	l.spare -= units
	for units > 0 {
		part := min(units, l.saved[0].units)
		units -= part
		l.saved[0].units -= part
		if l.saved[0].units == 0 {
			l.saved = l.saved[1:]
		}
	}
}

func (l *line) grant(w *Waiter, now mono.Time) {
	l.held -= w.Units
	w.lent = max(0, min(w.Units, l.terms.Lends-l.lent-l.spare))
	l.lent += w.lent
	l.call(w, now)
}

// takeBackTurn removes the turn of a waiter that has left, if it is the last one and no other waiter needs it.
func (l *line) takeBackTurn(w *Waiter) bool {
	t := w.turn
	if t == nil || t != l.latest || t.position < 0 || l.held-t.units < l.order.units {
		return false
	}
	l.turns.remove(t)
	l.held -= t.units
	return true
}

// takeBackUnits passes on the units of a request that was called just now, and doesn't need them.
func (l *line) takeBackUnits(w *Waiter, now mono.Time) (mayRefund bool) {
	if l.order.length == 0 || now.Sub(w.calledAt) > handBack {
		return w.hadOwnTurn
	}
	l.order.uncharge(w)
	l.held += w.Units
	l.save(w.Units, now)
	return false
}

// HadOwnTurn reports whether a request that was called has got the turn that it booked. Only then may the bucket refund any of it.
func (w *Waiter) HadOwnTurn() bool { return w.hadOwnTurn }

// SharesTurn reports whether a request was called together with another one, as small ones are in a large one's turn.
func (w *Waiter) SharesTurn() bool { return w.sharesTurn }

// GiveBack offers the line the unused part of a request's estimate, and returns how many of those units it takes.
func (w *Waiter) GiveBack(units int64) (taken int64) {
	w.line.run(func(l *line, now mono.Time) { taken = l.giveBack(w, units, now) })
	return taken
}

func (l *line) giveBack(w *Waiter, units int64, now mono.Time) (taken int64) {
	if w.hadOwnTurn && l.order.length == 0 && l.turns.Len() == 0 { // The bucket can give them to all gateways.
		return 0
	}
	taken = min(units, w.lent)
	if taken > 0 {
		w.lent -= taken
		l.lent -= taken
		l.saveSurplus(taken, now)
	}
	return taken
}

// Donate is GiveBack for a request that has not waited. The line takes only the units that its waiters lack.
func (ls *Lines) Donate(k Key, units int64) (taken int64) {
	ls.visit(k, func(l *line, now mono.Time) {
		if taken = max(0, min(units, l.order.units-l.spare)); taken > 0 {
			l.saveSurplus(taken, now)
		}
	})
	return taken
}

func (l *line) saveSurplus(units int64, now mono.Time) {
	l.held += units
	l.save(units, now.Add(l.terms.refill(float64(l.terms.Rate.Burst))))
}

// adopt applies new terms. A higher limit pays the bucket's debt sooner, so the turns move up with it. Otherwise the old turns
// would come on top of the new rate.
func (l *line) adopt(terms Terms, now mono.Time) {
	hasNewRate := terms.Rate != l.terms.Rate
	l.terms = terms
	if !hasNewRate {
		return
	}
	l.lastAt = 0
	for _, t := range l.turns.items {
		owed := float64(t.at.Sub(now)) * float64(t.rate.N) / float64(t.rate.Per)
		if !terms.Paced {
			owed += float64(t.rate.Burst - terms.Rate.Burst)
		}
		if at := now.Add(terms.refill(max(0, owed))); at < t.at {
			t.at, t.rate = at, terms.Rate
		}
		l.lastAt = max(l.lastAt, t.at)
	}
	heap.Init(&l.turns)
}
