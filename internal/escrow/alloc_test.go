//go:build !race

package escrow

import "testing"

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
