//go:build !race

package escrow

import (
	"runtime"
	"slices"
	"testing"
	"time"

	"weir/internal/base/need"
)

func TestTakeDoesNotAllocate(t *testing.T) {
	for _, kind := range []Kind{Fixed, Sliding, Concurrent} {
		w := startWorld(t, 3, Use{Kind: kind, Shared: true, Limit: 1 << 30})
		g := w.gateways[0]
		r := w.ask(g, keyOf(1), 1)
		allocs := testing.AllocsPerRun(1000, func() {
			var out Result
			g.table.Take(r, &out)
			g.table.Close(&out.Hold)
			expect(t, "outcome", out.Outcome, Granted)
		})
		expect(t, "allocations", allocs, 0)
	}
}

func liveHeap() int64 {
	runtime.GC()
	runtime.GC() // The first only moves what is in a sync.Pool.
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func TestBytesOfAKey(t *testing.T) {
	need.Long(t)
	for _, c := range []struct {
		name                  string
		kind                  Kind
		keys, parts, gateways int
		most                  int64
	}{
		{name: "a quota at one gateway", kind: Fixed, keys: 35_000, parts: 1, gateways: 1, most: 80},
		{name: "a quota at three", kind: Fixed, keys: 35_000, parts: 1, gateways: 3, most: 85},
		{name: "all parts of a window at three", kind: Sliding, keys: 1000, parts: 60, gateways: 3, most: 600},
	} {
		w := startWorld(t, 3, Use{Kind: c.kind, Shared: true, Volatile: true, Limit: 10_000})
		before := liveHeap()
		for part := range c.parts {
			for _, g := range w.gateways[:c.gateways] {
				for i := range c.keys {
					r := w.ask(g, hashedKey(i), 1+w.rng.Int64N(9))
					r.Until = month.Add(time.Duration(part) * time.Minute)
					g.table.Take(r, new(Result))
				}
			}
			w.run(time.Second)
		}
		w.run(time.Second)
		if c.kind == Fixed {
			w.run(2 * idleAfter)
		}
		w.events = slices.Clone(w.events) // Its spare room still refers to old messages.
		heap := (liveHeap() - before) / int64(3*c.keys)
		counted := w.gateways[0].table.Stats().Bytes / int64(c.keys)
		t.Logf("%s: %d bytes of heap, %d counted", c.name, heap, counted)
		if heap > c.most || counted < heap*8/10 || counted > heap*12/10 {
			t.Errorf("%s: want at most %d bytes, and about as many counted", c.name, c.most)
		}
	}
}
