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
	f(0, "", Table{1, "p", 0})
	f(crowdedEvery/2, "", Table{1, "p", 5})
	f(time.Second, "a p", Table{1, "p", 5}, Table{2, "p", 1}, Table{3, "a", 1})
	f(crowdedFor, "p", Table{1, "p", 5}) // the other tables are gone
	f(crowdedFor+time.Second, "", Table{1, "p", 5})
	f(2*crowdedFor, "p", Table{1, "p", 6})
}
