package gateway

import (
	"fmt"
	"slices"
	"strings"

	"weir/gateway/request"
	"weir/gateway/route"
	"weir/gateway/verdict"
	"weir/internal/blocklist"
	"weir/internal/iprange"
)

// This file refuses requests by allow and deny ranges, and by blocks. A caller learns neither which block it is, nor its note or end.

var (
	deniedAtListener = verdict.Verdict{Reason: verdict.Blocked, Detail: "this address may not use this listener", Close: true}
	deniedAtRoute    = verdict.Verdict{Reason: verdict.Blocked, Detail: "this address may not use this route"}
	notProxied       = verdict.Verdict{Reason: verdict.NoRoute, Detail: "the route has no pool, so only listeners that decide can use it"}
	blocked          = verdict.Verdict{Reason: verdict.Blocked, Detail: "the operator has blocked this request"}
)

func (s *Snapshot) compileListenerRanges() error {
	for i := range s.Conf.Listeners {
		l := &s.Conf.Listeners[i]
		filter, err := iprange.NewFilter(l.Allow, l.Deny)
		if err != nil {
			return fmt.Errorf("listener %s: %w", l.Name, err)
		}
		if filter == nil {
			continue
		}
		if s.listenerRanges == nil {
			s.listenerRanges = map[string]*iprange.Filter{}
		}
		s.listenerRanges[l.Name] = filter
	}
	return nil
}

// AdmitAtListener applies a listener's allow and deny ranges to the client's address.
func (s *Snapshot) AdmitAtListener(r *request.Request, listener string) verdict.Verdict {
	if !s.listenerRanges[listener].Admits(r.Client) {
		return deniedAtListener
	}
	return verdict.Verdict{}
}

// AdmitAddress applies the route's ranges and the blocks of addresses. route may be nil. The block is nil unless one refuses.
func (s *Snapshot) AdmitAddress(r *request.Request, route *Route) (verdict.Verdict, *blocklist.Block) {
	if route != nil && !route.ranges.Admits(r.Client) {
		return deniedAtRoute, nil
	}
	return verdictOf(s.Blocks.OfAddress(r))
}

// AdmitCaller applies the blocks of all other dimensions. It follows the proof, which some of them come from.
func (s *Snapshot) AdmitCaller(r *request.Request) (verdict.Verdict, *blocklist.Block) {
	return verdictOf(s.Blocks.OfValues(r))
}

func verdictOf(b *blocklist.Block) (verdict.Verdict, *blocklist.Block) {
	if b == nil {
		return verdict.Verdict{}, nil
	}
	return blocked, b
}

// What follows keeps the paths of a route with match.listeners from being served at other listeners by a broader route.

var unrouted = verdict.Verdict{Reason: verdict.NoRoute, Detail: "no route matches this host, path and method"}

// internalPaths holds the paths of such routes, as clients send them and as endpoints get them.
type internalPaths struct {
	routes   []*Route
	byName   map[string]int  // The values are indexes of routes, as in tied.
	tied     []int           // There is one for each rule of a pathSet.
	servers  [][]string      // They are by route.
	proxying map[string]bool // It holds the listeners that serve requests themselves.

	sent, rewritten pathSet
}

// pathSet matches requests in any spelling.
type pathSet struct {
	table     *route.Table
	spellings *route.Spellings
}

