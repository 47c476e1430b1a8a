package printable

import (
	"slices"
	"testing"
)

func TestListCountsTheOthers(t *testing.T) {
	for n, want := range map[int]string{2: "a, a", 3: "a, a and 1 more", 1202: "a, a and 1,200 more"} {
		if got := List(slices.Repeat([]string{"a"}, n), 2); got != want {
			t.Errorf("%d names: got %q, want %q", n, got, want)
		}
	}
}
