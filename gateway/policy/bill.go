package policy

import (
	"cmp"
	"math"
	"net/http"
	"slices"
	"sync"
	"time"

	"weir/gateway/internal/cost"
	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/expr"
	"weir/internal/mono"
	"weir/limiter"
	"weir/strict"
	"weir/usage/invoice"
)

const (
	askStoreEvery = 25 * time.Millisecond  // for a free seat, which the store does not announce
	goneEvery     = 100 * time.Millisecond // how often a waiting request checks that its client is still there
)

// Client is the sender of a request that may have to wait.
type Client interface {
	Gone() bool
}

// Fields are the header fields of a response. *http1.Head implements it.
type Fields = cost.Fields

// Bill is what one request spends. The calls come in this order:
//
//	Open                   once the route is known
//	Charge                 before the request is sent on; FindPayer replaces it if the request is refused earlier
//	Begin, Piece..., End   as the response passes; Correct replaces End if the client doesn't get all of it
//	Settle or Refund       always
//	Record                 for the books
//	Reset                  before the next request
//
// The zero value is ready, and spends nothing without Charge. A Bill belongs to one goroutine unless a method says otherwise.
type Bill struct {
	onLeave func() // It leaves the customer's count, and is nil outside of it. See Registry.EnterCount.

	charged
	uses   []use
	local  limiter.Charge // a step for each use
	remote *remote        // allocated on first use

	// These are used only if correctable.
	resp   cost.Response
	paying sync.Mutex // guards paidAt, and the costs of a running stream
	paidAt mono.Time

	reserved []cost.Reservation // The registry points into it until the request ends.

	values values

	summary []limiter.Decision // of the uses, after ChargeHits or refuseUnasked
}

// charged is the part of a Bill that Reset zeroes.
type charged struct {
	set           *Set
	req           *request.Request
	arrived       mono.Time // if some use is taped
	deadline      mono.Time // of a wait for the other gateways; 0: cluster.max_wait
	decided       mono.Time // when the limits were last asked
	waited        time.Duration
	delayedBy     string
	gone          bool // the client left while it waited
	strict        bool // remote has steps
	seated        bool // some policy limits concurrency
	tagged        bool // over a limit with action: tag
	correctable   bool // some cost depends on the response
	corrected     bool
	probes        bool // some use does
	wantsJSON     bool
	wantsMessages bool

	penalties penalties
	tokens    cost.Metered

	// If WantsServerTime is set after Charge, the caller keeps in ServerTime how long it has waited for the endpoint.
	WantsServerTime bool
	ServerTime      time.Duration

	// WantsAnswer is set by Charge if only the endpoint can tell some cost. The response should then be read even if the client leaves.
	WantsAnswer bool

	// Ending says why the response is incomplete. Set it before Correct, Failed or Unanswered. Begin clears it.
	Ending cost.Ending

	// Shortfall is set by Charge if a limit refuses a request whose cost is money, or is not 1.
	Shortfall cost.Shortfall

	settled, refunded bool // whichever came first
	refusedBy         *policy

	calls []batchCall // of a batch; uses has their sums
	entry
}

// awaits notes what an expression needs of the response. The expression may be nil.
func (c *charged) awaits(e *expr.Settle) {
	if e != nil {
		c.correctable = true
		c.wantsJSON = c.wantsJSON || e.Needs().Body()
		c.wantsMessages = c.wantsMessages || e.Needs().Messages
		c.WantsServerTime = c.WantsServerTime || e.Needs().ServerTime
	}
}

