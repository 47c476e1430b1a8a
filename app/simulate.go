package app

import (
	"bytes"
	"context"
	"encoding/gob"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"weir/admin"
	"weir/gateway"
	"weir/internal/mono"
	"weir/simulate"
	"weir/simulate/traffic"
)

const (
	trafficTopic    = "traffic"
	trafficPatience = 5 * time.Second  // for the other gateways' recordings
	replayPatience  = 15 * time.Second // for the replays ahead
)

var errNotRecording = errors.New("admin.recording is off")

// trafficQuestion asks a gateway for a traffic.Excerpt.
type trafficQuestion struct {
	Policy string
	Last   time.Duration
	Runs   int
}

func (a *app) openSimulator() {
	a.replaying = make(chan struct{}, 1)
	a.fleet.Handle(trafficTopic, func(_ context.Context, body []byte) ([]byte, error) {
		var q trafficQuestion
		if err := json.Unmarshal(body, &q); err != nil {
			return nil, err
		}
		if a.conf.Load() == nil {
			return nil, errors.New("it is starting")
		}
		s := a.gw.Snapshot()
		p, ok := s.Policies.Recorded(q.Policy)
		if s.Conf.Admin.Recording == 0 {
			return nil, errNotRecording
		} else if !ok || !p.Shared {
			return nil, errors.New("it does not share this policy")
		}
		var reply bytes.Buffer
		err := gob.NewEncoder(&reply).Encode(p.Tape.Excerpt(mono.Now()-mono.Time(q.Last), q.Runs))
		return reply.Bytes(), err
	})
}

func (c controller) Simulate(ctx context.Context, name string, limit, burst int64, last time.Duration) (any, error) {
	a, s := c.a, c.a.gw.Snapshot()
	p, ok := s.Policies.Recorded(name)
	if !ok {
		return nil, fmt.Errorf("%w: no policy %.100q is in force; GET /api/v1/policies lists them", admin.ErrNotFound, name)
	} else if s.Conf.Admin.Recording == 0 {
		return nil, fmt.Errorf("%w: %w; set it to a size, such as 16MiB", admin.ErrConflict, errNotRecording)
	}

	// Viewers may ask, so replays take turns, and each is followed by a pause of its own length.
	select {
	case a.replaying <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-time.After(replayPatience):
		return nil, fmt.Errorf("%w: too many simulations are waiting; try again", admin.ErrUnavailable)
	}
	now := mono.Now()
	defer func() { time.AfterFunc(min(mono.Now().Sub(now), time.Second), func() { <-a.replaying }) }()

	q := trafficQuestion{name, last, simulate.MaxReplayed}
	var others []traffic.Excerpt
	var missing []string
	if p.Shared {
		q.Runs /= max(1, len(a.fleet.Running()))
		others, missing = a.fleetTraffic(ctx, q)
	}
	w, err := simulate.Try(p, slices.Insert(others, 0, p.Tape.Excerpt(now-mono.Time(last), q.Runs)), limit, burst, now.Wall())
	if errors.Is(err, simulate.ErrNoTraffic) {
		return nil, fmt.Errorf("%w: %w", admin.ErrConflict, err)
	} else if err != nil {
		return nil, fmt.Errorf("%w: %w", admin.ErrInvalid, err)
	}
	for _, gateway := range missing {
		w.Covered.Lacks("The traffic of %s is missing.", gateway)
	}
	if !p.Limits[0].Soft && w.Covered.KeyShare == 1 {
		w.Pool = poolEffect(s, p.Routes, w.MorePerS)
	}
	return w, nil
}

// fleetTraffic returns the other gateways' excerpts, and the gateways that gave none, each with the reason.
func (a *app) fleetTraffic(ctx context.Context, q trafficQuestion) (excerpts []traffic.Excerpt, missing []string) {
	ctx, cancel := context.WithTimeout(ctx, trafficPatience)
	defer cancel()
	body, _ := json.Marshal(q) // it always marshals
	for _, reply := range a.fleet.AskAll(ctx, trafficTopic, body) {
		var e traffic.Excerpt
		if reply.Err == nil {
			reply.Err = gob.NewDecoder(bytes.NewReader(reply.Body)).Decode(&e)
		}
		if reply.Err != nil {
			missing = append(missing, fmt.Sprintf("%s (%v)", reply.Node, reply.Err))
		} else {
			excerpts = append(excerpts, e)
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
			return &simulate.PoolEffect{Name: v.Name, MorePerS: morePerS, Full: v.Waiting > 0}
		}
	}
	return nil
}
