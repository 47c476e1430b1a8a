package balancer

import (
	"math"
	"sync/atomic"
	"time"

	"weir/internal/base/mono"
)

const (
	// ewmaDecay is the time in which a latency of the past loses 63 % of its weight.
	ewmaDecay = 10 * time.Second
	// ewmaShift makes the clock of an ewma: one tick is 2^20 ns, about a millisecond, and 32 bits last 52 days.
	ewmaShift = 20
	// latencyNoise is a difference in latency that a busy machine can cause.
	latencyNoise = 10 * time.Millisecond
)

// ewma is a peak-sensitive moving average of latency in nanoseconds, after Finagle's PeakEwma: a higher sample replaces it
// at once, a lower one pulls it down by how much time has passed since the one before, and with no samples it falls
// towards 0. One word, so value and time agree; 0 is "nothing known". Safe for concurrent use.
type ewma struct {
	word atomic.Uint64 // float32 bits, tick
	low  atomic.Int64  // see usual
}

func decayed(word uint64, now mono.Time) (value, keep float64, tick uint32) {
	value = float64(math.Float32frombits(uint32(word >> 32)))
	tick = uint32(now >> ewmaShift)
	ticks := int32(tick - uint32(word))
	if ticks <= 0 { // the same tick, or a sample that comes late
		return value, 1, uint32(word)
	}
	return value, math.Exp(-float64(ticks) * float64(1<<ewmaShift) / float64(ewmaDecay)), tick
}

// value returns the average at now, in nanoseconds.
func (m *ewma) value(now mono.Time) float64 {
	w := m.word.Load()
	if w == 0 {
		return 0
	}
	v, keep, _ := decayed(w, now)
	return v * keep
}

// observe adds the latency of an attempt. One that failed counts as no faster than the average was: a fast failure says
// nothing good about an endpoint, and of one that is unknown it says nothing.
func (m *ewma) observe(rtt time.Duration, failed bool, now mono.Time) {
	if usual := m.usual(); !failed || rtt > usual {
		m.low.Store(int64(min(rtt, 2*usual+latencyNoise/2)))
	}
	sample := float64(max(rtt, 1))
	for {
		old := m.word.Load()
		v, keep, tick := decayed(old, now)
		next := max(sample, v*keep+sample*(1-keep))
		switch {
		case old == 0 && failed:
			return
		case old == 0:
			next, tick = sample, uint32(now>>ewmaShift)
		case failed:
			next = max(sample, v)
		case sample < v && keep == 1:
			return
		}
		if m.word.CompareAndSwap(old, uint64(math.Float32bits(float32(next)))<<32|uint64(tick)) {
			return
		}
	}
}

// last returns the average as of the last sample.
func (m *ewma) last() time.Duration {
	return time.Duration(math.Float32frombits(uint32(m.word.Load() >> 32)))
}

// atLeast adds a wait that ended without a response, so the latency was no shorter.
func (m *ewma) atLeast(wait time.Duration, now mono.Time) {
	m.observe(wait, wait <= m.last(), now)
}

// usual returns the latency without its peaks: a lower sample replaces it at once, and a higher one at most doubles it.
func (m *ewma) usual() time.Duration { return time.Duration(m.low.Load()) }

// beside returns the average at now for a comparison with rival. It falls no lower than the rival's, because neither the lack of
// samples nor their age makes an endpoint fast.
func (m *ewma) beside(rival *ewma, now mono.Time) float64 {
	own, other := m.last(), rival.last()
	if own == 0 {
		return float64(max(other, 1))
	}
	if other == 0 || own <= other {
		return float64(own)
	}
	return max(m.value(now), float64(other))
}

func (m *ewma) reset() {
	m.word.Store(0)
	m.low.Store(0)
}
