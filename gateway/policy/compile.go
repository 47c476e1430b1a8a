package policy

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"

	"weir/gateway/policy/respell"
	"weir/gateway/request"
	"weir/gateway/request/tenant"
	"weir/gateway/verdict"
	"weir/internal/config"
	"weir/internal/match/expr"
	"weir/limiter"
)

// Compile compiles the policies of a validated configuration, and makes rules guard what they read. It starts nothing, so the result
// can be dropped. Limiters in force are reused if their identity is the same.
func (g *Registry) Compile(c *config.Config, rules *request.Rules) (s *Set, err error) {
	old := g.current.Load()
	s = &Set{registry: g, conf: c, rules: rules, routes: map[string]*Route{}, keyGroups: map[string]int{},
		variants: make(map[string]*variant, len(old.variants)), byName: make(map[string]*policy, len(c.Policies))}
	s.counters = map[uint64]*counter{}
	s.memory = int64(c.Budgets().Limiter)
	s.pools = map[*policy][]Pool{}
	s.forLimits = map[time.Duration]string{}
	maps.Copy(s.keyGroups, old.keyGroups)
	s.compilePayers()
	s.compilePlans()
	s.tenants = tenant.Compile(c, rules, g.HashKey)
	s.aging = c.Aging(&config.Pool{})
	s.spellings = respell.New(c)
	rules.GuardName("weir-limited")
	var fresh []*policy
	order := 0
	for i := range c.Policies {
		p := s.reuse(old, &c.Policies[i], order)
		if p == nil {
			if p, err = compilePolicy(new(c.Policies[i]), rules); err != nil { // a copy, so that reusing p doesn't keep all of c alive
				return nil, fmt.Errorf("policy %s: %w", c.Policies[i].Name, err)
			}
			fleetWide := p.Scope != "local" || p.Counts() // so that a count survives a change of scope
			if fleetWide {
				p.hasher = request.ClusterHasher(c.Cluster.Name)
			}
			p.penalty = compilePenalty(p, &g.Penalties)
			p.keepsSentKeys = p.Algorithm == "quota" && c.OnlyKeysReach(p.Policy)
			p.order = order + 1
			p.keyGroup = s.keyGroup(p.dims, fleetWide)
			if i := slices.Index(p.Dimensions, "key_id"); i >= 0 && rules.IsCallerDimension(p.dims[i]) {
				p.keys, p.keyIDDim = g.Customers, p.dims[i]
				p.keyGroup = -p.keyGroup // usage tells a rotated key from the old one, so it can't reuse this hash
			}
			fresh = append(fresh, p)
		}
		for _, reads := range p.reads {
			rules.GuardWhereRead(reads)
		}
		if order, s.byName[p.Name] = p.order, p; !p.off {
			s.policies = append(s.policies, p)
		}
		if p.penalty != nil && !p.off {
			s.penalizing = append(s.penalizing, p)
			s.penaltyBytes = penaltyBytes(c)
		}
	}

	if slices.ContainsFunc(s.policies, func(p *policy) bool { return p.readsPrice }) {
		if s.pricer, err = s.compilePrices(); err != nil {
			return nil, err
		}
	}

	// Parents first: a share needs the parent's numbers.
	slices.SortStableFunc(fresh, func(a, b *policy) int { return a.Depth - b.Depth })
	for _, p := range fresh {
		p.parent = s.byName[p.Parent]
		p.wantsToken = p.wantsToken || p.parent != nil && p.parent.wantsToken
		if err = p.compileTable(); err == nil {
			err = s.compileState(p, old)
		}
		if err == nil && p.distinct != nil && !p.off {
			err = s.compileMarks(p, old)
		}
		if err != nil {
			return nil, fmt.Errorf("policy %s: %w", p.Name, err)
		}
	}
	if err := s.checkFixedMemory(); err != nil {
		return nil, err
	}

	// Index the policies for all routes. A route that has its own starts from those.
	s.anyRoute = &Route{selection: selection{set: s, policies: s.policies}}
	s.showsUsage = map[string]bool{}
	s.byRoute = map[string][]*policy{}
	var usageRoutes []string
	for i := range c.Routes {
		if c.Routes[i].Usage {
			usageRoutes = append(usageRoutes, c.Routes[i].Name)
			s.showsUsage[c.Routes[i].Name] = true
		}
	}
	for i, p := range s.policies {
		p.guardClaims(rules, usageRoutes)
		if p.CountsRequestLimits() {
			s.forLimits[p.length()] = p.Name
		}
		if p.Algorithm == "adaptive" {
			s.adaptive = append(s.adaptive, p)
		}
		if len(p.Routes) == 0 && !p.ByDescriptor() {
			s.everywhere = append(s.everywhere, p)
			s.anyRoute.everywhere.add(i, p.when, rules)
			s.anyRoute.WantsToken = s.anyRoute.WantsToken || p.wantsToken && p.enforces()
		}
	}
	for i, p := range s.policies {
		for _, name := range p.Routes {
			if s.routes[name] == nil {
				s.routes[name] = new(*s.anyRoute)
			}
			s.byRoute[name] = append(s.byRoute[name], p)
			r := s.routes[name]
			r.own.add(i, p.when, rules)
			r.WantsToken = r.WantsToken || p.wantsToken && p.enforces()
		}
	}
	if s.redis, err = compileStore(c, g.log); err != nil {
		return nil, err
	}
	return s, nil
}

