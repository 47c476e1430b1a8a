package gateway

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strings"

	"weir/gateway/auth"
	"weir/gateway/jsoncall"
	"weir/gateway/policy"
	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/config"
)

// This file takes a check through the steps of admit.go.

// maxProbes bounds the methods and hosts that are tried for one check which names neither.
const maxProbes = 64

// check is one check on its way.
type check struct {
	Admission
	snapshot *Snapshot
	question *policy.CheckQuestion
	by       auth.Entrance
	isEmpty  bool            // it has a field for a credential, but nothing in it
	unrouted verdict.Verdict // why the endpoint is refused
}

// Check charges a request that is only described. See [policy.Set.Check]. With a field for a credential, it is admitted as it would
// be behind another proxy. Without one, the asker answers for the caller, and only ranges and blocks apply,
// besides the terms of a trusted customer.
func (s *Snapshot) Check(q policy.CheckQuestion) policy.CheckAnswer {
	isStrict := s.Conf.AuthSettings().StrictChecks
	c := check{snapshot: s, question: &q, isEmpty: q.EmptyCredential || isStrict}
	if d, ok := s.Rules.Lookup("customer"); ok && s.Rules.IsCallerDimension(d) {
		name, isSent := q.Metadata["customer"]
		q.Customer = cmp.Or(q.Customer, name)
		c.isEmpty = c.isEmpty || isSent
	}
	if isStrict && q.EmptyCredential { // A customer's name doesn't make up for an empty key.
		q.Customer = ""
	}
	c.by = auth.Entrance{
		APIKey:       q.APIKey,
		Customer:     q.Customer,
		Decides:      true,
		NoPreflights: true,
		Looks:        !q.ByCost && q.Tokens == 0,
		ProofDecides: isStrict,
	}
	if c.by.NamesCaller() || c.isEmpty || q.Headers != nil {
		q.Metadata = s.routeChoices.normalize(q.Metadata)
		q.Admit = c.identify
		q.Screen = c.authorize
	} else {
		q.Screen = c.screen
	}
	answer := s.Policies.Check(q, c.findRoute)
	if q.Admit != nil && answer.Allowed && c.Route != nil && c.Route.turnsAway() {
		answer.Allowed, answer.Refusal = false, turnedAway(c.Route.Conf)
	}
	answer.Block = c.Block.View(s.Rules)
	return answer
}

// findRoute finds the endpoint's route. Where no route has auth, the routes may be only those with limits of their own, and an
// endpoint without one is not refused.
func (c *check) findRoute(r *request.Request) {
	s := c.snapshot
	dots := refuseDots(r, c.question.Metadata["endpoint"])
	c.unrouted = s.match(r, c.by, &c.Match)
	if c.Internal != nil || c.refusesPath {
		return
	}
	if c.isRaw {
		dots = verdict.Verdict{}
	}
	if c.Route == nil {
		s.respell(&c.Match, -1, r.Lookalikes(s.router.Spellings, -1, ""), false)
	}
	if c.unrouted.Reason == verdict.NoRoute && c.Route != nil {
		r.Route = c.Route.Conf.Name
		r.SetPath(c.respelling.path)
		r.Respelled = c.respelling.path
	}
	if c.unrouted.Reason == verdict.NoRoute && !s.Auth.GuardsRoutes() {
		c.unrouted = verdict.Verdict{}
	}
	c.unrouted = cmp.Or(dots, c.unrouted)
}

// screen applies ranges, blocks and the terms of a trusted customer to a check without a credential.
func (c *check) screen(r *request.Request) (v verdict.Verdict) {
	if r.Client.IsValid() && !c.passesListener(r) {
		return deniedAtListener
	}
	if c.Internal != nil || c.refusesPath {
		return c.unrouted
	}
	if r.Client.IsValid() {
		v = c.snapshot.admitAddress(r, &c.Admission)
	} else {
		c.snapshot.Blocks.NoteMissingAddress(r.Start)
	}
	if !v.Refuses() {
		v = c.snapshot.Auth.AdmitFromProxy(r)
	}
	if !v.Refuses() {
		v, c.Block = c.snapshot.admitPaths(r, &c.Match)
	}
	if !v.Refuses() {
		v = c.snapshot.applyPlans(r, &c.Match)
	}
	if !v.Refuses() {
		v = c.admitEndpoint(r)
	}
	if !v.Refuses() {
		v = c.admitBody(r)
	}
	return v
}

// identify judges the address, the endpoint and the credential.
func (c *check) identify(r *request.Request) verdict.Verdict {
	s := c.snapshot
	if v := cmp.Or(c.admitAddress(r), c.unrouted); v.Refuses() {
		return v
	}
	if c.Route != nil {
		if v := s.identify(r, c.by, &c.Admission); v.Refuses() || r.Caller.Proof != request.NotAsked {
			return v
		}
	}

	// No route asks for proof. A caller that the check names is proven all the same, since it is charged.
	switch {
	case c.by.NamesCaller():
		return s.Auth.Open().ProveAt(r, c.by)
	case c.Route != nil && s.Auth.GuardsRoutes():
		return verdict.Verdict{}
	}
	if v, hasField := s.Auth.ProveAnywhere(r, c.by); hasField {
		return v
	}
	if c.isEmpty || headersOnlyProve(s.Conf) {
		return s.Auth.ProveNobody(r)
	}
	return verdict.Verdict{}
}

