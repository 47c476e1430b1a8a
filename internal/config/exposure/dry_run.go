package exposure

import (
	"cmp"
	"slices"
	"sync"

	"weir/internal/config/routeset"
	"weir/internal/match/route"
	"weir/internal/match/routing"
)

// dryRun sends probes through the router that a gateway would compile. The routes must be known to compile.
type dryRun struct {
	*Config
	paths         *probePaths
	router        *routing.Router
	endpointPaths func() *routeset.EndpointPaths
	newPathGuards map[int]*routing.NewPathGuard // The keys are routes that rewrite paths.
}

// delivery says how a probe reaches the endpoints.
type delivery struct {
	route   int               // This route matches the probe as it is spelled.
	path    string            // The endpoints get this path for the probe's plain one.
	applied []*routeset.Route // These routes' access controls and limits apply.
}

func newDryRun(c *Config, paths *probePaths) *dryRun {
	d := &dryRun{Config: c, paths: paths, newPathGuards: map[int]*routing.NewPathGuard{}}
	d.endpointPaths = sync.OnceValue(func() *routeset.EndpointPaths { return c.EndpointPaths(c.Limits) })
	routes := make([]routing.Route, len(c.Routes))
	for i := range c.Routes {
		routes[i] = d.describe(i)
	}
	proxies := func(name string) bool {
		return slices.ContainsFunc(c.Listeners, func(l routeset.Listener) bool { return l.Name == name && !l.Decides })
	}
	d.router, _ = routing.Compile(routes, probeReader{}, proxies)
	return d
}

func (d *dryRun) describe(i int) routing.Route {
	r := &d.Routes[i]
	described := routing.Route{
		Name:          r.Name,
		Rule:          d.ruleOf(r, r.Match.Listeners),
		When:          r.Match.When,
		ExactSpelling: r.Match.ExactSpelling,
		IsGuarded:     r.IsGuarded(),
		IsLimited:     d.Limits[r.Name] != nil,
		OnlyRefuses:   r.OnlyRefuses(),
		Redirects:     r.Redirects,
		TurnsAway:     r.TurnsAway(),
		OnlyDecides:   r.OnlyDecides,
		HasPool:       r.HasPool(),
		Servers:       d.Servers()[i],
		NewMethod:     r.Rewrite.Method,
		EndpointRule:  r.EndpointRule,
	}
	if r.Match.IsInternal() {
		described.Listeners = r.Match.Listeners
		described.AtAnyListener = d.ruleOf(r, nil)
	}
	for _, pool := range r.AnsweringPools() {
		described.Applications = append(described.Applications, cmp.Or(d.Applications()[pool], pool))
	}
	if r.Rewrite.ChangesPath() {
		described.NewPath = func(path string) []byte { return []byte(d.paths.rewritten(r, path)) }
	}
	return described
}

// ruleOf returns the rule by which r matches probes on some listeners, or on all if there are none.
func (d *dryRun) ruleOf(r *routeset.Route, listeners []string) route.Rule {
	rule := r.Match.Rule()
	rule.When = nil
	isPage := d.IsMaintenancePage(r)
	if len(listeners) == 0 && r.Match.When == "" && !isPage {
		return rule
	}
	rule.Exempts = true // No spelling of the path changes the result.
	rule.When = func(h route.Head) bool {
		q := h.(*probe)
		isServed := len(listeners) == 0 || slices.Contains(listeners, q.listener.Name)
		return isServed && q.holds(r.Match.When) && (!isPage || !q.skipsPages)
	}
	return rule
}

// deliver reports whether q is forwarded, provided that it passes the access controls in the result.
func (d *dryRun) deliver(q probe) (_ delivery, ok bool) {
	i := d.router.Table.Match(&q)
	if i < 0 || !d.Routes[i].ForwardsAt(q.listener) {
		return delivery{}, false
	}
	found := delivery{route: i, path: d.paths.rewritten(&d.Routes[i], q.plain), applied: []*routeset.Route{&d.Routes[i]}}
	if respelled, ok := d.router.Respell(i, d.router.Spellings.Find(&q, i), !q.listener.Decides); ok {
		i, q.path = respelled.Rule, respelled.Path
		found.applied = []*routeset.Route{&d.Routes[i]}
		for _, other := range respelled.Others {
			found.applied = append(found.applied, &d.Routes[other])
		}
	}
	r := &d.Routes[i]
	q.route = r.Name
	if r.OnlyRefuses() || d.router.InternalOwner(&q, q.path) >= 0 {
		return delivery{}, false
	}
	isJudged := r.Rewrite.Judge == routeset.JudgeNewPath && r.Rewrite.ChangesPath()
	return found, !isJudged || d.closedBy(i, q) == nil
}

// closedBy returns the neighbor for whose sake judge: new_path would refuse q on the rewriting route i, or nil.
func (d *dryRun) closedBy(i int, q probe) *routing.Neighbor {
	if d.newPathGuards[i] == nil {
		d.newPathGuards[i], _ = d.router.NewPathGuard(i, d.endpointPaths().Neighbors(i))
	}
	_, neighbor, _ := d.newPathGuards[i].Judge(&q, q.path) // An invalid path matches no route.
	return neighbor
}

// takes reports whether the route i gets q in its plain spelling, on one of its own listeners.
func (d *dryRun) takes(i int, q probe) bool { return d.router.Table.Match(d.plainAt(i, q)) == i }

// matches is like takes, but ignores earlier routes.
func (d *dryRun) matches(i int, q probe) bool { return d.router.Table.Matches(i, d.plainAt(i, q)) }

func (d *dryRun) plainAt(i int, q probe) *probe {
	q.path = q.plain
	q.skipsPages = true
	if r := &d.Routes[i]; !r.IsServedAt(q.listener.Name) {
		q.listener = &routeset.Listener{Name: r.Match.Listeners[0]}
	}
	return &q
}

// probeReader implements [routing.Requests] for *probe.
type probeReader struct{}

func (probeReader) Origin(h route.Head) (listener, routeName string) {
	q := h.(*probe)
	return q.listener.Name, q.route
}

func (probeReader) Match(h route.Head, set routing.PathSet, path, method string) routing.PathMatch {
	q := *h.(*probe)
	q.path = path
	q.method = cmp.Or(method, q.method)
	rule := set.Table.Match(&q)
	return routing.PathMatch{Rule: rule, Lookalikes: set.Spellings.Find(&q, rule), Path: path}
}
