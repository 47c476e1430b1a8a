package policy

import (
	"slices"

	"weir/internal/base/mono"
)

// Retries charges a request's further attempts to its policies with charge_retries. Each retry costs what the request cost up
// front. Retries are not recorded as usage.
type Retries struct {
	Of *Bill // It has been charged.
}

// Charged reports whether some policy of the request counts retries.
func (r Retries) Charged() bool { return slices.ContainsFunc(r.Of.uses, use.chargesRetries) }

// chargesRetries is false for a policy that counts distinct values, because a retry has no new value.
func (u use) chargesRetries() bool { return u.p.ChargeRetries && u.p.distinct == nil }

// Charge charges one retry to all those policies, or to none. It waits for its turn if a policy queues requests, but not beyond due.
// Unless it refuses, the caller must call end, which refunds a retry that is not sent.
func (r Retries) Charge(due mono.Time, c interface{ Gone() bool }) (end func(sent bool), ok bool) {
	b := r.plan()
	now := mono.Now()
	b.onLeave, _ = b.set.registry.enterCount(b.req)
	defer b.leaveCount()
	defer r.noteWait(b)
	b.due = due
	refused := b.takeInOrder(now, c)
	if b.gone || b.isDismissed {
		return nil, false
	}
	b.hasTurn = refused < 0 && b.mustWait(b.decisions())
	b.isUncounted = refused < 0
	b.count(b.req, b.decisions(), refused)
	r.show(b)
	if refused >= 0 {
		return nil, false
	}
	b.reportCharges(b.req, now)
	b.leaveCount()

	if b.hasTurn && b.awaitTurns(c).Refuses() {
		return nil, false
	}
	if mono.Now() >= due || b.KeepApart(Spacing{Due: due}, c).Refuses() {
		b.Refund(mono.Now())
		return nil, false
	}
	return func(sent bool) {
		if sent {
			b.Settle(mono.Now())
			b.tapeEnd(mono.Now())
		} else {
			b.Refund(mono.Now())
		}
	}, true
}

// plan returns the bill of one retry.
func (r Retries) plan() *Bill {
	b := &Bill{charged: charged{set: r.Of.set, req: r.Of.req}}
	b.isRetry = true
	for _, u := range r.Of.uses {
		if u.chargesRetries() {
			b.uses = append(b.uses, use{p: u.p, v: u.v, key: u.key, n: u.n, call: u.call, probes: u.probes, toppedUp: u.toppedUp})
			b.add(&b.uses[len(b.uses)-1])
		}
	}
	return b
}

// show makes the response's headers say what is left after the retry.
func (r Retries) show(retry *Bill) {
	r.Of.decided = retry.decided
	shown, latest := r.Of.decisions(), retry.decisions()
	for i, u := range r.Of.uses {
		if u.chargesRetries() {
			shown[i].Left, shown[i].Reset = latest[0].Left, latest[0].Reset
			latest = latest[1:]
		}
	}
}

// noteWait adds the retry's wait to the request's, for the access log.
func (r Retries) noteWait(retry *Bill) {
	if retry.waited > 0 {
		r.Of.waited += retry.waited
		r.Of.delayedBy = retry.delayedBy
	}
}
