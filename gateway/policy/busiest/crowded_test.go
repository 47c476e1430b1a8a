package busiest

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestCrowding(t *testing.T) {
	var c Crowding
	f := func(later time.Duration, want string, tables ...Table) {
		t.Helper()
		c.Tick(slices.Values(tables), start.Add(later))
		expect(t, later.String(), strings.Join(c.Policies(start.Add(later)), " "), want)
	}
	f(0, "", Table{ID: 1, Policy: "p", Overflow: 0})
	f(crowdedEvery/2, "", Table{ID: 1, Policy: "p", Overflow: 5})
	f(time.Second, "a p", Table{ID: 1, Policy: "p", Overflow: 5}, Table{ID: 2, Policy: "p", Overflow: 1}, Table{ID: 3, Policy: "a", Overflow: 1})
	f(crowdedFor, "p", Table{ID: 1, Policy: "p", Overflow: 5}) // the other tables are gone
	f(crowdedFor+time.Second, "", Table{ID: 1, Policy: "p", Overflow: 5})
	f(2*crowdedFor, "p", Table{ID: 1, Policy: "p", Overflow: 6})
}

func TestNearlyFull(t *testing.T) {
	tables := slices.Values([]Table{
		{ID: 1, Policy: "roomy"},
		{ID: 2, Policy: "quota", NearlyFull: true},
		{ID: 3, Policy: "bucket", Growth: 5},
		{ID: 4, Policy: "was full", NearlyFull: true, Overflow: 1},
	})
	var c Crowding
	for i, want := range [][]string{{"bucket", "quota"}, {"quota", "was full"}} {
		now := start.Add(crowdedFor * time.Duration(i))
		c.Tick(tables, now)
		if got := c.NearlyFull(now); !slices.Equal(got, want) {
			t.Errorf("minute %d: got %v, want %v", i, got, want)
		}
	}
}
