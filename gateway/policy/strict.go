package policy

import (
	"context"
	"time"

	"weir/gateway/policy/usedup"
	"weir/internal/base/mono"
	"weir/limiter"
	"weir/limiter/strict"
)

// strictStore is a *strict.Store. If a field named that type, every package above this one would compile the Redis client's
// 700 methods again, for a generic type inside it.
type strictStore interface {
	PenaltyStore
	Take(ctx context.Context, asks []strict.Ask, answers []strict.Answer) (refusedBy int, err error)
	Peek(ctx context.Context, asks []strict.Ask, answers []strict.Answer) (refusedBy int, err error)
	Correct(a *strict.Ask, m *strict.Mark, delta int64)
	Release(a *strict.Ask, m *strict.Mark)
	SettleLate(err error, costs []int64)
	Flush(ctx context.Context)
	Forget(ctx context.Context, p *strict.Policy, k, group limiter.Key) error
	Expect(policies []*strict.Policy)
	AcceptedPassword() string
	UsesPreviousPassword() bool
	Wait(ctx context.Context) error
	Stats() strict.Stats
	Close(ctx context.Context) error
}

const (
	notAsked    = -1          // Decision.Left of a policy that the store was not asked about
	outageRetry = time.Second // when to come back after a refusal by on_outage: closed
)

// remote is the part of a bill that the store decides: the policies with scope: strict.
type remote struct {
	store      strictStore // nil counts as an outage
	usedUp     *usedup.Table
	failure    error // error of a call that the store may still charge, or nil
	steps      []remoteStep
	asks       []strict.Ask       // by step
	answers    []strict.Answer    // by step
	fallback   limiter.Charge     // counts during an outage
	decisions  []limiter.Decision // of the whole bill
	answered   mono.Time          // end of the last call
	chargedBy  ledger
	isInOutage bool // whether the last take was decided without the store
	closed     bool // refused by on_outage: closed, so waiting won't help
}

// usesStore reports whether the store decides some step.
func (b *Bill) usesStore() bool { return b.remote != nil && len(b.remote.steps) > 0 }

// failedClosed reports whether on_outage: closed has refused the request.
func (b *Bill) failedClosed() bool { return b.remote != nil && b.remote.closed }

type remoteStep struct {
	use           // n is what has been charged
	at       int  // index in the bill
	fallback int  // index in remote.fallback, or -1
	isKept   bool // whether its units outlast a refund
}

type ledger uint8

const (
	notCharged ledger = iota
	byStore
	byFallback
)

// take follows b.local.Take, whose result is refused, and returns the result for the whole bill. The store comes last because it is
// slowest. If it refuses, the local limiters get their units back.
func (r *remote) take(b *Bill, refused int, now mono.Time) int {
	local := &b.local
	r.decisions = append(r.decisions[:0], local.Decisions()...)
	r.chargedBy, r.closed = notCharged, false
	r.isInOutage = false
	if refused >= 0 {
		r.skipAll()
		return refused
	}
	if refused = r.ask(b, now); refused < 0 {
		return -1
	}
	r.settleLate(true)
	local.Decline(refused, now)
	steps := r.steps
	for i, d := range local.Decisions() {
		if len(steps) > 0 && steps[0].at == i {
			steps = steps[1:]
		} else {
			r.decisions[i] = d
		}
	}
	return refused
}

// skipAll marks all steps as not asked.
func (r *remote) skipAll() {
	for i := range r.steps {
		r.decisions[r.steps[i].at] = limiter.Decision{OK: true, Left: notAsked}
	}
}

// ask asks the store. It returns the bill's index of the policy that refused, or -1.
func (r *remote) ask(b *Bill, now mono.Time) int {
	if r.store == nil {
		return r.outage(b, now)
	}
	began := mono.Now()
	if at := r.refuseJustRefused(began); at >= 0 {
		return at
	}
	ctx, cancel := b.storeContext()
	defer cancel()
	refused, err := r.store.Take(ctx, r.asks, r.answers)
	r.answered = mono.Now()
	b.storeTime += r.answered.Sub(began)
	r.failure = err
	if err != nil {
		return r.outage(b, r.answered)
	}
	r.skipAll()
	for i := range r.steps {
		st, a := &r.steps[i], &r.answers[i]
		if !a.Asked {
			continue
		}
		r.decisions[st.at] = a.Decision
		if st.n > 0 {
			st.v.limiter.Count(st.key, a.OK, now)
		}
		// If a batch needs a key several times, its refusal says nothing about a single call.
		isAlone := refused < 0 || !r.repeatsKey(i)
		if request, applies := st.asUsedUp(st.n); applies && isAlone {
			r.usedUp.Note(&request, a.Decision, began, r.answered)
		}
	}
	if refused >= 0 {
		return r.steps[refused].at
	}
	r.chargedBy = byStore
	return -1
}

