package prefetch

import "testing"

func TestLineNeitherFaultsNorAllocates(t *testing.T) {
	if n := testing.AllocsPerRun(10, func() {
		var local [64]byte
		Line(&local)
		Line[int](nil)
	}); n > 0 {
		t.Errorf("%v allocations", n)
	}
}
