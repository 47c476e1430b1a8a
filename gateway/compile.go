package gateway

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"weir/gateway/cache/caching"
	"weir/gateway/client"
	"weir/gateway/client/fastedge"
	"weir/gateway/jsoncall"
	"weir/gateway/logfields"
	"weir/gateway/policy"
	"weir/gateway/pool"
	"weir/gateway/relay"
	"weir/gateway/relay/spool"
	"weir/gateway/request"
	"weir/gateway/request/switches"
	"weir/gateway/transform"
	"weir/gateway/transform/recode"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/internal/config/resolved"
	"weir/internal/match/expr"
	"weir/internal/match/route"
	"weir/shaping/overload"
)

// Compile turns a validated configuration into a snapshot. It changes nothing that is in force, and the result may be discarded.
// State that exists under the same identity is taken over as it is; Install gives it the new numbers.
func (g *Gateway) Compile(c *config.Config) (_ *Snapshot, err error) {
	s := &Snapshot{Conf: c, listeners: client.Compile(c, g.hub), noRoute: g.hub.Route(""), Blocks: &g.Blocks}
	defer func() {
		if err != nil {
			s.Discard()
		}
	}()
	s.listeners.UseEngine("fasthttp", fastedge.Shared())
	if s.Rules, err = request.NewRules(c, g.hasher, g.hub.ExpressionErrors()); err != nil {
		return nil, err
	}
	if s.Auth, err = g.auth.Compile(c, s.Rules, g.activeAuth()); err != nil {
		return nil, err
	}
	if err = g.compileListenerRanges(s); err != nil {
		return nil, err
	}
	if s.Pools, err = g.Pools.Compile(c, s.Rules); err != nil {
		return nil, err
	}
	if s.Policies, err = g.Policies.Compile(c, s.Rules); err != nil {
		return nil, err
	}
	if s.Shaping, err = g.shaping.Compile(c, s.Rules); err != nil {
		return nil, err
	}
	if s.cache, err = g.Cache.Compile(c); err != nil {
		return nil, err
	}
	s.bodyReaders = policy.FindBodyReaders(s.Policies)
	s.bodyReader = recode.Reader(&g.recoding)
	s.unroutedBody = jsoncall.NewRules(s.bodyReaders.OfRoute("", false), jsoncall.Own{Dimensions: s.billedByBody()}, nil)
	s.callerDimensions = s.findCallerDimensions()
	s.rls = g.compileRLS(c)
	s.compileServiceFields()
	g.compileCallCounters(s)
	s.logFields = logfields.Compile(c.Telemetry.AccessLog.Fields, s.Rules)
	s.secretCaller.customer = s.Rules.Secrets.Dimension("customer")
	s.secretCaller.plan = s.Rules.Secrets.Dimension("plan")
	s.secretCaller.keyID = s.Rules.Secrets.Dimension("key_id")
	s.descriptor, _ = s.Rules.Lookup(config.DescriptorDimension)
	var oldSwitches *switches.Set
	if old := g.Snapshot(); old != nil {
		oldSwitches = old.Switches
	}
	s.Switches = switches.Compile(c, s.Rules, oldSwitches)
	rules := make([]route.Rule, len(c.Routes))
	s.Routes = make([]*Route, len(c.Routes))
	for i := range c.Routes {
		conf := c.Routes[i] // a copy, so that a stream doesn't keep all routes in memory
		if s.Routes[i], err = g.compileRoute(s, &conf, &rules[i]); err != nil {
			return nil, fmt.Errorf("route %s: %w", c.Routes[i].Name, err)
		}
	}
	s.linkGuards()
	if err = s.compileRouter(rules); err != nil {
		return nil, err
	}
	if err = g.compileDestinations(s, rules); err != nil {
		return nil, err
	}
	s.routeChoices = newRouteChoices(s.Routes)
	for _, r := range s.Routes {
		if r.Conf.API == "" {
			continue
		}
		if err = g.compileModelCalls(s, r); err != nil {
			return nil, fmt.Errorf("route %s: %w", r.Conf.Name, err)
		}
	}
	s.compileLean()
	s.compiledAt = time.Now()
	return s, nil
}