// guardClaims keeps a token with a list of values from skipping p, or an ancestor that p charges. An override's limit can't skip one.
func (p *policy) guardClaims(rules *request.Rules, usageRoutes []string) {
	if p.ByDescriptor() {
		return
	}
	for charged := p; charged != nil; charged = charged.parent {
		if !charged.off && !charged.shadow {
			dims := slices.Concat(p.needed(), charged.needed())
			limit := request.Limit{Routes: p.Routes, Except: usageRoutes, Dims: dims, When: p.when}
			limit.Omittable = p.omittable | charged.omittable
			if charged.modes != nil {
				limit.Modes = charged.modes.conditions()
				limit.IsInShadow = charged.inShadowFor
			}
			rules.GuardClaims(limit)
		}
	}
}

// keyGroup returns a number that stands for the dimensions and the hasher of a key.
func (s *Set) keyGroup(dims []int, shared bool) int {
	group := fmt.Sprint(dims, shared)
	s.keyGroups[group] = cmp.Or(s.keyGroups[group], len(s.keyGroups)+1)
	return s.keyGroups[group]
}

// reuse takes over an unchanged policy of old whose order is above after, or returns nil. That keeps one change among many policies
// cheap. Adaptive policies and those with `distinct` are always compiled again, because Install updates them.
func (s *Set) reuse(old *Set, c *config.Policy, after int) *policy {
	p := old.byName[c.Name]
	isUnchanged := p != nil && p.Same(c) && p.parent == s.byName[c.Parent] && old.rules.Env == s.rules.Env
	isUnchanged = isUnchanged && !slices.ContainsFunc(p.dims, func(d int) bool {
		return old.rules.Dimensions[d].Omittable != s.rules.Dimensions[d].Omittable
	})
	if !isUnchanged || p.order <= after || p.distinct != nil || c.Algorithm == "adaptive" {
		return nil
	}
	for _, v := range p.variants {
		s.variants[v.identity] = v
		s.countFixed(v)
		if v.counter != nil {
			s.counters[v.counter.ID()] = v.counter
			s.formers = append(s.formers, v.formers...)
		}
	}
	return p
}

// ForRoute returns the policies of a route. Before Install, pass the route's pools: its adaptive policies follow their pressure.
func (s *Set) ForRoute(name string, pools ...Pool) *Route {
	for _, pool := range pools {
		for _, p := range s.adaptive {
			if p.covers(name) && !slices.Contains(s.pools[p], pool) {
				s.pools[p] = append(s.pools[p], pool)
			}
		}
	}
	return cmp.Or(s.routes[name], s.anyRoute)
}

// Names returns the names of the policies that are configured for a route.
func (s *Set) Names(route string) (names []string) {
	all := slices.Clone(s.byRoute[route])
	if !s.showsUsage[route] {
		all = append(all, s.everywhere...)
	}
	slices.SortFunc(all, func(a, b *policy) int { return a.order - b.order })
	for _, p := range all {
		if !p.ByDescriptor() {
			names = append(names, p.Name)
		}
	}
	return names
}

// isConfiguredFor reports whether Names has p.
func (s *Set) isConfiguredFor(p *policy, route string) bool {
	return p.covers(route) && (len(p.Routes) > 0 || !s.showsUsage[route])
}

