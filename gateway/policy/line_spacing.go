package policy

import (
	"cmp"
	"slices"
	"time"

	"weir/gateway/policy/turns"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
)

// This file keeps a bucket's requests apart after they have also waited elsewhere.

// IsPaced reports whether some bucket of the request has a queue, so that KeepApart must precede sending it.
func (b *Bill) IsPaced() bool { return b.paced }

// Spacing describes a request to KeepApart. All fields are optional.
type Spacing struct {
	IsLate     bool                // whether it has waited since Charge
	HadSlot    bool                // whether it has waited since an earlier call of KeepApart
	Due        mono.Time           // its deadline
	PoolDue    func() mono.Time    // end of the wait that its pool allows
	BeforeWait func(time.Duration) // hook that gets the length of each delay
}

// KeepApart delays a request that is about to be sent, if it would otherwise leave in a clump. The delay may last for the rest of
// max_wait or until PoolDue, but never beyond Due. The request is within its limits, so a longer one is refused as by a pool's queue.
func (b *Bill) KeepApart(s Spacing, c Client) verdict.Verdict {
	// The widest gap comes first. A slot at a shared bucket that is booked before that wait would hold up everybody else.
	order := make([]int, 0, 4)
	for i := range b.uses {
		if u := &b.uses[i]; u.isPaced() {
			order = append(order, i)
		}
	}
	slices.SortFunc(order, func(i, j int) int { return cmp.Compare(b.uses[j].refill(), b.uses[i].refill()) })
	for _, i := range order {
		u, lateness := &b.uses[i], b.latenessAt(i, s)
		slot, ok := b.bookSlot(u, lateness, s)
		wait := slot.Sub(mono.Now())
		if !ok {
			return verdict.Verdict{Reason: verdict.QueueTimeout, Retry: wait, Detail: "too many delayed requests " +
				"are waiting to be sent at the rate of policy " + u.p.Name}
		}
		if wait <= 0 {
			continue
		}
		if s.BeforeWait != nil {
			s.BeforeWait(wait)
		}
		s.IsLate = true
		b.delayedBy = u.p.Name
		if !b.pauseUntil(slot, c) {
			return shuttingDown
		}
		if b.gone {
			b.set.registry.lines.Vacate(u.line(), u.n, lateness, slot)
			return verdict.Gone
		}
	}
	return verdict.Verdict{}
}

// latenessAt returns which requests the request must keep its distance from at use at.
func (b *Bill) latenessAt(at int, s Spacing) turns.Lateness {
	if s.HadSlot {
		return turns.LateAgain
	}
	if hasMissedTurn := s.IsLate || (b.onTime != nil && b.onTime != &b.uses[at]) || b.sharesTurn(at); hasMissedTurn {
		return turns.Late
	}
	return turns.OnTime
}

// bookSlot returns when u lets the request go, and false if that is too late.
func (b *Bill) bookSlot(u *use, lateness turns.Lateness, s Spacing) (slot mono.Time, ok bool) {
	bookBy := func(latest mono.Time) (mono.Time, bool) {
		return b.set.registry.lines.Space(u.line(), b.terms(u), u.n, lateness, min(latest, cmp.Or(s.Due, mono.Never)))
	}
	slot, ok = bookBy(mono.Now().Add(u.p.MaxWait + turnGrace - b.waited))
	if ok || s.PoolDue == nil {
		return slot, ok
	}
	return bookBy(s.PoolDue()) // This comes second, because it takes a lock that the whole pool shares.
}

// sharesTurn reports whether the line of use at has called the request together with another one.
func (b *Bill) sharesTurn(at int) bool {
	return slices.ContainsFunc(b.places, func(p place) bool { return p.at == at && p.SharesTurn() })
}

// isPaced is false with settle, because an estimate would make the gaps too wide.
func (u *use) isPaced() bool { return u.sharesTurns() && u.p.settle == nil }
