package gateway

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"weir/gateway/request"
	"weir/internal/config"
	"weir/internal/match/route"
	"weir/internal/match/routing"
)

// This file describes the compiled routes and the gateway's requests to package routing.

// compileRouter sets s.router and s.Table. rules are those of all routes.
func (s *Snapshot) compileRouter(rules []route.Rule) (err error) {
	applications := s.Conf.Applications()
	servers := s.Conf.ServersByRoute()
	limits, isLimitedByRoute := limitsByRoute(s.Conf)
	routes := make([]routing.Route, len(s.Routes))
	for i, r := range s.Routes {
		if routes[i], err = s.describeRoute(r, rules[i]); err != nil {
			return fmt.Errorf("route %s: %w", r.Conf.Name, err)
		}
		r.limits = limits[r.Conf.Name]
		r.limitsReadPath = r.Conf.RawPath && limitsReadPath(s.Conf, r.Conf.Name)
		r.routing = &routes[i]
		r.routing.IsLimited = isLimitedByRoute || r.limits != nil
		r.routing.Applications = applicationsOf(r.Conf, applications)
		r.routing.Servers = servers[i]
	}
	proxies := func(name string) bool { return s.listeners[name] != nil && s.listeners[name].Decide == "" }
	if s.router, err = routing.Compile(routes, requestReader{}, proxies); err != nil {
		return err
	}
	s.Table = s.router.Table
	return s.compileNewPathGuards()
}

// describeRoute returns the facts about r that don't depend on other routes.
func (s *Snapshot) describeRoute(r *Route, rule route.Rule) (described routing.Route, err error) {
	c := r.Conf
	described = routing.Route{
		Name:          c.Name,
		Rule:          rule,
		When:          c.Match.When,
		ExactSpelling: c.Match.ExactSpelling,
		RawPath:       c.RawPath,
		IsGuarded:     c.IsGuarded(),
		OnlyRefuses:   c.OnlyRefuses(),
		Redirects:     c.Redirect != nil,
		TurnsAway:     r.turnsAway(),
		OnlyDecides:   r.onlyDecides,
		HasPool:       slices.ContainsFunc(r.Targets, func(t Target) bool { return t.Pool != nil }),
		NewMethod:     c.Rewrite.Method,
		EndpointRule:  c.EndpointRule,
	}
	if c.Rewrite.ChangesPath() {
		described.NewPath = r.Transform.NewPath
	}
	if c.Match.IsInternal() {
		described.Listeners = c.Match.Listeners
		anywhere := c.Match
		anywhere.Listeners = nil
		described.AtAnyListener, _, err = s.Rules.CompileMatch(&anywhere)
	}
	return described, err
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

// compileNewPathGuards gives each route with judge: new_path its guard.
func (s *Snapshot) compileNewPathGuards() (err error) {
	paths := sync.OnceValue(s.Conf.EndpointPaths)
	for i, r := range s.Routes {
		if r.Conf.Rewrite.Judge != "new_path" || !r.Conf.Rewrite.ChangesPath() {
			continue
		}
		if r.newPathGuard, err = s.router.NewPathGuard(i, paths().Neighbors(i)); err != nil {
			return fmt.Errorf("route %s: %w", r.Conf.Name, err)
		}
	}
	return nil
}

// requestReader implements [routing.Requests] for *request.Request.
type requestReader struct{}

func (requestReader) Origin(h route.Head) (listener, routeName string) {
	r := h.(*request.Request)
	return r.Listener, r.Route
}

func (requestReader) Match(h route.Head, set routing.PathSet, path, method string) routing.PathMatch {
	return routing.PathMatch(request.PathSet(set).Match(h.(*request.Request), path, method))
}