// compilePolicy compiles c and keeps it, without the overrides that set only a mode.
func compilePolicy(c *config.Policy, rules *request.Rules) (p *policy, err error) {
	p = &policy{Policy: c, off: c.Mode == "off", shadow: c.Mode == "shadow" && !c.HasBothModes(), seats: c.Algorithm == "concurrency",
		priority: request.ParsePriority(c.Priority), hasher: rules.Hasher, item: policyItem(c.Name)}
	p.tag = c.Action == "tag" && !p.shadow
	p.soft = p.tag || p.shadow
	p.needsPeers = needsPeers(c)
	p.nameAsList = []string{c.Name}
	if !p.seats {
		p.window = c.Window.String()
	}
	p.books = p.schedules()
	p.fair = c.Order == "fair"
	if c.Action == "queue" && !p.shadow && !p.books {
		p.retriesFor = c.MaxWait
	}
	for _, d := range c.Dimensions {
		dim := rules.Index(d)
		p.dims = append(p.dims, dim)
		if rules.Dimensions[dim].Omittable && c.CountsByAddress(d, rules.Env) {
			p.omittable |= 1 << dim
		}
	}
	used := slices.Clone(p.dims)
	if c.Distinct != "" {
		p.distinct = &distinctRule{dim: rules.Index(c.Distinct)}
		used = append(used, p.distinct.dim)
	}
	compile := func(src string, kind expr.Kind) (*expr.Program, error) {
		prog, err := rules.Env.Compile(src, kind)
		if err == nil {
			p.reads = append(p.reads, prog.Reads())
			used = append(used, prog.Uses()...)
		}
		return prog, err
	}
	if c.When != "" {
		if p.when, err = rules.Env.Compile(c.When, expr.Bool); err != nil {
			return nil, fmt.Errorf("when: %w", err)
		}
	}
	if p.fixedCost, err = strconv.ParseInt(c.Cost, 10, 64); err != nil || p.fixedCost < 0 {
		if p.cost, err = compile(c.Cost, expr.Int); err != nil {
			return nil, fmt.Errorf("cost: %w", err)
		}
	}
	if c.Settle != "" {
		if p.settle, err = rules.Env.CompileSettle(c.Settle); err != nil {
			return nil, fmt.Errorf("settle: %w", err)
		}
		p.reads = append(p.reads, p.settle.Reads())
		used = append(used, p.settle.Uses()...)
	}
	p.readsTokens = p.cost.ReadsTokens() || p.settle.ReadsTokens()
	p.settlesBatches = p.settle != nil && p.settle.MeasuresWhole() && rules.FromBody(p.settle.Uses()...) == 0
	p.readsPrice = p.cost.ReadsPrice() || p.settle.ReadsPrice()
	if c.ResetWhen != "" {
		if p.resetWhen, err = rules.Env.CompileResponseCondition(c.ResetWhen); err != nil {
			return nil, fmt.Errorf("reset_when: %w", err)
		}
		p.reads = append(p.reads, p.resetWhen.Reads())
		used = append(used, p.resetWhen.Uses()...)
	}
	if p.modes, err = compileModes(c, rules); err != nil {
		return nil, err
	}
	c.Overrides = c.LimitOverrides()
	seen := map[string]int{}
	for i, o := range c.Overrides {
		when, err := rules.Env.Compile(o.When, expr.Bool)
		if err != nil {
			return nil, fmt.Errorf("overrides[%d].when: %w", i, err)
		}
		p.overrides.add(i+1, when, rules) // its row in the table
		p.conditions = append(p.conditions, when)
		p.repeats = append(p.repeats, seen[o.When])
		seen[o.When]++
	}

	// The conditions come last, because a request that decides them otherwise doesn't need what they read.
	p.charging = expr.PartsOf(used, p.reads...)
	for _, when := range slices.Concat([]*expr.Program{p.when}, p.conditions, p.modes.conditions()) {
		if when != nil {
			p.reads = append(p.reads, when.Reads())
			used = append(used, when.Uses()...)
		}
	}
	p.parts = expr.PartsOf(used, p.reads...)
	p.used = used
	p.wantsToken = rules.FromToken(used...)
	return p, nil
}

// schedules reports whether the policy's limiter queues requests itself, by telling each when its turn is.
func (p *policy) schedules() bool {
	return p.Action == "queue" && (p.Algorithm == "token_bucket" || p.Algorithm == "leaky_bucket" || p.Algorithm == "adaptive")
}

// compileTable fills p.table. A row with absolute numbers has the same variant in every column.
func (p *policy) compileTable() (err error) {
	p.columns = 1
	for o := -1; o < len(p.Overrides); o++ {
		if p.Relative(o) {
			p.columns = len(p.parent.table)
		}
	}
	for o := -1; o < len(p.Overrides); o++ {
		byBase := map[*variant]*variant{}
		for column := range p.columns {
			var base *variant
			if p.Relative(o) {
				base = p.parent.table[column]
			}
			if byBase[base] == nil {
				if byBase[base], err = p.compileVariant(o+1, base); err != nil {
					return err
				}
			}
			p.table = append(p.table, byBase[base])
		}
	}
	return nil
}

