package insights

import (
	"slices"
	"testing"
	"time"

	"weir/internal/monitor/analytics/outlook"
)

func TestPeaksAreSummedOverTheGateways(t *testing.T) {
	from := time.Date(2027, 1, 4, 8, 0, 0, 0, time.UTC)
	got := sumPeaks("api", 32, from, []expectedPeaks{
		{"api": {0: new(10.0), 1: new(40.0), 3: new(0.0)}},
		{"api": {1: new(30.0)}, "other": {0: new(99.0)}},
		{},
	})
	want := []outlook.PoolHour{
		{Start: from, Demand: 10, Servers: 1, Gateways: 1},
		{Start: from.Add(time.Hour), Demand: 70, Servers: 3, Gateways: 2},
		{Start: from.Add(3 * time.Hour), Servers: 1, Gateways: 1},
	}
	if !slices.Equal(got.Hours, want) {
		t.Errorf("got %+v, want %+v", got.Hours, want)
	}
}
