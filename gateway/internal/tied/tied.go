// Package tied keeps the paths of a route with match.listeners from being served at other listeners by a broader route.
package tied

import (
	"slices"

	"weir/config"
	"weir/gateway/request"
	"weir/gateway/route"
)

// Route describes one route of the configuration, tied or not.
type Route struct {
	Conf      *config.Route
	TurnsAway bool                       // It answers every request with a redirect or an error.
	NewPath   func(normal string) []byte // It is nil unless the route rewrites paths.
}

// Paths holds the paths of the tied routes, as clients send them and as endpoints get them. It is immutable.
type Paths struct {
	routes   []Route
	table    *route.Table    // It has the rules of all routes, with their hosts.
	byName   map[string]int  // The values are indexes of routes, as in tied.
	tied     []int           // There is one for each rule of a request.PathSet.
	servers  [][]string      // They are by route.
	proxying map[string]bool // It holds the listeners that serve requests themselves.

	sent, rewritten request.PathSet
}

// Compile returns nil if no route is tied to listeners. routes, rules and table each have all routes of c, in order.
func Compile(c *config.Config, reader *request.Rules, routes []Route, rules []route.Rule, table *route.Table) (_ *Paths, err error) {
	p := &Paths{routes: routes, table: table, byName: map[string]int{}, proxying: map[string]bool{}}
	for i, r := range routes {
		if len(r.Conf.Match.Listeners) > 0 && !r.TurnsAway {
			p.tied = append(p.tied, i)
		}
	}
	if p.tied == nil {
		return nil, nil
	}
	p.servers = c.ServersByRoute()
	for i := range c.Listeners {
		p.proxying[c.Listeners[i].Name] = c.Listeners[i].Decide == ""
	}
	sent := slices.Clone(rules)
	for _, i := range p.tied {
		anywhere := routes[i].Conf.Match
		anywhere.Listeners = nil
		if anywhere.Path != "" && anywhere.Path != "/*" { // The endpoint serves the path for any host.
			anywhere.Hosts = nil
		}
		if sent[i], _, err = reader.CompileMatch(&anywhere); err != nil {
			return nil, err
		}
	}
	rewritten := make([]route.Rule, len(sent))
	for i, r := range routes {
		p.byName[r.Conf.Name] = i
		rule, isKnown := r.Conf.EndpointRule(sent[i])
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
func (p *Paths) compileSet(rules []route.Rule) (set request.PathSet, err error) {
	all, err := route.Compile(rules)
	if err != nil {
		return set, err
	}
	var closed []route.Rule
	for _, i := range p.tied {
		rule := rules[i]
		when := rule.When
		rule.Exempts = rule.Exempts || when == nil
		rule.When = func(h route.Head) bool { return p.closes(all, i, h.(*request.Request)) && (when == nil || when(h)) }
		closed = append(closed, rule)
	}
	if set.Table, err = route.Compile(closed); err != nil {
		return set, err
	}
	set.Spellings = set.Table.Spellings(func(n int) bool { return !p.routes[p.tied[n]].Conf.Match.ExactSpelling })
	return set, nil
}

// closes reports whether a tied route's paths are closed to r. A route that is no broader than the tied one publishes them.
func (p *Paths) closes(all *route.Table, tied int, r *request.Request) bool {
	match := &p.routes[tied].Conf.Match
	if slices.Contains(match.Listeners, r.Listener) {
		return false
	}
	taken, hasRoute := p.byName[r.Route]
	if !hasRoute {
		return true
	}
	hasCondition := match.When == "" || match.When == p.routes[taken].Conf.Match.When
	hasHosts := len(p.routes[taken].Conf.Match.Hosts) > 0 || !p.table.NamesHost(tied, r.Host())
	if p.routes[taken].TurnsAway || hasCondition && hasHosts && all.Covers(tied, taken) {
		return false
	}
	if !p.proxying[r.Listener] { // Another proxy may send both to the same place.
		return true
	}
	return slices.ContainsFunc(p.servers[tied], func(server string) bool { return slices.Contains(p.servers[taken], server) })
}

// Owner returns the index of the tied route that keeps a request from the route in r.Route, or -1.
func (p *Paths) Owner(r *request.Request) int {
	owner := p.ownerOf(p.sent.Match(r, r.NormalPath, ""))
	i, hasRoute := p.byName[r.Route]
	if owner >= 0 || !hasRoute {
		return owner
	}
	taken := &p.routes[i]
	path := r.NormalPath
	if taken.NewPath != nil {
		rewritten := taken.NewPath(path)
		if normalized, err := route.Normalize(nil, rewritten); err == nil {
			rewritten = normalized
		}
		path = string(rewritten)
	}
	return p.ownerOf(p.rewritten.Match(r, path, taken.Conf.Rewrite.Method))
}

// ownerOf returns the index of the tied route that matched in any spelling, or -1.
func (p *Paths) ownerOf(m request.PathMatch) int {
	if m.Rule >= 0 {
		return p.tied[m.Rule]
	}
	if m.Lookalikes != nil {
		return p.tied[m.Lookalikes[0].Rule]
	}
	return -1
}
