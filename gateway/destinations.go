package gateway

import (
	"net/url"
	"slices"
	"strings"

	"weir/internal/match/route"
)

// This file tells fix_location which redirects lead to another application, such as a login service.

// compileDestinations builds s.destinations if a route needs it. rules are those of all routes.
func (g *Gateway) compileDestinations(s *Snapshot, rules []route.Rule) (err error) {
	isNeeded := false
	for _, r := range s.Routes {
		if !r.Conf.Rewrite.FixLocation {
			continue
		}
		isNeeded = true
		servers := r.routing.Servers
		// The active snapshot will route the client's next request. A stream must not keep this one in memory.
		leadsAway := func(listener, host, target string) bool {
			return g.Snapshot().leadsAway(servers, listener, host, target)
		}
		r.Transform.LeadsAway = leadsAway
		for _, t := range r.Targets {
			t.Transform.LeadsAway = leadsAway
		}
	}
	if !isNeeded {
		return nil
	}

	// The next request is unknown, so a route's own path outweighs its condition.
	rules = slices.Clone(rules)
	for i, r := range s.Routes {
		match := &r.Conf.Match
		onlyHasCondition := match.When != "" && (match.Path == "" || match.Path == "/*")
		rules[i].When = func(h route.Head) bool {
			isAtListener := len(match.Listeners) == 0 || slices.Contains(match.Listeners, h.(*destination).listener)
			return isAtListener && !onlyHasCondition
		}
	}
	s.destinations, err = route.Compile(rules)
	return err
}

// leadsAway reports whether a route with its own path sends a URL to none of these servers, but to others.
func (s *Snapshot) leadsAway(servers []string, listener, host, target string) bool {
	if s.destinations == nil {
		return false
	}
	target, _, _ = strings.Cut(target, "#")
	path, query, _ := strings.Cut(target, "?")
	normal, err := route.Normalize(nil, []byte("/"+strings.TrimPrefix(path, "/")))
	if err != nil {
		return false
	}
	to := &destination{listener: listener, host: host, path: string(normal)}
	to.query, _ = url.ParseQuery(query) // It skips malformed parameters.
	n := s.destinations.Match(to)
	if n < 0 {
		return false
	}
	other := s.Routes[n].routing
	isOwn := func(server string) bool { return slices.Contains(servers, server) }
	if !other.HasPool || slices.ContainsFunc(other.Servers, isOwn) {
		return false
	}
	to.path = unclaimedPath
	return !s.destinations.Matches(n, to)
}

// unclaimedPath is a path that only a catch-all matches, however its pattern is written.
const unclaimedPath = "/~-~"

// destination is the GET that follows a redirect. It implements [route.Head].
type destination struct {
	listener, host, path string
	query                url.Values
}

func (d *destination) Method() string               { return "GET" }
func (d *destination) Host() string                 { return d.host }
func (d *destination) Path() string                 { return d.path }
func (d *destination) Header(string) (string, bool) { return "", false }

func (d *destination) Query(name string) (string, bool) { return d.query.Get(name), d.query.Has(name) }