// outage is ask without the store: each policy follows its on_outage.
func (r *remote) outage(b *Bill, now mono.Time) int {
	r.isInOutage = true
	r.fallback.Reset()
	for i := range r.steps {
		st := &r.steps[i]
		switch st.fallback = -1; st.p.OnOutage {
		case "open":
			r.decisions[st.at] = limiter.Decision{OK: true, Left: st.v.Limit}
		case "closed":
			r.decisions[st.at] = limiter.Decision{Retry: outageRetry}
			if r.closed = !st.v.soft; r.closed {
				return st.at
			}
		default:
			if d, isRefused := st.stillUsedUp(r.usedUp, st.n); isRefused {
				return r.refuseUnasked(st, d, now)
			}
			st.fallback = r.fallback.Len()
			st.addTo(&r.fallback)
		}
	}
	refused, at := b.takeFrom(&r.fallback, now), -1
	for _, st := range r.steps {
		if st.fallback >= 0 {
			if r.decisions[st.at] = r.fallback.Decisions()[st.fallback]; st.fallback == refused {
				at = st.at
			}
		}
	}
	if refused < 0 {
		r.chargedBy = byFallback
		r.spendUsedUp(mono.Now())
	}
	return at
}

// correct changes the cost of the bill's policy at to n.
func (r *remote) correct(at int, n int64, now mono.Time) {
	for i := range r.steps {
		switch st := &r.steps[i]; {
		case st.at != at:
		case r.chargedBy == byStore && r.answers[i].OK:
			r.correctInStore(i, &r.answers[i].Mark, n-st.n)
			st.n = n
			if r.asks[i].Estimate {
				r.store.Release(&r.asks[i], &r.answers[i].Mark)
			}
		case r.chargedBy == byFallback:
			r.correctUsedUp(i, n-st.n)
			st.n = n
			if st.fallback >= 0 {
				r.fallback.Correct(st.fallback, n, now)
			}
		}
	}
}

func (r *remote) correctInStore(step int, m *strict.Mark, delta int64) {
	r.store.Correct(&r.asks[step], m, delta)
	r.correctUsedUp(step, delta)
}

// settleLate tells the store what a request has cost that was decided without it.
func (r *remote) settleLate(isRefunded bool) {
	if r.failure == nil {
		return
	}
	costs := make([]int64, len(r.steps))
	for i := range r.steps {
		if st := &r.steps[i]; !isRefunded || st.isKept {
			costs[i] = st.n
		}
	}
	r.store.SettleLate(r.failure, costs)
	r.failure = nil
}

// keep is limiter.Charge.Keep for the bill's policy at.
func (r *remote) keep(at int) {
	for i := range r.steps {
		if st := &r.steps[i]; st.at == at {
			st.isKept = true
			if r.chargedBy == byFallback && st.fallback >= 0 {
				r.fallback.Keep(st.fallback)
			}
		}
	}
}

// forget deletes the count of a use in the store. If the store fails, the count stays.
func (r *remote) forget(u *use, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	_ = r.store.Forget(ctx, u.v.strict, u.key, limiter.Key{}) // The store reports its own outages.
}

// credit gives the bill's policy at n units back that earlier requests spent. The store must have been asked for 0 units.
func (r *remote) credit(at int, n int64) {
	for i := range r.steps {
		if r.steps[i].at == at {
			r.correctInStore(i, new(r.answers[i].Mark.Covering(n)), -n)
		}
	}
}

// end gives back the seats, and with refund the units too. Only the first call does anything.
func (r *remote) end(refund bool, now mono.Time) {
	switch {
	case r.chargedBy == byStore:
		for i, st := range r.steps {
			a := &r.answers[i]
			if !a.OK {
				continue
			}
			if refund && !st.p.seats && !st.isKept {
				r.correctInStore(i, &a.Mark, -st.n)
			}
			r.store.Release(&r.asks[i], &a.Mark)
		}
	case r.chargedBy == byFallback && refund:
		r.fallback.Refund(now)
		for i := range r.steps {
			r.correctUsedUp(i, -r.steps[i].n)
		}
	case r.chargedBy == byFallback:
		r.fallback.Settle(now)
	}
	r.settleLate(refund)
	r.chargedBy = notCharged
}

func (r *remote) reset() {
	clear(r.steps)
	clear(r.asks)
	clear(r.answers)
	r.fallback.Reset()
	*r = remote{steps: r.steps[:0], asks: r.asks[:0], answers: r.answers[:0], fallback: r.fallback, decisions: r.decisions[:0]}
}
