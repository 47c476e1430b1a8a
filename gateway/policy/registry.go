package policy

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"weir/gateway/policy/busiest"
	"weir/gateway/policy/quota"
	"weir/gateway/policy/refusals"
	"weir/gateway/policy/respell"
	"weir/gateway/policy/traffic"
	"weir/gateway/policy/turns"
	"weir/gateway/policy/usedup"
	"weir/gateway/request"
	"weir/gateway/request/cost"
	"weir/gateway/request/tenant"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/internal/customer"
	"weir/internal/telemetry"
	"weir/internal/usage"
	"weir/limiter"
	"weir/limiter/escrow"
	"weir/limiter/keyowner"
	"weir/limiter/penalty"
	"weir/limiter/strict"
	"weir/shaping/predict"
)

const (
	defaultMemory = 256 << 20 // bounds the buckets until a configuration does
	adaptEvery    = 500 * time.Millisecond
)

// Registry holds everything about policies that outlives a reload. It is safe for concurrent use, with one Install at a time.
type Registry struct {
	Counts    *escrow.Node    // with a fleet, its owner calls StepCounts and carries the calls
	Owners    *keyowner.Node  // It is idle until a fleet joins it, carries its messages and calls UseOwners.
	Quotas    *quota.Keeper   // the caller opens and closes its store
	Meter     *usage.Meter    // the caller flushes it
	Penalties penalty.Table   // The caller saves, shares and expires them.
	HashKey   string          // stands in for usage.hash_key; set it before Compile
	Needs     *predict.Memory // of adaptive limits; optional, set it before Tick

	LoadSignal func() string // name of the signal behind the load that Tick gets; optional, set it before Tick

	Refusals *refusals.Store // optional; set it before the first request

	Customers  *customer.Directory     // tells views which plan a customer has; set it before Install
	OnLateCost func(customer.LateCost) // It is optional, and must not wait. Set it before the first request.

	// OnFinalCost gets the costs in quotas that OnLateCost doesn't get. Without settle, it gets only those of customers with top-ups.
	// It must not wait, and needs OnLateCost.
	OnFinalCost func(FinalCost)

	// EnterCount is optional. A request calls it before it changes a customer's counts, and calls leave afterwards. It may wait briefly.
	EnterCount func(*customer.Customer) (leave func(), waited bool)

	hub     *telemetry.Hub
	log     *slog.Logger
	fleet   *limiter.Fleet
	budget  *limiter.Budget // of all buckets
	epoch   int64           // Unix nanoseconds at mono.Time(0), to align windows
	callers *callers
	kept    cost.Memory         // bytes of JSON values that bills hold
	current atomic.Pointer[Set] // empty before the first Install

	spenders   busiest.Spenders
	usedUp     usedup.Table
	lines      turns.Lines
	crowding   busiest.Crowding
	estimates  cost.Estimates
	unreported cost.Estimates // by route: the calls whose estimated tokens were recorded

	reservations cost.Reservations
	traffic      traffic.Recorder

	life     context.Context
	stop     context.CancelFunc
	retiring sync.WaitGroup

	adaptedAt mono.Time              // belongs to Tick
	mu        sync.Mutex             // guards the fields below, and changes to current and to the limiters' numbers
	adaptive  map[string]*adaptation // by identity
	useOwners bool
}

// Set is the policies of one configuration. It is immutable once installed.
type Set struct {
	Payers       *usage.Scheme
	meter        *usage.Meter // nil if usage is off
	billedPolicy string       // usage.units
	payerDims    []int        // of usage.by
	plannedDim   int          // The position of the dimension customer if usage records its plan, or -1.
	payerGroup   int          // their keyGroup
	payerSalt    uint64       // equal for schemes that give the same payers
	pricer       *pricer      // nil unless some policy reads prices

	pricesCacheWrites bool // whether some price has that measure

	tenants *tenant.Classifier // of the policies' queues
	aging   time.Duration      // of those queues

	registry  *Registry
	conf      *config.Config
	rules     *request.Rules
	policies  []*policy           // without those that are off
	byName    map[string]*policy  // with them
	keyGroups map[string]int      // see policy.keyGroup
	spellings *respell.Index      // It is nil if no policy depends on the path.
	variants  map[string]*variant // by identity
	counters  map[uint64]*counter // by table
	routes    map[string]*Route   // that some policy names
	anyRoute  *Route              // for all others
	fixed     int64               // bytes that the limiters take when empty
	redis     storeConfig
	store     strictStore // nil: strict policies follow on_outage

	penalizing   []*policy // These are the policies that have a penalty.
	penaltyBytes int64     // This much of the memory is set aside for their penalties.
	reserve      int64     // bytes that only policies with verified keys may take

	forLimits map[time.Duration]string // the policies that count the limits in descriptors, by window

	plans       map[string]*plan
	customerDim int // the built-in or trusted dimension customer, or -1
	copies      copies

	formers []quota.Former

	pools map[*policy][]Pool // behind the routes of each adaptive policy

	adaptive   []*policy
	everywhere []*policy            // policies without routes
	byRoute    map[string][]*policy // policies with routes
	showsUsage map[string]bool      // routes with usage: true, where only the policies that name them apply
	memory     int64                // budget of all limiters, in bytes
	sharded    int64                // part of fixed for the limiters that have all their shards
	lean       *Set                 // result of Lean, or nil
}

