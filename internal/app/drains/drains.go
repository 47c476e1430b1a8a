// Package drains follows a drained server across the fleet: it says what each gateway has left there, and closes its streams.
//
// Every call asks the gateways afresh. A gateway that doesn't answer never counts as idle.
package drains

import (
	"context"
	"fmt"
	"slices"
	"time"

	"weir/gateway"
	"weir/gateway/pool"
	"weir/internal/admin/api"
	"weir/internal/app/component"
	"weir/internal/app/reloader"
	"weir/internal/base/backoff"
	"weir/internal/cluster/rpc"
	"weir/internal/control/overlay"
	"weir/internal/fleet"
)

const (
	askTimeout   = 3 * time.Second
	applyTimeout = 2 * time.Second // for a drain to arrive at a gateway that is asked to close the streams
	applyPoll    = 50 * time.Millisecond
)

var (
	progressMethod = rpc.JSONMethod[api.PoolEndpoint, usage]("drains.progress")
	closeMethod    = rpc.JSONMethod[api.PoolEndpoint, usage]("drains.close")
)

// Drains is the component.
type Drains struct {
	component.Base
	node    string
	gateway *gateway.Gateway
	fleet   *fleet.Fleet
	config  *reloader.Reloader
}

// New returns the component. f is nil for a gateway that runs alone.
func New(p component.Process, gw *gateway.Gateway, f *fleet.Fleet, config *reloader.Reloader) *Drains {
	d := &Drains{node: p.Conf.Node.Name, gateway: gw, fleet: f, config: config}
	rpc.Serve(f, progressMethod, func(_ context.Context, target api.PoolEndpoint) (usage, error) { return d.usageHere(target), nil })
	rpc.Serve(f, closeMethod, func(ctx context.Context, target api.PoolEndpoint) (usage, error) {
		return d.closeHere(ctx, target), nil
	})
	return d
}

// Routes implements component.Component.
func (d *Drains) Routes() []api.Route { return []api.Route{api.Handle(api.GetDrain, d.progress)} }

func (d *Drains) progress(c *api.Call, target api.PoolEndpoint) (api.DrainProgress, error) {
	answers, missing := d.askOthers(c.Context(), progressMethod, target)
	answers[d.node] = d.usageHere(target)
	progress, isKnown := addUp(target, answers, missing, d.isolation())
	if !isKnown {
		if _, _, err := d.gateway.Snapshot().Pools.Endpoint(target.Pool, target.Address); err != nil {
			return progress, fmt.Errorf("%w: %w", api.ErrNotFound, err)
		}
	}
	return progress, nil
}

// isolation says why this gateway can't ask the others, or returns "".
func (d *Drains) isolation() string {
	conf := d.config.Conf()
	if !conf.Cluster.Enabled && conf.Control.Backend() != "file" {
		return d.node + " is in no cluster, so it can't ask the other gateways that use its control store"
	}
	if problem := d.fleet.JoinProblem(); problem != "" {
		return d.node + " has not joined its cluster: " + problem
	}
	return ""
}

// CloseStreams ends the streams of a drained server at all gateways, or only here for a local write. It does not wait for their end.
func (d *Drains) CloseStreams(w *api.Write, target api.PoolEndpoint) *api.ClosedStreams {
	answers := map[string]usage{}
	missing := []pool.MissingGateway{}
	if !w.Local {
		answers, missing = d.askOthers(w.Context, closeMethod, target)
	}
	answers[d.node] = d.closeHere(w.Context, target)
	closed := addUpClosed(target, answers, missing)
	if isolation := d.isolation(); isolation != "" && !w.Local {
		w.Warn("only this gateway is closing its streams: " + isolation)
	}
	if len(closed.Missing) > 0 {
		w.Warn("some streams may stay open: " + pool.DescribeMissing(closed.Missing))
	}
	if closed.Streams > 0 {
		d.config.Record(w, overlay.Change{Action: "close streams", Detail: "pool " + target.Pool + ", endpoint " + target.Address}, nil)
	}
	return closed
}

func (d *Drains) askOthers(ctx context.Context, m rpc.Method[api.PoolEndpoint, usage], target api.PoolEndpoint) (map[string]usage, []pool.MissingGateway) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	answers := map[string]usage{}
	missing := []pool.MissingGateway{}
	for _, reply := range rpc.CallAll(ctx, d.fleet, m, target) {
		if reply.Err == nil {
			answers[reply.Node] = reply.Value
		} else {
			missing = append(missing, pool.MissingGateway{Gateway: reply.Node, Reason: d.fleet.WhyMissing(reply.Node, reply.Err)})
		}
	}
	for _, s := range d.fleet.Strangers() {
		missing = append(missing, pool.MissingGateway{Gateway: s.Address.String(), Reason: "is running, but can't join the cluster"})
	}
	return answers, missing
}

func (d *Drains) usageHere(target api.PoolEndpoint) usage {
	return usageOf(target, d.gateway.EndpointFigures(), d.config.Conf().Drains[target.Pool][target.Address])
}

// closeHere waits for the drain first, because a client that reconnects earlier could return to the same server.
func (d *Drains) closeHere(ctx context.Context, target api.PoolEndpoint) usage {
	ctx, cancel := context.WithTimeout(ctx, applyTimeout)
	defer cancel()
	u := d.usageHere(target)
	for slices.Contains(u.InService, target.Pool) {
		if !backoff.Sleep(ctx, applyPoll) {
			return u
		}
		u = d.usageHere(target)
	}
	for _, s := range u.leaving {
		u.Closed += int64(d.gateway.CloseStreams(s.Pool, s.Address))
	}
	return u
}
