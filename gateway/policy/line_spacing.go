package policy

import (
	"cmp"
	"slices"
	"time"

	"weir/gateway/verdict"
	"weir/internal/base/mono"
)

// This file keeps a bucket's requests apart after they have also waited elsewhere.

// IsPaced reports whether some bucket of the request has a queue, so that KeepApart must precede sending it.
func (b *Bill) IsPaced() bool { return b.paced }

// KeepApart delays a request that is about to be sent, if it would otherwise leave in a clump. isLate says that it has waited
// since Charge. beforeWait may be nil, and is told of each delay. The request is refused if a delay would exceed max_wait or due.
func (b *Bill) KeepApart(isLate bool, due mono.Time, c Client, beforeWait func(time.Duration)) verdict.Verdict {
	// The widest gap comes first. A slot at a shared bucket that is booked before that wait would hold up everybody else.
	order := make([]int, 0, 4)
	for i := range b.uses {
		if u := &b.uses[i]; u.isPaced() {
			order = append(order, i)
		}
	}
	slices.SortFunc(order, func(i, j int) int { return cmp.Compare(b.uses[j].refill(), b.uses[i].refill()) })
	isDelayed := false
	for _, i := range order {
		u, now := &b.uses[i], mono.Now()
		hasMissedTurn := isLate || (b.onTime != nil && b.onTime != u) || b.sharesTurn(i)
		latest := min(cmp.Or(due, mono.Never), now.Add(u.p.MaxWait+turnGrace-b.waited))
		slot, ok := b.set.registry.lines.Space(u.line(), b.terms(u), u.n, hasMissedTurn, latest)
		wait := slot.Sub(mono.Now())
		if !ok {
			return b.refuseLate(i, wait)
		}
		if wait <= 0 {
			continue
		}
		if beforeWait != nil {
			beforeWait(wait)
		}
		isLate, isDelayed = true, true
		b.delayedBy = u.p.Name
		if !b.pause(wait, nil, c) {
			return verdict.Gone
		}
	}
	if !isDelayed { // Otherwise it may need a new permit and more spacing, so Settle counts it.
		b.countAdmission()
	}
	return verdict.Verdict{}
}

// sharesTurn reports whether the line of use at has called the request together with another one.
func (b *Bill) sharesTurn(at int) bool {
	return slices.ContainsFunc(b.places, func(p place) bool { return p.at == at && p.SharesTurn() })
}

// isPaced is false with settle, because an estimate would make the gaps too wide.
func (u *use) isPaced() bool { return u.sharesTurns() && u.p.settle == nil }
