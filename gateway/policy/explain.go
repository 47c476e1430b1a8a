package policy

import (
	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/limiter"
)

// Explanation is what [Bill.Charge] would do with a request.
type Explanation struct {
	Policies  []Explained
	Verdict   verdict.Verdict // Forbidden without a price, or Pass, or Limited: Detail names the first policy that refuses, and Retry is the longest of all
	WantsJSON bool            // see [Bill.WantsJSON]
}

// Explained is a policy of the route and what it has left for this request.
type Explained struct {
	Policy       string `json:"policy" doc:"The policy's name."`
	Level        int    `json:"level" doc:"The policy's depth in its hierarchy. 0 means it has no parent."`
	Applies      bool   `json:"applies" doc:"Whether the policy applies to the request."`
	Why          string `json:"why,omitempty" doc:"Why the policy does not apply."`
	Override     string `json:"override,omitempty" doc:"The condition of the matching override, if any."`
	Algorithm    string `json:"algorithm" doc:"The policy's algorithm, such as token_bucket or quota."`
	Mode         string `json:"mode" doc:"The policy's mode for this request: enforce or shadow."`
	Action       string `json:"action" doc:"What the policy does with requests over the limit: reject, queue or tag."`
	Limit        int64  `json:"limit" doc:"The limit that applies, in units. -1 means unlimited."`
	LimitFrom    string `json:"limit_from,omitempty" doc:"Where the limit comes from: plan or customer. Omitted if it comes from the policy."`
	Window       string `json:"window,omitempty" doc:"The period that the limit applies to, if the policy has one."`
	Burst        int64  `json:"burst" doc:"The burst size, in units. -1 means unlimited."`
	Cost         int64  `json:"cost" doc:"The units that the request would cost."`
	Allowed      bool   `json:"allowed" doc:"Whether the request is within the policy's limit."`
	Remaining    int64  `json:"remaining" doc:"The units remaining. -1 means unlimited."`
	WaitMS       int64  `json:"wait_ms,omitempty" doc:"How long the request would be queued, in milliseconds."`
	RetryAfterMS int64  `json:"retry_after_ms,omitempty" doc:"Milliseconds until a retry can succeed. -1 means retry after in-flight requests finish, and -2 means a retry will never succeed."`
	Distinct     string `json:"distinct,omitempty" doc:"The dimension whose different values the policy counts, if any."`
	Counted      bool   `json:"counted,omitempty" doc:"Whether the request's value of that dimension is already counted, so that it costs nothing."`
	Penalized    bool   `json:"penalized,omitempty" doc:"Whether the key is under a penalty for exceeding the limit."`
	ResetMS      int64  `json:"reset_after_ms" doc:"Milliseconds until the limit fully resets. -1 means it resets when in-flight requests finish, and -2 means it never resets."`

	ByAddress []string `json:"by_address,omitempty" doc:"The dimensions that the request has no value for. The policy counts it by the client's address instead."`

	Order string `json:"order,omitempty" doc:"fair if the policy's queue serves by priority and tenant. allowed and wait_ms assume arrival order, so such a request may fare better or worse."`

	ChargeRetries bool `json:"charge_retries,omitempty" doc:"Whether each retry of the request would be charged too."`
}

// Explain says which policies apply to r, and why the others of its route don't. It spends nothing, but raises r.Priority as Charge does.
func (s *Set) Explain(r *request.Request) (e Explanation) {
	var b Bill
	b.planCalls(r, func(uses []use, call *request.Request) []use { return estimate(s.routeOf(call).plan(uses, call), call) })
	uses := b.uses
	entitled := s.entitlementOf(r.Caller.Plan, r.Caller.Customer)
	first := len(uses) // that refuses
	for _, p := range s.policies {
		i := p.indexIn(uses)
		if i < 0 && !s.isConfiguredFor(p, r.Route) {
			continue
		}
		call := r
		for j, u := range uses { // of a batch's keys, one that refuses is shown
			if u.p == p && u.call != nil && (j == i || !s.peek(u, u.needs(), r.Start).OK) {
				i, call = j, u.call
			}
		}
		entry := p.pick(call)
		v := s.variantFor(p.table[entry], entitled, r.Start).inMode(p.inShadowFor(call))
		if i >= 0 {
			v = v.inMode(uses[i].v.shadow) // The policy may apply to another spelling of the path.
		}
		x := Explained{Policy: p.Name, Level: p.Depth, Applies: i >= 0, Algorithm: p.Algorithm, Mode: v.mode(), Action: p.Action,
			Limit: v.Limit, Window: p.window, Burst: v.Burst, Distinct: p.Distinct}
		_, x.LimitFrom = entitled.numbers(v.listed, r.Start)
		if !x.Applies {
			x.Why = p.whyNot(r)
			e.Policies = append(e.Policies, x)
			continue
		}
		if row := entry / p.columns; row > 0 {
			x.Override = s.rules.Secrets.Expression(p.Overrides[row-1].When)
		}
		if u := &uses[i]; p.distinct != nil && s.isCounted(u, new(p.distinct.markOf(u)), r.Start, 0) {
			x.Counted = true
			u.n = 0
			u.probes = false
		}
		x.Cost = uses[i].n
		x.ByAddress = p.omittedNames(uses[i].omitted)
		if p.fair {
			x.Order = p.Order
		}
		x.ChargeRetries = p.ChargeRetries
		d := s.peek(uses[i], uses[i].needs(), r.Start)
		if !d.OK && uses[i].awaitsLateCosts(r, r.Start) {
			d.Retry = limiter.Soon
		}
		x.Remaining = v.shown(s.peek(uses[i], 0, r.Start).Left)
		if refusal, isActive := uses[i].penalized(r.Start); isActive {
			d = refusal
			x.Penalized = true
			x.Remaining = 0
		}
		x.Allowed = d.OK
		x.WaitMS = Millis(d.Wait)
		x.RetryAfterMS = Millis(d.Retry)
		x.ResetMS = Millis(d.Reset)
		e.Policies = append(e.Policies, x)

		e.WantsJSON = e.WantsJSON || p.settle != nil && p.settle.Needs().Body() || p.resetWhen != nil && p.resetWhen.Needs().Body()
		if queues := p.retriesFor > 0 && d.Retry <= p.retriesFor && d.Retry != limiter.Never; !d.OK && !v.soft && (!queues || x.Penalized) {
			first = min(first, i)
			l := &uses[first].v.text
			if _, isActive := uses[first].penalized(r.Start); isActive {
				l = &uses[first].v.penaltyText
			}
			e.Verdict = verdict.Verdict{Reason: verdict.Limited, Limit: l, Detail: "policy " + l.Policy + " allows " + l.Allows, Retry: max(e.Verdict.Retry, d.Retry)}
			e.Verdict.Status = uses[first].p.refusalStatus(e.Verdict.Retry)
		}
	}
	if v := refuseUnpriced(uses, r); v.Refuses() {
		e.Verdict = v
	}
	e.WantsJSON = e.WantsJSON || s.meter != nil && r.ModelCall != nil && !r.ModelCall.Free
	return e
}
