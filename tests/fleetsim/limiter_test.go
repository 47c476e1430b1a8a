package fleetsim_test

import (
	"testing"
	"time"

	"weir/internal/base/mono"
	"weir/limiter"
	"weir/tests/fleetsim"
)

// minGap is the shortest time between two frames of a node.
const minGap = 2 * time.Millisecond

// simNode is the real limiter as a node of the simulator.
type simNode struct {
	t       testing.TB
	fleet   *limiter.Fleet
	limiter *limiter.Limiter
	next    mono.Time
	last    mono.Time // when the last frame was sent
}

func specOf(l fleetsim.Limit) limiter.Spec {
	switch l.Kind {
	case fleetsim.SlidingWindow:
		return limiter.Spec{Algorithm: limiter.SlidingWindow, Rate: limiter.Rate{N: int64(l.Max), Per: time.Duration(l.Window)}, Parts: 60}
	case fleetsim.FixedWindow:
		return limiter.Spec{Algorithm: limiter.FixedWindow, Rate: limiter.Rate{N: int64(l.Max), Per: time.Duration(l.Window)}}
	}
	return limiter.Spec{Rate: limiter.Rate{N: int64(l.Rate), Per: time.Second, Burst: int64(l.Burst)}}
}

func simFactory(t testing.TB) fleetsim.Factory {
	return func(env fleetsim.Env) fleetsim.Node {
		f := limiter.NewFleet(limiter.FleetOptions{Self: nodeID(env.ID), Incarnation: env.Incarnation, Interval: time.Duration(env.Delta), Delay: time.Duration(env.Delay),
			Start: mono.Time(env.Now) + mono.Time(env.Rand.Int63n(int64(env.Delta)))})
		l, err := limiter.New("sim", specOf(env.Limit), limiter.Options{Fleet: f, Share: 7})
		if err != nil {
			t.Fatal(err)
		}
		l.Join(mono.Time(env.Now))
		n := &simNode{t: t, fleet: f, limiter: l}
		n.SetMembers(env.Now, env.Alive, nil)
		return n
	}
}

func nodeID(i int) uint64 { return uint64(i) + 100 }

func simKey(k uint64) limiter.Key {
	return limiter.Key{Hi: k * 0x9e3779b97f4a7c15, Lo: (k + 1) * 0xbf58476d1ce4e5b9}
}

func (n *simNode) Allow(now fleetsim.Time, key uint64, cost int) bool {
	return n.limiter.Take(simKey(key), int64(cost), mono.Time(now)).OK
}

func (n *simNode) Tick(now fleetsim.Time) (list []fleetsim.Message) {
	frames, next := n.fleet.Step(mono.Time(now))
	n.next = next
	for _, b := range frames {
		n.last = mono.Time(now)
		if len(b) > limiter.MaxFrame {
			n.t.Errorf("frame of %d bytes", len(b))
		}
		list = append(list, fleetsim.Message{To: fleetsim.Broadcast, Data: b})
	}
	return list
}

func (n *simNode) TickEvery() fleetsim.Time { return fleetsim.Time(minGap) }

// WakeAt wakes as the gateway's loop does: soon if a key called, else when Step said.
func (n *simNode) WakeAt() fleetsim.Time {
	select {
	case <-n.fleet.Wake():
		return fleetsim.Time(n.last.Add(minGap))
	default:
	}
	return fleetsim.Time(n.next)
}

func (n *simNode) Receive(now fleetsim.Time, m fleetsim.Message) {
	if err := n.fleet.Receive(m.Data, mono.Time(now)); err != nil && n.fleet.Stats().Strangers == 0 {
		n.t.Error(err)
	}
}

func (n *simNode) SetMembers(now fleetsim.Time, alive, left []int) {
	ids := func(list []int) (ids []uint64) {
		for _, i := range list {
			ids = append(ids, nodeID(i))
		}
		return ids
	}
	n.fleet.Members(ids(alive), ids(left), mono.Time(now))
}

func (n *simNode) Snapshot(now fleetsim.Time) []byte { return n.fleet.State(1<<20, mono.Time(now)) }

func (n *simNode) Restore(now fleetsim.Time, b []byte) {
	if err := n.fleet.Merge(b, mono.Time(now)); err != nil && n.fleet.Stats().Strangers == 0 {
		n.t.Error(err)
	}
}

func (n *simNode) Leave(now fleetsim.Time) (list []fleetsim.Message) {
	for _, b := range n.fleet.Leave(mono.Time(now)) {
		list = append(list, fleetsim.Message{To: fleetsim.Broadcast, Data: b})
	}
	return list
}
