package config

import (
	"cmp"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"weir/gateway/route"
)

// This file finds where the requests go that a protected or internal route no longer takes.

// vacancy stands for requests that a protected or internal route no longer takes.
type vacancy struct {
	at       int    // This is the route's index in the previous configuration.
	route    *Route // Its match has only those requests.
	requests string // It names them in a message.
	rule     int    // This is the index of the route's match in the table of fallThroughs.
}

// droppedHosts returns the requests for the hosts that the previous route i has lost, if there are any.
func (o *openings) droppedHosts(i int, was, now *Route) (vacancy, bool) {
	isInternal := was.Match.Listeners != nil // Its paths stay closed on all hosts.
	if isInternal || !o.was.closesItsPaths(was) || now.Match.Hosts == nil {
		return vacancy{}, false
	}
	if was.Match.Hosts == nil && was.OnlyRefuses() { // It has no servers by which findNewAliases could follow it.
		return vacancy{at: i, route: was, requests: "requests for other hosts that the route " + was.Name + " used to reject"}, true
	}
	isKept := func(host string) bool {
		return slices.ContainsFunc(now.Match.Hosts, func(kept string) bool { return strings.EqualFold(kept, host) })
	}
	hosts := slices.DeleteFunc(slices.Clone(was.Match.Hosts), isKept)
	if len(hosts) == 0 {
		return vacancy{}, false
	}
	part := *was
	part.Match.Hosts = hosts
	return vacancy{at: i, route: &part, requests: "requests for " + firstFew(hosts) + " that the route " + was.Name + " used to take"}, true
}

// tableWith returns a table of the current routes, followed by some previous matches. It is nil if the routes don't compile, which
// the gateway reports when it compiles them.
func (o *openings) tableWith(previous []*Match) *route.Table {
	var rules []route.Rule
	for j := range o.now.Routes {
		rules = append(rules, o.now.Routes[j].Match.rule())
	}
	for _, m := range previous {
		rules = append(rules, m.rule())
	}
	table, err := route.Compile(rules)
	if err != nil {
		return nil
	}
	return table
}

// fallThroughs is the state of findFallThroughs.
type fallThroughs struct {
	*openings
	table    *route.Table // See tableWith.
	overlap  func(a, b int) bool
	previous map[string]int
	decides  bool // Another proxy may choose the servers.
}

// findFallThroughs reports the vacancies whose requests another route now takes without their guards.
func (o *openings) findFallThroughs(vacancies []vacancy) {
	var matches []*Match // Each vacancy is followed by a part for each host, because different routes may take over on each.
	for i, v := range vacancies {
		vacancies[i].rule = len(o.now.Routes) + len(matches)
		matches = append(matches, &v.route.Match)
		matches = append(matches, v.route.Match.byHost()...)
	}
	table := o.tableWith(matches)
	if table == nil {
		return
	}
	decides := o.now.hasForwardAuth() || o.now.decides(DecideCheck)
	f := fallThroughs{openings: o, table: table, overlap: table.Overlap(), previous: routeIndexes(o.was), decides: decides}
	for _, v := range vacancies {
		for n := range v.route.Match.byHost() {
			if f.follow(v, v.rule+1+n) {
				break
			}
		}
	}
}

// follow reports the first route that exposes those requests of v that match a rule of the table, and says whether there is one.
func (f *fallThroughs) follow(v vacancy, rule int) (isExposed bool) {
	how := "without the original access controls"
	if !v.route.IsGuarded() {
		how = "on listeners that did not serve them before"
	}
	exposing, condition := f.exposingRoute(v, rule)
	if exposing != nil {
		f.addRoute(v.at, "%s can pass through the route %s %s", v.requests, exposing.Name, how+condition)
	}
	return exposing != nil
}

