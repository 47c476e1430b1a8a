package fleet

import (
	"testing"

	"weir/internal/cluster"
)

func TestSkipsRelease(t *testing.T) {
	for _, c := range []struct {
		from, to string
		want     bool
	}{
		{"0.8.0", "0.10.0", true},
		{"v0.8.3", "0.10.0-dev", true},
		{"2298b16d", "0.10.0", true},
		{"b332318-dirty", "0.10.0", true},
		{"v0.0.0-20270102084314-2298b16d0a1b", "0.10.0", true},
		{"0.12.0", "1.1.0", true},
		{"0.12.0", "2.0.0", true},

		{"0.9.0", "0.10.0", false},
		{"0.9.0", "0.10.0-dev", false},
		{"0.9.0-dev", "0.10.4", false},
		{"0.10.0-dev", "0.10.0", false},
		{"0.12.0", "0.10.0", false},
		{"0.12.0", "1.0.0", false},
		{"1.0.0", "0.12.0", false},
		{"devel", "0.10.0", false},
		{"083bb84b", "0.10.0", false},
		{"v0.0.0-20270106055102-083bb84b0a1b", "0.10.0", false},
		{"", "0.10.0", false},
		{"0.8.0", "nightly", false},
	} {
		if got := skipsRelease(c.from, c.to); got != c.want {
			t.Errorf("from %q to %q: got %v, want %v", c.from, c.to, got, c.want)
		}
	}
}

func TestOnlyRunningGatewaysAreOutdated(t *testing.T) {
	got := outdatedOf([]cluster.Member{
		{Name: "self", Version: "0.10.0", Self: true},
		{Name: "crashed", Version: "0.8.0", State: cluster.Dead},
		{Name: "last", Version: "0.9.0"},
		{Name: "old", Version: "0.8.0"},
		{Name: "stopped", Version: "0.8.0", State: cluster.Left},
	})
	if len(got) != 1 || got[0].Name != "old" {
		t.Errorf("got %+v, want only old", got)
	}
	if alone := (*Fleet)(nil).Outdated(); alone != nil {
		t.Errorf("a gateway without a cluster finds %+v", alone)
	}
}
