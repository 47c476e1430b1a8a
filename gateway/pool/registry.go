package pool

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"weir/balancer"
	"weir/gateway/pool/discovery"
	"weir/gateway/pool/load"
	"weir/gateway/pool/probe"
	"weir/gateway/pool/upstream"
	"weir/gateway/request"
	"weir/gateway/request/tenant"
	"weir/internal/base/identity"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/internal/config/resolved"
	"weir/internal/net/conn"
	"weir/internal/telemetry"
	"weir/shaping"
	"weir/shaping/permits"
	"weir/shaping/predict"
)

// Registry owns the pools' state and goroutines. It is safe for concurrent use, but calls of Install and Close must not overlap.
type Registry struct {
	Load  *load.Monitor   // Compile and Install configure it; the caller ticks it
	Needs *predict.Memory // of adaptive gates; optional, set it before Tick
	Peaks *predict.Memory // of the pools' demand; optional, set it before the first Compile

	// Permits is where pools with scope cluster get theirs. Set it before the first Compile; without it, they have their own.
	Permits *permits.Node

	// Changed, if set before the first Install, gets each transition of an endpoint. It must not block.
	Changed func(balancer.Event)

	// Secret encrypts affinity cookies, unless the configuration has a key for all gateways. Set it before the first Compile.
	Secret string

	hub     *telemetry.Hub
	log     *slog.Logger
	floods  *conn.FloodLog
	resolve func(ctx context.Context, host string) ([]string, error) // nil for the system's resolver
	current atomic.Pointer[Set]
	calls   func() *serviceCalls // allocates at its first call

	pauseBegun chan struct{} // has room for one
	departed   departed

	background             sync.WaitGroup
	mirrors, revalidations atomic.Int64 // under way
	mu                     sync.Mutex
	sending                map[*upstream.Conn]struct{} // of background requests; nil after Close
}

// NewRegistry returns a registry without pools. resolve looks up the host names of endpoints; nil means the system's resolver.
func NewRegistry(hub *telemetry.Hub, log *slog.Logger, floods *conn.FloodLog, resolve func(context.Context, string) ([]string, error)) *Registry {
	r := &Registry{Load: load.NewMonitor(log), hub: hub, log: log, floods: floods, resolve: resolve, sending: map[*upstream.Conn]struct{}{}}
	r.pauseBegun = make(chan struct{}, 1)
	r.calls = sync.OnceValue(func() *serviceCalls { return new(serviceCalls) })
	r.current.Store(&Set{})
	return r
}

// Set holds the pools of one configuration.
type Set struct {
	QueueBy int // the dimension by which queues are shared, or -1

	pools  []*Pool
	byName map[string]*Pool
	load   *load.Settings
	calls  *serviceCalls // nil without service_calls

	// What Compile has made for this set alone, until Install.
	demos    []*demo
	watchers []*discovery.Watcher
}

// Get returns the pool of that name, or nil.
func (s *Set) Get(name string) *Pool { return s.byName[name] }

// Discard frees a set that will not be installed. It does nothing to a nil or installed one.
func (s *Set) Discard() {
	if s != nil {
		for _, d := range s.demos {
			d.close()
		}
		for _, w := range s.watchers {
			w.Stop()
		}
	}
}

// Compile compiles the pools and the backpressure section of conf. It changes nothing that is in force.
func (r *Registry) Compile(conf *config.Config, rules *request.Rules) (s *Set, err error) {
	b, tenants := conf.Backpressure, tenant.Compile(conf, rules, r.Secret)
	s = &Set{QueueBy: tenants.By, byName: map[string]*Pool{}}
	if conf.ServiceCalls != nil {
		s.calls = r.calls()
	}
	if s.load, err = load.Compile(conf); err != nil {
		return nil, err
	}
	for i := range conf.Pools {
		c := new(conf.Pools[i]) // a copy, so that a stream doesn't keep all pools in memory
		p := &Pool{Name: c.Name, Conf: c, HashOn: rules.Index(c.HashOn), tenants: tenants, sheds: b != nil && b.LoadShedding != nil}
		p.calls = s.calls
		p.nameHash = maphash.String(pathSeed, c.Name)
		p.history = r.Peaks
		if err = p.compile(conf, r.log); err == nil {
			p.compileSticky(conf.NamesKey(r.Secret))
			err = r.bind(p, s)
		}
		if err != nil {
			s.Discard()
			return nil, fmt.Errorf("pool %s: %w", c.Name, err)
		}
		r.bindWatcher(p, s)
		if conf.SharesPermits(c) {
			p.shareWith(r.Permits, s.load)
		}
		p.measured = p.tenants.By >= 0
		s.load.HasWork = s.load.HasWork || p.measured || p.fleet != nil
		s.pools, s.byName[c.Name] = append(s.pools, p), p
	}
	return s, nil
}

