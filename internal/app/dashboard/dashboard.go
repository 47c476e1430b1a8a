// Package dashboard serves the fleet's live state: its status, traffic, pools, members and keys.
package dashboard

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"weir/gateway"
	"weir/gateway/pace"
	"weir/gateway/policy"
	"weir/gateway/pool"
	"weir/internal/admin/api"
	"weir/internal/app/component"
	"weir/internal/app/credit"
	"weir/internal/app/reloader"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/internal/control/overlay"
	"weir/internal/fleet"
	"weir/internal/monitor/alerts"
	"weir/internal/monitor/analytics/outlook"
	"weir/internal/monitor/overview"
	"weir/internal/telemetry"
)

// Sources are what the dashboard reads.
type Sources struct {
	Gateway    *gateway.Gateway
	Fleet      *fleet.Fleet
	Hub        *telemetry.Hub
	Config     *reloader.Reloader
	Forecasts  *outlook.Outlook
	TopUps     *credit.Wallets
	Drift      *Drift // The dashboard keeps it up to date.
	Store      func() api.ControlGateway
	Conditions func() []alerts.Held      // that hold at this gateway
	Outages    func() []alerts.Condition // current outages, which Conditions may not have yet
	Warnings   []WarningSource
}

// Dashboard is the component.
type Dashboard struct {
	component.Base
	node  string
	from  Sources
	board *overview.Board
}

// New returns the component.
func New(p component.Process, from Sources) *Dashboard {
	d := &Dashboard{node: p.Conf.Node.Name, from: from}
	gw := from.Gateway
	var sampler pool.Sampler
	d.board = overview.New(p.Life, overview.Sources{
		Node:     p.Conf.Node.Name,
		Fleet:    from.Fleet,
		Traffic:  from.Hub.FollowTraffic(),
		Policies: func() *policy.Set { return gw.Snapshot().Policies },
		Pools:    func() []pool.View { return gw.Snapshot().Pools.Views() },
		Sample:   func() []pool.View { return sampler.Views(gw.Snapshot().Pools, mono.Now()) },
		Servers:  gw.EndpointFigures,
		Load:     gw.Pools.Load.View,
		Quotas:   from.Forecasts.Followed,
		Health:   d.health,
		Cleared:  from.Forecasts.Outdate,
		Suspects: gw.Suspects,
		Targets:  from.Hub.Targets,

		Bandwidth:  func() []pace.View { return gw.Snapshot().Shaping.Views() },
		Responses:  &from.Hub.Responses,
		PathGroups: gw.PathGroups,
		IsProxy:    gw.IsUntrustedProxy,
	})
	return d
}

// Board returns the fleet's view.
func (d *Dashboard) Board() *overview.Board { return d.board }

func (d *Dashboard) health() overview.Health {
	active := d.from.Config.Active()
	conditions := alerts.WithRecent(d.from.Conditions(), d.from.Outages(), time.Now())
	h := overview.Health{Config: active.FleetHash(), ConfigAge: time.Since(active.Since), Conditions: shown(conditions)}
	h.Conditions = slices.Concat(h.Conditions, d.shortages(), d.shortWaits(), d.fullConns(), d.orphanCalls(), d.routeNotices(), d.warnings())
	h.AutoDigests = active.AutoDigests()
	h.ControlStore = d.from.Store().Store
	h.Uptime, h.ProtectedFiles, h.DroppedFiles = active.ProtectedFiles.Ages(time.Now())
	if last := d.from.Config.LastReload(); !last.ReloadOK {
		h.ReloadFailed = last.ReloadedAt
		h.ReloadError = last.ReloadError
	}
	return h
}

// drift spares a gateway without protected files the cost of describing its health.
func (d *Dashboard) drift() overview.Drift {
	if _, files, _ := d.from.Config.Active().ProtectedFiles.Ages(time.Now()); len(files) == 0 {
		return overview.Drift{}
	}
	return d.board.Drift()
}

