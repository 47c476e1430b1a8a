// Package proxy runs the request path's background work, and shows its state in metrics and in the admin API.
package proxy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"weir/balancer"
	"weir/gateway"
	"weir/gateway/cache/caching"
	"weir/gateway/explain"
	"weir/internal/admin/api"
	"weir/internal/admin/server"
	"weir/internal/app/component"
	"weir/internal/config"
	"weir/internal/fleet"
	"weir/internal/telemetry"
	"weir/limiter/strict"
)

// Proxy is the component.
type Proxy struct {
	component.Base
	gateway *gateway.Gateway
	fleet   *fleet.Fleet
	unready func() string
	learn   func(policies ...string)
	log     *slog.Logger
	checks  *server.Server // answers on listeners with decide: check
}

// New returns the component for gw.
func New(gw *gateway.Gateway, f *fleet.Fleet, log *slog.Logger) *Proxy {
	p := &Proxy{gateway: gw, fleet: f, log: log}
	p.checks = server.New([]api.Route{api.CheckRoute(p.limits())}, server.Options{})
	gw.SetDeciding(gateway.Deciding{Check: p.checks.ListenerHandler(), Unready: p.Unready})
	return p
}

// Prepare gives the checks on listeners the admin tokens.
func (p *Proxy) Prepare(conf *config.Config) (component.Change, error) {
	return component.Change{Commit: func() { p.checks.Reconfigure(server.Options{Tokens: conf.Admin.Tokens, Log: p.log}) }}, nil
}

// RequireReady keeps the gateway unready while why returns a reason. Call it once, while the gateway is being built.
func (p *Proxy) RequireReady(why func() string) { p.unready = why }

// LearnPoliciesBy has checks call learn before they refuse a policy's name. Call it once, while the gateway is being built.
func (p *Proxy) LearnPoliciesBy(learn func(policies ...string)) { p.learn = learn }

func (p *Proxy) limits() limits {
	return limits{gateway: p.gateway, learn: func(policies ...string) { p.learn(policies...) }}
}

// Unready says why the gateway should get no traffic, or returns "".
func (p *Proxy) Unready() string { return cmp.Or(p.gateway.Unready(), p.unready()) }

// Leave turns the gateway unready and asks its clients to reconnect, while it keeps serving.
func (p *Proxy) Leave() { p.gateway.Leave() }

// BeginShutdown refuses the requests that would still wait at a rate limit when the timeout ends.
func (p *Proxy) BeginShutdown(timeout time.Duration) { p.gateway.Policies.ShutDownWithin(timeout) }

// Run implements component.Component.
func (p *Proxy) Run(ctx context.Context) { p.gateway.Run(ctx) }

// Shutdown closes the connections to endpoints and to Redis.
func (p *Proxy) Shutdown() []component.Step {
	return []component.Step{{In: component.Disconnect, Do: func(component.Deadline) error {
		p.gateway.Close()
		return nil
	}}}
}

// RefusedPasswords returns the keys of new passwords that Redis refuses.
func (p *Proxy) RefusedPasswords() []string {
	if p.gateway.Policies.UsesPreviousPassword() {
		return []string{"redis.password"}
	}
	return nil
}

// Observe implements component.Component.
func (p *Proxy) Observe(s *telemetry.Sources) {
	gw := p.gateway
	s.Pools = func() []balancer.PoolStats { return gw.Snapshot().Pools.Stats() }
	s.Demands = func() []telemetry.DemandStats { return gw.Snapshot().Pools.DemandStats() }
	s.Gates = func() []telemetry.GateStats { return gw.Snapshot().Pools.GateStats() }
	s.ImpatientRoutes = gw.ImpatientRoutes
	s.Pauses = func() []telemetry.PauseStats { return gw.Snapshot().Pools.PauseStats() }
	s.Permits = p.permitStats
	s.PacingOverrides = func() []telemetry.OverrideStats { return gw.Snapshot().Shaping.OverrideStats() }
	s.Pacings = func() []telemetry.PacingStats { return gw.Snapshot().Shaping.Stats() }
	s.Switches = func() []telemetry.SwitchStats { return gw.Snapshot().Switches.Stats() }
	s.Limiters = func() []telemetry.LimiterStats { return gw.Snapshot().Policies.Stats() }
	s.RequestMemory = gw.RequestMemory
	s.LimiterMemory = func() (int64, int64) { return gw.Snapshot().Policies.Memory() }
	s.Load = gw.Pools.Load.Stats
	s.Cache = gw.Cache.Stats
	s.Tokens = gw.TokenStats
	s.Auth = func() []telemetry.AuthSourceStats { return gw.Snapshot().Auth.Sources() }
	s.Store = p.redisStats
	s.Plans = func() telemetry.PlanStats {
		policies := gw.Snapshot().Policies
		return telemetry.PlanStats{Missing: policies.MissingPlans(), IdleLimits: len(policies.IdleLimits())}
	}
}

func (p *Proxy) redisStats() (telemetry.StoreStats, bool) {
	s, enabled := p.gateway.Policies.StoreStats()
	return telemetry.StoreStats{
		Up:         s.Up,
		Calls:      s.Calls,
		Failed:     s.Errors,
		Dropped:    s.Dropped,
		Bounds:     strict.Bounds[:],
		Latency:    s.Latency[:],
		LatencySum: s.LatencySum,
		Losses:     s.Loss.Times,
	}, enabled
}

// Routes implements component.Component.
func (p *Proxy) Routes() []api.Route {
	return []api.Route{
		api.Readiness(p.Unready),
		api.Show(api.GetRedis, p.redis),
		api.Handle(api.Explain, p.explain),
		api.Handle(api.PurgeCache, p.purge),
		api.CheckRoute(p.limits()),
	}
}

// RedisWarnings says what an operator should change about Redis's settings.
func (p *Proxy) RedisWarnings() []string { return p.redis().EvictionWarnings() }

func (p *Proxy) redis() api.RedisView {
	stats, enabled := p.gateway.Policies.StoreStats()
	v := api.RedisView{Enabled: enabled, Up: stats.Up, Mode: stats.Mode, Error: stats.Trouble, Servers: []api.RedisServerView{}}
	for _, s := range stats.Servers {
		v.Servers = append(v.Servers, api.RedisServerView{Address: s.Address, Up: s.Up, Eviction: s.Eviction})
	}
	return v
}

func (p *Proxy) explain(c *api.Call, x api.ExplainCall) (*explain.Explanation, error) {
	q := explain.Question{Method: x.Body.Method, URL: x.Body.URL, Header: http.Header{}, Remote: x.Body.Remote}
	q.Listener = x.Body.Listener
	q.Body = []byte(x.Body.Body)
	q.Customer, q.APIKey = x.Body.Customer, x.Body.APIKey
	for name, values := range x.Body.Headers {
		for _, v := range values {
			q.Header.Add(name, v)
		}
	}
	snapshot := p.gateway.Snapshot()
	e, err := explain.Request(p.gateway, snapshot, q)
	if err != nil {
		return nil, api.BadRequest(err.Error())
	}
	if c.Caller().Role < api.Admin {
		return e.ForViewer(snapshot.Conf)
	}
	return e, nil
}

// purge removes cached responses here and on the other gateways.
func (p *Proxy) purge(_ *api.Call, what api.Purge) (api.Purged, error) {
	n, frame, err := p.gateway.Cache.Purge(what.By, what.Value)
	if errors.Is(err, caching.ErrPurge) {
		return api.Purged{}, fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	if err != nil {
		return api.Purged{}, err
	}
	p.fleet.Purge(frame)
	return api.Purged{Purged: n}, nil
}