// exposingRoute returns the route for follow to report, or nil, and the condition under which requests reach it.
func (f *fallThroughs) exposingRoute(v vacancy, rule int) (exposing *Route, condition string) {
	was := v.route
	for j := range f.now.Routes {
		if !f.overlap(rule, j) || f.tookThemBefore(v, j) {
			continue
		}
		next := &f.now.Routes[j]
		isClosed := f.keepsClosed(next, was)
		isShielded := was.OnlyRefuses() && was.Match.HasPath() && f.now.routeTable() != nil && f.now.isGuardedBefore(j, &was.Match)
		if !isClosed && !isShielded && f.reachesApplication(v, j) {
			if !was.OnlyRefuses() || next.admitsAnyone() {
				return next, condition
			}
			exposing = cmp.Or(exposing, next) // A later route that admits anyone would be the worse leak.
		}
		takesAll := next.Match.When == "" && next.Match.Listeners == nil && f.table.Covers(j, rule)
		isSuccessor := reflect.DeepEqual(was.Match, next.Match)
		hasSpellings := was.IsGuarded() && was.Match.HasPath() && !was.Match.ExactSpelling
		takesOneSpelling := isSuccessor && hasSpellings && !isClosed // It leads elsewhere.
		if takesOneSpelling && exposing == nil {
			condition = " if their path is spelled differently"
		} else if takesAll && (isClosed || exposing != nil) || isSuccessor {
			break // No later route gets these requests.
		}
	}
	return exposing, condition
}

// tookThemBefore reports whether route j already had its share of the requests of v.
func (f *fallThroughs) tookThemBefore(v vacancy, j int) bool {
	was, next := v.route, &f.now.Routes[j]
	at, existed := f.previous[next.Name]
	if !existed {
		return false
	}
	former := &f.was.Routes[at].Match
	cameFirst := at < v.at && slices.Equal(former.Hosts, next.Match.Hosts)
	isException := was.Match.When == "" && f.table.Covers(v.rule, j) && reflect.DeepEqual(*former, next.Match)
	wasExempt := isException && (cameFirst || !was.IsGuarded())
	return wasExempt || cameFirst && !f.now.isMoreExposed(next, was)
}

// keepsClosed reports whether next keeps out every request that the previous route keeps out.
func (f *fallThroughs) keepsClosed(next, was *Route) bool {
	if next.OnlyRefuses() {
		return true
	}
	if was.OnlyRefuses() {
		endsMaintenance := was.Respond.Status >= http.StatusInternalServerError
		return endsMaintenance && next.isProtected()
	}
	untied := *was
	untied.Match.Listeners = nil
	return !f.now.isMoreExposed(next, was) && next.hasGuardsOf(&untied)
}

// hadProtected reports whether r protected its paths on one of the servers before it moved, as a service does that was split
// off a monolith.
func (f *fallThroughs) hadProtected(r *Route, servers []string) bool {
	return slices.ContainsFunc(f.was.source.retired, func(left retirement) bool {
		return (left.Route == r.Name || r.Match.HasPath() && left.Path == r.Match.Path) && slices.Contains(servers, left.Server)
	})
}

// reachesApplication reports whether route j may send the requests of v to the application behind the route of v.
func (f *fallThroughs) reachesApplication(v vacancy, j int) bool {
	oldServers, servers := f.was.ServersByRoute(), f.now.ServersByRoute()[j]
	if f.decides || intersect(oldServers[v.at], servers) || f.hadProtected(v.route, servers) {
		return true
	}
	if len(servers) == 0 {
		return false
	}
	// The application may have moved in the same edit, with a route that shared its servers or with a renamed one.
	if at, existed := f.previous[f.now.Routes[j].Name]; existed {
		return v.route.OnlyRefuses() || intersect(oldServers[v.at], oldServers[at])
	}
	if at, existed := f.predecessorOf(&f.now.Routes[j]); existed && intersect(oldServers[v.at], oldServers[at]) {
		return true
	}
	hasItsPath := v.route.Match.HasPath() && f.now.Routes[j].Match.hasPathOf(&v.route.Match)
	return v.route.OnlyRefuses() || hasItsPath || f.table.Covers(v.rule, j)
}
