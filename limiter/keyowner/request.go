package keyowner

import "weir/internal/base/mono"

// This file is the side of the gateway at which a request arrives.

// Request asks for units of one key.
type Request struct {
	Key   Key
	Terms Terms
	Units int64
	Open  bool // The units may come back until Close. Permits are always open.
	Look  bool // The request only wants the decision, and spends nothing.
	Now   mono.Time

	// Tentative says that another limit may still refuse the request. Call Confirm or Refund as soon as that is known.
	Tentative bool

	// Eager says that the request asks for several limits at once. It doesn't wait for the outcome of other tentative charges,
	// which could form a cycle, but gets Soon. It should then refund its later limits and take them in order.
	Eager bool

	// Strict says that the request is refused with Soon if the owner doesn't answer in time.
	Strict bool
}

func (r *Request) isOpen() bool { return r.Open || r.Tentative || r.Terms.Permits }

func (r *Request) spends() bool { return r.Units > 0 && !r.Look }

func (t *Table) record(k kind, r *Request) record {
	flags := flagIf(r.isOpen(), flagOpen) | flagIf(r.Tentative, flagTentative) | flagIf(r.Eager && k == kindAsk, flagEager)
	flags |= flagIf(r.Strict && k == kindAsk, flagStrict)
	if !r.spends() {
		flags = flagLook | flags&flagEager
	}
	return record{kind: k, flags: flags, table: t.id, terms: r.Terms, key: r.Key, units: min(r.Units, maxUnits), at: r.Now}
}

// Hold stands for units that were granted, so that they can be given back.
type Hold struct {
	at, until mono.Time
	charge    *charge // It is set while the charge is open.
	ask       *Waiter // ask that was unanswered when the units were granted, or nil
}

// Waiter is a request that waits for its key's owner.
type Waiter struct {
	Done chan struct{} // It is closed when the answer has arrived.

	table    *Table
	request  Request
	link     *Link // The ask with this id was last sent here.
	id       uint64
	ended    bool
	decision Decision
	hold     Hold

	ahead *earlyGrant // nil unless the request has passed, and the answer is still to come
}

// Try decides a request if that needs no other gateway. Otherwise it changes nothing, and the caller goes on with Ask.
func (t *Table) Try(r *Request) (d Decision, h Hold, decided bool) {
	d, h, result := t.trySharded(r)
	if result != needsNode {
		return d, h, result == isDecided
	}
	n := t.node
	r.Now = n.lock(r.Now)
	defer n.unlock(r.Now)
	if t.ledger == nil {
		n.noteLockedPermit(r.Now)
	}
	l := n.rounds.route(r.Key)
	if l == n.self {
		return t.tryAsOwner(r)
	}
	d, room, decided := t.judgeLocally(l, r)
	if decided && room > 0 && r.spends() {
		r.Tentative = false // No request will be refused for these units.
		h = t.spend(r, d, reportUrgency(r, d, room, r.Terms.allowance(l.status.members)))
	}
	return d, h, decided
}

// judgeLocally decides a request for another gateway's key, if that needs no call. It spends nothing. owner may be nil.
func (t *Table) judgeLocally(owner *Link, r *Request) (d Decision, room int64, decided bool) {
	switch {
	case r.Units > r.Terms.Burst && !r.Look:
		return t.estimate(owner, r), 0, true
	case owner == nil:
		return d, 0, false
	}
	if d, refused := t.repeatRefusal(r); refused {
		return d, 0, true
	}
	room = t.room(owner, r)
	if r.Look || room < max(1, r.Units) {
		return d, 0, false
	}

	// The estimate shows what the allowance can't: that the key has spent much under other terms.
	d = t.estimate(owner, r)
	return d, room, d.OK && d.Wait == 0 && d.Left >= r.Terms.reserve(owner.status.members)
}

// NeedsPeer reports whether Try would leave a request to another gateway. It changes nothing.
func (t *Table) NeedsPeer(r *Request) bool {
	n := t.node
	defer n.unlockShard(n.lockShard(r))
	l := n.rounds.route(r.Key)
	if l == n.self {
		return false
	}
	_, _, decided := t.judgeLocally(l, r)
	return !decided
}

