package event

import (
	"slices"
	"testing"
)

func TestFilter(t *testing.T) {
	for pattern, want := range map[string][]string{
		"*": types, "Breaker.*": {BreakerOpened, BreakerClosed}, "limit.reached": {LimitReached}, UsageMinute: {UsageMinute},
		"limit": nil, "": nil, "[": nil,
	} {
		f := Filter{pattern}
		got := slices.DeleteFunc(slices.Clone(types), func(name string) bool { return !f.Match(name) })
		if err := f.Check(); !slices.Equal(got, want) || (err != nil) != (want == nil) {
			t.Errorf("%q selects %v with error %v, want %v", pattern, got, err, want)
		}
	}
}
