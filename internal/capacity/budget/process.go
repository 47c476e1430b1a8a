package budget

import "runtime/metrics"

// hasRoomFor reports whether the memory in use and an overdraft together stay within a ceiling.
func (b *Budget) hasRoomFor(overdraft, ceiling int64) bool {
	if overdraft >= ceiling {
		return false
	}
	if b.inUse != nil {
		return b.inUse()+overdraft <= ceiling
	}
	return liveBytes()+overdraft <= ceiling
}

// liveBytes returns the goroutines' stacks and the heap that the last collection has found in use. Garbage doesn't count,
// because Go collects it before it reaches the memory limit.
func liveBytes() int64 {
	samples := [...]metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"}}
	metrics.Read(samples[:])
	return int64(samples[0].Value.Uint64() + samples[1].Value.Uint64())
}
