package policy

import (
	"cmp"
	"math"
	"time"

	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/limiter"
	"weir/limiter/strict"
)

// This file decides whether a request is within its limits.

// decision is the part of a bill that has its plan's properties and its outcome.
type decision struct {
	seated bool // whether some policy limits concurrency
	probes bool // whether some use probes
	queues bool // whether some policy has a queue
	paced  bool // whether some use isPaced

	hasShadow bool // whether some use is in shadow mode
	isRetry   bool // whether the bill is for a retry, whose refusal the client doesn't see

	isUncounted bool // whether the metrics lack the request, because a queue may still refuse it

	decided   mono.Time // time of the last take
	refusedBy *policy
	tagged    bool // whether the request is over a limit with action: tag
}

// admit is the part of Charge that changes the counts.
func (b *Bill) admit(route *Route, r *request.Request, c Client) (v verdict.Verdict) {
	// Plan a step for each policy that applies.
	b.planCalls(r, func(uses []use, call *request.Request) []use { return estimate(route.plan(uses, call), call) })
	b.FindPayer()
	if r.ModelCall != nil {
		if v = b.planModelCall(route, r); v.Refuses() {
			return v
		}
	}
	b.planSteps(route, r)
	if b.wantsUpload {
		b.watchUpload(c)
	}
	if len(b.uses) == 0 {
		return v
	}

	// Take all steps or none.
	var refused int
	if b.queues {
		refused = b.takeInOrder(r.Arrived(), c)
	} else {
		refused = b.take(r.Arrived())
	}
	if b.gone {
		return verdict.Gone
	}
	if b.isDismissed {
		return shuttingDown
	}

	// Record the outcome.
	b.markValues(false)
	ds := b.decisions()
	b.imposePenalties(r, ds, refused)
	b.hasTurn = b.queues && refused < 0 && b.mustWait(ds)
	b.isUncounted = b.hasTurn
	b.count(r, ds, refused)
	if b.hasShadow {
		b.noteShadowRefusals(r, ds)
	}
	sampleCaller(b.set.registry.callers, r, b.uses)
	if refused >= 0 {
		b.noteRefusal(r, refused)
		v = b.refusal(refused, ds[refused].Retry)
		if mayCostMore := b.uses[refused].n != 1 || r.Body != nil; mayCostMore { // A body may have a price.
			b.noteShortfall(&v, refused, &ds[refused])
		}
		v.Retry = b.longestRetry(ds, refused, true)
		return v
	}
	if b.correctable && r.Caller.Customer != nil {
		b.reserve(r.Caller.Customer)
	}
	b.reportCharges(r, r.Arrived())
	return v
}

// planModelCall refuses a call that has no price, and otherwise has its tokens recorded.
func (b *Bill) planModelCall(route *Route, r *request.Request) verdict.Verdict {
	v := refuseUnpriced(b.uses, r)
	if v.Refuses() {
		b.uses = b.uses[:0]
	} else if b.meter != nil {
		b.meterTokens(r, b.uses)
		b.tokens.PricesCacheWrites = route.set.pricesCacheWrites
	}
	return v
}

// planSteps plans a step for each use, and notes what they need of the response.
func (b *Bill) planSteps(route *Route, r *request.Request) {
	if len(b.uses) == 0 && !b.correctable {
		return
	}
	b.set, b.req = route.set, r
	b.expectResponse(r)
	for i := range b.uses {
		b.seated = b.seated || b.uses[i].p.seats
		b.add(&b.uses[i])
	}
	if b.hasShadow && r.ShadowRefusals != nil {
		b.markObjections(r)
	}
	if b.usesStore() {
		r.TimeStages()
	}
}

// batchCall is one call of a batch, with what it costs by itself.
type batchCall struct {
	request  *request.Request
	uses     []use
	recorded recordedCounts
}

// planCalls sets b.uses to what plan appends for r. For a batch it adds up the calls by bucket, so that all are charged or none.
func (b *Bill) planCalls(r *request.Request, plan func([]use, *request.Request) []use) {
	b.uses = b.uses[:0]
	if r.Batch() == nil {
		b.uses = plan(b.uses, r)
		return
	}
	type bucket struct {
		v      *variant
		key    limiter.Key
		value  string // A policy that counts distinct values has a use for each.
		shadow bool
	}
	places := map[bucket]int{}
	for _, call := range r.Batch() {
		uses := plan(nil, call)
		b.calls = append(b.calls, batchCall{request: call, uses: uses})
		r.Priority = min(r.Priority, call.Priority)
		for _, u := range uses {
			at := bucket{v: u.v.listed, key: u.key, value: u.p.distinct.valueOf(call), shadow: u.v.shadow}
			if i, ok := places[at]; ok {
				b.uses[i].n += min(u.n, math.MaxInt64-b.uses[i].n)
				continue
			}
			places[at] = len(b.uses)
			u.call = call
			b.uses = append(b.uses, u)
		}
	}
}