// passesListener applies the ranges of the listener that the check names. The ranges of a listener for checks or for
// Envoy restrict who may call it, so they don't apply to the described client.
func (c *check) passesListener(r *request.Request) bool {
	l := c.snapshot.listeners[c.question.Listener]
	if l == nil || l.Decide == config.DecideCheck || l.Decide == config.DecideRLS {
		return true
	}
	return !c.snapshot.AdmitAtListener(r, l.Name).Refuses()
}

// admitAddress applies ranges and blocks. A check without an address passes no list of allowed ones. One with an invalid address
// passes no list at all.
func (c *check) admitAddress(r *request.Request) verdict.Verdict {
	if !c.passesListener(r) {
		v := deniedAtListener
		if !r.Client.IsValid() {
			v.Detail = "the listener is restricted by client address, but the check's metadata has no `ip` field"
		}
		return v
	}
	if r.Client.IsValid() {
		return c.snapshot.admitAddress(r, &c.Admission)
	}
	c.snapshot.Blocks.NoteMissingAddress(r.Start)
	_, isSent := c.question.Metadata["ip"]
	if isSent && c.snapshot.Conf.AuthSettings().StrictChecks {
		return verdict.Bad("the check's `ip` is empty or invalid: set it to the client's address")
	}
	needsAddress := func(route *Route) bool {
		return route != nil && route.ranges != nil && (isSent || !route.ranges.Admits(r.Client))
	}
	if needsAddress(c.Route) || slices.ContainsFunc(c.others(), needsAddress) {
		return verdict.Verdict{Reason: verdict.Blocked, Detail: "the route is restricted by client address, but the check's metadata has no valid `ip` field"}
	}
	return verdict.Verdict{}
}

// authorize applies blocks, the token and the plan.
func (c *check) authorize(r *request.Request) verdict.Verdict {
	v := c.requireWholeRequest(r)
	if !v.Refuses() {
		v = c.snapshot.authorize(r, &c.Admission)
	}
	if !v.Refuses() {
		v = c.admitEndpoint(r)
	}
	if policies := c.snapshot.Policies.ForRoute(""); !v.Refuses() && c.Route == nil && policies.WantsToken {
		if refusal := r.Authenticate(); refusal.Refuses() && policies.MayReadToken(r) {
			v = refusal
		}
	}
	if !v.Refuses() {
		v = c.admitBody(r)
	}
	if !v.Refuses() && c.Route != nil {
		v = c.Route.RequirePool(r)
		if fixed := c.Route.CertainRefusal(r); fixed != nil {
			v = verdict.Verdict{Reason: verdict.Forbidden, Status: fixed.Status, Detail: "the route's split rejects this request"}
		}
	}
	if !v.Refuses() {
		v = c.admitOmissions(r)
	}
	return v
}

// requireWholeRequest applies strict_checks. Any fact that a check omits may be the one that a route or a later block needs.
// A check that names policies and has no endpoint describes no request.
func (c *check) requireWholeRequest(r *request.Request) verdict.Verdict {
	q := c.question
	_, hasEndpoint := q.Metadata["endpoint"]
	if !c.snapshot.Conf.AuthSettings().StrictChecks || len(q.Policies) > 0 && !hasEndpoint {
		return verdict.Verdict{}
	}
	var missing []string
	require := func(field string, isValid bool) {
		if !isValid {
			missing = append(missing, field)
		}
	}
	require("`endpoint`", r.NormalPath != "")
	require("`method`", q.Metadata["method"] != "")
	require("`host`", r.Host() != "")
	require("`ip`", r.Client.IsValid())
	if missing == nil {
		return verdict.Verdict{}
	}
	return verdict.Bad("auth.strict_checks requires these fields in the check's metadata, but they are missing or invalid: " +
		strings.Join(missing, ", "))
}

// admitEndpoint applies the blocks of paths to the endpoint, if the metadata gives the dimension path another value.
func (c *check) admitEndpoint(r *request.Request) (v verdict.Verdict) {
	path := c.question.Metadata["path"]
	if path == "" || r.NormalPath == "" {
		return v
	}
	dimension := r.Rules.Index("path")
	own, _ := r.Dimension(dimension)
	r.SetDimension(dimension, r.NormalPath)
	v, c.Block = c.snapshot.AdmitCaller(r)
	r.SetDimension(dimension, own)
	return v
}

