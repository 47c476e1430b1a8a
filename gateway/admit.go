package gateway

import (
	"slices"

	"weir/gateway/auth"
	"weir/gateway/doubts"
	"weir/gateway/jsoncall"
	"weir/gateway/policy"
	"weir/gateway/request"
	"weir/gateway/request/blocklist"
	"weir/gateway/verdict"
)

// This file decides whether a caller may use a route. Listeners, forward auth and explanations call Admit. Checks and Envoy's calls
// describe their request between the steps, so they call those one by one, as far as they have the facts.

// Admission is what the steps have found out about a request.
type Admission struct {
	Match
	Identified bool             // its address and its proof have passed
	Block      *blocklist.Block // that refuses it, or nil
}

// Admit finds a request's route and caller, and says whether it may go on to the limits.
func (s *Snapshot) Admit(r *request.Request, by auth.Entrance, a *Admission) verdict.Verdict {
	if v := s.admitToRoute(r, by, a); v.Refuses() {
		return v
	}
	return s.admitAtRoute(r, by, a)
}

// admitToRoute is the first part of Admit, which finds the route and never waits.
func (s *Snapshot) admitToRoute(r *request.Request, by auth.Entrance, a *Admission) verdict.Verdict {
	v := s.match(r, by, &a.Match)
	if v.Close || (s.Blocks.IsEmpty() && !a.hasRanges()) {
		return v
	}

	// An address is refused before it learns of routes, and before its proof costs anything.
	if denied := s.admitAddress(r, a); denied.Refuses() {
		return denied
	}
	return v
}

// admitAtRoute is the rest of Admit.
func (s *Snapshot) admitAtRoute(r *request.Request, by auth.Entrance, a *Admission) (v verdict.Verdict) {
	if a.Preflight && !by.Decides {
		return v
	}
	needsProof := a.Route.Auth != nil || a.guards != nil
	a.Identified = !needsProof
	if needsProof {
		if v = s.identify(r, by, a); v.Refuses() {
			return v
		}
	}
	if v = s.authorize(r, a); v.Refuses() || a.doubts == nil {
		return v
	}
	return s.resolveDoubts(r, &a.Match, nil)
}

// hasRanges reports whether an address list may apply.
func (m *Match) hasRanges() bool { return m.guards != nil || (m.Route != nil && m.Route.ranges != nil) }

// admitAddress applies the routes' ranges, and the blocks of addresses.
func (s *Snapshot) admitAddress(r *request.Request, a *Admission) (v verdict.Verdict) {
	for _, other := range a.others() {
		if !passes(r, other.ranges) {
			return deniedAtRoute
		}
	}
	v, a.Block = s.AdmitAddress(r, a.Route)
	return v
}

// identify finds the caller of a request that has a route. That route's own proof comes last, so its caller counts.
func (s *Snapshot) identify(r *request.Request, by auth.Entrance, a *Admission) (v verdict.Verdict) {
	route := a.Route
	if a.Preflight { // another proxy's, which can carry no proof
		if route.Auth != nil {
			r.SetCaller(request.Caller{Proof: request.Anonymous, Plan: route.Conf.Auth.AnonymousPlan})
		}
		a.Identified = true
		return v
	}
	for _, other := range a.others() {
		if other.Auth == nil || other.sameAuth(route) {
			continue
		}
		if v = other.Auth.ProveAt(r, by); v.Refuses() {
			if route.Auth != nil && !slices.Contains(route.guardsOf, other) {
				v.Detail += ". The request can be interpreted as matching two routes, so it requires credentials for both"
			}
			return v
		}
		if v = s.authorize(r, &Admission{Match: Match{Route: other}}); v.Refuses() { // the next proof may name another caller
			return v
		}
		r.KeepProof(other.Conf.Name)
	}
	if route.Auth != nil {
		v = route.Auth.ProveAt(r, by)
	}
	a.Identified = !v.Refuses()
	return v
}