// linkGuards finds the routes that guards_of names.
func (s *Snapshot) linkGuards() {
	byName := make(map[string]*Route, len(s.Routes))
	for _, r := range s.Routes {
		byName[r.Conf.Name] = r
	}
	for _, r := range s.Routes {
		for _, name := range r.Conf.GuardsOf {
			r.guardsOf = append(r.guardsOf, byName[name])
		}
	}
}

// compileRoute compiles a route, and its conditions into rule.
func (g *Gateway) compileRoute(s *Snapshot, c *config.Route, rule *route.Rule) (_ *Route, err error) {
	r := &Route{Route: relay.Route{Conf: c, Metrics: g.hub.Route(c.Name)}, shaping: s.Shaping.ForRoute(c.Name),
		fallback: s.Pools.Get(c.Fallback.Pool)}
	for _, m := range c.AllMirrors() {
		p := s.Pools.Get(m.Pool)
		r.mirrors = append(r.mirrors, mirror{pool: p, account: g.accountOf(r, p), share: float64(m.Percent)})
	}
	r.nameHash = overload.RouteHash(c.Name)
	if r.Overrides, err = pool.NewOverrides(c); err != nil {
		return nil, err
	}
	if r.ranges, err = g.compileRanges(s, c.Allow, c.Deny); err != nil {
		return nil, err
	}
	if r.Transform, err = s.compileTransform(c); err != nil {
		return nil, err
	}
	r.Auth = s.Auth.ForRoute(c.Name)
	reads := append([]int{s.Pools.QueueBy}, r.Transform.Dimensions...) // the dimensions that the route depends on

	var matchedBy []int
	if *rule, matchedBy, err = s.Rules.CompileMatch(&c.Match); err != nil {
		return nil, err
	}
	reads = append(reads, matchedBy...)

	// Pools, and what only a route with pools has.
	if c.Pool != "" || len(c.Split) > 0 {
		if err = g.compileTargets(s, r); err != nil {
			return nil, err
		}
	}
	var pools []policy.Pool
	for _, t := range r.Targets {
		if t.Transform != r.Transform {
			reads = append(reads, t.Transform.Dimensions...)
		}
		if t.Pool != nil && !slices.Contains(pools, policy.Pool(t.Pool)) {
			pools = append(pools, t.Pool)
			reads = append(reads, t.Pool.HashOn)
		}
		if t.Pool != nil && t.Pool.HashOn >= 0 && s.Rules.Dimensions[t.Pool.HashOn].MayReadQuery() {
			t.Transform.UnseenParams = nil // One of them may pick the endpoint.
		}
	}
	if r.Recode != nil {
		reads = append(reads, r.Recode.Dimensions...)
	}
	if r.Cache != nil {
		reads = append(reads, r.Cache.Key...)
	}
	if c.PoolBy != "" {
		r.choice = newPoolChoice(s.Rules.Index(c.PoolBy), r.Targets)
		reads = append(reads, r.choice.dimension)
	}
	if c.Sticky != "" {
		r.stickyBy = s.Rules.Index(c.Sticky)
		reads = append(reads, r.stickyBy)
	}
	g.compileCells(r)
	r.onlyDecides = c.OnlyDecides()

	// A switch's dimension is not added to reads: a new switch must not make a public route refuse bad tokens.
	if (r.Targets != nil || r.onlyDecides) && !slices.Contains(r.Transform.Request.Drop, "weir-switches") {
		r.Switches = s.Switches.ForRoute(c.Name)
	}
	for reason := range verdict.Reasons {
		r.FallsBack[reason] = slices.Contains(c.Fallback.On, reason.String()) || reason == verdict.UpstreamTimeout && slices.Contains(c.Fallback.On, "timeout")
	}
	r.account = g.firstAccount(r)
	r.changesAccount = slices.ContainsFunc(r.cells[1:], func(c poolCell) bool { return c.account != r.account })
	r.fallsBackOnPause = slices.Contains(c.Fallback.On, verdict.Paused.String())
	mayPause := slices.ContainsFunc(r.Targets, func(t Target) bool { return t.Pool != nil && t.Pool.Pauses() })
	r.mayRecharge = mayPause || (r.fallback != nil && r.fallback.Pauses())
	r.pausesFirst = mayPause && r.Cache == nil && !r.fallsBackOnPause
	r.freesEarly = c.Hold == "headers" || c.Hold == "request"
	r.HoldsSeat = !r.freesEarly && (r.Overrides.HoldsBody() || !r.shaping.LimitsDownload())
	if r.shaping != nil {
		reads = append(reads, r.shaping.Reads()...)
	}

	// Limits and priority.
	r.policies, r.priority = s.Policies.ForRoute(c.Name, pools...), request.ParsePriority(cmp.Or(c.Priority.Default, "normal"))
	if c.Usage { // a caller without quota may still ask
		r.policies = r.policies.Named()
	}
	if s.Conf.MayHaveLatencyTarget(c) {
		r.targetRecord = r.Metrics.Target()
	}
	if c.Priority.From != "" {
		source := &config.Dimension{From: c.Priority.From, Trusted: c.Priority.IsFromGateway()}
		if r.priorityFrom, err = s.Rules.NewDimension(source); err != nil {
			return nil, err
		}
		r.readsToken = s.Rules.ReadsToken(r.priorityFrom)
	}
	r.readsToken = r.readsToken || s.Rules.FromToken(reads...) || c.Usage && s.Rules.UsesTokens
	r.WantsToken = r.readsToken || r.policies.WantsToken
	if r.Targets == nil {
		reads = reads[1:] // the route has no queue
	}
	r.reads = s.dimensionsOf(r, reads)
	s.compileBody(r, reads)
	return r, nil
}

