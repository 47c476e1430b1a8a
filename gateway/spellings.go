package gateway

import (
	"reflect"
	"slices"
	"strings"

	"weir/config"
	"weir/gateway/internal/auth"
	"weir/gateway/request"
	"weir/gateway/route"
	"weir/gateway/verdict"
	"weir/internal/routing"
)

// This file keeps /Admin/users, /admin/users/ and /admin;x/users from passing the guards and limits of /admin/users by way of
// another route. Many applications serve them all alike. It does the same for /files/..%5Cadmin on a route with raw_path.

// HasOtherRoutes reports whether the endpoint might treat the request as belonging to another route. Such responses are not
// cached, because the other route's proof may name a caller that the cache's key lacks.
func (m *Match) HasOtherRoutes() bool { return m.respelling != nil || m.guards != nil }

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
		m.guards = new(append(m.others(), other))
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
	isEvaded := func(limit int) bool { return !slices.Contains(m.Route.limits, limit) }
	for _, n := range readings.Others {
		other := s.Routes[n]
		if other.Conf.OnlyRefuses() || s.Blocks.BlocksRoute(other.Conf.Name) || slices.ContainsFunc(other.limits, isEvaded) {
			return verdict.Verdict{Reason: verdict.Forbidden, Detail: "the endpoint could read this path as one that another route rejects or limits"}
		}
		if other.Conf.IsGuarded() {
			m.addGuards(other)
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

// sameAuth reports whether two routes ask for the same proof.
func (r *Route) sameAuth(other *Route) bool { return reflect.DeepEqual(r.Conf.Auth, other.Conf.Auth) }