// admitOmissions refuses a check that might pass only because its endpoint is empty or missing, or because it has no method or host.
func (c *check) admitOmissions(r *request.Request) verdict.Verdict {
	s, q := c.snapshot, c.question
	if _, isSent := q.Metadata["endpoint"]; !isSent || !s.routeChoices.matter {
		return verdict.Verdict{}
	}
	if r.NormalPath == "" {
		return verdict.Bad("the check's `endpoint` is missing or invalid: set it to the request path")
	}
	methods := []string{r.Method()}
	if q.Metadata["method"] == "" && s.routeChoices.methods != nil {
		methods = s.routeChoices.methods
		if c.failsElsewhere(methods, []string{r.Host()}) {
			return verdict.Verdict{Reason: verdict.Blocked, Detail: "access to the endpoint depends on the method, but the check's metadata has no `method` field"}
		}
	}
	if r.Host() == "" && s.routeChoices.hosts != nil && c.failsElsewhere(methods, s.routeChoices.hosts) {
		return verdict.Verdict{Reason: verdict.Blocked, Detail: "access to the endpoint depends on the host, but the check's metadata has no valid `host` field"}
	}
	return verdict.Verdict{}
}

// failsElsewhere reports whether one of the methods and hosts leads to another guarded route that would refuse the caller.
// It also reports true if there are too many to try.
func (c *check) failsElsewhere(methods, hosts []string) bool {
	if len(methods)*len(hosts) > maxProbes {
		return true
	}
	s := c.snapshot
	judged := []*Route{c.Route}
	for _, host := range hosts {
		for _, method := range methods {
			var m Match
			v := s.match(c.requestWith(method, host), c.by, &m)
			if m.Internal != nil || v.Refuses() && v.HTTPStatus() == http.StatusForbidden {
				return true
			}
			if m.Route == nil || slices.Contains(judged, m.Route) || !m.guardsEndpoint() {
				continue
			}
			judged = append(judged, m.Route)
			if !c.wouldPass(c.requestWith(method, host), m.Route) {
				return true
			}
		}
	}
	return false
}

// guardsEndpoint reports whether a match has a guard that is meant for its path. A last route that rejects everything else has none.
func (m *Match) guardsEndpoint() bool {
	match := &m.Route.Conf.Match
	switch {
	case m.Route.isOtherSite():
		return false
	case !match.HasPath() && len(match.Hosts)+len(match.Methods) == 0 && m.Route.Conf.OnlyRefuses():
		return false
	}
	return m.Route.Conf.IsGuarded() || len(m.others()) > 0
}

// requestWith returns the check's request with another method and host.
func (c *check) requestWith(method, host string) *request.Request {
	q := *c.question
	q.Metadata = maps.Clone(q.Metadata)
	q.Metadata["method"] = method
	q.Metadata["host"] = host
	r, _ := q.Request(c.snapshot.Rules, mono.Now())
	return r
}

// wouldPass reports whether a request is sure to be admitted at its route. It counts no failure, so it neither calls
// a service nor tries a password.
func (c *check) wouldPass(r *request.Request, route *Route) bool {
	mayTryPassword := route.Conf.Auth.Accepts("basic") && r.Next("authorization", 0) >= 0
	if route.Conf.OnlyRefuses() || route.Conf.Auth.Accepts("forward") || mayTryPassword {
		return false
	}
	by := c.by
	by.Explains = true
	return !c.snapshot.Admit(r, by, new(Admission)).Refuses()
}

// turnedAway is the refusal of a route that answers with a redirect or an error. As at a listener, it follows the limits.
func turnedAway(c *config.Route) verdict.Verdict {
	if c.Redirect != nil {
		return verdict.Verdict{Reason: verdict.Forbidden, Status: c.Redirect.Status, Detail: "the route redirects all requests"}
	}
	return verdict.Verdict{Reason: verdict.Forbidden, Status: c.Respond.Status, Detail: "the route rejects all requests"}
}

// headersOnlyProve reports whether a check's header fields can be meant for nothing but its credential: every route has auth,
// and no dimension reads them.
func headersOnlyProve(c *config.Config) bool {
	isHeader := func(from string) bool {
		return strings.HasPrefix(from, "header:") || strings.HasPrefix(from, "cookie:") || strings.Contains(from, "request.headers")
	}
	readsHeaders := func(d config.Dimension) bool { return slices.ContainsFunc(d.Sources(), isHeader) }
	for i := range c.Routes {
		if c.Routes[i].Auth == nil {
			return false
		}
	}
	return len(c.Routes) > 0 && !slices.ContainsFunc(c.Dimensions, readsHeaders)
}

// admitBody refuses a check that is ambiguous to its limits, and reads its body.
func (c *check) admitBody(r *request.Request) verdict.Verdict {
	s, q := c.snapshot, c.question
	if r.NormalPath == "" { // Without an endpoint, no route was looked for.
		if all := r.Rules.Doubts(r); all != nil {
			c.keepDoubts(all)
		}
	}
	if v := s.resolveDoubts(r, &c.Match, q); v.Refuses() {
		return v
	}
	rules := s.unroutedBody
	if c.Route != nil {
		rules = c.Route.body
	} else if len(q.Policies) > 0 {
		rules = jsoncall.NewRules(s.bodyReaders.OfPolicies(q.Policies), jsoncall.Own{Dimensions: s.billedByBody()}, nil)
	}
	return s.admitText(r, q.Body, rules, &c.Admission, q)
}
