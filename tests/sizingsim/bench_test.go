//go:build unix

package main

import (
	"testing"
	"time"

	"weir/limiter"
)

// BenchmarkLockHeld measures how long each of three gateways works on shared counts for one request anywhere in the fleet. That work
// holds its node's lock. The fleet gets 100,000 requests a second from a million clients, so nearly each changes another count.
func BenchmarkLockHeld(b *testing.B) {
	for name, spec := range map[string]limiter.Spec{"quota": quota, "window": window} {
		b.Run(name, func(b *testing.B) {
			const gateways, perTick = 3, 100
			f, err := newFleet(gateways, spec)
			if err != nil {
				b.Fatal(err)
			}
			keys := keysOf(1_000_000)
			var merging time.Duration
			for i := 0; b.Loop(); i++ {
				f.request(f.gateways[i%gateways], keys())
				if i%perTick == 0 {
					began := time.Now()
					f.advance(tick)
					merging += time.Since(began)
				}
			}
			if f.err != nil {
				b.Fatal(f.err)
			}
			b.ReportMetric(float64(merging)/gateways/float64(b.N), "held-ns/op")
		})
	}
}
