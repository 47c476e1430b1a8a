package alertrules

import (
	"testing"
	"time"

	"weir/internal/config"
	"weir/internal/telemetry/outcome"
)

func TestOnlyProblemsThatGoOnPage(t *testing.T) {
	r := New(Sources{})
	r.routes([]outcome.Diagnosis{
		{Finding: outcome.Finding{Route: "now"}},
		{Finding: outcome.Finding{Listener: "notice", IsNotice: true}},
		{Finding: outcome.Finding{Route: "over", QuietFor: 10 * time.Second}},
	}, time.Minute)
	if len(r.found) != 2 || r.found[0].After != time.Minute || r.found[1].After <= 70*time.Second {
		t.Errorf("got %+v, want one alert after a minute, and one that doesn't count its quiet time", r.found)
	}
}

func TestLateDecisionsMustLast(t *testing.T) {
	for lateSeconds, want := range map[int]bool{5: false, 20: true} {
		r := New(Sources{})
		reported := false
		for second := range 60 {
			r.found = nil
			r.lateDecisions(new(config.Config), uint64(1000*min(second, lateSeconds)), time.Unix(int64(second), 0))
			reported = reported || len(r.found) > 0
		}
		if reported != want || len(r.found) > 0 {
			t.Errorf("late for %d s: reported is %v, and %v remains; want %v and nothing", lateSeconds, reported, r.found, want)
		}
	}
}
