package keyowner_test

import (
	"testing"
	"time"

	"weir/internal/fleet/keyowner"
	"weir/limiter"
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

// BenchmarkLockHeld measures Try for 10,000 keys at one of three gateways. Try holds a shard's lock. The metric node-ns/op is the
// work of all three on the reports, which is how long each holds its node's lock for a request under even load.
func BenchmarkLockHeld(b *testing.B) {
	f := newFleet(b, 1, 3)
	g := f.gateways[0]
	terms := keyowner.Terms{Limit: 1000, Per: time.Second, Burst: 1000}
	table, err := g.node.Open(1, terms, nil, g.clock())
	if err != nil {
		b.Fatal(err)
	}
	var reporting time.Duration
	for i := 0; b.Loop(); i++ {
		r := keyowner.Request{Key: keyowner.Key(keyOf(i % 10_000)), Terms: terms, Units: 1, Now: g.clock()}
		if d, _, decided := table.Try(&r); !decided || !d.OK {
			b.Fatal("the request waits, or was refused")
		}
		if i%1000 == 0 {
			began := time.Now()
			g.pump()
			f.run(time.Millisecond)
			reporting += time.Since(began)
		}
	}
	b.ReportMetric(float64(b.Elapsed()-reporting)/float64(b.N), "ns/op")
	b.ReportMetric(float64(reporting)/float64(b.N), "node-ns/op")
}