// Route is the policies of one route.
type Route struct {
	WantsToken bool // some policy depends on a token, so a bad token must be refused

	selection
}

// Named returns only the policies that name the route.
func (r *Route) Named() *Route {
	named := *r
	named.everywhere = index{}
	return &named
}

// NewRegistry returns a registry without policies. If fleet is nil, policies with scope: cluster count locally.
func NewRegistry(hub *telemetry.Hub, log *slog.Logger, fleet *limiter.Fleet) *Registry {
	g := &Registry{hub: hub, log: log, fleet: fleet, budget: limiter.NewBudget(defaultMemory), epoch: mono.Time(0).Wall().UnixNano()}
	g.callers = busiest.NewCallers[*variant](mono.Now())
	g.Quotas = quota.New(log, g.budget, g.epoch)
	g.Counts = escrow.NewNode(rand.Uint64(), g.budget.ForCounts())
	g.Quotas.Keep(g.Counts)
	g.Owners = limiter.NewOwners(g.budget, g.epoch, rand.Uint64())
	g.Meter = usage.NewMeter()
	g.Customers = new(customer.Directory)
	g.life, g.stop = context.WithCancel(context.Background())
	g.current.Store(new(Set))
	return g
}

// LoadQuotas restores the saved counts, and what older versions saved of the quotas in s. Call undo if s is not installed after all.
func (g *Registry) LoadQuotas(ctx context.Context, s *Set) (undo func(), err error) {
	memory := s.tableBytes()
	if g.current.Load().conf != nil {
		memory = max(memory, g.budget.Most()) // the policies in force keep their room
	}
	return g.Quotas.Restore(ctx, s.formers, memory)
}

// Install makes s ready for requests: limiters that stay keep their counts and get the new numbers. It may wait half a second for a
// new store. Once new requests use s, call retire to release what only the previous set needed.
func (g *Registry) Install(s *Set) (retire func()) {
	g.Meter.SetPayers(s.conf.Usage.Payers)
	old := g.current.Load()
	if s.redis.identity == old.redis.identity {
		s.store = old.store
	}
	if s.store == nil && s.redis.identity != "" {
		s.redis.inherit(old)
		s.store = s.redis.open(g.log)
	}
	if s.lean != nil {
		s.lean.store = s.store
	}
	g.Quotas.Activate()
	s.memory = int64(s.conf.Budgets().Limiter) // It follows the memory limit, which may be new.
	g.budget.Set(s.tableBytes())
	s.reserveForCustomers()
	g.Penalties.SetMaxBytes(penaltyBytes(s.conf))

	g.Owners.SetMaxWait(s.conf.Cluster.MaxWait)
	g.installModes(s)
	g.installCounts(s)
	g.installTapes(s)

	var names []string
	var stored []*strict.Policy
	inUse := map[*limiter.Limiter]bool{}
	formerRates := map[*limiter.Limiter]limiter.Rate{} // of the buckets with a queue
	g.mu.Lock()
	now := mono.Now()
	for _, p := range s.policies {
		names = append(names, p.Name)
		reused := p.cell != nil
		if !reused {
			p.cell = g.hub.Policy(p.Name, p.Mode)
		}
		if p.countsMessages() && !p.off && !p.soft {
			p.cellIn(false).LimitsMessages()
		}
		for _, v := range p.limiters() {
			inUse[v.limiter] = true
			if v.strict != nil {
				stored = append(stored, v.strict)
			}
			v.limiter.SetReserve(s.reserveForBuckets(p))
			v.limiter.SetFloor(s.floorOfVariant(p))
			if reused {
				continue
			}
			spec := v.spec
			if a := g.adaptive[v.identity]; a != nil {
				spec.Rate = scaled(spec.Rate, a.applied, a.burst)
			}
			if p.books {
				formerRates[v.limiter] = v.limiter.Spec().Rate
			}
			v.limiter.SetMaxBytes(s.bucketBytes())
			v.limiter.SetShare(v.share, now)
			v.limiter.Join(now)
			if err := v.limiter.SetSpec(spec, now); err != nil {
				g.log.Error("BUG: a policy passed validation and cannot be changed", "policy", p.Name, "error", err)
			}
			g.shareLocked(v, now)
		}
	}
	g.current.Store(s)
	g.mu.Unlock()
	g.lines.Retune(formerRates)
	if s.store != nil {
		s.store.Expect(stored)
	}

	return func() {
		g.hub.RetainPolicies(names)
		if s.hidesMoreThan(old) {
			retainCallers(g.callers, nil) // their names may be secrets now
		}
		retainCallers(g.callers, s.variants)
		s.retireCounts(old)
		for _, v := range old.variants {
			if !inUse[v.limiter] {
				v.limiter.Retire()
			}
		}
		if store := old.store; store != nil && store != s.store {
			g.retiring.Go(func() { retireStore(g.life, store) })
		}
	}
}

