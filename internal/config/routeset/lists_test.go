package routeset

import (
	"slices"
	"testing"
)

func TestListComparisons(t *testing.T) {
	long := slices.Repeat([]string{"10.0.0.1"}, longList)
	same, wide := slices.Clone(long), []string{"10.0.0.0/8"}
	var c listComparisons
	for range 2 {
		if !c.compare(&long, &same, equal) || c.compare(&long, &wide, equal) {
			t.Error("equal lists are not told from different ones")
		}
		if !c.compare(&long, &wide, within) || c.compare(&wide, &long, within) || c.compare(nil, &wide, within) {
			t.Error("a narrower list is not told from a wider one")
		}
	}
}