// compileVariant works out the numbers of a row. A policy that is off needs them only for its children's shares.
func (p *policy) compileVariant(row int, base *variant) (v *variant, err error) {
	var parent config.Numbers
	if base != nil {
		parent = base.declared
	}
	written := p.Numbers(row-1, parent)
	replaces := p.replacedBy(row, base)
	n := written
	for _, replaced := range replaces {
		n = n.KeepingBurst(replaced.declared)
	}
	algorithm, ok := limiter.AlgorithmOf(p.Algorithm)
	if !ok {
		return nil, fmt.Errorf("unknown algorithm %q", p.Algorithm)
	}
	spec := limiter.Spec{Algorithm: algorithm, Rate: limiter.Rate{N: n.Limit, Per: p.Window.Every, Burst: n.Burst}}
	// A request that only reserved units keep out must get Soon. It then earns no penalty, and can pass other requests' probes.
	spec.AlwaysSoon = p.settle != nil && !p.Counts() && (p.Penalty != nil || p.alwaysProbes())
	switch {
	case p.schedules():
		spec.MaxWait = p.MaxWait
	case algorithm == limiter.SlidingWindow:
		spec.Parts = p.Granularity
	case !p.Window.Renews():
		spec.Calendar = limiter.Calendar{Period: p.Window.Calendar, Location: time.UTC}
	case algorithm == limiter.Quota:
		spec.Calendar.Period = p.Window.Calendar
		if spec.Calendar.Location, err = location(p.Timezone); err != nil {
			return nil, err
		}
	}
	v = &variant{Numbers: n, policy: p, row: row, base: base, spec: spec}
	v.written = written
	v.replaces = replaces
	v.listed = v
	v.declared = n
	v.setMode(p.shadowByDefault())
	if n.Limit < 0 {
		v.setNumbers(n)
	}
	if err := v.spec.Validate(); err != nil || p.off {
		return v, err
	}
	v.describe()
	p.variants = append(p.variants, v)
	return v, nil
}

// replacedBy returns the variants whose burst an override may keep. If only the policy's own limit is a share, the override has one
// variant for all of the parent's overrides, so it replaces several.
func (p *policy) replacedBy(row int, base *variant) []*variant {
	if row == 0 || !p.Overrides[row-1].OmitsBurst() {
		return nil
	}
	if !p.Relative(-1) {
		return p.table[:1:1]
	}
	own := p.table[:p.columns:p.columns]
	if base == nil {
		return own
	}
	column := slices.Index(p.parent.table, base)
	return own[column : column+1]
}

// locations caches time zones. With a new pointer each time, every reload would look like a change.
var locations sync.Map

func location(name string) (*time.Location, error) {
	kept, ok := locations.Load(name)
	if !ok {
		loc, err := time.LoadLocation(name)
		if err != nil {
			return nil, err
		}
		kept, _ = locations.LoadOrStore(name, loc)
	}
	return kept.(*time.Location), nil
}

var periodSeconds = map[string]int64{"hour": 3600, "day": 24 * 3600, "week": 7 * 24 * 3600, "month": 30 * 24 * 3600, "year": 365 * 24 * 3600}

// describe says what v allows, for RateLimit-Policy and for people.
func (v *variant) describe() {
	v.text = verdict.Limit{Policy: v.policy.Name, Quoted: strconv.Quote(v.policy.Name), Allows: v.allows(strconv.FormatInt(v.Limit, 10))}
	v.text.Units = v.appliedLimit
	v.text.Window = v.policy.window
	v.adapts = v.policy.Algorithm == "adaptive" && v.Limit > 0
	v.salt = rand.Uint64()
	v.field = v.policyField()
	if v.policy.Penalty != nil {
		v.penaltyText = v.text
		v.penaltyText.IsPenalty = true
		v.penaltyText.Allows += ", and this client is under a penalty for exceeding that"
	}
}

// allows describes v, whose limit is written as amount.
func (v *variant) allows(amount string) string {
	p := v.policy
	if p.Distinct != "" {
		amount += " different values of " + p.Distinct
	}
	switch {
	case v.Limit == 0:
		return "no requests from this caller"
	case p.seats:
		return amount + " at once"
	case !p.Window.Renews():
		return amount + " in total"
	}
	return amount + " per " + p.window
}

// policyField returns v's member of RateLimit-Policy.
func (v *variant) policyField() string {
	p, q := v.policy, v.Limit
	if p.seats {
		return fmt.Sprintf(`%q;q=%d;qu="concurrent-requests"`, p.Name, q)
	}
	if !p.Window.Renews() {
		return fmt.Sprintf("%q;q=%d", p.Name, min(q, maxInteger))
	}
	if d := p.Window.Every; d > 0 && d < time.Second { // w is in whole seconds, so scale q to one second
		q = int64(min(float64(q)*(float64(time.Second)/float64(d)), maxInteger))
	}
	w := cmp.Or(periodSeconds[p.Window.Calendar], int64(math.Ceil(p.Window.Every.Seconds())))
	return fmt.Sprintf("%q;q=%d;w=%d", p.Name, min(q, maxInteger), w)
}