// UseOwners lets the owners of the keys decide shared rates and concurrency limits. Call it once the fleet has joined Owners.
func (g *Registry) UseOwners() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.useOwners = true
	for _, v := range g.current.Load().variants {
		g.shareLocked(v, mono.Now())
	}
}

// shareLocked gives a variant's limiter the protocol that it needs now.
func (g *Registry) shareLocked(v *variant, now mono.Time) {
	p := v.policy
	if g.fleet == nil || !p.gossips() || p.Counts() && !p.seats {
		return
	}
	owners := g.Owners
	if !g.useOwners || p.Sharing == "approximate" {
		owners = nil
	}
	if err := v.limiter.UseOwners(owners, p.WaitsForLostGateway(), now); err != nil {
		g.log.Error("BUG: a policy passed validation and cannot be shared", "policy", p.Name, "error", err)
	}
}

// Close closes the stores of strict policies.
func (g *Registry) Close() {
	first := g.life.Err() == nil
	g.stop()
	if store := g.current.Load().store; store != nil && first {
		retireStore(g.life, store)
	}
	g.retiring.Wait()
}

// Tick does the periodic work. Call it about four times a second, from one goroutine. load is the gateway's own; 1 is full.
func (g *Registry) Tick(now mono.Time, load float64) {
	if every := now.Sub(g.adaptedAt); every >= adaptEvery {
		g.adaptedAt = now
		g.adapt(now, every, min(load, 1))
	}
	g.callers.Tick(now)
	g.current.Load().copies.tick(now)
	g.Quotas.Watch(now)
	g.crowding.Tick(g.current.Load().tables, now)
	if g.fleet == nil {
		g.StepCounts(now)
	}
	g.traffic.Tick(now)
}

// Stats returns the metrics of each policy.
func (s *Set) Stats() (all []telemetry.LimiterStats) {
	for _, p := range s.policies {
		all = append(all, s.registry.stats(p))
	}
	return all
}

func (g *Registry) stats(p *policy) telemetry.LimiterStats {
	st := telemetry.LimiterStats{Name: p.Name}
	if p.Algorithm == "adaptive" {
		st.Factor = 1
		g.mu.Lock()
		if a := g.adaptive[p.table[0].identity]; a != nil {
			st.Factor = a.applied
		}
		g.mu.Unlock()
	}
	for _, v := range p.variants {
		if v.counter != nil && v.counter.variants[0] != v {
			continue // they all have the same
		}
		one := v.limiter.Stats()
		st.Keys, st.Bytes = st.Keys+one.Keys, st.Bytes+one.Bytes
		st.Evictions, st.Overflow = st.Evictions+one.Evictions, st.Overflow+one.Overflow
		st.Allowed, st.Refused, st.Refunded = st.Allowed+one.Allowed, st.Refused+one.Refused, st.Refunded+one.Refunded
		if v.strict == nil && v.limiter.Shared() {
			bound, seen := v.limiter.Excess()
			st.Shared, st.MayExceed, st.Seen = true, max(st.MayExceed, bound), max(st.Seen, seen)
		}
	}
	return st
}

// Excess returns by how many units a shared policy can be exceeded while all gateways are in touch, and the most this one has seen.
func (s *Set) Excess(name string) (bound, seen float64, shared bool) {
	if p := s.byName[name]; p != nil && !p.off {
		st := s.registry.stats(p)
		return st.MayExceed, st.Seen, st.Shared
	}
	return 0, 0, false
}

// Memory returns how many bytes the limiters take, and may take.
func (s *Set) Memory() (used, most int64) {
	g := s.registry
	return g.budget.Used() + s.fixed + g.Penalties.Stats().Bytes, g.budget.Most() + s.fixed + s.penaltyBytes
}

// StoreStats returns the metrics of the store of strict policies, if there is one.
func (g *Registry) StoreStats() (strict.Stats, bool) {
	if store := g.current.Load().store; store != nil && g.life.Err() == nil {
		return store.Stats(), true
	}
	return strict.Stats{}, false
}