// compile works out the settings of p.
func (p *Pool) compile(conf *config.Config, log *slog.Logger) (err error) {
	c := p.Conf
	p.log = log
	p.behavior = resolved.PoolOf(conf, c)
	p.readsLoad = conf.ReadsLoad(c)
	if p.retryOn, err = parseRetryOn(c.Retry.On); err != nil {
		return err
	}
	if p.breakerStatuses, err = c.Breaker.FailingStatuses(); err != nil {
		return err
	}
	if p.dial, err = upstream.NewDial(c, log); err != nil {
		return err
	}
	if p.check, err = probe.New(c, p.dial); err != nil {
		return err
	}

	// Seats and queue.
	p.gateConf = shaping.GateConfig{Limit: c.Connections.Max, Aging: conf.Aging(c), Reserve: true}
	p.gateConf.MaxLength = p.behavior.QueueLength
	p.gateConf.MaxWait, p.gateConf.LongWait = p.behavior.QueueWait, p.behavior.LongQueueWait
	p.shared.MaxLength, _ = conf.Queue(c)
	p.gateConf.ShareTime = p.tenants.By >= 0 && conf.Backpressure != nil && conf.Backpressure.Queue.Share == "time"
	if b := conf.Backpressure; b != nil && b.Concurrency.Algorithm != "fixed" {
		if err = p.compileAdaptive(conf); err != nil {
			return err
		}
	}

	// Balancing and health.
	p.drains = conf.Drains[c.Name]
	active, passive, breaker := &c.Health.Active, &c.Health.Passive, &c.Breaker
	question := active.Path + " " + active.Expect
	if active.GRPC != nil {
		question = "grpc " + active.GRPC.Service
	}
	p.balance = balancer.Config{
		Zone: conf.Node.Zone, SlowStart: c.SlowStart, Panic: float64(c.Health.Panic), MaxConnections: c.Connections.Max,
		Active: balancer.ActiveConfig{Enabled: active.Path != "" || active.GRPC != nil, Interval: active.Interval, Timeout: active.Timeout,
			Rise: active.Rise, Fall: active.Fall, Key: identity.Of(question, active.Port, active.Scheme, active.Host, active.Headers)},
		Passive: balancer.PassiveConfig{ConsecutiveFailures: passive.ConsecutiveFailures, ErrorRate: float64(passive.ErrorRate),
			MinRequests: passive.MinRequests, Eject: passive.Eject, MaxEject: float64(passive.MaxEject)},
		Breaker: balancer.BreakerConfig{FailureThreshold: breaker.FailureThreshold, RecoveryThreshold: breaker.RecoveryThreshold,
			Timeout: breaker.Timeout, MaxTimeout: breaker.MaxTimeout, HalfOpen: breaker.HalfOpen},
		Budget: balancer.BudgetConfig{Ratio: float64(c.Retry.Budget), MinPerSecond: 3},
	}
	p.balance.Breaker.GuardsLast = p.behavior.BreakerGuardsLast
	p.balance.Breaker.Plain = p.breakerStatuses != nil
	p.balance.LenientBreakers = p.behavior.LenientBreakers
	p.balance.ReconnectEndsEjection = p.behavior.ReconnectEndsEjection
	p.balance.ReconnectHalfOpens = p.behavior.ReconnectHalfOpens
	for _, e := range c.Endpoints {
		if hasHostName(e.Address) {
			p.names = append(p.names, e.Address)
		}
		p.balance.Endpoints = append(p.balance.Endpoints, balancer.EndpointConfig{Address: e.Address, Weight: e.Weight, Zone: e.Zone})
	}
	p.balance.Balance, err = balancer.ParseBalance(c.Balance)
	return err
}

// compileAdaptive works out the settings of an adaptive limit.
func (p *Pool) compileAdaptive(conf *config.Config) (err error) {
	c := &conf.Backpressure.Concurrency
	p.tuning = &shaping.EstimatorConfig{Min: c.Min, Initial: c.Initial}
	p.gateConf.Floor, p.tuning.Max = resolved.AdaptiveBounds(conf)
	p.tuning.Algorithm, err = shaping.ParseAlgorithm(c.Algorithm)
	return err
}

// sized returns the settings of the gate and of its estimator, and the number of tunnel slots, for a number of endpoints.
func (p *Pool) sized(endpoints int) (gate shaping.GateConfig, tuning *shaping.EstimatorConfig, tunnels int64) {
	endpoints = max(1, endpoints)
	gate = p.gateConf
	gate.Limit = min(gate.Limit*endpoints, permits.MaxLimit)
	if p.tuning != nil {
		tuning = new(*p.tuning)
		tuning.Max = min(tuning.Max, gate.Limit)
		tuning.Min = min(tuning.Min, tuning.Max)
		tuning.Initial = min(tuning.Initial, tuning.Max)
	}
	return gate, tuning, int64(p.Conf.Connections.Tunnels * endpoints)
}

