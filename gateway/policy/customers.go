package policy

import (
	"slices"
	"time"

	"weir/gateway/policy/quota"
	"weir/gateway/request"
	"weir/internal/base/mono"
	"weir/internal/customer"
)

// CustomerLimit is what one policy allows a customer.
type CustomerLimit struct {
	Policy       string    `json:"policy" doc:"The policy's name."`
	Limit        int64     `json:"limit" doc:"The limit that applies, in units. -1 means unlimited."`
	Burst        int64     `json:"burst" doc:"The burst size, in units. -1 means unlimited."`
	Window       string    `json:"window,omitempty" doc:"The period that the limit applies to, if the policy has one."`
	From         string    `json:"from" doc:"Where the limit comes from: policy, plan, customer or override."`
	Until        time.Time `json:"until,omitzero" doc:"When the custom limit expires, if it has an expiry."`
	Scope        string    `json:"scope" doc:"The policy's scope: local, cluster or strict. If it is local, the remaining units are for this gateway only."`
	Per          []string  `json:"per,omitempty" doc:"The policy's dimensions. Present only if the policy does not keep a single counter per customer."`
	Remaining    Remainder `json:"remaining" doc:"The units remaining. Null if there is no limit, there is no single counter per customer, or Redis is unavailable."`
	ResetAfterMS int64     `json:"reset_after_ms" doc:"Milliseconds until the limit fully resets. -1 means it resets when in-flight requests finish, and -2 means it never resets."`

	Currency string `json:"currency,omitempty" doc:"Present if the policy charges prices. Its units are then millionths of this currency."`

	ToppedUp int64 `json:"topped_up,omitempty" doc:"The number of units in the limit that come from top-ups."`

	Overdrawn int64 `json:"overdrawn,omitempty" doc:"The number of units that will be deducted from the customer's next top-up. Estimates of running requests are not included."`
}

// CustomerLimits returns the enforced policies that count by customer, or have other numbers for this one. It spends nothing, and
// needs no request to have come by this gateway. peers may be nil.
func (s *Set) CustomerLimits(peers Peers, c *customer.Customer) []CustomerLimit {
	r := request.Blank(s.rules, "GET", mono.Now())
	r.Caller = request.Caller{Name: c.Name, Customer: c, Plan: c.Plan}
	e := s.entitlementOf(c.Plan, c)
	all := []CustomerLimit{}
	var refs []KeyRef
	var refAt []int // in all
	for _, p := range s.policies {
		if p.soft || p.when != nil && readsOnly(p.when, s.callerDims()) && !holds(p.when, r, true) {
			continue
		}
		if p.inShadowByKey(r, s.callerDims()) {
			continue
		}
		listed := p.table[s.pickByKey(p, r, s.callerDims(), 0)]
		_, from := e.numbers(listed, r.Start)
		if from == fromPolicy && !slices.Contains(p.dims, s.customerDim) {
			continue
		}
		v := s.variantFor(listed, e, r.Start)
		l := CustomerLimit{Policy: p.Name, Limit: v.Limit, Burst: v.Burst, Window: p.window, From: from, Scope: p.Scope, Remaining: notAsked}
		l.Currency = CustomerQuota{set: s, policy: p}.Currency(c)
		if v.row == 0 && !v.exempt {
			l.ToppedUp = e.credit(p, r.Start).Added()
		}
		switch own := e.ownLimit(p, r.Start); {
		case v.row > 0:
			l.From = "override"
		case own != nil:
			l.Until = own.Until
		case from == fromPolicy:
			l.From = "policy"
		}
		switch {
		case !slices.Equal(p.dims, []int{s.customerDim}):
			l.Per = p.Dimensions
		case !v.exempt:
			ref := KeyRef{Policy: p.Name, Variant: v.share, Count: v.count, Hash: p.hash([]string{c.Name}), Name: c.Name}
			ref.Caller = quota.Caller{Customer: c.Name, Plan: c.Plan}
			refs, refAt = append(refs, ref), append(refAt, len(all))
		}
		all = append(all, l)
	}
	s.fillRemainders(peers, refs, func(i int, left, resetMS int64) {
		all[refAt[i]].Remaining, all[refAt[i]].ResetAfterMS = Remainder(left), resetMS
	})
	return all
}

// callerDims returns the dimensions that are the same for all of a customer's requests.
func (s *Set) callerDims() (dims []int) {
	if s.customerDim >= 0 {
		dims = append(dims, s.customerDim)
	}
	if i, ok := s.rules.Lookup("plan"); ok && s.rules.IsCallerDimension(i) {
		dims = append(dims, i)
	}
	return dims
}

// fillRemainders calls set for each bucket whose remainder is known. Only shared rates need the other gateways.
func (s *Set) fillRemainders(peers Peers, refs []KeyRef, set func(i int, left, resetMS int64)) {
	var replies []KeyReply
	sharesRate := func(ref KeyRef) bool { return s.variantOfRef(ref).sharesRate() }
	if peers != nil && slices.ContainsFunc(refs, sharesRate) {
		replies, _ = peers(KeyCall{Read: refs})
	}
	for i, ref := range refs {
		v, k := s.resolve(ref)
		if v.inStore() {
			for _, d := range s.peekStore([]use{{v: v, key: k}}) {
				set(i, d.Left, Millis(d.Reset))
			}
			continue
		}
		v.recall(framed([]string{ref.Name}), k, mono.Now())
		parts := map[string]KeyPart{s.conf.Node.Name: s.read(ref, mono.Now())}
		for _, reply := range replies {
			if i < len(reply.Parts) {
				parts[reply.Node] = reply.Parts[i]
			}
		}
		u := s.addUp(ref, parts)
		set(i, u.Remaining, u.ResetAfterMS)
	}
}