// add enters the next use, and plans its step.
func (b *Bill) add(u *use) {
	if u.p.distinct != nil {
		u.n = min(u.n, 1)
		b.values.add(u, b.local.Len())
		b.uneven = true
	}
	b.penalties.apply = b.penalties.apply || u.p.penalty != nil
	b.policies += u.p.item
	if u.inShadow() {
		b.hasShadow = true
	}
	b.probes = b.probes || u.probes
	if (u.p.books || u.p.retriesFor > 0) && !u.v.shadow {
		b.queues = true
		b.paced = b.paced || u.isPaced()
	}
	b.uneven = b.uneven || u.n != b.uses[0].n
	b.priced = b.priced || b.set.prices(u)
	b.planStep(u)
}

// planStep plans u as the bill's next step. If the store decides it, an empty local step keeps its place.
func (b *Bill) planStep(u *use) {
	if !u.v.inStore() {
		u.addTo(&b.local)
		return
	}
	if b.remote == nil {
		b.remote = new(remote)
	}
	r := b.remote
	r.store = b.set.store
	r.usedUp = &b.set.registry.usedUp
	step := remoteStep{use: *u, at: b.local.Len()}
	step.n = u.needs()
	r.steps = append(r.steps, step)
	isEstimate := u.p.distinct != nil || u.p.settle != nil && b.correctable
	r.asks = append(r.asks, strict.Ask{Policy: u.v.strict, Key: u.key, N: step.n, Soft: u.v.soft, Estimate: isEstimate})
	r.answers = append(r.answers, strict.Answer{})
	b.local.AddSoft(u.v.limiter, u.key, 0)
}

// take spends all steps or none, and returns the one that refused, or -1. It may be repeated after a refusal.
func (b *Bill) take(now mono.Time) int {
	b.decided = now
	b.summary = b.summary[:0]
	if b.penalties.apply {
		if at, d := longestPenalty(b.uses, now); at >= 0 {
			b.penalties.refused = true
			return b.refuseUnasked(at, d)
		}
	}
	if len(b.values.list) > 0 {
		return b.takeDistinct(now)
	}
	return b.takeSteps(now)
}

// refuseUnasked lets the use at refuse with d, without asking any limiter. It returns at.
func (b *Bill) refuseUnasked(at int, d limiter.Decision) int {
	for range b.uses {
		b.summary = append(b.summary, limiter.Decision{OK: true, Left: notAsked})
	}
	b.summary[at] = d
	return at
}

// takeSteps is take for the steps as they are planned.
func (b *Bill) takeSteps(now mono.Time) int {
	b.local.Again()
	refused := b.takeFrom(&b.local, now)
	if b.usesStore() {
		refused = b.remote.take(b, refused, now)
	}
	if b.probes && refused >= 0 && b.uses[refused].lostToProbes(b.decisions()[refused]) {
		b.uses[refused].probes = false
		b.planAgain()
		return b.takeSteps(mono.Now())
	}
	if b.probes && refused < 0 {
		b.returnProbes(now)
	}
	if refused >= 0 && b.uses[refused].awaitsLateCosts(b.req, now) {
		b.decisions()[refused].Retry = limiter.Soon
	}
	return refused
}

// decisions returns a decision for each use, or none before take.
func (b *Bill) decisions() []limiter.Decision {
	if len(b.summary) > 0 {
		return b.summary
	}
	if b.usesStore() {
		return b.remote.decisions
	}
	return b.local.Decisions()
}

func (b *Bill) longestWait(ds []limiter.Decision) (wait time.Duration, by *policy) {
	for i := range ds {
		if ds[i].Wait > wait && !b.uses[i].v.soft {
			wait, by = ds[i].Wait, b.uses[i].p
		}
	}
	return wait, by
}

// count updates the recording and the metrics. If a queue may still refuse the request, countAdmission follows.
func (b *Bill) count(r *request.Request, ds []limiter.Decision, refused int) {
	if refused >= 0 {
		b.refusedBy = b.uses[refused].p
	}
	if b.set.conf.Admin.Recording > 0 {
		b.tapeArrival(r, ds, refused)
	}
	for i := range b.uses {
		if v := b.uses[i].v; v.spec.Algorithm == limiter.Quota && v.Limit > 0 {
			b.set.noteSpender(cmp.Or(b.uses[i].call, r), &b.uses[i], &ds[i])
		}
		b.tagged = b.tagged || (refused < 0 && b.uses[i].tags() && !ds[i].OK)
	}
	if !b.isUncounted {
		b.countDecisions(ds, refused)
	}
}

// countDecisions counts a refused request only at the policy that refused it, and at those in shadow mode.
func (b *Bill) countDecisions(ds []limiter.Decision, refused int) {
	for i := range b.uses {
		u := &b.uses[i]
		switch counts := refused < 0 || u.inShadow(); {
		case u.objected:
		case i == refused || counts && u.onlyReports() && !ds[i].OK:
			u.cell().Refused()
			if u.omitted != 0 {
				u.noteRefusedAddress()
			}
		case counts:
			u.cell().Allowed()
		}
	}
}

// countAdmission counts a request that no queue can refuse any more, unless it is counted already.
func (b *Bill) countAdmission() {
	if b.isUncounted {
		b.isUncounted = false
		b.countDecisions(b.decisions(), -1)
	}
}
