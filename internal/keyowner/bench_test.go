package keyowner_test

import (
	"testing"
	"time"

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
