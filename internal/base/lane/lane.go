// Package lane splits state that every request touches, so that many cores don't wait for one lock.
//
// A lane is one part of such state, with its own lock. Requests pick a lane at random, or by their key. Goroutines move between
// cores, so a fixed assignment would not keep a lane in one core's cache either. ADR 005 has the reasons and the remaining locks.
package lane

import (
	"math/bits"
	"math/rand/v2"
	"runtime"
	"time"

	"weir/internal/base/mono"
)

// Max is the largest Count. With so many lanes, Go's network poller saturates before any of their locks.
const Max = 16

// Count returns the number of lanes for this process: one for every two cores. It takes a lock of the runtime, so call it
// when state is created, and not for each request.
func Count() int { return min((runtime.GOMAXPROCS(0)+1)/2, Max) }

// Pick returns the index of one of n lanes.
func Pick(n int) int {
	if n <= 1 {
		return 0
	}
	return rand.IntN(n)
}

// Of returns the index of a key's lane, out of n.
func Of(key uint64, n int) int {
	const odd = 0x9e3779b97f4a7c15 // It spreads keys that are not hashes.
	index, _ := bits.Mul64(key*odd, uint64(n))
	return int(index)
}

// Pad ends a lane's struct, so that neighboring lanes share no cache line.
type Pad [64]byte

// Rates in requests a second. The gap between them keeps a steady load from switching back and forth.
const (
	busyFrom   = 500
	quietBelow = 250
)

// Gauge decides whether a pool or an endpoint is busy enough to use several lanes. The zero value is quiet. It is not safe for
// concurrent use.
type Gauge struct {
	since    mono.Time // start of the current second
	requests int       // requests since then
	isBusy   bool
}

// Lanes takes the number of requests since its last call, and returns how many lanes to use. Call it several times a second.
func (g *Gauge) Lanes(requests int, now mono.Time) int {
	g.requests += requests
	elapsed := now.Sub(g.since)
	rate := float64(g.requests) / max(elapsed, time.Second).Seconds()
	if rate >= busyFrom {
		g.isBusy = true
	}
	if elapsed >= time.Second {
		*g = Gauge{since: now, isBusy: g.isBusy && rate >= quietBelow}
	}
	if g.isBusy {
		return Count()
	}
	return 1
}
