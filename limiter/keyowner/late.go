package keyowner

import "weir/internal/base/mono"

// This file ends the waits that the owner has not answered in time.

// Finish ends the wait and returns the owner's decision. If there is none yet, this gateway decides by what it knows to be spent.
func (w *Waiter) Finish(now mono.Time) (Decision, Hold) {
	if isClosed(w.Done) {
		return w.decision, w.hold
	}
	n := w.table.node
	now = n.lock(now)
	defer n.unlock(now)
	if !w.ended {
		w.timeOut(now)
	}
	return w.decision, w.hold
}

// timeOut decides a waiting request without its owner.
func (w *Waiter) timeOut(now mono.Time) {
	t, r := w.table, &w.request
	w.ended = true
	t.node.stats.TimedOut++
	r.Now = now
	w.decision = t.decideAlone(r)
	isGranted := w.decision.OK && r.spends()
	if isGranted && w.isAtPeer() {
		w.grantAhead()
		return
	}
	w.withdraw()
	if isGranted {
		w.hold = t.spend(r, w.decision, atOnce)
	}
}

// Cancel ends the wait in place of Finish, and gives back whatever the owner grants.
func (w *Waiter) Cancel(now mono.Time) {
	n := w.table.node
	now = n.lock(now)
	w.ended = true
	if w.ahead == nil { // Otherwise the refund follows the answer.
		w.withdraw()
	}
	n.unlock(now)
	if r := w.request; w.decision.OK && r.spends() {
		r.Now = now
		w.table.Refund(&r, &w.hold)
	}
}

// isAtPeer reports whether another gateway has been asked, and may still answer.
func (w *Waiter) isAtPeer() bool {
	return w.link != nil && w.link != w.table.node.self && w.link.asks[w.id] == w
}

// withdraw forgets the ask. If a peer grants it after all, the units go back.
func (w *Waiter) withdraw() {
	if w.link != nil {
		delete(w.link.asks, w.id)
		w.table.owner.withdraw(w.request.Key, w.id)
	}
}

// decideAlone returns the decision by all the units that this gateway knows to be spent, including its own earlier grants.
func (t *Table) decideAlone(r *Request) Decision {
	owner := t.node.rounds.route(r.Key)
	d, isRefused := t.repeatRefusal(r)
	switch {
	case isRefused:
	case owner == t.node.self:
		d = t.owner.peek(r.Key, r.Terms, r.Units, r.Now)
	case t.ledger == nil:
		d = permitDecision(r.Terms.Burst, t.knownPermits(owner, r.Key), r.Units)
	default:
		d = t.ledger.Peek(r.Key, r.Terms, r.Units, r.Now)
		if unlisted := t.unlistedUnits(r); d.OK && unlisted > 0 && r.Units > 0 {
			d = t.ledger.Peek(r.Key, r.Terms, r.Units+unlisted, r.Now)
			d.Retry = min(d.Retry, Soon)
		}
	}
	if d.OK && r.Strict && r.spends() {
		return Decision{Retry: Soon, Reset: d.Reset}
	}
	return d
}

// knownPermits returns how many permits of a key are known to be in use. owner is nil while the key is moving.
func (t *Table) knownPermits(owner *Link, k Key) int64 {
	own := t.held[k].units
	unreported := min(own, t.owed[k]+t.unconfirmed.of(k))
	reported := t.owner.accounts[k].openUnits() // A key that is moving away still has its charges here.
	if owner != nil {
		reported = max(reported, owner.inUse[tableKey{t.id, k}])
	}
	return max(own, reported+unreported)
}

// unlistedUnits returns the units of a key that this gateway has granted, but that the ledger's estimate lacks: open charges, and
// parked reports. Units that have refilled since then don't count.
func (t *Table) unlistedUnits(r *Request) (units int64) {
	open := t.held[r.Key]
	units = open.units
	if units > 0 && !r.Terms.refillTakes(r.Now.Sub(open.since)) {
		for _, c := range t.node.open {
			if c.table == t && c.request.Key == r.Key && !r.Terms.refillTakes(r.Now.Sub(c.request.Now)) {
				units -= c.request.Units
			}
		}
	}
	for _, s := range t.parked[r.Key] {
		if r.Terms.refillTakes(r.Now.Sub(s.At)) {
			units += s.Units
		}
	}
	return max(0, units)
}

// hasRefilled reports whether r reports final units that are older than a whole refill. A debt beyond the burst lasts longer.
func (r *record) hasRefilled(now mono.Time) bool {
	isFinal := r.kind == kindSpent && !r.has(flagOpen)
	return isFinal && r.units <= r.terms.Burst && !r.terms.refillTakes(now.Sub(r.at))
}

// noteParked counts the final units of an operation that waits for its key's next owner.
func (t *Table) noteParked(o *operation) {
	r, units := &o.record, o.kept
	switch {
	case r.kind == kindSpent && !r.has(flagOpen):
		units = r.units
	case r.kind == kindRefund && !r.has(flagCredit):
		units = -r.units
	}
	if units != 0 && t.ledger != nil && !o.estimated {
		t.parked[r.key] = append(t.parked[r.key], Spend{At: r.at, Units: units})
	}
}

// earlyGrant is the state of a request that has passed before its answer.
type earlyGrant struct {
	followUps []operation // refunds and closes that wait for the answer
}

// grantAhead charges a request whose ask is on its way. That ask serves as its report. A second record would make the owner count
// the units twice for a round trip, and refuse requests that fit.
func (w *Waiter) grantAhead() {
	t, r := w.table, &w.request
	w.ahead = new(earlyGrant)
	t.owed[r.Key] += r.Units
	t.updateEstimate(&operation{record: t.record(kindSpent, r)}, r.Now)
	w.hold = t.hold(r, w.id, w.decision)
	w.hold.ask = w
	if c := w.hold.charge; c != nil {
		c.ask = w
	}
}

// hearLate follows the answer to a request that has passed already.
func (w *Waiter) hearLate(answer *record, now mono.Time) {
	t, r := w.table, &w.request
	hasRefilled := t.ledger != nil && t.node.open[w.id] == nil && !r.Terms.refillTakes(now.Sub(r.Now))
	if !hasRefilled {
		w.report(answer.decision.OK, now)
		return
	}

	// An owner that was paused gets its backlog at once. As a debt, that would refuse a client that has kept to its rate.
	if answer.decision.OK {
		t.returnLateGrant(w.link, answer, now)
	}
	w.ahead.followUps = nil
	w.report(true, now)
}

// report sends what has waited for the answer. isCharged says that the request's own units need no report.
func (w *Waiter) report(isCharged bool, now mono.Time) {
	t, r := w.table, &w.request
	followUps := w.ahead.followUps
	w.ahead = nil
	t.owed[r.Key] -= r.Units
	if t.owed[r.Key] == 0 {
		delete(t.owed, r.Key)
	}
	if !isCharged {
		spent := operation{table: t, record: t.record(kindSpent, r), urgency: atOnce, estimated: true}
		spent.record.id = w.id
		t.unconfirmed.add(r.Key, spent.record.units)
		t.node.dispatch(spent, now)
	}
	for _, o := range followUps {
		t.node.dispatch(o, now)
	}
}

// reportToNextOwner is report after the loss of the owner. Final units reach the next one with this gateway's estimate.
func (w *Waiter) reportToNextOwner(now mono.Time) {
	isFinal := w.table.node.open[w.id] == nil
	if isFinal {
		w.ahead.followUps = nil
	}
	w.report(isFinal, now)
}
