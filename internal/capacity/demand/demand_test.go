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
		"a slower release":             {calm, {660, 100, 100, 0, 300 * ms, 0, 30}},
		"a start in an overload":       {{60, 100, 50, 0, 1000 * ms, 0, 100}, {10, 100, 100, 0, 100 * ms, 0, 10}},
		"streams":                      {{60, 10, 10, 0, 100 * ms, 1900 * ms, 20}},
		"the morning after the checks": {{3600, 100, 100, 0, 100 * ms, 0, 10}, {8 * 3600, 0.1, 0.1, 0, ms, 0, 0.01}, {10, 100, 100, 0, 100 * ms, 0, 10}},
		"the first morning":            {{8 * 3600, 0.1, 0.1, 0, ms, 0, 0}, {70, 100, 100, 0, 100 * ms, 0, 10}},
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