// Charge takes the request's cost from every policy that applies, or from none. It waits if a policy says so, and raises r.Priority
// to that of the policies. r must stay valid until the costs are corrected. After Refund, it may be called again.
func (b *Bill) Charge(route *Route, r *request.Request, c Client) verdict.Verdict {
	if b.refunded {
		kept := charged{set: b.set, waited: b.waited, delayedBy: b.delayedBy, entry: b.withoutPolicies()}
		b.Reset()
		b.charged = kept
	}
	b.onLeave = route.set.registry.beginCharge(r)
	v := b.admit(route, r, c)
	b.leaveCount()
	if v.Refuses() || b.gone || len(b.uses) == 0 {
		return v
	}

	// Buckets admit ahead of time: wait for the turn they gave.
	if wait, by := b.longestWait(b.decisions()); wait > 0 {
		by.cell.Waited(wait)
		b.delayedBy = by.Name
		if !b.pause(wait, nil, c) {
			b.Refund(mono.Now())
			return verdict.Gone
		}
	}
	return verdict.Verdict{}
}

// admit is the part of Charge that changes the counts.
func (b *Bill) admit(route *Route, r *request.Request, c Client) verdict.Verdict {
	b.planCalls(r, func(uses []use, call *request.Request) []use { return estimate(route.find(uses, call, true), call) })
	b.FindPayer()
	if r.ModelCall != nil {
		if v := refuseUnpriced(b.uses, r); v.Refuses() {
			b.uses = b.uses[:0]
			return v
		}
		if b.meter != nil {
			b.meterTokens(r, b.uses)
		}
	}
	if len(b.uses) == 0 && !b.correctable {
		return verdict.Verdict{}
	}
	b.set, b.req = route.set, r
	for i := range b.uses {
		u := &b.uses[i]
		b.seated = b.seated || u.p.seats
		b.awaits(u.p.settle)
		b.awaits(u.p.resetWhen)
		b.WantsAnswer = b.WantsAnswer || u.p.settle != nil && u.p.settle.Needs().Answer()
		b.add(u)
	}
	b.resp.Counting = b.wantsMessages && r.IsGRPC()
	if r.ModelCall != nil && r.Body != nil && b.correctable {
		b.resp.ModelCall, b.resp.Estimate = r.ModelCall, r.Body.Estimate
		b.resp.Quote = r.Body.Quote
	}
	if len(b.uses) == 0 { // Only usage needs the response.
		return verdict.Verdict{}
	}
	if b.strict {
		r.TimeStages()
	}

	// Ask. Windows and seats can't schedule a turn, so a request that may queue there asks again.
	refused := b.take(r.Arrived())
	if refused >= 0 && b.uses[refused].p.retriesFor > 0 && !b.penalties.refused {
		cell := b.uses[refused].p.cell
		b.delayedBy = b.uses[refused].p.Name
		refused = b.retry(refused, c)
		cell.Waited(b.waited)
		if b.gone {
			return verdict.Gone
		}
	}
	b.markValues(false)
	ds := b.decisions()
	b.imposePenalties(r, ds, refused)
	b.count(r, ds, refused)
	sampleCaller(b.set.registry.callers, r, b.uses)
	if refused >= 0 {
		v := b.refusal(refused, ds[refused].Retry)
		if u := &b.uses[refused]; v.Limit == &u.v.text { // A penalty or an outage refuses any cost.
			currency := chargedQuote(u.p.Policy, r).Currency()
			b.Shortfall = u.shortfall(&ds[refused], currency, b.set.customerDim)
			v.Limit = u.v.textIn(currency)
		}
		return v
	}

	if b.correctable && r.Caller.Customer != nil {
		b.reserve(r.Caller.Customer)
	}
	b.reportCharges(r, r.Arrived())
	return verdict.Verdict{}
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
		v     *variant
		key   limiter.Key
		value string // A policy that counts distinct values has a use for each.
	}
	places := map[bucket]int{}
	for _, call := range r.Batch() {
		uses := plan(nil, call)
		b.calls = append(b.calls, batchCall{request: call, uses: uses})
		r.Priority = min(r.Priority, call.Priority)
		for _, u := range uses {
			at := bucket{u.v.listed, u.key, u.p.distinct.valueOf(call)}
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

// refusal returns the verdict of use i, which has refused.
func (b *Bill) refusal(i int, retry time.Duration) verdict.Verdict {
	u := &b.uses[i]
	if b.strict && b.remote.closed {
		return verdict.Verdict{Reason: verdict.NoStore, Detail: "policy " + u.p.Name + " depends on a store that is unavailable"}
	}
	v := verdict.Verdict{Reason: verdict.Limited, Status: u.p.refusalStatus(retry), Limit: &u.v.text, Retry: retry}
	if b.penalties.refused {
		v.Limit = &u.v.penaltyText
	}
	return v
}

// shortfall describes the decision d, which has refused u. It is empty if costs don't matter to u's limit.
func (u *use) shortfall(d *limiter.Decision, currency string, customerDim int) cost.Shortfall {
	if u.n == 1 && currency == "" || u.v.Limit == 0 || u.p.distinct != nil {
		return cost.Shortfall{}
	}
	s := cost.Shortfall{Cause: cost.Spent, IsEstimate: u.p.settle != nil, Cost: u.n, Left: d.Left, Capacity: u.v.Burst, Currency: currency}
	takesTopUps := u.p.Algorithm == "quota" && u.v.row == 0 && slices.Equal(u.p.dims, []int{customerDim})
	switch {
	case d.Retry == limiter.Never && s.Cost > s.Capacity && !takesTopUps:
		s.Cause = cost.TooLarge
	case d.Retry == limiter.Soon:
		s.Cause = cost.OnlyReserved
	}
	return s
}

// textIn returns v's text with its limit as an amount of a currency. If that is "", the limit stays in units.
func (v *variant) textIn(currency string) *verdict.Limit {
	if currency == "" {
		return &v.text
	}
	text := v.text
	text.Allows = v.allows(invoice.FormatMillionths(v.Limit, currency))
	return &text
}

// refusalStatus returns 402 if p is set to answer that and the key has run out, or else 0 for the usual status.
func (p *policy) refusalStatus(retry time.Duration) int {
	if p.Status == http.StatusPaymentRequired && retry != limiter.Soon {
		return p.Status
	}
	return 0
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
	b.probes = b.probes || u.probes
	b.uneven = b.uneven || u.n != b.uses[0].n
	b.priced = b.priced || b.set.prices(u.p)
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
	b.strict, r.store = true, b.set.store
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
	if b.strict {
		refused = b.remote.take(b, refused, now)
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
	if b.strict {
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

// count updates the metrics. A refused request counts only at the policy that refused it, and at those in shadow mode.
func (b *Bill) count(r *request.Request, ds []limiter.Decision, refused int) {
	if refused >= 0 {
		b.refusedBy = b.uses[refused].p
	}
	if b.set.conf.Admin.Recording > 0 {
		b.tapeArrival(r, ds, refused)
	}
	for i := range b.uses {
		p := b.uses[i].p
		if v := b.uses[i].v; v.spec.Algorithm == limiter.Quota && v.Limit > 0 {
			b.set.noteSpender(cmp.Or(b.uses[i].call, r), &b.uses[i], &ds[i])
		}
		switch counts := refused < 0 || p.shadow; {
		case i == refused || counts && p.soft && !ds[i].OK:
			p.cell.Refused()
			b.tagged = b.tagged || p.tag
		case counts:
			p.cell.Allowed()
		}
	}
}

// retry waits and asks again for as long as the refusing policy allows. It returns the last result of take.
func (b *Bill) retry(refused int, c Client) int {
	for began := mono.Now(); refused >= 0; {
		u, retry := &b.uses[refused], b.decisions()[refused].Retry
		switch left := u.p.retriesFor - mono.Now().Sub(began); {
		case b.strict && b.remote.closed, b.penalties.refused, left <= 0:
			return refused
		case retry == limiter.Soon:
			b.queue(min(left, askStoreEvery), nil, c)
		case retry > left, retry == limiter.Never:
			return refused
		case retry != limiter.Unknown:
			b.queue(retry, nil, c)
		case u.v.strict != nil:
			b.queue(min(left, askStoreEvery), nil, c)
		default:
			// Ask once more after joining the queue: a seat may have been freed just before.
			freed, leave := u.v.limiter.Await(u.key)
			if next := b.take(mono.Now()); next != refused {
				leave()
				refused = next
				continue
			}
			b.queue(left, freed, c)
			leave()
		}
		if b.gone {
			break
		}
		if refused = b.take(mono.Now()); refused < 0 && c.Gone() {
			b.gone = true
			b.Refund(mono.Now()) // for the next in the queue
		}
	}
	return refused
}

// queue waits like pause, but lets checkpoints proceed while the request waits.
func (b *Bill) queue(d time.Duration, signal <-chan struct{}, c Client) {
	b.leaveCount()
	b.pause(d, signal, c)
	b.onLeave, _ = b.set.registry.enterCount(b.req)
}

// leaveCount leaves the customer's count, if the request has entered it.
func (b *Bill) leaveCount() {
	if b.onLeave != nil {
		b.onLeave()
		b.onLeave = nil
	}
}

// pause waits for d or for a signal. If the client leaves first, it sets b.gone and returns false.
func (b *Bill) pause(d time.Duration, signal <-chan struct{}, c Client) bool {
	began := mono.Now()
	defer func() { b.waited += mono.Now().Sub(began) }()
	t := time.NewTimer(min(d, goneEvery))
	defer t.Stop()
	for {
		select {
		case <-signal:
			return true
		case <-t.C:
		}
		left := d - mono.Now().Sub(began)
		if b.gone = c.Gone(); b.gone || left <= 0 {
			return !b.gone
		}
		t.Reset(min(left, goneEvery))
	}
}

// Waited returns how long Charge waited.
func (b *Bill) Waited() time.Duration { return b.waited }

// DelayedBy returns the policy that Charge waited for last, or "".
func (b *Bill) DelayedBy() string {
	if b.waited == 0 {
		return ""
	}
	return b.delayedBy
}

// Settle keeps what was spent and frees the seats. Only the first Settle or Refund counts.
func (b *Bill) Settle(now mono.Time) {
	wasAdmitted := !b.gone && b.refusedBy == nil
	isOpen := !b.settled && !b.refunded
	if isOpen {
		b.markValues(true)
	}
	if b.correctable && wasAdmitted && isOpen && slices.ContainsFunc(b.uses, use.isEstimate) {
		leave, _ := b.set.registry.enterCount(b.req)
		defer leave()
		b.reportEstimates(now)
	}
	b.settled = !b.refunded
	if b.seated || b.correctable {
		b.tapeEnd(now)
	}
	b.local.Settle(now)
	if b.strict {
		b.remote.end(false, now)
	}
	b.release()
}

// Refund gives back everything.
func (b *Bill) Refund(now mono.Time) {
	isOpen := !b.settled && !b.refunded
	if isOpen && b.refusedBy == nil && slices.ContainsFunc(b.uses, use.isReported) {
		leave, _ := b.set.registry.enterCount(b.req)
		defer leave()
		b.reportRefunds(now)
	}
	if b.refunded = !b.settled; b.refunded {
		b.tapeEnd(now)
	}
	b.local.Refund(now)
	if b.strict {
		b.remote.end(true, now)
	}
	b.release()
}

// LeaveSeats settles early if the request holds seats, so that the client's next request finds them free.
func (b *Bill) LeaveSeats() {
	if b.seated {
		b.Settle(mono.Now())
	}
}

// Reset makes b ready for another request.
func (b *Bill) Reset() {
	b.leaveCount() // A panic may have skipped it.
	if b.strict {
		b.remote.reset()
	}
	if b.correctable {
		b.release()
		b.dropBody()
		b.resp = cost.Response{}
		b.paidAt = 0
	}
	if len(b.values.list) > 0 {
		b.values.reset()
	}
	b.local.Reset()
	b.summary = b.summary[:0]
	clear(b.uses)
	b.uses, b.charged = b.uses[:0], charged{}
}