// bind gives p the state in force that has its identity, or a new one.
func (r *Registry) bind(p *Pool, s *Set) (err error) {
	id := identity.Of("pool", p.Name, p.Conf.TLS.Enabled)
	if p.Conf.Demo != nil {
		id = identity.Of("demo", p.Name, *p.Conf.Demo)
	}
	if old := r.current.Load().Get(p.Name); old != nil && old.identity == id {
		p.state = old.state
	} else {
		gate, _, tunnels := p.sized(len(p.Conf.Endpoints))
		p.state = &state{identity: id, gate: shaping.NewGate(gate), retries: r.hub.Retry(p.Name), queueWaits: r.hub.Queue(p.Name),
			endpoints: map[uint64]*endpoint{}, pauseBegun: r.pauseBegun, hostResolved: make(chan struct{}, 1)}
		p.maxTunnels.Store(tunnels)
		p.liveDial.Store(p.dial)
		if p.Conf.Demo != nil {
			if p.demo, err = startDemo(p.Conf.Demo); err != nil {
				return err
			}
			s.demos = append(s.demos, p.demo)
		}
	}
	if p.demo != nil {
		p.balance.Endpoints = []balancer.EndpointConfig{{Address: p.demo.address, Weight: 1}}
	}
	hooks := r.hooks(p.Name, p.state)
	if p.balancer != nil {
		return p.balance.Validate(hooks)
	}
	p.balancer, err = balancer.New(p.Name, p.balance, hooks, mono.Now())
	p.load = r.Load.NewPool(p.Name, p.gate, p.balancer)
	return err
}

// hooks connects a balancer to the network, the metrics and the log.
func (r *Registry) hooks(pool string, s *state) balancer.Hooks {
	return balancer.Hooks{
		Now:           mono.Now,
		UsableChanged: s.followUsable,
		SkipsProbes:   func() bool { return s.pause.Left(mono.Now()) > 0 },
		Probe: func(ctx context.Context, e *balancer.Endpoint) error {
			return s.liveCheck.Load().Run(ctx, e.Name(), e.Address())
		},
		Connect: func(ctx context.Context, e *balancer.Endpoint) error {
			return s.liveDial.Load().Check(ctx, e.Name(), e.Address())
		},
		Select: s.resolved.Select,
		Resolve: func(ctx context.Context, host string) (addrs []netip.Addr, ttl time.Duration, err error) {
			addrs, err = r.resolveAgain(ctx, s, host)
			return addrs, 0, err
		},
		Attach: func(e *balancer.Endpoint) any {
			o := upstream.Options{Pool: pool, Name: e.Name(), Address: e.Address(), Dial: &s.liveDial, Log: r.log, Floods: r.floods}
			made := &endpoint{address: e.Address(), conns: upstream.NewEndpoint(o), metrics: r.hub.Endpoint(pool, e.Address())}
			made.member = e
			s.activity.mark()
			s.mu.Lock()
			defer s.mu.Unlock()
			s.endpoints[e.ID()] = made
			return made
		},
		Detach: func(e *balancer.Endpoint) {
			r.departed.add(pool, e, mono.Now())
			s.activity.mark()
			var left []string
			s.mu.Lock()
			delete(s.endpoints, e.ID())
			for _, other := range s.endpoints {
				left = append(left, other.address)
			}
			s.mu.Unlock()
			r.hub.RetainEndpoints(pool, left)
			e.Value.(*endpoint).conns.Close()
		},
		Event: func(e balancer.Event) {
			r.log.Info("endpoint state changed", "pool", pool, "event", e.Kind.String(), "endpoint", e.Name, "address", e.Address, "detail", e.Detail)
			if r.Changed != nil {
				r.Changed(e)
			}
		},
	}
}

// Install puts s in force: new pools start, and the others take their new settings. Call retire once new requests use s. It ends
// the pools that are gone, in the background, and drops their metrics.
func (r *Registry) Install(s *Set, now mono.Time) (retire func()) {
	var names []string
	var loads []*load.Pool
	for _, p := range s.pools {
		if err := r.install(p, now); err != nil {
			r.log.Error("BUG: a pool passed validation but cannot be installed", "pool", p.Name, "error", err)
		}
		names, loads = append(names, p.Name), append(loads, p.load)
	}
	r.Load.Install(s.load, loads)
	if r.Permits != nil {
		r.Permits.SetLocal(s.localPools())
	}
	s.demos, s.watchers = nil, nil
	old := r.current.Swap(s)
	for _, p := range s.pools {
		p.activity.mark()
	}
	r.noteRemovedPools(old, s, now)
	return func() {
		r.hub.RetainPools(names)
		for _, p := range old.pools {
			if next := s.Get(p.Name); next == nil || next.state != p.state {
				r.background.Go(p.retire)
			} else if p.watcher != nil && p.watcher != next.watcher {
				r.background.Go(p.watcher.Stop)
			}
		}
	}
}

