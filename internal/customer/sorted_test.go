package customer

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestSortedIsBillableInOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var d Directory
		for i := range rapid.IntRange(0, 3*sortedBatch).Draw(t, "customers") {
			d.PutCustomer(&Customer{Name: fmt.Sprint("c", i)})
		}
		names := rapid.SampledFrom([]string{"a", "c0", "c1", "c127", "c2", "c99", "z"})
		for range rapid.IntRange(0, 20).Draw(t, "changes") {
			switch name := names.Draw(t, "name"); rapid.IntRange(0, 3).Draw(t, "change") {
			case 0:
				d.PutCustomer(&Customer{Name: name, Deleted: rapid.Bool().Draw(t, "deleted")})
			case 1:
				d.RemoveCustomer(name)
			case 2:
				d.SetFile([]*Customer{{Name: name}}, nil)
			case 3:
				d.SetFile(nil, []KeySpec{{Hash: HashOf(name), Customer: name}})
			}
		}
		for _, after := range []string{"", names.Draw(t, "after")} {
			want := slices.DeleteFunc(slices.Collect(d.Billable()), func(c *Customer) bool { return c.Deleted || c.Name <= after })
			slices.SortFunc(want, func(a, b *Customer) int { return strings.Compare(a.Name, b.Name) })
			if got := slices.Collect(d.Sorted(after)); !slices.Equal(got, want) {
				t.Fatalf("after %q, Sorted yielded %v, want %v", after, got, want)
			}
		}
	})
}
