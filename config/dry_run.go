package config

import (
	"cmp"
	"slices"
	"strings"
	"sync"

	"weir/gateway/route"
)

// dryRun routes probes as a gateway would, including the rules for spellings, internal paths and judge: new_path.
// The gateway's TestReloadReportsEveryExposure compares the two on random routes. The routes must compile.
type dryRun struct {
	*Config
	paths     *probePaths
	rules     []route.Rule
	table     *route.Table
	spellings *route.Spellings

	// These match the requests that internal routes keep from others, by the client's path and by the rewritten one.
	internalSent, internalRewritten closedPaths

	endpointPaths func() *EndpointPaths
	judged        map[int]closedPaths // The keys are routes with judge: new_path.
}

// delivery says how a probe reaches the endpoints.
type delivery struct {
	route   int
	path    string   // The endpoints get this path for the probe's plain one.
	applied []*Route // These routes' access controls and limits apply.
}

// closedPaths has rules for requests that are refused, and exceptions to them.
type closedPaths struct {
	table     *route.Table
	spellings *route.Spellings
	isClosed  []bool // It is false for an exception.
}

// newClosedPaths takes the route and the flag for each rule, which must compile.
func newClosedPaths(rules []route.Rule, routes []*Route, isClosed []bool) closedPaths {
	table, _ := route.Compile(rules)
	spellings := table.Spellings(func(n int) bool { return isClosed[n] && !routes[n].Match.ExactSpelling })
	return closedPaths{table: table, spellings: spellings, isClosed: isClosed}
}

func (c closedPaths) refuses(q *probe) bool {
	n := c.table.Match(q)
	return n >= 0 && c.isClosed[n] || c.spellings.Find(q, n) != nil
}

func (c *Config) newDryRun(paths *probePaths, limits map[string][]string) *dryRun {
	d := &dryRun{Config: c, paths: paths, endpointPaths: sync.OnceValue(c.EndpointPaths), judged: map[int]closedPaths{}}
	for i := range c.Routes {
		d.rules = append(d.rules, c.ruleForProbes(&c.Routes[i]))
	}
	d.table, _ = route.Compile(d.rules)
	d.spellings = d.table.Spellings(func(i int) bool {
		r := &c.Routes[i]
		return (r.IsGuarded() || limits[r.Name] != nil) && !r.Match.ExactSpelling && r.Redirect == nil
	})
	d.internalSent, d.internalRewritten = d.compileInternal(false), d.compileInternal(true)
	return d
}

func (c *Config) ruleForProbes(r *Route) route.Rule {
	rule, isPage := r.Match.rule(), c.isMaintenancePage(r)
	if rule.When != nil || isPage {
		rule.When = func(h route.Head) bool {
			q := h.(*probe)
			return r.isServedAt(q.listener.Name) && q.holds(r.Match.When) && (!isPage || !q.skipsPages)
		}
	}
	return rule
}

// deliver reports whether q is forwarded, provided that it passes the access controls in the result.
func (d *dryRun) deliver(q probe) (_ delivery, ok bool) {
	i := d.table.Match(&q)
	if i < 0 || !d.Routes[i].forwardsAt(q.listener) {
		return delivery{}, false
	}
	found := delivery{route: i, path: d.paths.rewritten(&d.Routes[i], q.plain), applied: []*Route{&d.Routes[i]}}
	q.route = i
	for _, lookalike := range d.spellings.Find(&q, i) {
		other := &d.Routes[lookalike.Rule]
		if other.OnlyRefuses() {
			return delivery{}, false
		}
		if q.listener.Decide == "" && !d.sharesPool(i, lookalike.Rule) {
			continue
		}
		if q.route == i { // The first one serves the request.
			q.route, q.path = lookalike.Rule, lookalike.Path
		}
		found.applied = append(found.applied, other)
	}
	return found, !d.isClosed(&q)
}

