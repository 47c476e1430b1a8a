package keyowner

import "weir/internal/mono"

// This file ends the waits that the owner has not answered in time.

// Finish ends the wait and returns the owner's decision. If there is none yet, this gateway decides by what it knows to be spent.
func (w *Waiter) Finish(now mono.Time) (Decision, Hold) {
	if isClosed(w.Done) {
		return w.decision, w.hold
	}
	t, r := w.table, &w.request
	n := t.node
	now = n.lock(now)
	defer n.unlock(now)
	if w.ended {
		return w.decision, w.hold
	}
	w.ended = true
	n.stats.TimedOut++
	r.Now = now
	w.decision = t.decideAlone(r)
	isGranted := w.decision.OK && r.spends()
	if isGranted && w.isAtPeer() {
		w.grantAhead()
		return w.decision, w.hold
	}
	w.withdraw()
	if isGranted {
		w.hold = t.spend(r, w.decision, atOnce)
	}
	return w.decision, w.hold
}

// Cancel ends the wait in place of Finish, and gives back whatever the owner grants.
func (w *Waiter) Cancel(now mono.Time) {
	n := w.table.node
	now = n.lock(now)
	w.ended = true
	w.withdraw()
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
		d = t.owner.peek(r.Key, r.Terms, r.Units, r.Now) // A key that is moving away still has its charges here.
		if known := t.estimate(owner, r); !known.OK || (d.OK && known.Left < d.Left) {
			d = known
		}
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

// unlistedUnits returns the units of a key that this gateway has granted, but that the ledger's estimate lacks: open charges, and
// parked reports. Units that have refilled since then don't count.
func (t *Table) unlistedUnits(r *Request) (units int64) {
	if open := t.held[r.Key]; r.Terms.refillTakes(r.Now.Sub(open.grantedAt)) {
		units = open.units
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

// grantAhead charges a request whose ask is on its way. That ask serves as its report. A second record would make the owner count
// the units twice for a round trip, and refuse requests that fit.
func (w *Waiter) grantAhead() {
	t, r := w.table, &w.request
	w.isOwed = true
	t.owed[r.Key]++
	t.updateEstimate(&operation{record: t.record(kindSpent, r)}, r.Now)
	w.hold = t.hold(r, w.id, w.decision)
	w.hold.ask = w
	if c := w.hold.charge; c != nil {
		c.ask = w
	}
}

// report follows the answer to a request that has passed already. isCharged says that the owner has its units.
func (w *Waiter) report(isCharged bool, now mono.Time) {
	t, r := w.table, &w.request
	w.isOwed = false
	t.owed[r.Key]--
	if t.owed[r.Key] == 0 {
		delete(t.owed, r.Key)
	}
	if !isCharged {
		spent := operation{table: t, record: t.record(kindSpent, r), urgency: atOnce, estimated: true}
		spent.record.id = w.id
		t.addUnconfirmed(r.Key, spent.record.units)
		t.node.dispatch(spent, now)
	}
	for _, o := range w.followUps {
		t.node.dispatch(o, now)
	}
	w.followUps = nil
}

// reportToNextOwner is report after the loss of the owner. Final units reach the next one with this gateway's estimate.
func (w *Waiter) reportToNextOwner(now mono.Time) {
	isFinal := w.table.node.open[w.id] == nil
	if isFinal {
		w.followUps = nil
	}
	w.report(isFinal, now)
}
