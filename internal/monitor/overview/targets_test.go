package overview

import (
	"maps"
	"testing"
	"time"

	"weir/internal/telemetry"
)

func TestTargetsCoverTheLastMinute(t *testing.T) {
	type byRoute = map[string]telemetry.TargetCounts
	counts := byRoute{"search": {Requests: 100, Met: 10}, "quiet": {Requests: 5}, "put-back": {Requests: 50, Met: 50}}
	b := &Board{from: Sources{Targets: func() byRoute { return counts }}}
	b.targets.add(time.Time{}, b.sampleTargets())

	counts["search"] = telemetry.TargetCounts{Requests: 110, Met: 19}
	counts["put-back"] = telemetry.TargetCounts{Requests: 2, Met: 1}
	counts["new"] = telemetry.TargetCounts{Requests: 1, Met: 1}
	want := byRoute{"search": {Requests: 10, Met: 9}, "put-back": {Requests: 2, Met: 1}, "new": {Requests: 1, Met: 1}}
	if got := b.ownTargets(); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