// authorize applies what follows from the caller: the customer that a proxy has named, its blocks, its token and its plan.
// The request need not have a route.
func (s *Snapshot) authorize(r *request.Request, a *Admission) (v verdict.Verdict) {
	a.Block = nil
	if s.Rules.TrustsCustomer() {
		if v = s.Auth.AdmitFromProxy(r); v.Refuses() {
			return v
		}
	}
	if a.paths != nil || !s.Blocks.IsEmpty() {
		v, a.Block = s.admitPaths(r, &a.Match)
	}
	if v.Refuses() || a.Preflight {
		return v
	}
	if r.Credentials.SpareName != "" {
		if v, a.Block = s.admitSpareName(r); v.Refuses() {
			return v
		}
	}
	if r.ContradictsKey() {
		return verdict.Verdict{Reason: verdict.Forbidden, Detail: "the customer in the request does not match the API key's customer"}
	}
	if route := a.Route; route != nil {
		if route.WantsToken {
			// A bad token matters to a policy only if the policy may apply.
			if v = r.Authenticate(); v.Refuses() && (route.readsToken || route.policies.MayReadToken(r)) {
				return v
			}
		}
		r.Priority = route.Priority(r)
		r.LatencyTarget = route.Conf.LatencyTarget
		r.Targets = route.targetRecord
	}
	if r.Caller.Plan == "" {
		return verdict.Verdict{}
	}
	return s.applyPlans(r, &a.Match)
}

// admitSpareName applies the blocks of the customer that a token beside the proof names. The endpoint may take the request for theirs.
func (s *Snapshot) admitSpareName(r *request.Request) (verdict.Verdict, *blocklist.Block) {
	caller := r.Caller
	r.SetCaller(request.Caller{Name: r.Credentials.SpareName, Proof: request.ByToken})
	v, block := s.AdmitCaller(r)
	r.SetCaller(caller)
	return v, block
}

// applyPlans applies the caller's plan at each route whose guards the request must pass.
func (s *Snapshot) applyPlans(r *request.Request, m *Match) verdict.Verdict {
	for _, other := range m.others() {
		if v := s.applyPlan(r, other); v.Refuses() {
			return v
		}
	}
	return s.applyPlan(r, m.Route)
}

// applyPlan applies the caller's plan. Plans restrict only routes with auth. route may be nil.
func (s *Snapshot) applyPlan(r *request.Request, route *Route) verdict.Verdict {
	if route == nil || (route.Auth == nil && !route.Conf.Usage) {
		return s.Policies.ApplyPlan(r, nil)
	}
	return s.Policies.ApplyPlan(r, route.Conf)
}

// resolveDoubts judges the ambiguous parts of a request whose caller is known. q is nil unless the request is a check's.
func (s *Snapshot) resolveDoubts(r *request.Request, m *Match, q *policy.CheckQuestion) verdict.Verdict {
	if m.doubts == nil {
		return verdict.Verdict{}
	}
	readers := doubts.Readers{Policies: s.Policies.ForRoute(""), Check: q, Dimensions: s.callerDimensions | s.Blocks.Dimensions(s.Rules)}
	if route := m.Route; route != nil {
		readers.Policies = route.policies
		readers.Dimensions |= route.reads
		readers.Priority = route.priorityFrom
	}
	return readers.Resolve(r, *m.doubts)
}

// AdmitBody follows Admit for a request that is only described. It reads text as a listener would read the body.
func (s *Snapshot) AdmitBody(r *request.Request, text []byte, a *Admission) verdict.Verdict {
	return s.admitText(r, text, a.Route.body, a, nil)
}

// admitText is AdmitBody under given rules, which may be nil. q is nil unless the request is a check's.
func (s *Snapshot) admitText(r *request.Request, text []byte, rules *jsoncall.Rules, a *Admission, q *policy.CheckQuestion) verdict.Verdict {
	if rules == nil {
		return verdict.Verdict{}
	}
	reading := rules.Plan(r, s.Blocks, q)
	if !reading.Any {
		return verdict.Verdict{}
	}
	if v := reading.ParseDescribed(r, text); v.Refuses() {
		return v
	}
	return s.admitCalls(r, &reading, a)
}

// admitCalls admits a single call, or each call of a batch. A batch has the lowest priority of its calls.
func (s *Snapshot) admitCalls(r *request.Request, reading *jsoncall.Reading, a *Admission) verdict.Verdict {
	all := r.Batch()
	inBatch := all != nil
	if !inBatch {
		all = []*request.Request{r}
	}
	for _, call := range all {
		// Blocks and the priority may depend on the body.
		if v := s.authorize(call, a); v.Refuses() {
			return v
		}
		r.Priority = min(r.Priority, call.Priority)
		if v := reading.Resolve(call, inBatch); v.Refuses() {
			return v
		}
		if inBatch && a.Route != nil && !slices.Equal(a.Route.TargetsFor(call), a.Route.TargetsFor(r)) {
			return verdict.Bad("the calls in this batch are routed to different pools: send them separately")
		}
	}
	return verdict.Verdict{}
}