// compileInternalPaths sets s.internal if a route is tied to listeners. rules are those of all routes.
func (s *Snapshot) compileInternalPaths(rules []route.Rule) (err error) {
	p := &internalPaths{routes: s.Routes, byName: map[string]int{}, proxying: map[string]bool{}}
	for i, r := range s.Routes {
		if len(r.Conf.Match.Listeners) > 0 && !r.turnsAway() {
			p.tied = append(p.tied, i)
		}
	}
	if p.tied == nil {
		return nil
	}
	p.servers = s.Conf.ServersByRoute()
	for i := range s.Conf.Listeners {
		p.proxying[s.Conf.Listeners[i].Name] = s.Conf.Listeners[i].Decide == ""
	}
	sent := slices.Clone(rules)
	for _, i := range p.tied {
		anywhere := s.Routes[i].Conf.Match
		anywhere.Listeners = nil
		if anywhere.Path != "" && anywhere.Path != "/*" { // The endpoint serves the path for any host.
			anywhere.Hosts = nil
		}
		if sent[i], _, err = s.Rules.CompileMatch(&anywhere); err != nil {
			return err
		}
	}
	rewritten := slices.Clone(sent)
	paths := s.Conf.EndpointPaths()
	for i, r := range s.Routes {
		p.byName[r.Conf.Name] = i
		rewritten[i].Path = paths.Pattern(i)
		if rewritten[i].Path == "/*" && r.Conf.Rewrite.ChangesPath() { // Its paths can't be told from others', so validate warns.
			rewritten[i].When = func(route.Head) bool { return false }
		}
		if method := r.Conf.Rewrite.Method; method != "" && rewritten[i].Methods != nil {
			rewritten[i].Methods = []string{method}
		}
	}
	if p.sent, err = p.compileSet(sent); err != nil {
		return err
	}
	p.rewritten, err = p.compileSet(rewritten)
	s.internal = p
	return err
}

// compileSet returns a set whose rules match only the requests that must be refused.
func (p *internalPaths) compileSet(rules []route.Rule) (set pathSet, err error) {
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
	if set.table, err = route.Compile(closed); err != nil {
		return set, err
	}
	set.spellings = set.table.Spellings(func(n int) bool { return !p.routes[p.tied[n]].Conf.Match.ExactSpelling })
	return set, nil
}

// closes reports whether a tied route's paths are closed to r. A route that is no broader than the tied one publishes them.
func (p *internalPaths) closes(all *route.Table, tied int, r *request.Request) bool {
	match := &p.routes[tied].Conf.Match
	if slices.Contains(match.Listeners, r.Listener) {
		return false
	}
	taken, hasRoute := p.byName[r.Route]
	if !hasRoute {
		return true
	}
	hasCondition := match.When == "" || match.When == p.routes[taken].Conf.Match.When
	hasHosts := len(p.routes[taken].Conf.Match.Hosts) > 0 || !namesHost(match.Hosts, r.Host())
	if p.routes[taken].turnsAway() || hasCondition && hasHosts && all.Covers(tied, taken) {
		return false
	}
	if p.servers[tied] == nil || p.servers[taken] == nil { // Another proxy may send both to the same place.
		return !p.proxying[r.Listener]
	}
	return slices.ContainsFunc(p.servers[tied], func(server string) bool { return slices.Contains(p.servers[taken], server) })
}

// namesHost reports whether one of a route's host patterns matches a host.
func namesHost(patterns []string, host string) bool {
	host = strings.TrimSuffix(host, ".")
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		rest, isWildcard := strings.CutPrefix(strings.ToLower(strings.TrimSuffix(pattern, ".")), "*")
		return host == rest || isWildcard && strings.HasSuffix(host, rest)
	})
}

// owner returns the tied route that keeps a request from the route it has matched, or nil. taken may be nil.
func (p *internalPaths) owner(r *request.Request, taken *Route) *Route {
	normal, path := r.NormalPath, r.Path()
	n := p.sent.find(r, "")
	if n < 0 && taken != nil {
		if taken.Conf.Rewrite.ChangesPath() {
			rewritten := taken.Transform.NewPath(normal)
			if normalized, err := route.Normalize(nil, rewritten); err == nil {
				rewritten = normalized
			}
			r.NormalPath = string(rewritten)
		}
		n = p.rewritten.find(r, taken.Conf.Rewrite.Method)
	}
	r.NormalPath = normal
	r.SetPath(path)
	if n < 0 {
		return nil
	}
	return p.routes[p.tied[n]]
}

// find returns a rule that matches r, or -1. A method that is not empty replaces the request's.
func (s pathSet) find(r *request.Request, method string) int {
	if n, _ := r.Match(s.table, method); n >= 0 {
		return n
	}
	if found := r.Lookalikes(s.spellings, -1, method); found != nil {
		return found[0].Rule
	}
	return -1
}