// reportUrgency says how soon the owner must hear of a request that has used some of the room in an allowance.
func reportUrgency(r *Request, d Decision, room, allowance int64) urgency {
	isRunningOut := room-r.Units <= allowance/2

	// A client that outruns the batches would see the other gateways' estimates lag.
	isQuick := room < allowance && !r.Terms.isFast() && !r.Terms.Permits && r.Terms.Burst-d.Left >= newsUnits(r.Terms)
	if isRunningOut || isQuick {
		return atOnce
	}
	return batched
}

func (t *Table) tryAsOwner(r *Request) (d Decision, h Hold, decided bool) {
	// A key that lends allowances is far from its limit, so no request will be refused for these units.
	if a := t.owner.accounts[r.Key]; r.Terms.allowance(t.node.rounds.lendsTo) >= r.Units && (a == nil || !a.recalled) {
		r.Tentative = false
	}
	q := question{from: t.node.self, record: t.record(kindAsk, r)}
	if q.has(flagOpen) {
		q.id = t.node.nextID()
	}
	d, decided = t.owner.answerAtOnce(&q, r.Now)
	if decided && d.OK && r.spends() {
		h = t.hold(r, q.id, d)
	}
	return d, h, decided
}

// room returns how many units of a key this gateway may still spend without asking.
func (t *Table) room(l *Link, r *Request) int64 {
	if !t.node.rounds.mayBorrow(l) || l.unlisted > 0 {
		return 0
	}
	if r.Strict && r.Terms.Permits && len(t.node.rounds.lost) > 0 { // Only the owner can keep a minority to its share.
		return 0
	}
	if _, recalled := l.recalled[tableKey{t.id, r.Key}]; recalled {
		return 0
	}
	return r.Terms.allowance(l.status.members) - t.unconfirmed.of(r.Key)
}

// estimate returns the decision that follows from what this gateway knows. owner may be nil.
func (t *Table) estimate(owner *Link, r *Request) Decision {
	inUse := t.held[r.Key].units + t.unregistered.of(r.Key)
	if t.ledger == nil {
		if owner != nil {
			inUse = max(inUse, owner.inUse[tableKey{t.id, r.Key}])
		}
		return permitDecision(r.Terms.Burst, inUse, r.Units)
	}
	d := t.ledger.Peek(r.Key, r.Terms, r.Units, r.Now)
	d.Left = max(0, d.Left-inUse) // The ledger's estimates leave out open charges.
	return d
}

// Peek returns the decision that follows from what this gateway knows. It spends nothing and never waits.
func (t *Table) Peek(r *Request) Decision {
	n := t.node
	r.Now = n.lock(r.Now)
	defer n.unlock(r.Now)
	l := n.rounds.route(r.Key)
	if l == n.self {
		return t.owner.peek(r.Key, r.Terms, r.Units, r.Now)
	}
	if d, refused := t.repeatRefusal(r); refused {
		return d
	}
	return t.estimate(l, r)
}

// IsFlooded reports whether a key is refused again and again, and this request would be too.
func (t *Table) IsFlooded(r *Request) bool {
	n := t.node
	r.Now = n.lock(r.Now)
	defer n.unlock(r.Now)
	if n.rounds.route(r.Key) == n.self {
		return t.owner.accounts[r.Key].isFlooded(r.Now) && !t.owner.peek(r.Key, r.Terms, r.Units, r.Now).OK
	}
	_, refused := t.repeatRefusal(r)
	return refused
}

// Ask sends a request to its key's owner. Wait for the Waiter's channel as long as the request can, and then call Finish.
func (t *Table) Ask(r *Request) *Waiter {
	n := t.node
	r.Now = n.lock(r.Now)
	defer n.unlock(r.Now)
	n.stats.Asked++
	w := &Waiter{Done: make(chan struct{}), table: t, request: *r}
	n.dispatch(w.operation(), r.Now)
	return w
}

// HasOwner reports whether a key has an owner now.
func (t *Table) HasOwner(k Key) bool {
	n := t.node
	n.mu.RLock()
	defer n.mu.RUnlock()
	return n.rounds.slots.of(k).owner != nil
}

func (w *Waiter) operation() operation {
	return operation{table: w.table, record: w.table.record(kindAsk, &w.request), urgency: atOnce, waiter: w}
}

// spend charges a request without asking.
func (t *Table) spend(r *Request, d Decision, u urgency) Hold {
	rec := t.record(kindSpent, r)
	if rec.has(flagOpen) {
		rec.id = t.node.nextID()
	}
	t.unconfirmed.add(r.Key, rec.units)
	t.node.dispatch(operation{table: t, record: rec, urgency: u}, r.Now)
	return t.hold(r, rec.id, d)
}