// compileTransform compiles what a route changes in heads.
func (s *Snapshot) compileTransform(c *config.Route) (*transform.Route, error) {
	t, err := transform.Compile(c, s.Rules)
	if err != nil {
		return nil, err
	}
	t.Withhold(s.Auth.Withheld(s.Conf, c), s.Rules)
	if s.Conf.AsksForLoad(c) {
		t.AskForLoad(s.Rules)
	}
	return t, nil
}

// compileTargets sets the Recode, Cache and Targets of a route that has a pool or a split.
func (g *Gateway) compileTargets(s *Snapshot, r *Route) (err error) {
	c := r.Conf
	if r.Recode, err = recode.Compile(s.Conf, c, s.Rules, &g.recoding, g.hub); err != nil {
		return err
	}
	s.changesTags = s.changesTags || c.Compress.Enabled || r.Recode.ChangesResponse()
	newCache := func(conf *config.Route, t *transform.Route) *caching.Route {
		return caching.NewRoute(s.cache, conf, s.Rules, t, r.Recode, g.hub)
	}
	r.Cache = newCache(c, r.Transform)

	split := c.Split
	if c.Pool != "" {
		split = []config.Split{{Pool: c.Pool, Weight: 1}}
	}
	weight := 0
	for _, entry := range split {
		weight += entry.Weight
	}
	seen := map[string]int{}
	for _, entry := range split {
		seen[entry.Pool]++ // Entries without weight count too, so that a change of weights renames no target.
		if entry.Weight == 0 {
			continue
		}
		t := Target{
			Pool:      s.Pools.Get(entry.Pool),
			Share:     float64(entry.Weight) / float64(weight),
			Respond:   entry.Respond,
			Transform: r.Transform,
			Cache:     r.Cache,
			values:    entry.For,
			name:      entry.Pool,
		}
		if n := seen[entry.Pool]; n > 1 || entry.Pool == "" {
			t.name = fmt.Sprintf("%s#%d", entry.Pool, n)
		}
		if entry.ChangesHeaders() {
			conf := transform.ForEntry(c, &entry)
			if t.Transform, err = s.compileTransform(conf); err != nil {
				return err
			}
			// The split is part of a cache's identity, so this keeps other entries' responses from getting these headers.
			alone := *conf
			alone.Split = []config.Split{entry}
			t.Cache = newCache(&alone, t.Transform)
		}
		r.picksFirst = r.picksFirst || entry.Respond != nil || entry.ChangesHeaders()
		r.Targets = append(r.Targets, t)
	}
	return nil
}

