// Package fleet connects a gateway to the others of its cluster. It passes counts, permits, spending, pressure and cache purges between the gateway
// and package cluster, which carries frames without reading them.
package fleet

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"weir/gateway"
	"weir/gateway/policy"
	"weir/gateway/pool/load"
	"weir/internal/base/backoff"
	"weir/internal/base/mono"
	"weir/internal/cluster"
	"weir/internal/config"
	"weir/limiter"
	"weir/limiter/keyowner"
	"weir/shaping/permits"
)

// RestartTakes is how long a gateway that has not crashed may be down before somebody must act.
const RestartTakes = 5 * time.Minute

// ID returns the number by which frames name a gateway.
func ID(name string) uint64 { return cluster.ID(name) }

// Fleet is this gateway's membership in a cluster. A nil Fleet stands for a gateway that runs alone.
type Fleet struct {
	Limits  *limiter.Fleet // to be passed to the gateway
	Permits *permits.Node  // to be passed to its pools

	conf     cluster.Config // as at startup
	interval time.Duration
	node     *cluster.Cluster // nil until Join

	gw             *gateway.Gateway // nil until Join, like policies
	policies       *policy.Registry
	membersChanged chan struct{} // has room for one
	outages        outages
	carrier        *permitCarrier
	owners         *ownerCarrier  // nil until Join
	sharing        sync.WaitGroup // the goroutines that carry permits, keys, pauses and bandwidth
	stopSharing    context.CancelFunc

	joined   atomic.Pointer[cluster.Cluster] // node, for calls that may run during Join
	handlers sync.Map                        // topic → cluster.Handler
}

// New returns a fleet that has not joined yet, or nil if conf has no cluster.
func New(conf *config.Config, version string, log *slog.Logger) *Fleet {
	if !conf.Cluster.Enabled {
		return nil
	}
	// Tenths of a second since 2024: higher after every restart, for 13 years.
	incarnation := uint32((time.Now().UnixMilli() - 1_704_067_200_000) / 100)
	limits := limiter.NewFleet(limiter.FleetOptions{
		Self: cluster.ID(conf.Node.Name), Incarnation: incarnation, Interval: conf.Cluster.Interval, Delay: firstDelay, Start: mono.Now(),
	})
	log = log.With("part", "cluster")
	shared := permits.NewNode(conf.Node.Name)
	return &Fleet{
		Limits:         limits,
		Permits:        shared,
		carrier:        newPermitCarrier(shared, log),
		conf:           clusterConfig(conf, version, log),
		interval:       conf.Cluster.Interval,
		membersChanged: make(chan struct{}, 1),
	}
}

// firstDelay is the assumed one-way delay until a round trip has been measured.
const firstDelay = 500 * time.Microsecond

func clusterConfig(conf *config.Config, version string, log *slog.Logger) cluster.Config {
	c := &conf.Cluster
	return cluster.Config{Name: conf.Node.Name, Zone: conf.Node.Zone, Version: version, Cluster: c.Name, Bind: c.Bind, Advertise: c.Advertise,
		Join: c.Join, Keys: c.ClusterKeys(), Log: log}
}

// Join waits for the other gateways and their counts until ctx ends, then keeps them informed until life ends. Later calls do nothing.
func (f *Fleet) Join(ctx, life context.Context, gw *gateway.Gateway) (err error) {
	if f == nil || f.node != nil {
		return nil
	}
	conf := f.conf
	conf.Handler = f.handler
	conf.Streams = f.streamHandler
	f.gw, f.policies = gw, gw.Policies
	f.owners = &ownerCarrier{name: conf.Name, policies: gw.Policies, log: conf.Log, peers: f.others, membersChanged: make(chan struct{}, 1)}
	f.owners.slowChanged = f.followSlow
	f.Handle(countsTopic, answerCounts(gw.Policies))
	pauses := pauseCarrier{fleet: f, pools: gw.Pools}
	pauses.serve()
	if f.node, err = cluster.Start(ctx, conf, replica{f}); err != nil {
		return err
	}
	f.joined.Store(f.node)
	go f.broadcast(life, gw)
	sharing, stop := context.WithCancel(life)
	f.stopSharing = stop
	f.carrier.open(f.Peers())
	f.sharing.Go(func() { f.carrier.run(sharing, f.node, f.Peers) })
	f.sharing.Go(func() { f.shareBandwidth(sharing) })
	f.sharing.Go(func() { pauses.run(sharing) })
	var joining sync.WaitGroup
	joining.Go(func() { pauses.fetch(ctx) })
	joining.Go(func() { f.joinOwners(ctx, sharing) })
	f.joinCounts(ctx, life)
	joining.Wait()
	f.carrier.awaitPermits(ctx)
	return nil
}

func (f *Fleet) streamHandler(topic string) cluster.StreamHandler {
	switch topic {
	case keyowner.Topic:
		return f.owners.handler()
	case countsStreamTopic:
		return f.serveCounts
	}
	return f.carrier.handler(topic)
}

// Purge sends a cache purge to the other gateways.
func (f *Fleet) Purge(frame []byte) {
	if f == nil || f.node == nil {
		return
	}
	for range purgeSends {
		f.node.Broadcast(cluster.KindPurge, frame)
		time.Sleep(purgeGap)
	}
}

