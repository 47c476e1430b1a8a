package limiter

import (
	"testing"
	"time"

	"weir/internal/base/mono"
	"weir/tests/fleetsim"
)

// simNode is a simulated node with one token bucket, for tests that look inside cells. The long simulations are in tests/fleetsim.
type simNode struct {
	t       testing.TB
	fleet   *Fleet
	limiter *Limiter
	next    mono.Time
}

func simFactory(t testing.TB) fleetsim.Factory {
	return func(env fleetsim.Env) fleetsim.Node {
		f := NewFleet(FleetOptions{Self: nodeID(env.ID), Incarnation: env.Incarnation, Interval: time.Duration(env.Delta), Delay: time.Duration(env.Delay),
			Start: mono.Time(env.Now) + mono.Time(env.Rand.Int63n(int64(env.Delta)))})
		l, err := New("sim", Spec{Rate: Rate{N: int64(env.Limit.Rate), Per: time.Second, Burst: int64(env.Limit.Burst)}}, Options{Fleet: f, Share: 7})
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

func simKey(k uint64) Key { return Key{Hi: k * 0x9e3779b97f4a7c15, Lo: (k + 1) * 0xbf58476d1ce4e5b9} }

func (n *simNode) Allow(now fleetsim.Time, key uint64, cost int) bool {
	return n.limiter.Take(simKey(key), int64(cost), mono.Time(now)).OK
}

func (n *simNode) Tick(now fleetsim.Time) (list []fleetsim.Message) {
	frames, next := n.fleet.Step(mono.Time(now))
	n.next = next
	for _, b := range frames {
		if len(b) > MaxFrame {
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
		return fleetsim.Time(n.fleet.last.Add(minGap))
	default:
	}
	return fleetsim.Time(n.next)
}

func (n *simNode) Receive(now fleetsim.Time, m fleetsim.Message) {
	if err := n.fleet.Receive(m.Data, mono.Time(now)); err != nil && n.fleet.stats.Strangers == 0 {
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
