package keyowner

import "weir/internal/base/mono"

// This file takes in what owners say.

const (
	// maxRefusals bounds the refusals that a table remembers. The requests of further keys ask each time.
	maxRefusals = 1 << 15
	// maxListed bounds the keys of other owners that a node remembers as recalled or in use.
	maxListed = 1 << 19
)

// refusal is an answer that this gateway may repeat. The owner revokes it if units come back early.
type refusal struct {
	terms     Terms
	units     int64
	at, until mono.Time
	decision  Decision
}

// repeatRefusal refuses a request for at least as many units as the owner has just refused.
func (t *Table) repeatRefusal(r *Request) (d Decision, refused bool) {
	last, ok := t.refusals[r.Key]
	if !ok || r.Now >= last.until || r.Units < last.units || r.Terms != last.terms {
		return d, false
	}
	d = last.decision.after(r.Now.Sub(last.at))
	if r.Units > last.units && t.ledger != nil {
		d.Retry = max(d.Retry, t.ledger.Peek(r.Key, r.Terms, r.Units, r.Now).Retry)
	}
	return d, true
}

func (t *Table) hear(l *Link, r *record, now mono.Time) {
	n, key := t.node, tableKey{t.id, r.key}
	_, isRecalled := l.recalled[key]
	switch r.kind {
	case kindAnswer:
		t.hearBucket(l, r, now)
		t.hearAnswer(l, r, now)
	case kindNews:
		t.hearBucket(l, r, now)
	case kindRecall:
		switch {
		case isRecalled:
		case n.listed < maxListed:
			l.recalled[key] = struct{}{}
			n.listed++
		default:
			l.unlisted++
		}
	case kindLend:
		if isRecalled {
			delete(l.recalled, key)
			n.listed--
		} else if l.unlisted > 0 {
			l.unlisted--
		}
	case kindPoll:
		t.hurry(r.key)
	case kindFreed:
		delete(t.refusals, r.key)
		if t.ledger == nil && !t.wantsPermit(l, r.key) {
			n.send(l, &record{kind: kindUnwatch, table: t.id, terms: r.terms, key: r.key, at: now}, atOnce, now)
		}
	}
}

// wantsPermit wakes a request that queues for a key, and reports whether one does or is asking the owner already.
func (t *Table) wantsPermit(owner *Link, k Key) bool {
	if t.wake != nil && t.wake.WakeOne(k) {
		return true
	}
	for _, w := range owner.asks {
		if w.table == t && w.request.Key == k {
			return true
		}
	}
	return false
}

// hearBucket replaces this gateway's estimate of a key.
func (t *Table) hearBucket(l *Link, r *record, now mono.Time) {
	n := t.node

	// A copy may arrive after the round that gives this gateway the key has begun.
	s := n.rounds.slots.of(r.key)
	hasTakenOver := s.owner == n.self && n.rounds.own.phase > draining
	if hasTakenOver || s.duty == mustHandOver || l == n.self {
		return
	}
	if t.ledger != nil {
		hasAllGrants := t.owed[r.key] == 0 && t.unconfirmed.of(r.key) == 0
		isLatest := l.status.round >= n.rounds.own.round // Otherwise a later owner's copy may have overtaken this one.
		t.ledger.Import(r.key, r.terms, r.bucket, hasAllGrants && isLatest, now)
		return
	}
	if r.kind != kindNews {
		return
	}
	key := tableKey{t.id, r.key}
	n.listed -= len(l.inUse)
	if r.units > 0 && n.listed+len(l.inUse) < maxListed {
		l.inUse[key] = r.units
	} else {
		delete(l.inUse, key)
	}
	n.listed += len(l.inUse)
}

func (t *Table) hearAnswer(l *Link, r *record, now mono.Time) {
	spent := r.decision.OK && !r.has(flagLook)
	if r.has(flagRepeat) && len(t.refusals) < maxRefusals {
		t.refusals[r.key] = refusal{terms: r.terms, units: r.units, at: now, until: r.until, decision: r.decision}
	}
	w := l.asks[r.id]
	if w == nil {
		if spent {
			t.returnLateGrant(l, r, now)
		}
		return
	}
	delete(l.asks, r.id)
	if w.ahead != nil {
		w.hearLate(r, now)
		return
	}
	w.ended = true
	w.decision = r.decision

	// The owner has yet to see the later asks that have passed without their answer.
	if spent && r.decision.Left < t.owed[r.key] && !r.terms.Paced {
		t.returnLateGrant(l, r, now)
		w.decision = Decision{Retry: Soon, Reset: r.decision.Reset}
		spent = false
	}
	if spent {
		w.hold = w.table.hold(&w.request, r.id, r.decision)
		w.hold.until = now.Add(w.hold.until.Sub(w.hold.at))
		if r.has(flagHurry) {
			t.hurry(r.key)
		}
	}
	close(w.Done)
}

// returnLateGrant gives back the units of a request that has stopped waiting for them.
func (t *Table) returnLateGrant(l *Link, r *record, now mono.Time) {
	back := record{kind: kindRefund, id: r.id, table: t.id, terms: r.terms, key: r.key, units: r.units, at: r.at}
	back.until = r.at.Add(min(max(0, r.decision.Reset), maxSpan))
	if r.has(flagOpen) {
		back.kind = kindClose
	}
	t.node.send(l, &back, atOnce, now)
}
