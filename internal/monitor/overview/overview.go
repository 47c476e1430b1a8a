// Package overview answers what an operator asks first: is anything wrong, who is limited, and how the last 15 minutes went.
//
// It reads counters that requests keep anyway, once a step. Everything else happens only when the API is called, and is cached.
// A peer that is lost or silent is left out and named.
package overview

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"weir/gateway/pace"
	"weir/gateway/policy"
	"weir/gateway/pool"
	"weir/gateway/pool/load"
	"weir/internal/base/mono"
	"weir/internal/cluster/rpc"
	"weir/internal/fleet"
	"weir/internal/monitor/alerts"
	"weir/internal/monitor/analytics/outlook"
	"weir/internal/telemetry"
	"weir/internal/telemetry/outcome"
	"weir/internal/telemetry/responses"
)

const (
	step     = responses.StepLength
	steps    = 180
	freshFor = step - time.Second // so a caller that comes once a step always gets news

	// Gateways say the same about a key within a second: the peer's cache, its answer and the merged list add up to less.
	keysFreshFor    = 200 * time.Millisecond
	trafficFreshFor = 500 * time.Millisecond
)

// Sources is the gateway as a Board sees it. None of the functions may use the network.
type Sources struct {
	Node     string
	Fleet    *fleet.Fleet // may be nil
	Traffic  func() telemetry.Traffic
	Policies func() *policy.Set
	Pools    func() []pool.View
	Sample   func() []pool.View // Pools for the periodic sample of their traffic; see pool.Sampler
	Load     func() load.View
	Quotas   func() []outlook.Followed
	Health   func() Health
	Cleared  func() // is told that a key was reset; optional

	Suspects func(mono.Time) []policy.Activity        // the addresses that send wrong credentials; optional
	Targets  func() map[string]telemetry.TargetCounts // by route; optional

	Servers    func() []pool.EndpointFigures // optional
	Bandwidth  func() []pace.View            // optional
	Responses  *responses.Table              // optional; the board takes its steps
	PathGroups func() []outcome.GroupReport  // optional
	IsProxy    func(key string) bool         // whether a key seems to be an untrusted load balancer; optional
}

// Health is what a gateway says about itself.
type Health struct {
	Config       string        // a hash of the settings that gateways should agree on
	ConfigAge    time.Duration // since the last reload or change
	ReloadFailed time.Time     // zero if the last one succeeded
	ReloadError  string
	ControlStore string // It is the same on gateways that share a store.
	Conditions   []alerts.Held
	Lost         []fleet.MemberView // the dead gateways that none has replaced; only between gateways

	// Between gateways, the warnings travel apart from the other conditions, and as texts for 0.9.0.
	WarningConditions []alerts.Held
	Warnings          []string

	// AutoDigests identify the automatic defaults that each part of the configuration replaces.
	AutoDigests map[string]string

	Uptime         time.Duration
	ProtectedFiles map[string]time.Duration // how long the gateway has had each included file with protected routes
	DroppedFiles   map[string]time.Duration // how long ago such a file went, if that was recent
}

// traffic is what a gateway tells its peers about requests. Policies and Keys have only the policies that they share.
type traffic struct {
	Now        time.Time
	Steps      series
	Policies   map[string]policy.Rates
	Keys       []policy.Activity
	Local      []policy.Activity // the first keys of the policies with scope: local
	Pools      map[string]poolTraffic
	Targets    map[string]telemetry.TargetCounts // by route, in the last minute
	Lowered    map[string]policy.Adaptation      // by policy
	Shortfalls map[string]shortfall              // by shaping rule
	Departures map[string]departures             // by policy
}

// Board is one gateway's overview. It is safe for concurrent use.
type Board struct {
	life    context.Context
	from    Sources
	health  peers[Health]
	traffic peers[traffic]
	reports peers[reports]
	groups  peers[groups]
	servers peers[serverReport]
	active  cached[[]policy.Activity]
	keys    cached[[]Key]

	mu        sync.Mutex
	own       recorder
	policies  meter // by name and mode: allowed, refused
	endpoints meter // by pool and address: requests, failures
	left      meter // by policy: clients that left its queue, decisions
	shed      meter // by pool and priority: requests
	targets   meter // by route: requests with a latency target, those that met it

	pools map[string]poolTraffic // as of the last step; immutable
}

