package budget

import (
	"runtime/metrics"
	"time"

	"weir/internal/base/mono"
)

// readingLasts spares most requests the runtime's lock.
const readingLasts = 10 * time.Millisecond

// reading is a result of liveBytes.
type reading struct {
	bytes int64
	at    mono.Time
}

// hasRoomFor reports whether the process stays within a ceiling, even if all reservations are still empty and then fill up.
func (b *Budget) hasRoomFor(reserved, ceiling int64) bool {
	if reserved >= ceiling {
		return false
	}
	if b.inUse != nil {
		return b.inUse()+reserved <= ceiling
	}
	live, now := b.live.Load(), mono.Now()
	if live == nil || now.Sub(live.at) > readingLasts {
		live = &reading{bytes: liveBytes(), at: now}
		b.live.Store(live)
	}
	return live.bytes+reserved <= ceiling
}

// liveBytes returns the goroutines' stacks and the heap that the last collection has found in use. Garbage doesn't count,
// because Go collects it before it reaches the memory limit.
func liveBytes() int64 {
	samples := [...]metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"}}
	metrics.Read(samples[:])
	return int64(samples[0].Value.Uint64() + samples[1].Value.Uint64())
}
