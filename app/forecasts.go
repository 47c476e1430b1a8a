package app

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"weir/admin"
	"weir/analytics/outlook"
	"weir/config"
	"weir/gateway/quota"
	"weir/internal/mono"
)

func (a *app) openForecasts(conf *config.Config) {
	a.forecasts = outlook.New(outlook.Sources{Node: conf.Node.Name, Fleet: a.fleet, Routes: a.routeForecasts,
		Now: func() time.Time { return mono.Now().Wall() }, // the quotas' own clock
		Read: func(ctx context.Context, known []quota.Reading) []quota.Reading {
			if a.conf.Load() == nil || !a.analytics.Enabled() {
				return nil
			}
			return a.gw.Snapshot().Policies.ReadQuotas(ctx, known)
		}})
	a.analytics.Keep("quotas", a.forecasts, true)
}

// outdatedPause lets a change reach the other gateways before the quotas are read again, and makes a burst of changes cost little.
const outdatedPause = 500 * time.Millisecond

// followQuotas feeds the forecasts until the gateway stops.
func (a *app) followQuotas() {
	for next, saved := 2*time.Second, 0; ; {
		select {
		case <-a.ctx.Done():
			return
		case <-time.After(next):
		case <-a.forecasts.Outdated():
			select {
			case <-a.ctx.Done():
				return
			case <-time.After(outdatedPause):
			}
		}
		if a.analytics.Enabled() && hasQuota(a.conf.Load()) || saved > 0 {
			next = a.forecasts.Update(a.ctx)
		}
		atRisk := len(a.forecasts.AtRisk())
		if atRisk > saved { // a key that a crash loses would have its alert resolved
			a.analytics.SaveSoon()
		}
		saved = atRisk
	}
}

func (a *app) routeForecasts(only string) (routes []outlook.Route) {
	names := []string{only}
	if only == "" {
		names = slices.Sorted(slices.Values(a.analytics.Routes()))
	}
	for _, name := range names {
		model, _ := a.analytics.Forecaster(name)
		routes = append(routes, outlook.ForRoute(name, model, a.analytics.Now()))
	}
	return routes
}

func (c controller) Forecast(ctx context.Context, policy, key, route string, limit int) (any, error) {
	s := c.a.gw.Snapshot()
	var quotas []string
	for _, p := range s.Conf.Policies {
		if isQuota(p) {
			quotas = append(quotas, p.Name)
		}
	}
	switch {
	case !c.a.analytics.Enabled():
		return nil, fmt.Errorf("%w: forecasts need analytics.enabled and usage.enabled", admin.ErrInvalid)
	case policy != "" && !slices.Contains(quotas, policy):
		return nil, fmt.Errorf("%w: %q is not a quota; the quotas are: %.300s", admin.ErrInvalid, policy, cmp.Or(strings.Join(quotas, ", "), "none"))
	case route != "" && !slices.ContainsFunc(s.Conf.Routes, func(r config.Route) bool { return r.Name == route }):
		return nil, fmt.Errorf("%w: there is no route %q; GET /api/v1/routes lists them", admin.ErrInvalid, route)
	}
	return c.a.forecasts.Report(ctx, outlook.Query{Policy: policy, Key: key, Route: route, Hashes: s.Policies.QuotaHashes(key), Limit: limit}), nil
}
