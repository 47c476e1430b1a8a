package client

import (
	"slices"
	"testing"
)

func TestParkedConnectionsAreCollectedOnceTheySettle(t *testing.T) {
	for name, c := range map[string]struct{ parked, collectedAt []int }{
		"a few":                   {[]int{1000, 1000, 1000}, nil},
		"not while more come":     {[]int{2000, 6000, 10000, 10000, 10000}, []int{10000}},
		"again after a pause":     {[]int{8100, 8100, 10000, 10000}, []int{8100, 10000}},
		"not for a small share":   {[]int{100_000, 100_000, 110_000, 110_000}, []int{100_000}},
		"anew after all had left": {[]int{5000, 5000, 0, 2000, 2000}, []int{5000, 2000}},
	} {
		var w sweeper
		var got []int
		for _, parked := range c.parked {
			if w.hasSettled(parked) {
				got = append(got, parked)
			}
		}
		if !slices.Equal(got, c.collectedAt) {
			t.Errorf("%s: collections at %v, want %v", name, got, c.collectedAt)
		}
	}
}
