package gateway

import (
	"cmp"
	"slices"
	"strings"

	"weir/config"
	"weir/gateway/body"
	"weir/gateway/internal/auth"
	"weir/gateway/policy"
	"weir/gateway/recode"
	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/blocklist"
	"weir/internal/jsondoc"
	"weir/internal/mono"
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
	v := s.match(r, by, &a.Match)
	if v.Close {
		return v
	}

	// An address is refused before it learns of routes, and before its proof costs anything.
	if denied := s.admitAddress(r, a); denied.Refuses() {
		return denied
	}
	if v.Refuses() || a.Preflight && !by.Decides {
		return v
	}
	if v = s.identify(r, by, a); v.Refuses() {
		return v
	}
	return s.authorize(r, a)
}

// admitAddress applies the routes' ranges, and the blocks of addresses.
func (s *Snapshot) admitAddress(r *request.Request, a *Admission) (v verdict.Verdict) {
	for _, other := range a.others() {
		if !other.ranges.Admits(r.Client) {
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
			if route.Auth != nil {
				v.Detail += ". The path is a spelling of two routes' paths, so it needs the credentials of both"
			}
			return v
		}
		if v = s.authorize(r, &Admission{Match: Match{Route: other}}); v.Refuses() { // the next proof may name another caller
			return v
		}
	}
	if route.Auth != nil {
		v = route.Auth.ProveAt(r, by)
	}
	a.Identified = !v.Refuses()
	return v
}

// authorize applies what follows from the caller: its blocks, its token and its plan. The request need not have a route.
func (s *Snapshot) authorize(r *request.Request, a *Admission) (v verdict.Verdict) {
	if v, a.Block = s.admitPaths(r, &a.Match); v.Refuses() || a.Preflight {
		return v
	}
	if v, a.Block = s.admitSpareName(r); v.Refuses() {
		return v
	}
	if r.ContradictsKey() {
		return verdict.Verdict{Reason: verdict.Forbidden, Detail: "the request names another customer than that of its API key"}
	}
	if route := a.Route; route != nil {
		if route.WantsToken {
			if v = r.Authenticate(); v.Refuses() {
				return v
			}
		}
		r.Priority = route.Priority(r)
	}
	for _, other := range a.others() {
		if v = s.applyPlan(r, other); v.Refuses() {
			return v
		}
	}
	return s.applyPlan(r, a.Route)
}

// admitSpareName applies the blocks of the customer that a token beside the proof names. The endpoint may take the request for theirs.
func (s *Snapshot) admitSpareName(r *request.Request) (verdict.Verdict, *blocklist.Block) {
	if r.Credentials.SpareName == "" {
		return verdict.Verdict{}, nil
	}
	caller := r.Caller
	r.SetCaller(request.Caller{Name: r.Credentials.SpareName, Proof: request.ByToken})
	v, block := s.AdmitCaller(r)
	r.SetCaller(caller)
	return v, block
}

// applyPlan applies the caller's plan. Plans restrict only routes with auth. route may be nil.
func (s *Snapshot) applyPlan(r *request.Request, route *Route) verdict.Verdict {
	if route == nil || route.Auth == nil {
		return s.Policies.ApplyPlan(r, nil)
	}
	return s.Policies.ApplyPlan(r, route.Conf)
}

// What follows is the step between Admit and the limits, for routes on which something reads the request's JSON.

const (
	maxCalls  = 1000    // in one batch
	callBytes = 4 << 10 // the memory that is counted for each of them
)

var (
	noBodyToDecide = verdict.Verdict{Reason: verdict.Internal, Detail: "the route reads the request's body, which forward auth does not send: see ignore_body"}
	noUpgrade      = verdict.Bad("the route's limits read each request's body, so it allows no upgrade")
	editedBatch    = verdict.Bad("the route changes the JSON of single calls, so send the calls of a batch one by one")
	mixedBatch     = verdict.Bad("the calls of the batch belong to different pools: send them apart")
)

// bodyRules says how a route reads bodies. Unless they are Enforced, a body that can't be read passes as an empty one.
type bodyRules struct {
	policy.BodyNeeds
	limit      int64
	editsCalls bool // the route has changes that would miss the calls of a batch
}

// newBodyRules returns nil if neither the policies, the usage store nor any of dims depend on the body.
func (s *Snapshot) newBodyRules(needs policy.BodyNeeds, dims []int, isBilled bool) *bodyRules {
	needs.Dimensions |= s.Rules.FromBody(dims...)
	if isBilled && s.Conf.Usage.Enabled {
		for _, name := range s.Conf.Usage.By {
			needs.Dimensions |= s.Rules.FromBody(s.Rules.Index(name))
		}
	}
	needs.Enforced = needs.Enforced || needs.Dimensions != 0
	if !needs.Any && !needs.Enforced {
		return nil
	}
	return &bodyRules{BodyNeeds: needs, limit: config.MaxJSON}
}

// compileBody sets r.body. reads is the dimensions that the route itself depends on.
func (s *Snapshot) compileBody(r *Route, reads []int) {
	c := r.Conf
	if c.IgnoreBody || c.Respond != nil && r.turnsAway() {
		return
	}
	needs := s.bodyReaders.OfRoute(c.Name, c.Usage)
	needs.Enforced = needs.Enforced || r.priorityFrom != nil && s.Rules.ReadsBody(r.priorityFrom)
	if r.body = s.newBodyRules(needs, reads, !c.Usage && c.Redirect == nil); r.body != nil {
		r.body.limit = int64(c.Request.JSON.Max)
		r.body.editsCalls = slices.ContainsFunc(c.Request.JSON.Ops(), func(op body.Op) bool { return !strings.HasPrefix(op.Path, "[]") })
	}
}

