package gateway

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"weir/config"
	"weir/gateway/request"
	"weir/gateway/route"
	"weir/gateway/verdict"
)

// This file keeps /Admin/users, /admin/users/ and /admin;x/users from passing the guards and limits of /admin/users by way of
// another route. Many applications serve them all alike.

// compileSpellings finds the routes that are guarded or limited.
func (s *Snapshot) compileSpellings() {
	applications := s.Conf.Applications()
	limits, byRoute := limitsByRoute(s.Conf)
	for _, r := range s.Routes {
		r.applications = applicationsOf(r.Conf, applications)
		r.limits = limits[r.Conf.Name]
		r.isLimited = byRoute || r.limits != nil
	}
	s.spellings = s.Table.Spellings(func(n int) bool {
		r := s.Routes[n]
		if r.Conf.Match.ExactSpelling || r.Conf.Redirect != nil { // a redirect may be what mends the spelling
			return false
		}
		return r.Conf.IsGuarded() || r.isLimited
	})
}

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

// respell gives a request the first guarded or limited route that its endpoint could take it for. One that refuses comes first.
// The guards of the others still apply, or a spelling could lead to a weaker route. With byPool, routes to other pools don't count.
func (s *Snapshot) respell(m *Match, found []route.Lookalike, byPool bool) {
	own := m.Route
	if own != nil && own.turnsAway() { // nothing is served
		return
	}
	if own != nil && byPool {
		found = slices.DeleteFunc(found, func(l route.Lookalike) bool {
			return !s.Routes[l.Rule].Conf.OnlyRefuses() && !own.sharesEndpoints(s.Routes[l.Rule])
		})
	}
	if len(found) == 0 {
		return
	}
	first := max(0, slices.IndexFunc(found, func(l route.Lookalike) bool { return s.Routes[l.Rule].Conf.OnlyRefuses() }))
	m.Route, m.respelling = s.Routes[found[first].Rule], &respelling{path: found[first].Path, inexact: found[first].Inexact}
	if m.Route.Conf.OnlyRefuses() {
		return
	}
	if own != nil {
		m.addGuards(own)
	}
	for _, l := range found[1:] {
		m.addGuards(s.Routes[l.Rule])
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

// sharesEndpoints reports whether the requests of two routes may end at the same place. Where another proxy sends them is unknown.
func (r *Route) sharesEndpoints(other *Route) bool {
	if r.onlyDecides || other.onlyDecides || r.Targets == nil && other.Targets == nil {
		return true
	}
	reaches := func(application string) bool { return slices.Contains(r.applications, application) }
	return slices.ContainsFunc(other.applications, reaches)
}

// applicationsOf names the applications of a route's pools. See [config.Config.Applications].
func applicationsOf(r *config.Route, byPool map[string]string) (names []string) {
	pools := []string{r.Pool, r.Fallback.Pool}
	for _, part := range r.Split {
		pools = append(pools, part.Pool)
	}
	for _, pool := range pools {
		if pool != "" {
			names = append(names, cmp.Or(byPool[pool], pool))
		}
	}
	return names
}

// sameAuth reports whether two routes ask for the same proof.
func (r *Route) sameAuth(other *Route) bool { return reflect.DeepEqual(r.Conf.Auth, other.Conf.Auth) }
