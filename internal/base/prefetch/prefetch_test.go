package prefetch

import "testing"

func TestPrefetchChangesAndAllocatesNothing(t *testing.T) {
	allocations := testing.AllocsPerRun(10, func() {
		large := [4 * maxBytes]byte{0: 1}
		before := large
		Value(&large)
		Value(&struct{}{})
		Value[int](nil)
		Slice(large[:0])
		Slice(large[len(large):])
		Slice[int](nil)
		if large != before {
			t.Error("the memory has changed")
		}
	})
	if allocations > 0 {
		t.Errorf("got %v allocations", allocations)
	}
}
