package gateway

import (
	"net/http"
	"reflect"
	"slices"
	"strings"

	"weir/gateway/auth"
	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/config"
	"weir/internal/match/route"
	"weir/internal/match/routing"
)

// This file keeps /Admin/users, /admin/users/ and /admin;x/users from passing the guards and limits of /admin/users by way of
// another route. Many applications serve them all alike. It does the same for /files/..%5Cadmin on a route with raw_path.

// HasOtherRoutes reports whether the endpoint might treat the request as belonging to another route. Such responses are not
// cached, because the other route's proof may name a caller that the cache's key lacks.
func (m *Match) HasOtherRoutes() bool {
	if m.guards == nil || m.respelling != nil {
		return m.respelling != nil
	}
	return slices.ContainsFunc(*m.guards, func(other *Route) bool {
		return other.Auth != nil || !slices.Contains(m.Route.guardsOf, other)
	})
}

// others returns the routes whose guards apply besides Route's.
func (m *Match) others() []*Route {
	if m.guards == nil {
		return nil
	}
	return *m.guards
}

// addGuards makes the guards of another route apply too.
func (m *Match) addGuards(other *Route) {
	if !slices.Contains(m.others(), other) {
		m.addBorrowedGuards(other)
		m.guards = new(append(m.others(), other))
	}
}

// addBorrowedGuards applies the routes in r's guards_of.
func (m *Match) addBorrowedGuards(r *Route) {
	for _, other := range r.guardsOf {
		m.addGuards(other)
	}
}

// respelling says that a request has another route than the one that its path matches as it is spelled.
type respelling struct {
	path    string // as the route spells it
	inexact bool   // its regular expression misses even that
}

// Respelled returns the path as the route spells it, if the request has the route only by that spelling.
func (m *Match) Respelled() (path string, ok bool) {
	if m.respelling == nil {
		return "", false
	}
	return m.respelling.path, true
}

// respell applies the routes that the router finds for another spelling of the path. See [routing.Router.Respell].
func (s *Snapshot) respell(m *Match, own int, found []route.Lookalike, byPool bool) {
	respelled, ok := s.router.Respell(own, found, byPool)
	if !ok {
		return
	}
	m.Route = s.Routes[respelled.Rule]
	m.respelling = &respelling{path: respelled.Path, inexact: respelled.Inexact}
	for _, other := range respelled.Others {
		m.addGuards(s.Routes[other])
	}
}

// apply makes limits go by the route's spelling. The endpoint gets the client's, unless the route rewrites paths: a rewrite that
// misses could leave the request outside its prefix.
func (p *respelling) apply(r *request.Request, c *config.Route) verdict.Verdict {
	r.SetPath(p.path)
	r.Respelled = p.path
	if c.Rewrite.StripPrefix == "" && c.Rewrite.Regex == "" {
		return verdict.Verdict{}
	}
	if p.inexact {
		return verdict.Verdict{Reason: verdict.NoRoute, Detail: "the path cannot be rewritten because its letter case differs from the route's path"}
	}
	if strings.Count(p.path, route.EncodedSlash) < strings.Count(r.NormalPath, route.EncodedSlash) { // It would name another resource.
		return verdict.Verdict{Reason: verdict.NoRoute, Detail: "the path cannot be rewritten because it has an encoded slash, " +
			"and is spelled differently from the route's path"}
	}
	if normal, err := route.Normalize(nil, []byte(p.path)); err != nil || string(normal) != p.path {
		return verdict.Bad("path contains a dot segment with parameters")
	}
	r.NormalPath, r.SentPath = p.path, p.path
	return verdict.Verdict{}
}

// judgeIrregularPath refuses a path that only routes with raw_path accept, unless m's route is one. It then applies the routes of
// the path's other readings. See [routing.Router.JudgeRaw].
func (s *Snapshot) judgeIrregularPath(r *request.Request, by auth.Entrance, m *Match) verdict.Verdict {
	p := r.Irregular
	if !m.isRaw && p.Fault != nil {
		*m = Match{}
		return verdict.Verdict{Reason: verdict.BadRequest, Detail: p.Fault.Error(), Close: true}
	}
	if !m.isRaw || m.Preflight && !by.Decides {
		return verdict.Verdict{}
	}
	readings, err := s.router.JudgeRaw(r, m.Route.routing, &p.RawPath, s.choosesPool(r, by))
	switch {
	case err == routing.ErrLeavesRoute:
		return verdict.Verdict{Reason: verdict.Forbidden, Detail: err.Error()}
	case err != nil:
		return verdict.Bad(err.Error())
	case m.Route.limitsReadPath && p.Climbs():
		return verdict.Verdict{Reason: verdict.Forbidden, Detail: "the path has a .. segment, so the limits that depend on the path cannot be applied"}
	}
	for _, n := range readings.Others {
		if v := s.guardReading(m, s.Routes[n]); v.Refuses() {
			return v
		}
	}

	// The reading that limits go by is both first and last, because an expression's dimension keeps its first value.
	paths := readings.Paths
	paths = append(paths, paths[0])
	for i := range paths {
		paths[i] = r.Rules.Fold(paths[i])
	}
	m.paths = &paths
	r.SetPath(paths[0])
	return verdict.Verdict{}
}

// guardReading applies the route of another reading of the path. It refuses a request that would evade that route's limits.
func (s *Snapshot) guardReading(m *Match, other *Route) verdict.Verdict {
	isEvaded := func(limit int) bool { return !slices.Contains(m.Route.limits, limit) }
	if other.Conf.OnlyRefuses() || s.Blocks.BlocksRoute(other.Conf.Name) || slices.ContainsFunc(other.limits, isEvaded) {
		return verdict.Verdict{Reason: verdict.Forbidden, Detail: "the endpoint could read this path as one that another route rejects or limits"}
	}
	if other.Conf.IsGuarded() {
		m.addGuards(other)
	}
	return verdict.Verdict{}
}

// guardEncodedSlash applies the routes of both readings of a path with %2F. Generated routes all accept such paths, so nobody has
// checked how their endpoints read them.
func (s *Snapshot) guardEncodedSlash(r *request.Request, m *Match) verdict.Verdict {
	defer r.SetPath(r.Path())
	kept := r.Rules.Fold(r.NormalPath)
	for _, reading := range []string{kept, route.DecodeSlashes(kept)} {
		r.SetPath(reading)
		n := s.Table.Match(r)
		if n >= 0 && s.Routes[n] == m.Route {
			continue
		}
		// The rewrite would miss, and leave the request outside its prefix.
		if reading == kept && m.Route.Conf.Rewrite.Regex != "" {
			return verdict.Bad("the path cannot be rewritten, because the part that the route matches has an encoded slash (%2F)")
		}
		if n < 0 {
			continue
		}
		// A rule with a broken Policy answers 500, and no longer shows its endpoints.
		other := s.Routes[n]
		isBroken := other.Conf.OnlyRefuses() && other.Conf.Respond.Status >= http.StatusInternalServerError
		if isBroken || m.Route.routing.SharesEndpoints(other.routing) {
			if v := s.guardReading(m, other); v.Refuses() {
				return v
			}
		}
	}
	return verdict.Verdict{}
}

// sameAuth reports whether two routes ask for the same proof.
func (r *Route) sameAuth(other *Route) bool { return reflect.DeepEqual(r.Conf.Auth, other.Conf.Auth) }
