package routing

import (
	"slices"

	"weir/internal/match/route"
)

// This file keeps the paths of a route that is tied to listeners from being served at other listeners by a broader route.

// internalPaths holds the paths of the tied routes, as clients send them and as endpoints get them.
type internalPaths struct {
	router  *Router
	proxies func(listener string) bool
	byName  map[string]int // The values are indexes of routes, as in tied.
	tied    []int          // There is one for each rule of a PathSet.

	sent, rewritten PathSet
}

// compileInternalPaths returns nil if no route is tied to listeners. rules are those of all routes.
func (t *Router) compileInternalPaths(rules []route.Rule, proxies func(string) bool) (_ *internalPaths, err error) {
	p := &internalPaths{router: t, proxies: proxies, byName: map[string]int{}}
	for i := range t.Routes {
		if r := &t.Routes[i]; len(r.Listeners) > 0 && !r.TurnsAway {
			p.tied = append(p.tied, i)
		}
	}
	if p.tied == nil {
		return nil, nil
	}
	sent := slices.Clone(rules)
	for _, i := range p.tied {
		sent[i] = t.Routes[i].AtAnyListener
		if path := sent[i].Path; path != "" && path != "/*" { // The endpoint serves the path for any host.
			sent[i].Hosts = nil
		}
	}
	rewritten := make([]route.Rule, len(sent))
	for i := range t.Routes {
		p.byName[t.Routes[i].Name] = i
		rule, isKnown := t.Routes[i].EndpointRule(sent[i])
		if !isKnown { // Its paths can't be told from others', so validate warns.
			rule.When = func(route.Head) bool { return false }
		}
		rewritten[i] = rule
	}
	if p.sent, err = p.compileSet(sent); err != nil {
		return nil, err
	}
	p.rewritten, err = p.compileSet(rewritten)
	return p, err
}

// compileSet returns a set whose rules match only the requests that must be refused.
func (p *internalPaths) compileSet(rules []route.Rule) (set PathSet, err error) {
	all, err := route.Compile(rules)
	if err != nil {
		return set, err
	}
	var closed []route.Rule
	for _, i := range p.tied {
		rule := rules[i]
		when := rule.When
		rule.Exempts = rule.Exempts || when == nil
		rule.When = func(h route.Head) bool { return p.closes(all, i, h) && (when == nil || when(h)) }
		closed = append(closed, rule)
	}
	if set.Table, err = route.Compile(closed); err != nil {
		return set, err
	}
	set.Spellings = set.Table.Spellings(func(n int) bool { return !p.router.Routes[p.tied[n]].ExactSpelling })
	return set, nil
}

// closes reports whether the paths of the tied route i are closed to a request. A route that is no broader publishes them.
func (p *internalPaths) closes(all *route.Table, i int, h route.Head) bool {
	tied := &p.router.Routes[i]
	listener, name := p.router.requests.Origin(h)
	if slices.Contains(tied.Listeners, listener) {
		return false
	}
	j, hasRoute := p.byName[name]
	if !hasRoute {
		return true
	}
	taken := &p.router.Routes[j]
	hasCondition := tied.When == "" || tied.When == taken.When
	hasHosts := len(taken.Rule.Hosts) > 0 || !p.router.Table.NamesHost(i, h.Host())
	if taken.TurnsAway || hasCondition && hasHosts && all.Covers(i, j) {
		return false
	}
	if !p.proxies(listener) { // Another proxy may send both to the same place.
		return true
	}
	return intersect(tied.Servers, taken.Servers)
}

// HasInternalPaths reports whether some route is tied to listeners.
func (t *Router) HasInternalPaths() bool { return t.internal != nil }

// InternalOwner returns the index of the tied route that keeps a request from its own route, or -1. path is the normalized one.
func (t *Router) InternalOwner(h route.Head, path string) int {
	p := t.internal
	if p == nil {
		return -1
	}
	owner := p.ownerOf(t.requests.Match(h, p.sent, path, ""))
	_, name := t.requests.Origin(h)
	i, hasRoute := p.byName[name]
	if owner >= 0 || !hasRoute {
		return owner
	}
	taken := &t.Routes[i]
	if taken.NewPath != nil {
		rewritten := taken.NewPath(path)
		if normalized, err := route.Normalize(nil, rewritten); err == nil {
			rewritten = normalized
		}
		path = string(rewritten)
	}
	return p.ownerOf(t.requests.Match(h, p.rewritten, path, taken.NewMethod))
}

// ownerOf returns the index of the tied route that matched in any spelling, or -1.
func (p *internalPaths) ownerOf(m PathMatch) int {
	if m.Rule >= 0 {
		return p.tied[m.Rule]
	}
	if m.Lookalikes != nil {
		return p.tied[m.Lookalikes[0].Rule]
	}
	return -1
}