// checkHead refuses a body that can't be read, before it is sent. length is -1 if it is unknown.
func (b *bodyRules) checkHead(r *request.Request, length int64) (isForm bool, v verdict.Verdict) {
	switch {
	case r.Upgrade:
		return false, noUpgrade
	case length == 0:
		return false, v
	case length > b.limit:
		return false, recode.TooLarge(b.limit)
	}
	return recode.CheckType(r.Head)
}

// parse gives r the JSON in text. r.Body must be empty.
func (b *bodyRules) parse(r *request.Request, text []byte, isForm bool) (v verdict.Verdict) {
	switch {
	case len(text) == 0:
		return v
	case !b.Enforced:
		_ = r.Body.Parse(text) // the body stays empty
		return v
	case isForm:
		if v = recode.CheckForm(text); v.Refuses() {
			return v
		}
	}
	if !jsondoc.IsBatch(text) {
		return unreadable(r.Body.Parse(text))
	}
	if b.editsCalls {
		return editedBatch
	}
	calls, err := jsondoc.SplitBatch(text, maxCalls)
	for i := 0; err == nil && i < len(calls); i++ {
		if i == 0 {
			r.Body.Calls = []*request.Request{r}
		} else {
			r.Body.AddCall(r)
		}
		err = r.Body.Calls[i].Body.Parse(calls[i])
	}
	return unreadable(err)
}

func unreadable(err error) verdict.Verdict {
	if err == nil {
		return verdict.Verdict{}
	}
	return verdict.Bad("the body cannot be read: " + err.Error())
}

// readJSON reads the body of an admitted request, and admits its calls.
func (x *exchange) readJSON() verdict.Verdict {
	r, rules, reader := &x.request, x.Route.body, x.snapshot.bodyReader
	if r.Caller.Proof == request.Preflight {
		return verdict.Verdict{}
	}
	isForm, v := rules.checkHead(r, x.client.Left())
	if !rules.Enforced && (v.Refuses() || x.client.Left() < 0) {
		return verdict.Verdict{}
	}
	if v.Refuses() {
		return v
	}
	waits := !x.client.Here()
	text, v := x.relay.ReadAhead(reader, rules.limit)
	if v.Refuses() {
		return v
	}

	if x.json == nil {
		x.json = new(request.Body)
	}
	r.Body = x.json
	if waits {
		r.Body.ReadAt = mono.Now()
	}
	if v = rules.parse(r, text, isForm); v.Refuses() {
		return v
	}
	if calls := len(r.Batch()); calls > 0 && !x.relay.Hold(reader, calls*callBytes) {
		return recode.NoRoom
	}
	return x.snapshot.admitCalls(r, rules, &x.Admission, nil)
}

// dropJSON frees a large body when its response begins, unless something may still read it.
func (x *exchange) dropJSON() {
	if b := x.request.Body; b != nil && b.Calls == nil && !x.Route.body.AtSettle && x.relay.DropBody() {
		b.Reset()
	}
}

// AdmitBody follows Admit for a request that is only described. It reads text as a listener would read the body.
func (s *Snapshot) AdmitBody(r *request.Request, text []byte, a *Admission) verdict.Verdict {
	return s.admitText(r, text, a.Route.body, a, nil)
}

// admitText is AdmitBody under given rules, which may be nil. q is nil unless the request is a check's.
func (s *Snapshot) admitText(r *request.Request, text []byte, rules *bodyRules, a *Admission, q *policy.CheckQuestion) verdict.Verdict {
	if rules == nil {
		return verdict.Verdict{}
	}
	isForm, v := rules.checkHead(r, int64(len(text)))
	if v.Refuses() && rules.Enforced {
		return v
	}
	r.Body = new(request.Body)
	_, hasType := r.Header("content-type") // a description may leave it out
	if v = rules.parse(r, text, isForm && hasType); v.Refuses() {
		return v
	}
	return s.admitCalls(r, rules, a, q)
}

// admitCalls admits a single call, or each call of a batch. A batch has the lowest priority of its calls.
func (s *Snapshot) admitCalls(r *request.Request, rules *bodyRules, a *Admission, q *policy.CheckQuestion) verdict.Verdict {
	calls := r.Batch()
	inBatch := calls != nil
	if !inBatch {
		calls = []*request.Request{r}
	}
	for _, call := range calls {
		// Blocks and the priority may depend on the body.
		if v := s.authorize(call, a); v.Refuses() {
			return v
		}
		r.Priority = min(r.Priority, call.Priority)
		call.Body.Fix(call, rules.Dimensions)
		if err := call.Body.Fault; rules.Enforced {
			if err = cmp.Or(err, rules.Vet(call, inBatch, q)); err != nil {
				return unreadable(err)
			}
		}
		call.Body.Fix(call, rules.Shadowed)
		if inBatch && a.Route != nil && !slices.Equal(a.Route.TargetsFor(call), a.Route.TargetsFor(r)) {
			return mixedBatch
		}
	}
	return verdict.Verdict{}
}

// admitBody reads the body of a check.
func (c *check) admitBody(r *request.Request) verdict.Verdict {
	s, q := c.snapshot, c.question
	rules := s.unroutedBody
	if c.Route != nil {
		rules = c.Route.body
	} else if len(q.Policies) > 0 {
		rules = s.newBodyRules(s.bodyReaders.OfPolicies(q.Policies), nil, true)
	}
	return s.admitText(r, q.Body, rules, &c.Admission, q)
}
