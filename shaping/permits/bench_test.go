package permits

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"weir/internal/base/mono"
	"weir/shaping"
)

// BenchmarkLockHeld measures how long the coordinator holds its node's lock for each request that queues at another gateway.
func BenchmarkLockHeld(b *testing.B) {
	const permits, clients = 256, 1024
	settings := fixed(permits)
	coordinator, member := NewNode("a"), NewNode("b")
	gate := shaping.NewGate(settings.gate())
	coordinator.Share("api", shaping.NewGate(settings.gate()), &gateway{}, settings, mono.Now())
	member.Share("api", gate, &gateway{}, settings, mono.Now())
	coordinator.SetPeers([]Peer{{Name: "b"}})
	member.SetPeers([]Peer{{Name: "a"}})
	up, down := member.Dialed("a"), coordinator.Accepted("b")
	deliver := func(sends []Send, to *Node, l *Link) {
		for _, s := range sends {
			if err := to.Receive(l, s.Message, mono.Now()); err != nil {
				b.Error(err)
			}
		}
	}
	exchange := func() (held time.Duration) {
		time.Sleep(100 * time.Microsecond)
		reports, _ := member.Step(mono.Now())
		began := time.Now()
		deliver(reports, coordinator, down)
		calls, _ := coordinator.Step(mono.Now())
		held = time.Since(began)
		deliver(calls, member, up)
		return held
	}

	var served atomic.Int64
	var isOver atomic.Bool
	var running sync.WaitGroup
	for client := range uint64(clients) {
		running.Go(func() {
			for !isOver.Load() {
				ask := shaping.Ask{Class: shaping.Class{Band: normal, Flow: client}, Due: mono.Never}
				seat, refusal := gate.Enter(ask, mono.Now())
				time.Sleep(5 * ms)
				seat.Leave(shaping.Success, 5*ms, mono.Now())
				if refusal == shaping.OK {
					served.Add(1)
				}
			}
		})
	}
	for served.Load() < 4*clients { // The coordinator takes office.
		exchange()
	}
	var held time.Duration
	served.Store(0)
	for b.Loop() {
		held += exchange()
	}
	b.ReportMetric(float64(held)/float64(served.Load()), "held-ns/op")
	isOver.Store(true)
	running.Wait()
}
