// Package penalties shares a gateway's penalties with the other gateways, sends their events, and brings their admin API.
//
// Requests impose penalties in package policy, and package counts saves them. Those of cluster policies travel in calls between the
// gateways. Those of strict policies also go through Redis, because such gateways need not have a cluster.
package penalties

import (
	"context"
	"slices"
	"sync"
	"time"

	"weir/gateway"
	"weir/gateway/policy"
	"weir/internal/app/component"
	"weir/internal/app/reloader"
	"weir/internal/base/backoff"
	"weir/internal/base/mono"
	"weir/internal/cluster/rpc"
	"weir/internal/config"
	"weir/internal/fleet"
	"weir/internal/monitor/events"
	"weir/internal/telemetry"
	"weir/internal/telemetry/event"
	"weir/limiter/penalty"
)

const (
	announceEvery = 250 * time.Millisecond
	expireEvery   = time.Minute
	callTimeout   = 3 * time.Second // It bounds a call to another gateway.
	retryAfter    = time.Second     // It is the pause after a call has failed.
)

// Sources are what the component needs of the others.
type Sources struct {
	Gateway *gateway.Gateway
	Fleet   *fleet.Fleet
	Config  *reloader.Reloader
	Reset   func(policy.Reset) (policy.KeyReset, error) // It applies a reset at all gateways.
	Emit    func(event.Event, events.Data)
}

// Penalties is the component. It must start after the first configuration is active, and after the gateway has tried to join its cluster.
type Penalties struct {
	component.Base
	process component.Process
	from    Sources
	table   *penalty.Table
	peers   *peers
	redis   *redisLink
}

// New returns the component.
func New(p component.Process, from Sources) *Penalties {
	policies := from.Gateway.Policies
	c := &Penalties{process: p, from: from, table: &policies.Penalties}
	c.peers = newPeers(from.Fleet, p.Conf.Node.Name, c.table)
	c.redis = &redisLink{table: c.table, current: policies.PenaltyStore, log: p.Log}
	rpc.Serve(from.Fleet, listMethod, c.serveList)
	return c
}

func now() penalty.Time { return penalty.TimeOf(mono.Now().Wall()) }

// Start fetches the shared penalties, so that a new gateway refuses their keys from its first request.
func (c *Penalties) Start(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	isShared := func(p config.Policy) bool { return p.Penalty != nil && p.Scope != "local" }
	if slices.ContainsFunc(c.from.Config.Conf().Policies, isShared) {
		c.peers.fetch(ctx)
		c.redis.sync(ctx)
	}
	return nil
}

// Run shares and announces the changes.
func (c *Penalties) Run(ctx context.Context) {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	tasks.Go(func() { c.redis.run(ctx) })
	if c.from.Fleet != nil {
		tasks.Go(func() { c.peers.run(ctx) })
	}
	tasks.Go(func() { c.expire(ctx) })
	for backoff.Beat(ctx, announceEvery) {
		c.announce(now())
	}
}

// expire frees the records that are forgotten, and says when penalties have begun to find no room.
func (c *Penalties) expire(ctx context.Context) {
	var dropped uint64
	wasFull := false
	for backoff.Sleep(ctx, expireEvery) {
		c.table.Expire(now())
		total := c.table.Stats().Dropped
		isFull := total > dropped
		if isFull && !wasFull {
			c.process.Log.Warn("some keys got no penalty because memory is full; their limits still apply. Raise node.limiter_memory")
		}
		dropped = total
		wasFull = isFull
	}
}

// announce sends an event for each penalty that this gateway has imposed or lifted. Shadow mode sends none, because a receiver may
// well block the client.
func (c *Penalties) announce(at penalty.Time) {
	for _, r := range c.table.Announce(at) {
		p, known := c.from.Gateway.Policies.PenaltyOf(&r)
		if !known || r.Shadow {
			continue
		}
		e := event.Event{Type: event.PenaltyLifted, Subject: p.Key, Time: p.Since}
		data := events.Data{"key": p.Key, "policy": p.Policy}
		if p.Strikes > 0 {
			e.Type = event.PenaltyImposed
			data["until"] = p.Until
			data["strikes"] = p.Strikes
		}
		c.from.Emit(e, data)
	}
}

// Shutdown announces the last changes.
func (c *Penalties) Shutdown() []component.Step {
	return []component.Step{{In: component.HandOver, Do: func(component.Deadline) error {
		c.announce(now().Add(penalty.AnnounceAfter))
		return nil
	}}}
}

// Observe implements component.Component.
func (c *Penalties) Observe(s *telemetry.Sources) {
	s.Penalties = func() telemetry.PenaltyStats {
		byName := c.table.CountActive(now())
		stats := telemetry.PenaltyStats{Active: map[string]int{}, Dropped: c.table.Stats().Dropped}
		policies := c.from.Config.Conf().Policies
		for i := range policies {
			if p := &policies[i]; p.Penalty != nil && p.Mode != "off" {
				for _, name := range p.Names() {
					stats.Active[p.Name] += byName[penalty.ID{Policy: name, Shadow: p.Mode == "shadow"}]
					if p.HasBothModes() {
						stats.Active[p.Name] += byName[penalty.ID{Policy: name, Shadow: p.Mode != "shadow"}]
					}
				}
			}
		}
		return stats
	}
}
