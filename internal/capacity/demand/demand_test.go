package demand

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"
)

const ms = time.Millisecond

// spell is some seconds of steady traffic, and the demand at their end.
type spell struct {
	seconds                  int
	arrivals, served, failed float64 // a second
	head, body               time.Duration
	want                     float64
}

func TestDemand(t *testing.T) {
	calm := spell{60, 100, 100, 0, 100 * ms, 0, 10}
	for name, spells := range map[string][]spell{
		"a start":                      {{1, 100, 90, 0, 100 * ms, 0, 10}},
		"refusals":                     {calm, {10, 600, 200, 0, 100 * ms, 0, 60}, calm},
		"a queue inside the server":    {calm, {300, 600, 200, 0, 2000 * ms, 0, 60}, calm},
		"a hang, and its timeouts":     {calm, {30, 100, 0, 0, 0, 0, 10}, {3600, 100, 100, 100, 30_000 * ms, 0, 10}, calm},
		"quick errors":                 {calm, {3600, 100, 100, 100, ms, 0, 10}},
		"a slower release":             {calm, {20, 100, 100, 0, 300 * ms, 0, 30}},
		"the same in an overload":      {calm, {660, 600, 100, 0, 300 * ms, 0, 180}},
		"quick errors at a low rate":   {{60, 5, 5, 0, 400 * ms, 0, 2}, {30, 5, 5, 0, ms, 0, 0.005}, {30, 5, 5, 0, 400 * ms, 0, 2}},
		"a pause, and its backlog":     {calm, {20, 100, 0, 0, 0, 0, 10}, {20, 100, 200, 0, 10_000 * ms, 0, 10}, calm},
		"a start in an overload":       {{60, 100, 50, 0, 1000 * ms, 0, 100}, {10, 100, 100, 0, 100 * ms, 0, 10}},
		"streams":                      {{60, 10, 10, 0, 100 * ms, 1900 * ms, 20}},
		"the morning after the checks": {{3600, 100, 100, 0, 100 * ms, 0, 10}, {8 * 3600, 0.1, 0.1, 0, ms, 0, 0.01}, {10, 100, 100, 0, 100 * ms, 0, 10}},
		"the first morning":            {{8 * 3600, 0.1, 0.1, 0, ms, 0, 0}, {20, 100, 100, 0, 100 * ms, 0, 10}},
		"a scanner's cheap requests":   {calm, {5, 400, 400, 0, 26 * ms, 0, 6.5}, {20, 100, 100, 0, 100 * ms, 0, 10}},
		"a queue behind the heads":     {{600, 100, 100, 0, 100 * ms, 900 * ms, 100}, {300, 100, 100, 0, 100 * ms, 9000 * ms, 100}},
		"no traffic":                   {calm, {10, 0, 0, 0, 0, 0, 0}},
	} {
		var m Meter
		for i, s := range spells {
			for range s.seconds {
				m.Add(Sample{Took: Every, Arrivals: s.arrivals, Responses: s.served, Failures: s.failed,
					Waited: time.Duration(s.served * float64(s.head)), Streamed: time.Duration(s.served * float64(s.body))})
			}
			if got := m.Permits(); !(math.Abs(got-s.want) <= 0.06*s.want+0.001) {
				t.Errorf("%s, spell %d: got %.3f, want %v", name, i, got, s.want)
			}
		}
	}
}

func TestVaryingResponseTimesCountWithTheirMean(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, rate := range []int{1, 20, 500} {
		var m Meter
		for range 3600 {
			s := Sample{Took: Every, Arrivals: float64(rate), Responses: float64(rate)}
			for range rate {
				s.Waited += time.Duration(math.Exp(random.NormFloat64()-0.5) * float64(time.Second))
			}
			m.Add(s)
		}
		if got := m.Permits() / float64(rate); math.Abs(got-1) > 0.1 {
			t.Errorf("at %d requests a second, the usual time is %.2f s, want 1", rate, got)
		}
	}
}

func TestSlowerPathCountsInAFullPool(t *testing.T) {
	var m Meter
	for range 60 {
		m.Add(Sample{Took: Every, Arrivals: 2, Responses: 2, Waited: 2 * ms, Quickest: ms})
	}
	for range 30 { // Half of 20 requests for 400 ms are refused.
		m.Add(Sample{Took: Every, Arrivals: 22, Responses: 11, Waited: 4001 * ms, Quickest: ms})
	}
	if got := m.Permits(); math.Abs(got-8) > 0.5 {
		t.Errorf("got %.2f, want 8", got)
	}
}