// broadcast sends spending, pressure and purges when they are due, until ctx ends.
func (f *Fleet) broadcast(ctx context.Context, gw *gateway.Gateway) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	measured := mono.Now()
	pressure := pressureSender{
		describe:  func(b []byte) []byte { return gw.Pools.Load.AppendFrame(b, cluster.ID(f.conf.Name)) },
		broadcast: func(frame []byte) { f.node.Broadcast(cluster.KindPressure, frame) },
	}
	outdated, purges := gw.Cache.Outdated(), purgeSender{}
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.Limits.Wake():
		case <-outdated:
			purges.more = true
		case <-timer.C:
		}
		now := mono.Now()
		frames, next := f.Limits.Step(now)
		for _, b := range frames {
			f.node.Broadcast(cluster.KindSpending, b)
		}
		pressure.step(now, f.Limits.Rests(), len(frames) > 0)
		next = min(next, purges.step(now, gw.Cache.TakeOutdated, func(frame []byte) { f.node.Broadcast(cluster.KindPurge, frame) }))
		if now.Sub(measured) > time.Second {
			measured = now
			f.Limits.SetDelay(f.delay(), now)
		}
		timer.Reset(max(0, min(next.Sub(mono.Now()), backoff.UntilBeat(load.FrameEvery))))
	}
}

// delay is half the mean round trip to the others, as it is measured.
func (f *Fleet) delay() time.Duration {
	var sum time.Duration
	n := 0
	for _, m := range f.node.Members() {
		if m.RTT > 0 && m.State == cluster.Alive {
			sum += m.RTT / 2
			n++
		}
	}
	if n == 0 {
		return firstDelay
	}
	return min(max(sum/time.Duration(n), firstDelay/5), 250*time.Millisecond)
}

// Leave hands back the permits and sends the last spending, then leaves the cluster.
func (f *Fleet) Leave(timeout time.Duration) error {
	if f == nil || f.node == nil {
		return nil
	}
	f.carrier.leave(timeout / 4)
	f.policies.Owners.Stop(mono.Now())
	f.stopSharing()
	f.sharing.Wait()
	for _, b := range f.Limits.Leave(mono.Now()) {
		f.node.Broadcast(cluster.KindSpending, b)
	}
	return f.node.Leave(timeout)
}

// Check reports mistakes in the cluster settings that package config cannot see.
func Check(conf *config.Config) error {
	if !conf.Cluster.Enabled {
		return nil
	}
	if conf.Node.Name == "" {
		return errors.New("cluster: this machine has no host name: set node.name")
	}
	c := clusterConfig(conf, "", slog.New(slog.DiscardHandler))
	if err := c.Check(); err != nil {
		return fmt.Errorf("cluster: %w", err)
	}
	return nil
}

// Prepare checks that conf needs no restart, and returns the function that applies it.
func (f *Fleet) Prepare(conf *config.Config) (apply func(), err error) {
	if err := Check(conf); err != nil {
		return nil, err
	}
	switch {
	case conf.Cluster.Enabled != (f != nil):
		return nil, errors.New("changing cluster.enabled requires a gateway restart")
	case f == nil || f.node == nil:
		return func() {}, nil
	}
	was, is := f.conf, clusterConfig(conf, f.conf.Version, f.conf.Log)
	var restart []string
	for _, s := range []struct {
		key     string
		differs bool
	}{
		{"node.name", was.Name != is.Name}, {"cluster.name", was.Cluster != is.Cluster}, {"cluster.bind", was.Bind != is.Bind},
		{"cluster.advertise", was.Advertise != is.Advertise}, {"cluster.interval", f.interval != conf.Cluster.Interval},
		{"cluster.key (adding or removing it)", (len(was.Keys) == 0) != (len(is.Keys) == 0)},
	} {
		if s.differs {
			restart = append(restart, s.key)
		}
	}
	if len(restart) > 0 {
		return nil, fmt.Errorf("changing %s requires a gateway restart", strings.Join(restart, ", "))
	}
	return func() {
		if _, err := f.node.Update(is); err != nil {
			is.Log.Error("BUG: the cluster's configuration passed validation and cannot be changed", "error", err)
		}
	}, nil
}

// replica passes the cluster's frames to the limits and the gateway.
type replica struct{ *Fleet }

func (r replica) Receive(k cluster.Kind, frame []byte) {
	switch k {
	case cluster.KindSpending:
		r.Limits.Receive(frame, mono.Now()) //nolint:errcheck // Stats counts what was not understood
	case cluster.KindPressure:
		r.gw.Pools.Load.Hear(frame, mono.Now()) //nolint:errcheck // what a later version says otherwise is not for this one
	case cluster.KindPurge:
		r.gw.Cache.HearPurge(frame) //nolint:errcheck // as above
	case cluster.KindBandwidth:
		r.gw.Bandwidth().Receive(frame, mono.Now()) //nolint:errcheck // as above
	}
}

func (r replica) State() []byte { return r.Limits.State(cluster.MaxState, mono.Now()) }

func (r replica) Merge(state []byte) {
	r.Limits.Merge(state, mono.Now()) //nolint:errcheck // as above
}

func (r replica) Members(alive, left []uint64) {
	r.Limits.Members(alive, left, mono.Now())
	r.carrier.noteMembers()
	signal(r.owners.membersChanged)
	signal(r.membersChanged)
}
