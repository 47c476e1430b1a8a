package keyowner

import (
	"slices"

	"weir/internal/base/mono"
)

// beginMoving starts to send the buckets that other gateways need. No allowances are in use by now.
func (r *rounds) beginMoving(now mono.Time) {
	n := r.node
	r.lendsTo = 0
	for _, t := range n.tables {
		t.owner.stopLending(now)
	}
	n.runLoopback(now) // This gateway's own requests must have their answers before it declares its open charges.

	needsScan := false
	for i := range r.slots.all {
		s := &r.slots.all[i]
		if s.settled != s.owner {
			s.settled = nil
		}
		needsScan = needsScan || (s.owner != n.self && s.duty != noDuty && !s.isCopied())
	}
	r.handOverChanges(now)
	if needsScan {
		r.scanAll(r.handOverUncopied)
	}
}

func (r *rounds) handOverUncopied(t *Table, k Key, terms Terms, now mono.Time) {
	if !r.slots.of(k).isCopied() {
		r.handOver(t, k, terms, now)
	}
}

func (r *rounds) handOver(t *Table, k Key, terms Terms, now mono.Time) {
	s := r.slots.of(k)
	if s.owner == r.node.self || s.duty == noDuty {
		return
	}
	rec := record{kind: kindMerge, table: t.id, terms: terms, key: k, at: now, bucket: t.export(k, now)}
	if s.duty == mustHandOver {
		rec.kind = kindHandOver
	}
	r.node.send(s.owner, &rec, batched, now)
}

// endMoving tells the owners of all open charges that this gateway has. They drop the others.
func (r *rounds) endMoving(now mono.Time) {
	n := r.node
	for i := range r.slots.all {
		if s := &r.slots.all[i]; s.owner != n.self {
			s.duty = noDuty
			s.heirs, s.copiedTo = nil, nil
		}
	}
	for _, c := range n.open {
		rec := c.record(kindDeclare)
		n.send(r.slots.of(rec.key).owner, &rec, batched, now)
	}
	n.runLoopback(now)
}

// beginRecalling starts to recall the allowances that this gateway's keys can't cover. All buckets have arrived by now.
func (r *rounds) beginRecalling(now mono.Time) {
	n := r.node
	n.dropClaims(now, func(c *claim) bool {
		isReserved := c.account.terms.WaitsForLost && !r.isPresent(c.from) && slices.Contains(r.peers, c.from)
		return !r.owns(c.account.key) || c.round != r.own.round && !isReserved
	})
	r.lendsTo = r.own.members
	if r.lendsTo < 2 || r.own.role != serving {
		return
	}
	r.newcomers = slices.DeleteFunc(slices.Clone(n.links), func(l *Link) bool { return l.informed || !l.isMember() })
	for _, t := range n.tables {
		if t.ledger != nil {
			continue
		}
		for _, a := range t.owner.accounts {
			t.owner.noteSpent(a.key, a.terms, 0, t.owner.peek(a.key, a.terms, 0, now), now)
		}
	}
	r.scanAll(r.recallIfShort)
}

func (r *rounds) recallIfShort(t *Table, k Key, terms Terms, now mono.Time) {
	if !r.owns(k) || terms.allowance(r.lendsTo) == 0 {
		return
	}
	d := t.ledger.Peek(k, terms, 0, now)
	t.owner.noteSpent(k, terms, 0, d, now)
	if terms.Burst-d.Left >= newsUnits(terms) {
		for _, l := range r.newcomers {
			r.sendFromScan(l, t.owner.news(k, terms, now), now)
		}
	}
}

func (r *rounds) endRecalling() {
	r.own.phase = ready
	for _, l := range r.newcomers {
		l.informed = true
	}
	r.newcomers = nil
}

// takeOver imports a bucket that another gateway has sent.
func (r *rounds) takeOver(t *Table, rec *record, now mono.Time) {
	s, self := r.slots.of(rec.key), r.node.self

	// This gateway's bucket is only an estimate, unless it has served the key too, as on the other side of a partition.
	replace := rec.kind == kindHandOver && s.settled != self
	t.ledger.Import(rec.key, rec.terms, rec.bucket, replace, now)
	switch {
	case rec.kind == kindHandOver:
		s.duty = mustHandOver
	case s.owner == self:
		s.duty = max(s.duty, mustMerge)
	}
	r.recallIfShort(t, rec.key, rec.terms, now)
}