// New returns a board that is empty until Run. Its questions to peers end with ctx.
func New(ctx context.Context, from Sources) *Board {
	from.Responses = cmp.Or(from.Responses, new(responses.Table))
	b := &Board{life: ctx, from: from, own: recorder{steps: series{}},
		health: peers[Health]{life: ctx, fleet: from.Fleet, self: from.Node, topic: "overview/health", adopt: adoptPlainWarnings,
			awaitAfter: step},
		reports: peers[reports]{life: ctx, fleet: from.Fleet, self: from.Node, topic: "overview/responses", awaitAfter: step},
		groups:  peers[groups]{life: ctx, fleet: from.Fleet, self: from.Node, topic: "overview/groups", awaitAfter: step},
		servers: peers[serverReport]{life: ctx, fleet: from.Fleet, self: from.Node, topic: "overview/servers", awaitAfter: trafficFreshFor},
		traffic: peers[traffic]{life: ctx, fleet: from.Fleet, self: from.Node, topic: "overview/traffic", adopt: adoptSteps,
			awaitAfter: trafficFreshFor}}
	b.servers.serve(from.Fleet, b.ownServers) // before Run, or a gateway that is starting would pass for an older release
	return b
}

// Run takes samples and answers peers until ctx ends. Call it once the gateway has a configuration.
func (b *Board) Run(ctx context.Context) {
	b.health.serve(b.from.Fleet, func() Health {
		h := withPlainWarnings(b.from.Health())
		h.Lost = unreplaced(b.from.Fleet.View(nil).Members)
		return h
	})
	b.traffic.serve(b.from.Fleet, b.shared)
	b.reports.serve(b.from.Fleet, b.ownReports)
	b.groups.serve(b.from.Fleet, b.ownGroups)
	rpc.Serve(b.from.Fleet, keyMethod, b.serveKey)
	defer b.health.wait()
	defer b.traffic.wait()
	defer b.reports.wait()
	defer b.groups.wait()
	defer b.servers.wait()
	for {
		b.sampleRates(time.Now())
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Until(time.Now().Truncate(step).Add(step))):
		}
		b.from.Responses.Step()
		t := b.from.Traffic()
		b.mu.Lock()
		b.own.record(t, time.Now())
		b.mu.Unlock()
	}
}

func (b *Board) shared() traffic {
	t := traffic{Steps: b.ownSteps(), Policies: map[string]policy.Rates{}, Targets: b.ownTargets(), Lowered: b.lowered()}
	t.Shortfalls = b.shortfalls()
	t.Departures = b.departures()
	for _, p := range b.policyRates(nil) {
		if p.Shared && p.rate != (policy.Rates{}) {
			t.Policies[p.Key] = p.rate
		}
	}
	for _, a := range b.ownKeys() {
		if a.Bucket.Node == "" {
			t.Keys = append(t.Keys, a)
		} else if len(t.Local) < maxLocalKeys {
			t.Local = append(t.Local, a)
		}
	}
	b.mu.Lock()
	t.Pools = b.pools
	b.mu.Unlock()
	t.Now = time.Now()
	return t
}

func (b *Board) ownKeys() []policy.Activity {
	return b.active.get(0, func() []policy.Activity {
		now := mono.Now()
		all := b.from.Policies().Activity(now)
		if b.from.Suspects != nil {
			all = append(all, b.from.Suspects(now)...)
			slices.SortStableFunc(all, func(x, y policy.Activity) int { return cmp.Compare(y.Rate1m.Refused, x.Rate1m.Refused) })
		}
		for i := range all {
			all[i].UntrustedProxy = b.from.IsProxy != nil && all[i].Rate1m.Refused > 0 && b.from.IsProxy(all[i].Key)
		}
		return all
	})
}

// Cluster returns the gateways with the hashes of their configurations. It includes the dead ones that only its peers remember.
func (b *Board) Cluster() fleet.View {
	peers := b.health.gather().current
	configs := map[string]string{b.from.Node: b.from.Health().Config}
	for name, h := range peers {
		configs[name] = h.Config
	}
	v := b.from.Fleet.View(configs)
	v.Members = append(v.Members, forgotten(v.Members, peers)...)
	return v
}

// cached keeps a value for keysFreshFor, or until its version changes.
type cached[T any] struct {
	mu      sync.Mutex
	at      time.Time
	version uint64
	value   T
}

func (c *cached[T]) get(version uint64, compute func() T) T {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.at) >= keysFreshFor || version != c.version {
		c.at, c.version, c.value = time.Now(), version, compute()
	}
	return c.value
}
