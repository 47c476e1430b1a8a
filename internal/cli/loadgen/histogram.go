package loadgen

import (
	"encoding/json"
	"math"
	"math/bits"
	"time"
)

// Each doubling of latency has 2^subBits slots.
const subBits = 6

// Histogram counts latencies to within 1.6% or a microsecond. The zero value is empty.
type Histogram struct {
	slots   []int
	count   int
	longest time.Duration
}

func (h *Histogram) add(d time.Duration) {
	us := uint64(max(0, d.Microseconds()))
	shift := max(0, bits.Len64(us)-subBits-1)
	slot := shift<<subBits + int(us>>shift)
	if slot >= len(h.slots) {
		h.slots = append(h.slots, make([]int, slot+1-len(h.slots))...)
	}
	h.slots[slot]++
	h.count++
	h.longest = max(h.longest, d)
}

// slotEnd returns the shortest latency above the slot.
func slotEnd(slot int) time.Duration {
	shift := max(0, slot>>subBits-1)
	return time.Duration(slot-shift<<subBits+1) << shift * time.Microsecond
}

// Quantile returns the latency that a share q of the requests did not exceed, or 0 if there were none.
func (h Histogram) Quantile(q float64) time.Duration {
	left := max(1, int(math.Ceil(q*float64(h.count))))
	for slot, n := range h.slots {
		if left -= n; left <= 0 {
			return min(slotEnd(slot), h.longest)
		}
	}
	return h.longest
}

// bar counts the latencies between the previous bar's bound and its own.
type bar struct {
	UpToMS float64 `json:"up_to_ms"`
	Count  int     `json:"count"`
}

// bars groups the slots under bounds that double.
func (h Histogram) bars() []bar {
	bars := []bar{}
	slot := 0
	for bound := 125 * time.Microsecond; slot < len(h.slots); bound *= 2 {
		b := bar{UpToMS: milliseconds(bound)}
		for ; slot < len(h.slots) && slotEnd(slot) <= bound; slot++ {
			b.Count += h.slots[slot]
		}
		if b.Count > 0 || len(bars) > 0 {
			bars = append(bars, b)
		}
	}
	return bars
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// MarshalJSON writes the usual quantiles and the bars.
func (h Histogram) MarshalJSON() ([]byte, error) {
	out := map[string]any{"histogram": h.bars()}
	for name, q := range map[string]float64{"p50": 0.5, "p90": 0.9, "p99": 0.99, "p999": 0.999, "max": 1} {
		out[name+"_ms"] = milliseconds(h.Quantile(q))
	}
	return json.Marshal(out)
}
