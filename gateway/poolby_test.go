package gateway

import (
	"slices"
	"testing"

	"weir/config"
	"weir/gateway/pool"
)

func TestPoolChoice(t *testing.T) {
	a, b, c := &pool.Pool{Name: "a"}, &pool.Pool{Name: "b"}, &pool.Pool{Name: "c"}
	split := []config.Split{{Pool: "a", For: &[]string{"small", "large"}}, {Pool: "b", For: &[]string{"large"}}, {Pool: "c"}}
	targets := []Target{{a, 0.125}, {b, 0.375}, {c, 0.5}}
	f := func(targets []Target, value string, want ...Target) {
		t.Helper()
		if got := newPoolChoice(0, split, targets).groupOf(value); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", value, got, want)
		}
	}
	f(targets, "small", Target{a, 1})
	f(targets, "large", Target{a, 0.25}, Target{b, 0.75})
	f(targets, "unlisted", Target{c, 1})
	f(targets[:2], "unlisted")
	f(targets[1:], "small", Target{c, 1}) // A pool with a weight of 0 is not a target.
}