// install makes p the active version of its pool. It starts discovery, probing and resolving, unless they are running.
func (r *Registry) install(p *Pool, now mono.Time) error {
	p.liveDial.Store(p.dial)
	p.liveCheck.Store(p.check)
	p.pause.SetMax(p.longestPause())
	p.load.ReadEndpointsFrom(p.utilizationSource())
	p.load.Work.SetNaming(p.tenants.Naming)
	p.crowd.setNaming(p.tenants.Naming)
	p.balancer.SetDrains(p.drains)
	p.applying.Lock()
	p.active = p
	err := p.applyLocked(now)
	p.applying.Unlock()
	p.resolved.Retain(p.names)
	p.noteResolved() // by the reload
	if p.watcher != nil {
		p.watcher.Start()
	}
	if p.stop == nil {
		var running sync.WaitGroup
		ctx, cancel := context.WithCancel(context.Background())
		shared := p.state // The goroutines outlive this version of the pool.
		running.Go(func() { shared.balancer.Run(ctx) })
		running.Go(func() { r.followFamilies(ctx, shared) })
		p.stop = func() {
			cancel()
			running.Wait()
		}
	}
	return err
}

// applyLocked gives the gate and the balancer the settings of p, with its present endpoints. The caller holds applying.
func (p *Pool) applyLocked(now mono.Time) error {
	balance := p.balance
	balance.Endpoints = p.endpointConfigs()
	return errors.Join(p.resizeLocked(len(balance.Endpoints), now), p.balancer.Reconfigure(balance, now))
}

// resizeLocked fits seats and tunnel slots to a number of endpoints. The gate's estimator keeps what it has learned unless
// the algorithm changes.
func (p *Pool) resizeLocked(endpoints int, now mono.Time) (err error) {
	conf, t, tunnels := p.sized(endpoints)
	p.maxTunnels.Store(tunnels)
	if p.fleet != nil {
		p.estimator = nil
		p.limit.release()
		p.shareLocked(conf, t, now)
		return nil
	}
	p.endSharing(now)
	switch {
	case t == nil:
		p.estimator = nil
	case p.estimator != nil && p.algorithm == t.Algorithm:
		p.gate.Tune(func(e shaping.Estimator) { err = e.(shaping.Reshaper).Reshape(t.Min, t.Max) }, now)
	default:
		p.algorithm = t.Algorithm
		p.estimator, err = shaping.NewEstimator(*t)
	}
	if err == nil {
		conf.Estimator = p.estimator
		p.limit.set(p, conf, now)
	}
	return err
}

// retire ends a pool. Requests in flight keep their connections.
func (p *Pool) retire() {
	if p.watcher != nil {
		p.watcher.Stop()
	}
	p.stop()
	p.endSharing(mono.Now())
	for _, e := range p.attached() {
		e.conns.Close()
	}
	if p.demo != nil {
		p.demo.close()
	}
}

// Tick closes the connections that have been idle for too long, measures the demand, and gives adaptive gates their forecasts.
// Calls must not overlap.
func (r *Registry) Tick(now mono.Time) {
	if r.Permits != nil {
		r.Permits.Predict(r.Needs, now)
	}
	r.departed.expire(now)
	for _, p := range r.current.Load().pools {
		if p.tuning != nil && p.fleet == nil {
			p.forecast.Step(r.Needs, "pool "+p.Name, p.gate, now)
		}
		isAwake := p.activity.takeMark()
		p.measureDemand(r.Peaks, isAwake, now)
		p.crowd.tick(now)
		if isAwake || now >= p.activity.expiresAt {
			p.activity.expiresAt = p.expireConns(now)
		}
	}
}

// expireConns closes the connections that have been idle for too long, and returns when to do so again if no request comes.
func (s *state) expireConns(now mono.Time) mono.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := mono.Never
	for _, e := range s.endpoints {
		next = min(next, e.conns.Expire(now))
	}
	return next
}

// Close aborts background requests, ends all pools, and waits for their goroutines. It may be called again.
func (r *Registry) Close() {
	r.mu.Lock()
	for c := range r.sending {
		c.Abort()
	}
	r.sending = nil
	r.mu.Unlock()
	for _, p := range r.current.Swap(&Set{}).pools {
		p.retire()
	}
	r.background.Wait()
}
