// Package membership makes the gateway a member of its cluster, from the join to the goodbye.
package membership

import (
	"context"
	"time"

	"weir/gateway"
	"weir/internal/app/component"
	"weir/internal/config"
	"weir/internal/fleet"
	"weir/internal/telemetry"
)

const (
	joinTimeout     = time.Minute
	handOverTimeout = 20 * time.Second       // for large tables, or a gateway that is still reading the counts
	handOverGrace   = 100 * time.Millisecond // even if shutdown_timeout is used up
)

// Member is the component.
type Member struct {
	component.Base
	process component.Process
	fleet   *fleet.Fleet
	gateway *gateway.Gateway
}

// New returns the component for f, which is nil for a gateway that runs alone.
func New(p component.Process, f *fleet.Fleet, gw *gateway.Gateway) *Member {
	return &Member{process: p, fleet: f, gateway: gw}
}

// Prepare refuses changes of the cluster section that need a restart.
func (m *Member) Prepare(conf *config.Config) (component.Change, error) {
	commit, err := m.fleet.Prepare(conf)
	return component.Change{Commit: commit}, err
}

// Start joins the cluster. By now the limits exist to receive what others have spent, and no request has arrived.
func (m *Member) Start(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	return m.fleet.Join(ctx, m.process.Life, m.gateway)
}

// Observe implements component.Component.
func (m *Member) Observe(s *telemetry.Sources) { s.Cluster = m.fleet.Stats }

// Shutdown hands over the counts and leaves.
func (m *Member) Shutdown() []component.Step {
	return []component.Step{
		{In: component.HandOver, Do: m.handOver},
		{In: component.Leave, Do: m.leave},
	}
}

func (m *Member) handOver(d component.Deadline) error {
	if err := m.fleet.HandOver(d.Left(handOverGrace, handOverTimeout)); err != nil {
		m.process.Log.Warn("other gateways may not count this gateway's most recent usage until this gateway rejoins", "error", err)
	}
	return nil
}

func (m *Member) leave(d component.Deadline) error {
	if err := m.fleet.Leave(d.Left(component.FleetGrace, time.Second)); err != nil {
		m.process.Log.Warn("some gateways were not notified that this one is leaving; they will mark this gateway as dead in a few seconds", "error", err)
	}
	return nil
}
