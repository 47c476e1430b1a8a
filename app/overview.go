package app

import (
	"fmt"
	"slices"
	"time"

	"weir/admin"
	"weir/config"
	"weir/gateway/policy"
	"weir/gateway/pool"
	"weir/overview"
	"weir/telemetry"
)

func (a *app) openOverview(conf *config.Config, hub *telemetry.Hub) {
	a.overview = overview.New(a.ctx, overview.Sources{Node: conf.Node.Name, Fleet: a.fleet, Traffic: hub.FollowTraffic(),
		Policies: func() *policy.Set { return a.gw.Snapshot().Policies },
		Pools:    func() []pool.View { return a.gw.Snapshot().Pools.Views() },
		Load:     a.gw.Pools.Load.View, Quotas: a.forecasts.Followed, Health: a.health, Cleared: a.forecasts.Outdate})
}

func (a *app) health() overview.Health {
	layer := a.layer.Load()
	h := overview.Health{Config: layer.fleetHash(), ConfigAge: time.Since(layer.since), Conditions: a.alerts.Holding()}
	if last := a.reloaded.Load(); !last.ReloadOK {
		h.ReloadFailed = last.ReloadedAt
	}
	return h
}

// fleetHash hashes a configuration without the sections that hold a gateway's own names, addresses and sizes.
func fleetHash(conf *config.Config) string {
	c, none := *conf, config.Config{}
	c.Node, c.Admin, c.Listeners, c.TrustedProxies, c.TLS, c.JWT = none.Node, none.Admin, nil, nil, none.TLS, none.JWT
	c.Pools, c.Drains, c.Cache, c.Compress, c.Cluster, c.Control = nil, nil, none.Cache, none.Compress, none.Cluster, none.Control
	c.Usage, c.Redis, c.Telemetry, c.Events, c.Alerts, c.ShutdownTimeout = none.Usage, none.Redis, none.Telemetry, none.Events, none.Alerts, 0
	return c.Hash()
}

func (c controller) Status() any  { return c.a.overview.Status() }
func (c controller) Traffic() any { return c.a.overview.History() }

func (c controller) Keys(name string, fullest bool, limit int) (any, []string, error) {
	if name != "" && !slices.ContainsFunc(c.a.conf.Load().Policies, func(p config.Policy) bool { return p.Name == name }) {
		return nil, nil, fmt.Errorf("%w: there is no policy %.60q; GET /api/v1/policies lists them", admin.ErrInvalid, name)
	}
	keys, unreachable := c.a.overview.Keys(name, fullest, limit)
	return keys, unreachable, nil
}