// Run implements component.Component.
func (d *Dashboard) Run(ctx context.Context) {
	var watching sync.WaitGroup
	watching.Go(func() { d.from.Drift.watch(ctx, d.drift) })
	d.board.Run(ctx)
	watching.Wait()
}

// Routes implements component.Component.
func (d *Dashboard) Routes() []api.Route {
	return []api.Route{
		api.Show(api.GetStatus, d.board.Status),
		api.Show(api.GetHistory, d.board.History),
		api.Show(api.ListRoutes, d.routes),
		api.Handle(api.ListPools, func(_ *api.Call, q api.PoolsQuery) ([]pool.View, error) { return d.board.Pools(q.All), nil }),
		api.Show(api.GetCluster, d.board.Cluster),
		api.Handle(api.ListKeys, d.keys),
		api.Handle(api.GetSpending, d.spending),
		api.Handle(api.ResetKey, d.resetKey),
	}
}

func (d *Dashboard) keys(c *api.Call, q api.KeysQuery) ([]*overview.Key, error) {
	if q.Policy != "" && !gateway.IsAuthLimit(q.Policy) {
		d.from.Config.LearnPolicies(q.Policy)
	}
	named := func(p config.Policy) bool { return p.Name == q.Policy }
	if q.Policy != "" && !gateway.IsAuthLimit(q.Policy) && !slices.ContainsFunc(d.from.Config.Conf().Policies, named) {
		return nil, noPolicy(q.Policy)
	}
	list := d.board.Keys
	if q.Fleet {
		list = d.board.KeysOfFleet
	}
	keys, unreachable := list(q.Policy, q.Fullest(), q.Limit.Int())
	c.SetUnreachable(unreachable)
	return keys, nil
}

func (d *Dashboard) spending(_ *api.Call, q api.SpendingQuery) (api.Spending, error) {
	if q.Key == "" {
		return api.Spending{Summary: new(d.board.Summary())}, nil
	}
	usage, err := d.board.Usage(q.Key)
	return api.Spending{Usage: usage}, notFoundIfUnknown(err)
}

func (d *Dashboard) resetKey(c *api.Call, p api.ResetRequest) (policy.KeyReset, error) {
	if p.Policy != "" {
		d.from.Config.LearnPolicies(p.Policy)
	}
	isNamed := func(c config.Policy) bool { return c.AnswersTo(p.Policy) }
	if p.Policy != "" && !slices.ContainsFunc(d.from.Config.Conf().Policies, isNamed) {
		return policy.KeyReset{}, noPolicy(p.Policy)
	}
	reset, err := d.from.TopUps.Reset(c.Context(), policy.Reset{Key: p.Key, Policy: p.Policy}, d.board.ApplyReset)
	if errors.Is(err, policy.ErrStoreDown) {
		c.Audit("key", reset.Key)
		return reset, fmt.Errorf("%w: %w", api.ErrUnavailable, err)
	}
	if errors.Is(err, policy.ErrRenaming) {
		return reset, fmt.Errorf("%w: %w", api.ErrUnavailable, err)
	}
	if err != nil {
		return reset, notFoundIfUnknown(err)
	}
	c.Audit("key", reset.Key) // a secret key appears as its hash
	detail := reset.Key
	if p.Policy != "" {
		c.Audit("policy", p.Policy)
		detail += " in policy " + p.Policy
	}
	d.from.Config.Record(c.Write, overlay.Change{Action: "reset key", Detail: detail}, nil)
	return reset, nil
}

func noPolicy(name string) error {
	return fmt.Errorf("%w: there is no policy %.60q; use GET /api/v1/policies to list them", api.ErrInvalid, name)
}

func notFoundIfUnknown(err error) error {
	if errors.Is(err, policy.ErrUnknown) {
		return fmt.Errorf("%w: %w", api.ErrNotFound, err)
	}
	return err
}
