package keyowner_test

import (
	"testing"
	"time"

	"weir/limiter"
	"weir/limiter/keyowner"
)

// BenchmarkTake measures a request far below its limit at one of three gateways. It includes the owner's work on the report.
func BenchmarkTake(b *testing.B) {
	f := newFleet(b, 1, 3, bucket(1_000_000, time.Second))
	g := f.gateways[0]
	var c limiter.Charge
	for i := 0; b.Loop(); i++ {
		c.Reset()
		c.Add(g.limiters[0], keyOf(i%3), 1)
		if c.Take(g.clock()) >= 0 {
			b.Fatal("the request waits, or was refused")
		}
		c.Settle(g.clock())
		f.run(50 * time.Microsecond)
		if i%64 == 0 {
			g.pump()
		}
	}
}

// BenchmarkLockHeld measures how long each of three gateways holds its node's lock for one of its own requests, under even load
// from 10,000 keys. The requests come to one gateway, so the metric held-ns/op is the work of all three.
func BenchmarkLockHeld(b *testing.B) {
	rate := keyowner.Terms{Limit: 1000, Per: time.Second, Burst: 1000}
	b.Run("rate", func(b *testing.B) { benchmarkLockHeld(b, rate, false) })
	b.Run("open cost", func(b *testing.B) { benchmarkLockHeld(b, rate, true) })
	b.Run("permits", func(b *testing.B) { benchmarkLockHeld(b, keyowner.Terms{Limit: 100, Burst: 100, Permits: true}, false) })
}

func benchmarkLockHeld(b *testing.B, terms keyowner.Terms, isOpen bool) {
	f := newFleet(b, 1, 3)
	g := f.gateways[0]
	table, err := g.node.Open(1, terms, nil, g.clock())
	if err != nil {
		b.Fatal(err)
	}
	var reporting time.Duration
	var running [1000]keyowner.Hold // Each request outlasts a batch.
	for i := 0; b.Loop(); i++ {
		hold := &running[i%len(running)]
		hold.Close(g.clock())
		r := keyowner.Request{Key: keyowner.Key(keyOf(i % 10_000)), Terms: terms, Units: 1, Open: isOpen, Now: g.clock()}
		d, granted, decided := table.Try(&r)
		if !decided || !d.OK {
			b.Fatal("the request waits, or was refused")
		}
		*hold = granted
		if i%len(running) == 0 {
			began := time.Now()
			g.node.Step(g.clock())
			g.pump()
			f.run(time.Millisecond)
			reporting += time.Since(began)
		}
	}
	if isOpen { // Try and Close hold the node's lock too.
		reporting = b.Elapsed()
	}
	b.ReportMetric(float64(reporting)/float64(b.N), "held-ns/op")
}