// Debit spends r.Units whatever is left.
func (t *Table) Debit(r *Request) Hold {
	n := t.node
	r.Now = n.lock(r.Now)
	defer n.unlock(r.Now)
	return t.spend(r, Decision{Reset: Never}, atOnce)
}

// Refund gives back r.Units of a hold, and closes it.
func (t *Table) Refund(r *Request, h *Hold) {
	if h.closeSharded(r.Now) {
		return
	}
	n := t.node
	r.Now = n.lock(r.Now)
	defer n.unlock(r.Now)
	if h.charge != nil {
		h.close(r.Units, r.Now)
		return
	}
	if t.ledger == nil {
		return
	}
	rec := t.record(kindRefund, r)
	rec.at, rec.until = h.at, h.until
	n.dispatch(operation{table: t, record: rec, urgency: atOnce, after: h.ask}, r.Now)
}

// Credit gives back up to r.Units that earlier requests spent.
func (t *Table) Credit(r *Request) {
	n := t.node
	r.Now = n.lock(r.Now)
	defer n.unlock(r.Now)
	rec := t.record(kindRefund, r)
	rec.flags = flagCredit
	n.dispatch(operation{table: t, record: rec, urgency: atOnce}, r.Now)
}

// operation is a record for the owner of its key.
type operation struct {
	table   *Table
	record  record
	urgency urgency
	waiter  *Waiter // of an ask
	kept    int64   // of a close: the units that stay spent

	after     *Waiter // ask whose answer must arrive first, or nil
	estimated bool    // whether the ledger's estimate has it already
}

// dispatch sends an operation to its key's owner, or parks it while the key is moving.
func (n *Node) dispatch(o operation, now mono.Time) {
	if o.waiter != nil && o.waiter.ended {
		return
	}
	t, r := o.table, &o.record
	if w := o.after; w != nil && w.ahead != nil {
		t.updateEstimate(&o, now)
		w.ahead.followUps = append(w.ahead.followUps, o)
		return
	}
	l := n.rounds.route(r.key)
	if l == nil {
		t.noteParked(&o)
		n.parked = append(n.parked, o)
		return
	}
	if w := o.waiter; w != nil {
		r.id = n.nextID()
		w.link, w.id = l, r.id
		l.asks[r.id] = w
	}
	n.send(l, r, o.urgency, now)
	switch {
	case r.kind == kindSpent && l == n.self:
		t.unconfirmed.add(r.key, -r.units)
	case r.kind == kindSpent:
		l.await(confirmation{kind: kindSpent, table: t, key: r.key, units: r.units})
	}
	if r.kind == kindRefund || r.kind == kindClose {
		delete(t.refusals, r.key)
	}
	if l != n.self {
		t.updateEstimate(&o, now)
	}
}

// updateEstimate applies an operation to the ledger's estimate of a key that another gateway owns.
func (t *Table) updateEstimate(o *operation, now mono.Time) {
	if t.ledger == nil || o.estimated {
		return
	}
	o.estimated = true
	switch r := &o.record; {
	case r.kind == kindSpent && !r.has(flagOpen):
		t.ledger.Spend(r.key, r.terms, Spend{At: r.at, Units: r.units}, nil, now)
	case r.kind == kindClose && o.kept > 0:
		t.ledger.Spend(r.key, r.terms, Spend{At: r.at, Units: o.kept}, nil, now)
	case r.kind == kindRefund && r.has(flagCredit):
		t.ledger.Credit(r.key, r.units, now)
	case r.kind == kindRefund:
		t.ledger.Refund(r.key, r.terms, r.units, Receipt{At: r.at, Until: r.until}, now)
	}
}

func (n *Node) unpark(now mono.Time) {
	parked := n.parked
	n.parked = nil
	for _, t := range n.tables {
		clear(t.parked)
	}
	var asks []operation // They go last, or the owner would grant the units that have passed meanwhile again.
	for _, o := range parked {
		if o.waiter != nil {
			asks = append(asks, o)
			continue
		}
		// The owner would count old units as spent just now, and refuse a client that has kept to its rate.
		if r := &o.record; r.hasRefilled(now) {
			o.table.unconfirmed.add(r.key, -r.units)
			continue
		}
		n.dispatch(o, now)
	}
	for _, o := range asks {
		n.dispatch(o, now)
	}
}