// isClosed reports whether an internal route or judge: new_path refuses q, which has its route. It rewrites q.
func (d *dryRun) isClosed(q *probe) bool {
	if d.internalSent.refuses(q) {
		return true
	}
	r := &d.Routes[q.route]
	q.path, q.method = d.paths.rewritten(r, q.path), cmp.Or(r.Rewrite.Method, q.method)
	return d.internalRewritten.refuses(q) || d.isJudgedClosed(q)
}

// takes reports whether the route i takes q in its plain spelling, on one of its own listeners.
func (d *dryRun) takes(i int, q probe) bool {
	q.path, q.skipsPages = q.plain, true
	if r := &d.Routes[i]; !r.isServedAt(q.listener.Name) {
		q.listener = &Listener{Name: r.Match.Listeners[0]}
	}
	return d.table.Match(&q) == i
}

// forwardsAt reports whether r's requests on a listener go on to endpoints, through a pool or through another proxy.
func (r *Route) forwardsAt(l *Listener) bool {
	if l.Decide != "" {
		return r.passesForwardAuth()
	}
	return r.firstPool() != ""
}

// sharesPool reports whether two routes use pools of one application. A common address is not enough.
func (c *Config) sharesPool(i, j int) bool {
	servers := c.ServersByRoute()
	return slices.ContainsFunc(servers[i], func(s string) bool { return strings.HasPrefix(s, poolText("")) && slices.Contains(servers[j], s) })
}

// compileInternal returns the paths that get 404 because of an internal route, as clients send them or as endpoints get them.
func (d *dryRun) compileInternal(isRewritten bool) closedPaths {
	var all, closed []route.Rule
	var owners []*Route
	var table *route.Table
	for i := range d.Routes {
		r, rule := &d.Routes[i], d.rules[i]
		isInternal := r.Match.Listeners != nil && r.Redirect == nil && !r.OnlyRefuses()
		if isInternal && r.Match.HasPath() {
			rule.Hosts = nil
		}
		if isRewritten {
			var isKnown bool
			rule, isKnown = r.EndpointRule(rule)
			isInternal = isInternal && isKnown
		}
		all = append(all, rule)
		if isInternal {
			rule.Exempts = true
			rule.When = func(h route.Head) bool { return d.closes(table, i, h.(*probe)) }
			closed, owners = append(closed, rule), append(owners, r)
		}
	}
	if closed != nil {
		table, _ = route.Compile(all)
	}
	return newClosedPaths(closed, owners, slices.Repeat([]bool{true}, len(closed)))
}

// closes reports whether the internal route i keeps its path from q. A route that is no broader in table publishes the path.
func (d *dryRun) closes(table *route.Table, i int, q *probe) bool {
	internal, taken := &d.Routes[i], &d.Routes[q.route]
	if internal.isServedAt(q.listener.Name) || !q.holds(internal.Match.When) {
		return false
	}
	hasCondition := internal.Match.When == "" || internal.Match.When == taken.Match.When
	hasHosts := taken.Match.Hosts != nil || !d.table.NamesHost(i, q.host)
	if hasCondition && hasHosts && table.Covers(i, q.route) {
		return false
	}
	return q.listener.Decide != "" || intersect(d.ServersByRoute()[i], d.ServersByRoute()[q.route])
}

// isJudgedClosed reports whether judge: new_path refuses q, which has its rewritten path.
func (d *dryRun) isJudgedClosed(q *probe) bool {
	if w := &d.Routes[q.route].Rewrite; w.Judge != "new_path" || !w.ChangesPath() {
		return false
	}
	closed, isCompiled := d.judged[q.route]
	if !isCompiled {
		neighbors, rules := NeighborRules(d.endpointPaths().Neighbors(q.route), d.Routes, d.rules)
		var routes []*Route
		var isClosed []bool
		for _, n := range neighbors {
			routes, isClosed = append(routes, &d.Routes[n.Route]), append(isClosed, n.Lacks != "")
		}
		closed = newClosedPaths(rules, routes, isClosed)
		d.judged[q.route] = closed
	}
	return closed.refuses(q)
}
