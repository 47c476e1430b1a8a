package gateway

import (
	"net/http"
	"slices"

	"weir/gateway/auth"
	"weir/gateway/doubts"
	"weir/gateway/request"
	"weir/gateway/request/blocklist"
	"weir/gateway/verdict"
)

// Match is where a request goes.
type Match struct {
	Route     *Route // nil: none matches
	Preflight bool   // a CORS preflight, which needs no proof. The gateway answers it, unless it only decides
	LastHop   bool   // Max-Forwards has run out, so the gateway answers

	// Internal is the route that the path belongs to, if only other listeners serve that. Route is nil then.
	Internal *Route

	respelling *respelling // nil: Route matches the path as it is spelled
	guards     *[]*Route   // See others. The pointer keeps Match comparable.
	paths      *[]string   // Blocks apply to all of these paths, and limits go by the last. It is nil if there is only one.

	isRaw       bool // Route passes an irregular path on untouched.
	refusesPath bool // The irregular path is refused.

	doubts *[]request.Doubt // nil: all servers read the request alike
}

// Match finds the route of a request. A refusal has a route too if one matches, for its fields and metrics.
func (s *Snapshot) Match(r *request.Request) (m Match, v verdict.Verdict) {
	v = s.match(r, auth.Entrance{Explains: true}, &m)
	return m, v
}

func (s *Snapshot) match(r *request.Request, by auth.Entrance, m *Match) verdict.Verdict {
	var overrides []string
	if s.routeChoices.methods != nil {
		overrides = r.OverridingMethods(s.routeChoices.methods)
	}
	if len(overrides) == 0 {
		return s.matchMethod(r, by, m)
	}
	overridden := r.WithMethod(overrides[0]) // The copy is made first, because matching changes the request.
	v := s.matchMethod(r, by, m)
	switch {
	case v.Refuses() || m.Preflight || m.Route.turnsAway():
		return v
	case len(overrides) > 1:
		return request.AmbiguousOverride
	}
	return s.guardOverride(overridden, by, m)
}

// matchMethod finds the route for the request's own method.
func (s *Snapshot) matchMethod(r *request.Request, by auth.Entrance, m *Match) (v verdict.Verdict) {
	// A preflight goes by the route of the request that it announces, so a route that matches on methods needs no twin for OPTIONS.
	slashed := false
	if r.Method() == http.MethodOptions && !by.NoPreflights && r.Next("origin", 0) >= 0 {
		if announced, _ := r.Header("access-control-request-method"); announced != "" {
			slashed = s.findRoute(r, by, announced, m)
			m.Preflight = m.Route != nil && m.Route.Transform.CORS != nil && (!by.Decides || !m.Route.turnsAway())
		}
	}
	if !m.Preflight {
		slashed = s.findRoute(r, by, "", m)
	}
	if r.Irregular != nil { // This comes before the route is set, because dimensions are remembered from then on.
		v = s.judgeIrregularPath(r, by, m)
	}
	isForwarded := m.Route != nil && m.Route.Targets != nil && !m.Preflight
	if slashed && isForwarded && s.Conf.HasGeneratedRoutes {
		v = s.guardEncodedSlash(r, m)
	}
	m.refusesPath = v.Refuses()
	if m.Route != nil {
		m.addBorrowedGuards(m.Route)
		r.Route = m.Route.Conf.Name
	}
	if m.refusesPath {
		return v
	}
	if m.Preflight {
		v = m.Route.Transform.CORS.JudgePreflight(r)
	} else if all := r.Rules.Doubts(r); all != nil {
		v = m.keepDoubts(all)
	}
	if m.respelling != nil && !v.Refuses() {
		v = m.respelling.apply(r, m.Route.Conf)
	}
	if s.router.HasInternalPaths() {
		if owner := s.internalOwner(r, m); owner >= 0 {
			*m = Match{Internal: s.Routes[owner]}
			r.Route = ""
		}
	}
	switch {
	case v.Refuses():
	case slashed && (m.Route == nil || !m.Route.Conf.EncodedSlash):
		v = verdict.Verdict{Reason: verdict.BadRequest, Detail: "path contains an encoded slash (%2F), " +
			"which is allowed only on routes with encoded_slash enabled", Close: true}
	case m.Route == nil:
		v = unrouted
	case m.Route.onlyDecides && !by.Decides && (!by.Explains || by.AtProxyListener):
		v = notProxied
	case m.Preflight, m.Route.Targets == nil: // nothing is forwarded, so hops don't matter
	case m.Route.Transform.Climbs(r.NormalPath):
		v = verdict.Bad("the route's rewrite would create a .. segment in this path")
	case r.Hops == request.MaxHops:
		v = verdict.Verdict{Reason: verdict.Loop, Detail: "the request has passed through weir 9 times: " +
			"one of this route's endpoints points back to the gateway"}
	default:
		left, counts := r.MaxForwards()
		m.LastHop = counts && left == 0
		if r.UpgradeIfListed && m.Route.Conf.ListsUpgrade(r.UpgradeProtocol()) {
			r.Upgrade = true
		}
		if m.Route.newPathGuard != nil {
			v = m.judgeNewPath(r)
		}
		if m.Route.apis != nil && !v.Refuses() {
			v = m.findModelCall(r)
		}
	}
	return v
}

