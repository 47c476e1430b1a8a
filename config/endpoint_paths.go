package config

import (
	"cmp"
	"reflect"
	"regexp/syntax"
	"slices"
	"strings"

	"weir/gateway/route"
	"weir/internal/iprange"
)

// This file works out which paths each route sends to its endpoints, and which of them a rewrite must not lead to.

// EndpointPaths compares the routes of a configuration by the paths that their endpoints get. It belongs to one goroutine.
type EndpointPaths struct {
	routes   []Route
	patterns []string // They are by route, as are servers.
	servers  [][]string
	byServer serverIndex // It is built on first use, as is refusing.
	refusing routeIndex
	limits   map[string][]string // See limitsByRoute.
	compared int                 // Neighbors has looked at this many pairs.
}

// Neighbor is a route that has a say in some paths of a rewriting route's endpoints.
type Neighbor struct {
	Route int
	Path  string // This is the pattern of those paths.
	Lacks string // It names what the rewriting route lacks of this one's guards and limits, and may be empty.

	AnyHost bool // The endpoints may serve those paths for any host, so the route's hosts don't limit its guards.
}

// EndpointPaths returns the comparison for c.
func (c *Config) EndpointPaths() *EndpointPaths {
	e := &EndpointPaths{routes: c.Routes, servers: c.ServersByRoute(), limits: c.limitsByRoute()}
	for i := range c.Routes {
		e.patterns = append(e.patterns, c.Routes[i].endpointPattern())
	}
	return e
}

func (e *EndpointPaths) buildIndexes() {
	e.byServer = serverIndex{}
	for i, pattern := range e.patterns {
		e.byServer.add(e.servers[i], enclosingPrefix(pattern), selector{}, i)
		if e.routes[i].OnlyRefuses() && pattern != "/*" { // A last route that refuses is meant to have exceptions.
			e.refusing.add(enclosingPrefix(pattern), selector{}, i)
		}
	}
}

// ServersByRoute returns texts for each route's pools and servers. Routes that share a text may reach the same application.
// The caller must not change the result.
func (c *Config) ServersByRoute() [][]string {
	c.source.serversOnce.Do(func() { c.source.servers = c.findServers() })
	return c.source.servers
}

// poolText returns the text for a pool among those of [Config.ServersByRoute].
func poolText(name string) string { return "pool " + name }

func (c *Config) findServers() [][]string {
	byName := c.poolIndexes()
	applications := c.Applications()
	byPool := make([][]string, len(c.Pools))
	for i := range c.Pools {
		name := c.Pools[i].Name
		byPool[i] = append([]string{poolText(cmp.Or(applications[name], name))}, c.Pools[i].servers()...)
	}
	all := make([][]string, len(c.Routes))
	for i := range c.Routes {
		for _, pool := range c.Routes[i].answeringPools(byName) {
			all[i] = slices.Concat(all[i], byPool[pool])
		}
	}
	return all
}

// Neighbors returns, in order, the routes whose paths a route's rewrite may lead to.
func (e *EndpointPaths) Neighbors(i int) (all []Neighbor) {
	if e.servers[i] == nil {
		return nil
	}
	if e.byServer == nil {
		e.buildIndexes()
	}
	r := &e.routes[i]
	prefix := enclosingPrefix(e.patterns[i]) // An encoded slash may turn one parameter into several segments.
	others := append(e.byServer.find(e.servers[i], prefix, selector{}), e.refusing.find(prefix, selector{})...)
	slices.Sort(others)
	e.compared += len(others)
	for _, j := range slices.Compact(others) {
		if j == i || !e.mayMeet(i, j) {
			continue
		}
		other := &e.routes[j]
		isWholeSite := e.patterns[j] == "/*" && r.Rewrite.Host == "" && !other.mountsAnApplication()
		all = append(all, Neighbor{Route: j, Path: e.patterns[j], Lacks: e.lacks(r, other), AnyHost: !isWholeSite})
	}
	return all
}

// NeighborRules returns the neighbors that decide whether judge: new_path refuses a request, and for each a rule that matches
// rewritten requests. routes and rules are those of the whole configuration.
func NeighborRules(neighbors []Neighbor, routes []Route, rules []route.Rule) (deciding []Neighbor, own []route.Rule) {
	for _, n := range neighbors {
		isClosed := n.Lacks != ""
		if !isClosed && routes[n.Route].Rewrite.ChangesPath() { // Its pattern may be too wide for an exception.
			continue
		}
		rule := rules[n.Route]
		rule.Path = n.Path
		if isClosed && n.AnyHost {
			rule.Hosts = nil
		}
		deciding, own = append(deciding, n), append(own, rule)
	}
	return deciding, own
}

