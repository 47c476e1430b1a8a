// Package simulator tries other limits on the traffic that the fleet has recorded.
package simulator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"weir/gateway"
	"weir/gateway/policy/traffic"
	"weir/internal/admin/api"
	"weir/internal/app/component"
	"weir/internal/app/reloader"
	"weir/internal/base/mono"
	"weir/internal/cluster/rpc"
	"weir/internal/config"
	"weir/internal/fleet"
	"weir/internal/monitor/simulate"
)

const (
	trafficTimeout = 5 * time.Second  // for the other gateways' recordings
	turnTimeout    = 15 * time.Second // for the replays ahead
)

var errNotRecording = errors.New("admin.recording is off")

// trafficQuestion asks a gateway for a traffic.Excerpt.
type trafficQuestion struct {
	Policy string
	Last   time.Duration
	Runs   int
}

var trafficMethod = rpc.Method[trafficQuestion, traffic.Excerpt]{
	Topic:    "traffic",
	Request:  rpc.JSON[trafficQuestion](),
	Response: rpc.Gob[traffic.Excerpt](),
}

// Simulator is the component.
type Simulator struct {
	component.Base
	gateway   *gateway.Gateway
	config    *reloader.Reloader
	fleet     *fleet.Fleet
	replaying chan struct{} // holds one permit
}

// New returns the component, which also answers the other gateways' calls for its recordings.
func New(gw *gateway.Gateway, f *fleet.Fleet, active *reloader.Reloader) *Simulator {
	s := &Simulator{gateway: gw, config: active, fleet: f, replaying: make(chan struct{}, 1)}
	rpc.Serve(f, trafficMethod, s.serveTraffic)
	return s
}

// Routes implements component.Component.
func (s *Simulator) Routes() []api.Route { return []api.Route{api.Handle(api.Simulate, s.simulate)} }

func (s *Simulator) serveTraffic(_ context.Context, q trafficQuestion) (none traffic.Excerpt, _ error) {
	snap := s.gateway.Snapshot()
	if snap.Conf.Admin.Recording == 0 {
		return none, errNotRecording
	}
	p, ok := snap.Policies.Recorded(q.Policy)
	if !ok || !p.Shared {
		return none, errors.New("the policy is not shared on that gateway")
	}
	return p.Tape.Excerpt(mono.Now()-mono.Time(q.Last), q.Runs), nil
}

func (s *Simulator) simulate(c *api.Call, x api.Simulation) (*simulate.WhatIf, error) {
	s.config.LearnPolicies(x.Policy)
	snap := s.gateway.Snapshot()
	p, ok := snap.Policies.Recorded(x.Policy)
	if !ok {
		return nil, fmt.Errorf("%w: there is no active policy %.100q; use GET /api/v1/policies to list them", api.ErrNotFound, x.Policy)
	}
	if key := unrecordedKey(snap.Conf, x.Policy); key != "" {
		return nil, fmt.Errorf("%w: the recording of recent traffic cannot judge a policy with `%s`; run weir simulate on an access log instead", api.ErrConflict, key)
	}
	if snap.Conf.Admin.Recording == 0 {
		return nil, fmt.Errorf("%w: %w; set it to a size, such as 16MiB", api.ErrConflict, errNotRecording)
	}
	done, err := s.awaitTurn(c.Context())
	if err != nil {
		return nil, err
	}
	defer done()

	now := mono.Now()
	q := trafficQuestion{Policy: x.Policy, Last: x.Last, Runs: simulate.MaxReplayed}
	var others []traffic.Excerpt
	var missing []string
	if p.Shared {
		q.Runs /= max(1, len(s.fleet.Running()))
		others, missing = s.fleetTraffic(c.Context(), q)
	}
	own := p.Tape.Excerpt(now-mono.Time(x.Last), q.Runs)
	w, err := simulate.Try(p, slices.Insert(others, 0, own), x.Limit, x.Burst, now.Wall())
	if errors.Is(err, simulate.ErrNoTraffic) {
		return nil, fmt.Errorf("%w: %w", api.ErrConflict, err)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	for _, name := range missing {
		w.Covered.Lacks("Traffic from %s is not included.", name)
	}
	if !p.Limits[0].Soft && w.Covered.KeyShare == 1 {
		w.Pool = poolEffect(snap, p.Routes, w.MorePerS)
	}
	return w, nil
}

// awaitTurn makes replays take turns, because viewers may ask for them. Each is followed by a pause of its own length.
func (s *Simulator) awaitTurn(ctx context.Context) (done func(), err error) {
	select {
	case s.replaying <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-time.After(turnTimeout):
		return nil, fmt.Errorf("%w: too many simulations are queued; try again later", api.ErrUnavailable)
	}
	began := time.Now()
	return func() { time.AfterFunc(min(time.Since(began), time.Second), func() { <-s.replaying }) }, nil
}

// fleetTraffic returns the other gateways' excerpts, and the gateways that gave none, each with the reason.
func (s *Simulator) fleetTraffic(ctx context.Context, q trafficQuestion) (excerpts []traffic.Excerpt, missing []string) {
	ctx, cancel := context.WithTimeout(ctx, trafficTimeout)
	defer cancel()
	for _, reply := range rpc.CallAll(ctx, s.fleet, trafficMethod, q) {
		if reply.Err != nil {
			missing = append(missing, fmt.Sprintf("%s (%v)", reply.Node, reply.Err))
		} else {
			excerpts = append(excerpts, reply.Value)
		}
	}
	return excerpts, missing
}

// poolEffect returns nil unless the routes lead to exactly one pool. No routes stand for all.
func poolEffect(s *gateway.Snapshot, routes []string, morePerS float64) *simulate.PoolEffect {
	pools := map[string]bool{}
	for _, r := range s.Conf.Routes {
		if routes == nil || slices.Contains(routes, r.Name) {
			pools[r.Pool] = true
			for _, part := range r.Split {
				pools[part.Pool] = true
			}
		}
	}
	delete(pools, "")
	for _, v := range s.Pools.Views() {
		if len(pools) == 1 && pools[v.Name] {
			waiting := v.Waiting
			if shared := v.Queue.Fleet; shared != nil {
				waiting = shared.Waiting
			}
			return &simulate.PoolEffect{Name: v.Name, MorePerS: morePerS, Full: waiting > 0}
		}
	}
	return nil
}

// unrecordedKey returns a key of the policy whose effect a recording does not show, or "".
func unrecordedKey(conf *config.Config, name string) string {
	for i := range conf.Policies {
		switch p := &conf.Policies[i]; {
		case p.Name != name:
		case p.Distinct != "":
			return "distinct"
		case p.Penalty != nil:
			return "penalty"
		case p.ResetWhen != "":
			return "reset_when"
		}
	}
	return ""
}
