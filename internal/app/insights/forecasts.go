package insights

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"weir/gateway/policy/quota"
	"weir/internal/admin/api"
	"weir/internal/app/counts"
	"weir/internal/base/backoff"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/internal/monitor/analytics/outlook"
)

const (
	firstUpdate = 2 * time.Second
	// outdatedPause lets a change reach the other gateways before the quotas are read again, and makes a burst of changes
	// cost little.
	outdatedPause = 500 * time.Millisecond
)

func (in *Insights) openForecasts(node string) {
	in.forecasts = outlook.New(outlook.Sources{
		Node:   node,
		Fleet:  in.from.Fleet,
		Routes: in.routeForecasts,
		Now:    func() time.Time { return mono.Now().Wall() }, // the quotas' own clock
		Read:   in.readQuotas,
		AreAllShared: func() bool {
			isLocal := func(p config.Policy) bool { return counts.IsQuota(p) && p.Scope == "local" }
			return !slices.ContainsFunc(in.from.Config.Conf().Policies, isLocal)
		},
	})
	in.engine.Keep("quotas", in.forecasts, true)
	in.from.Config.OnInstall(in.forecasts.Outdate)
}

func (in *Insights) readQuotas(ctx context.Context, known []quota.Reading) []quota.Reading {
	if in.from.Config.Active() == nil || !in.engine.Enabled() {
		return nil
	}
	return in.from.Gateway.Snapshot().Policies.ReadQuotas(ctx, known)
}

// followQuotas feeds the forecasts until ctx ends.
func (in *Insights) followQuotas(ctx context.Context) {
	next := firstUpdate
	saved := 0 // keys at risk
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(next):
		case <-in.forecasts.Outdated():
			if !backoff.Sleep(ctx, outdatedPause) {
				return
			}
		}
		if in.engine.Enabled() && counts.HasQuota(in.from.Config.Conf()) || saved > 0 {
			next = in.forecasts.Update(ctx)
		}
		atRisk := len(in.forecasts.AtRisk())
		if atRisk > saved { // a key that a crash loses would have its alert resolved
			in.engine.SaveSoon()
		}
		saved = atRisk
	}
}

func (in *Insights) routeForecasts(only string) (routes []outlook.Route) {
	names := []string{only}
	if only == "" {
		names = slices.Sorted(slices.Values(in.engine.Routes()))
	}
	for _, name := range names {
		model, _ := in.engine.Forecaster(name)
		routes = append(routes, outlook.ForRoute(name, model, in.engine.Now()))
	}
	return routes
}

func (in *Insights) forecast(c *api.Call, q api.ForecastQuery) (outlook.Report, error) {
	s := in.from.Gateway.Snapshot()
	if err := in.checkForecast(s.Conf, q); err != nil {
		return outlook.Report{}, fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	report := in.forecasts.Report(c.Context(), outlook.Query{
		Policy: q.Policy,
		Key:    q.Key,
		Route:  q.Route,
		Hashes: s.Policies.QuotaHashes(q.Key),
		Limit:  q.Limit.Int(),
	})
	if q.Policy == "" && q.Key == "" && q.Route == "" {
		report.Pools = in.poolForecasts(c.Context())
	}
	return report, nil
}

func (in *Insights) checkForecast(conf *config.Config, q api.ForecastQuery) error {
	var quotas []string
	for _, p := range conf.Policies {
		if counts.IsQuota(p) {
			quotas = append(quotas, p.Name)
		}
	}
	switch {
	case !in.engine.Enabled():
		return errors.New("forecasts require analytics.enabled and usage.enabled")
	case q.Policy != "" && !slices.Contains(quotas, q.Policy):
		return fmt.Errorf("%q is not a quota; the quotas are: %.300s", q.Policy, cmp.Or(strings.Join(quotas, ", "), "none"))
	case q.Route != "" && !slices.ContainsFunc(conf.Routes, func(r config.Route) bool { return r.Name == q.Route }):
		return fmt.Errorf("there is no route %q; use GET /api/v1/routes to list them", q.Route)
	}
	return nil
}