// dimensionsOf returns a bit for each of reads, and for the dimensions of the route's spare pools and feature flags.
func (s *Snapshot) dimensionsOf(r *Route, reads []int) uint64 {
	reads = slices.Clone(reads)
	if r.fallback != nil {
		reads = append(reads, r.fallback.HashOn)
	}
	for _, m := range r.mirrors {
		reads = append(reads, m.pool.HashOn)
	}
	for i := range s.Conf.Switches {
		if flag := &s.Conf.Switches[i]; r.Switches != nil && (len(flag.Routes) == 0 || slices.Contains(flag.Routes, r.Conf.Name)) {
			reads = append(reads, s.Rules.Index(flag.By))
		}
	}
	return expr.PartsOf(reads).Dimensions
}

// findCallerDimensions returns a bit for each dimension that selects a request's plan or its billing account.
func (s *Snapshot) findCallerDimensions() (dims uint64) {
	names := []string{"customer", "plan"}
	if s.Conf.Usage.Enabled {
		names = append(names, s.Conf.Usage.By...)
	}
	for _, name := range names {
		if i, ok := s.Rules.Lookup(name); ok {
			dims |= 1 << i
		}
	}
	return dims
}

// compileBody sets r.body. reads is the dimensions that the route itself depends on.
func (s *Snapshot) compileBody(r *Route, reads []int) {
	c := r.Conf
	if c.IgnoreBody || c.Respond != nil && r.turnsAway() {
		return
	}
	own := jsoncall.Own{Dimensions: s.Rules.FromBody(reads...)}
	if r.priorityFrom != nil && s.Rules.ReadsBody(r.priorityFrom) {
		own.Priority = r.priorityFrom
	}
	if !c.Usage && c.Redirect == nil {
		own.Dimensions |= s.billedByBody()
	}
	r.body = jsoncall.NewRules(s.bodyReaders.OfRoute(c.Name, c.Usage), own, &c.Request.JSON)
	if r.body != nil {
		r.body.FormLimit = resolved.RouteOf(c).FormLimit
	}
}

// billedByBody returns a bit for each dimension of the body by which usage is recorded.
func (s *Snapshot) billedByBody() (dims uint64) {
	if !s.Conf.Usage.Enabled {
		return 0
	}
	for _, name := range s.Conf.Usage.By {
		dims |= s.Rules.FromBody(s.Rules.Index(name))
	}
	return dims
}

// Install puts a snapshot in force. It can't fail, as Compile has tried everything that could.
func (g *Gateway) Install(s *Snapshot) {
	g.installing.Lock()
	defer g.installing.Unlock()

	// What is new starts, and what stays takes its new numbers and keeps its state.
	retirePolicies := g.Policies.Install(s.Policies)
	retirePools := g.Pools.Install(s.Pools, mono.Now())
	if err := g.shaping.Install(s.Shaping, mono.Now()); err != nil {
		g.log.Error("BUG: a shaping rule passed validation and cannot be changed", "error", err)
	}
	g.Cache.Install(s.cache, s.Conf)
	g.installMemory(s)
	g.spool.Configure(int64(s.Conf.Node.BufferDisk), spool.Dirs(s.Conf.Node.BufferDir, s.Conf.Node.DataDir))
	if s.Conf.Node.BufferDir != "" {
		if err := g.spool.Check(); err != nil {
			g.log.Warn("node.buffer_dir is not writable, so large buffered uploads get 500", "error", err)
		}
	}
	g.installCustomers(s.Conf)
	g.auth.Install(s.Auth, g.activeAuth())

	// One pointer changes.
	previous := g.snapshot.Swap(s)
	g.clients.SetListeners(s.listeners)

	// What is gone is retired, with its tunnels and metrics.
	routes := map[string]bool{"": true}
	for _, r := range s.Routes {
		routes[r.Conf.Name] = true
	}
	for _, d := range s.rls {
		routes[d.route] = true
	}
	if previous != nil {
		g.carryStreamsOver(previous, s)
	}
	g.tunnels.FollowServers(s.Pools.Servers(), s.Conf.ShutdownTimeout)
	g.hub.RetainRoutes(slices.Collect(maps.Keys(routes)))
	g.retainCells(s)
	g.hub.RetainListeners(slices.Collect(maps.Keys(s.listeners)))
	retirePools()
	retirePolicies()
}