// mountsAnApplication reports whether r serves an application below a prefix that it strips, and not a whole site.
func (r *Route) mountsAnApplication() bool {
	return r.stripsAPrefix() && r.Match.HasPath()
}

// mayMeet reports whether the route i may send a path that the route j has a say in.
func (e *EndpointPaths) mayMeet(i, j int) bool {
	r, other := &e.routes[i], &e.routes[j]
	if r.Match.Listeners != nil && other.Match.Listeners != nil && !intersect(r.Match.Listeners, other.Match.Listeners) {
		return false
	}
	if e.patterns[j] == "/*" { // A narrower path is a deliberate exception, and a regular expression's result is unknown.
		isSibling := other.Rewrite.ChangesPath() && lackedGuard(r, other) == "" // Two prefixes may have different limits.
		isOtherSite := other.Match.Hosts != nil && r.Rewrite.Host == "" && !intersect(other.Match.Hosts, r.Match.Hosts)
		if r.Match.Hosts == nil && (i < j || other.Rewrite.ChangesPath()) { // It takes requests for that site too.
			isOtherSite = false
		}
		if other.mountsAnApplication() {
			isOtherSite = false
		}
		return e.patterns[i] == "/*" && !other.hasOpaqueRegex() && !isSibling && !isOtherSite
	}
	if other.OnlyRefuses() {
		own := fixedStart(r.Match.Path)
		refusesOwnPath := own != "/" && strings.HasPrefix(fixedStart(other.Match.Path), own) && r.stripsAPrefix()
		sameHosts := other.Match.Hosts == nil || r.Match.Hosts == nil || intersect(other.Match.Hosts, r.Match.Hosts)
		if refusesOwnPath || !sameHosts {
			return false
		}
	}
	return mayInclude(e.patterns[i], e.patterns[j]) || mayInclude(e.patterns[j], e.patterns[i])
}

// lacks names the first guard or limit that another route has and r has not, or returns "".
func (e *EndpointPaths) lacks(r, other *Route) string {
	if guard := lackedGuard(r, other); guard != "" {
		return guard
	}
	if edits := &other.Request.JSON; !edits.Empty() && !reflect.DeepEqual(edits.Ops(), r.Request.JSON.Ops()) {
		return "JSON changes"
	}
	for _, limit := range e.limits[other.Name] {
		if !slices.Contains(e.limits[r.Name], limit) {
			return limit
		}
	}
	return ""
}

// isWithin reports whether each of some address ranges lies within one of the others.
func isWithin(ranges, others []string) bool {
	if slices.Equal(ranges, others) {
		return true
	}
	for _, text := range ranges {
		inner, _ := iprange.Parse(text) // Both lists are validated.
		contains := func(other string) bool {
			outer, _ := iprange.Parse(other)
			return outer.Bits() <= inner.Bits() && outer.Contains(inner.Addr())
		}
		if !slices.ContainsFunc(others, contains) {
			return false
		}
	}
	return true
}

// lackedGuard is lacks without the limits.
func lackedGuard(r, other *Route) string {
	switch {
	case other.OnlyRefuses():
		return "refusal"
	case !r.Auth.demandsAllOf(other.Auth):
		return "auth"
	case other.Allow != nil && (r.Allow == nil || !isWithin(*r.Allow, *other.Allow)):
		return "allow list"
	case other.Deny != nil && !reflect.DeepEqual(r.Deny, other.Deny):
		return "deny list"
	}
	return ""
}

// demandsAllOf reports whether a admits nobody whom other refuses. Both may be nil.
func (a *RouteAuth) demandsAllOf(other *RouteAuth) bool {
	if a == nil || other == nil {
		return other == nil
	}
	eased := *a
	eased.Key = other.Key
	eased.KeepCredentials = other.KeepCredentials
	if !slices.ContainsFunc(other.Scopes, func(scope string) bool { return !slices.Contains(a.Scopes, scope) }) {
		eased.Scopes = other.Scopes
	}
	if !slices.ContainsFunc(a.Require, func(proof string) bool { return !other.Accepts(proof) }) {
		eased.Require = other.Require
	}
	if other.Optional && !a.Optional {
		eased.Optional = true
		eased.AnonymousPlan = other.AnonymousPlan
	}
	if other.DefaultPlan == "" {
		eased.DefaultPlan = ""
	}
	if a.UnknownCustomer == "deny" {
		eased.UnknownCustomer = other.UnknownCustomer
	}
	return reflect.DeepEqual(&eased, other)
}

