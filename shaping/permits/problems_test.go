package permits

import (
	"testing"
	"time"

	"weir/internal/base/mono"
)

func TestChangeOnItsWayIsNoProblem(t *testing.T) {
	var p Pool
	for _, step := range []struct {
		second    int
		differing []string
		want      bool
	}{
		{1, []string{"b"}, false},
		{2, nil, false},
		{7, []string{"b"}, false},
		{11, []string{"b", "c"}, false},
		{12, []string{"c"}, true},
		{13, nil, false},
	} {
		now := mono.Time(time.Duration(step.second) * time.Second)
		p.noteDifferences(&Summary{Differing: step.differing}, now)
		if got := p.differencesLast(now); got != step.want {
			t.Errorf("at second %d, with %v differing: reported is %v, want %v", step.second, step.differing, got, step.want)
		}
	}
}