// internalOwner returns the index of a route that owns some reading of the path, and that only other listeners serve, or -1.
func (s *Snapshot) internalOwner(r *request.Request, m *Match) int {
	if m.paths == nil {
		return s.router.InternalOwner(r, r.NormalPath)
	}
	for _, path := range *m.paths {
		if owner := s.router.InternalOwner(r, path); owner >= 0 {
			return owner
		}
	}
	return -1
}

// keepDoubts keeps a request's ambiguous parts for resolveDoubts. It refuses at once if the choice of a route depends on one.
func (m *Match) keepDoubts(all []request.Doubt) verdict.Verdict {
	m.doubts = new(all)
	return doubts.RefuseRouting(all)
}

// judgeNewPath refuses a request whose rewritten path another route protects or limits.
func (m *Match) judgeNewPath(r *request.Request) verdict.Verdict {
	newPath, closedBy, err := m.Route.newPathGuard.Judge(r, r.NormalPath)
	if err != nil {
		return verdict.Bad("the route's rewrite produces an invalid path for this request")
	}
	m.paths = &[]string{r.Path(), newPath}
	if closedBy != nil {
		return verdict.Verdict{Reason: verdict.Forbidden, Detail: "this path is rewritten to a path that another route protects or limits"}
	}
	return verdict.Verdict{}
}

// guardOverride adds the guards of r's route to m. r is a copy of m's request that uses the overriding method.
// Rails and others treat a POST with X-HTTP-Method-Override: DELETE as a DELETE. Other applications ignore the override, so the
// request keeps its own route too.
func (s *Snapshot) guardOverride(r *request.Request, by auth.Entrance, m *Match) verdict.Verdict {
	var overridden Match
	by.NoPreflights = true
	v := s.matchMethod(r, by, &overridden)
	if overridden.Internal != nil || v.Refuses() && v.HTTPStatus() == http.StatusForbidden {
		return overrideRejected
	}
	if m.isRaw && (v.Refuses() || !overridden.isRaw) { // The readings of the path have not been judged for that method.
		return overrideRejected
	}
	if overridden.Route == nil && m.Route.Conf.Match.ExactSpelling {
		return verdict.Verdict{}
	}
	if overridden.Route == nil {
		return overrideRejected
	}
	isEvaded := func(limit int) bool { return !slices.Contains(m.Route.limits, limit) }
	for _, other := range append(overridden.others(), overridden.Route) {
		switch {
		case other == m.Route || other.Conf.Match.ExactSpelling:
		case other.Conf.OnlyRefuses() || s.Blocks.BlocksRoute(other.Conf.Name):
			return overrideRejected
		case s.choosesPool(r, by) && !m.Route.routing.SharesEndpoints(other.routing):
		case slices.ContainsFunc(other.limits, isEvaded):
			return overrideUnlimited
		case other.Conf.IsGuarded():
			m.addGuards(other)
		}
	}
	return verdict.Verdict{}
}

var (
	overrideRejected = verdict.Verdict{
		Reason: verdict.Forbidden,
		Detail: "the request overrides its method with one that is not allowed for this path",
	}
	overrideUnlimited = verdict.Verdict{
		Reason: verdict.Forbidden,
		Detail: "the request overrides its method with one that has its own limits: send that method instead of an override",
	}
)

// findRoute sets m's route, and reports whether the path has an encoded slash. For announced, see [request.Request.Match].
func (s *Snapshot) findRoute(r *request.Request, by auth.Entrance, announced string, m *Match) (slashed bool) {
	p := r.Irregular
	if p == nil {
		return s.findRouteOfPath(r, by, announced, m)
	}

	// A route with raw_path takes the path literally. For any other route, it is normalized as usual.
	r.NormalPath, r.SentPath = p.Literal, p.Sent
	s.findRouteOfPath(r, by, announced, m)
	m.isRaw = m.Route != nil && m.Route.Conf.RawPath
	if m.isRaw || p.Fault != nil {
		return false
	}
	r.NormalPath, r.SentPath = p.Normal, p.Resolved
	return s.findRouteOfPath(r, by, announced, m)
}

// findRouteOfPath is findRoute for the request's NormalPath.
func (s *Snapshot) findRouteOfPath(r *request.Request, by auth.Entrance, announced string, m *Match) (slashed bool) {
	*m = Match{}
	n, slashed := r.Match(s.Table, announced)
	if n < 0 {
		return slashed
	}
	m.Route = s.Routes[n]
	if found := r.Lookalikes(s.router.Spellings, n, announced); found != nil {
		s.respell(m, n, found, s.choosesPool(r, by))
	}
	return slashed
}

// choosesPool reports whether the route's pool says where a request ends up. It doesn't if weir only decides for another proxy.
func (s *Snapshot) choosesPool(r *request.Request, by auth.Entrance) bool {
	if l := s.listeners[r.Listener]; l != nil {
		return l.Decide == ""
	}
	return !by.Decides
}

// admitPaths is AdmitCaller for each path that is judged. It leaves the request with the one that limits go by.
func (s *Snapshot) admitPaths(r *request.Request, m *Match) (v verdict.Verdict, block *blocklist.Block) {
	if m.paths == nil {
		return s.AdmitCaller(r)
	}
	for _, path := range *m.paths {
		r.SetPath(path)
		for i := range r.Rules.Dimensions {
			if r.Rules.Dimensions[i].IsPath() {
				r.SetDimension(i, path)
			}
		}
		if v, block = s.AdmitCaller(r); v.Refuses() {
			break
		}
	}
	return v, block
}