// limitsByRoute names the policies and prices that list each route, and the plans that exclude it.
func (c *Config) limitsByRoute() map[string][]string {
	limits := map[string][]string{}
	for i := range c.Policies {
		for _, name := range c.Policies[i].Routes {
			limits[name] = append(limits[name], "policy "+c.Policies[i].Name)
		}
	}
	for _, price := range c.AllPrices() {
		for _, name := range price.Routes {
			if !slices.Contains(limits[name], "price") { // Any price will do.
				limits[name] = append(limits[name], "price")
			}
		}
	}
	for _, plan := range c.Plans {
		for i := range c.Routes {
			if r := &c.Routes[i]; len(plan.Routes) > 0 && r.Auth != nil && !slices.Contains(plan.Routes, r.Name) {
				limits[r.Name] = append(limits[r.Name], planText+plan.Name)
			}
		}
	}
	return limits
}

// ChangesPath reports whether endpoints may get another path than the client sent.
func (w *Rewrite) ChangesPath() bool { return w.StripPrefix != "" || w.Prefix != "" || w.Regex != "" }

// endpointPattern returns a pattern that matches at least the paths which r's rewrite makes.
func (r *Route) endpointPattern() string {
	w := &r.Rewrite
	pattern := cmp.Or(r.Match.Path, "/*")
	strip, prefix := strings.TrimSuffix(w.StripPrefix, "/"), strings.TrimSuffix(w.Prefix, "/")
	switch swap, isSwap := r.prefixSwap(); {
	case !w.ChangesPath():
	case isSwap:
		pattern = cmp.Or(swap.to+pattern[len(swap.from):], "/")
	case w.Regex != "":
		pattern = w.patternOfResult()
	case strings.HasPrefix(pattern, "~^"+strip+"/"):
		pattern = "~^" + prefix + pattern[len("~^"+strip):]
	default:
		pattern = prefix + "/*"
	}
	if route.ParsePath(pattern) != nil {
		return "/*"
	}
	return pattern
}

// EndpointRule adapts r's rule to the requests that its endpoints get. isKnown is false if a rewrite may make any path.
func (r *Route) EndpointRule(rule route.Rule) (_ route.Rule, isKnown bool) {
	rule.Path = r.endpointPattern()
	if r.Rewrite.Method != "" && rule.Methods != nil {
		rule.Methods = []string{r.Rewrite.Method}
	}
	return rule, rule.Path != "/*" || !r.Rewrite.ChangesPath()
}

// patternOfResult returns a pattern for the paths that w's regular expression makes.
func (w *Rewrite) patternOfResult() string {
	fixed, _, hasGroups := strings.Cut("/"+strings.TrimPrefix(w.To, "/"), "$")
	switch {
	case !strings.HasPrefix(w.Regex, "^"), w.StripPrefix+w.Prefix != "":
		return "/*"
	case !hasGroups && strings.HasSuffix(w.Regex, "$"):
		return fixed
	}
	return fixed[:strings.LastIndex(fixed, "/")] + "/*"
}

// mayInclude reports whether a pattern may match paths that begin as those of another do.
func mayInclude(pattern, other string) bool {
	start, otherStart := fixedStart(pattern), fixedStart(other)
	return start == otherStart || strings.ContainsAny(pattern, "~*:{") && strings.HasPrefix(otherStart, start)
}

// encloses reports whether a pattern is certain to match all paths of another.
func encloses(pattern, other string) bool {
	if pattern == other || strings.HasPrefix(pattern, "~") {
		return pattern == other
	}
	own, isPrefix := segmentsOf(pattern)
	others, isOthersPrefix := segmentsOf(other)
	if isPrefix {
		others = others[:min(len(own), len(others))]
	}
	takes := func(a, b string) bool { return a == anySegment || a == b }
	return (isPrefix || !isOthersPrefix) && slices.EqualFunc(own, others, takes)
}

// fixedStart returns, in lower case, the text with which all paths of a pattern begin once they have a trailing slash.
func fixedStart(pattern string) string {
	if expression, isRegex := strings.CutPrefix(pattern, "~"); isRegex {
		re, err := syntax.Parse(expression, syntax.Perl)
		isAnchored := err == nil && re.Op == syntax.OpConcat && re.Sub[0].Op == syntax.OpBeginText
		if !isAnchored || re.Sub[1].Op != syntax.OpLiteral {
			return "/"
		}
		return strings.ToLower(string(re.Sub[1].Rune))
	}
	if i := strings.IndexAny(pattern, "*:{"); i >= 0 {
		return strings.ToLower(pattern[:i])
	}
	return strings.ToLower(strings.TrimSuffix(pattern, "/")) + "/"
}
