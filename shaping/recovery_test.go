package shaping

import (
	"testing"
	"time"

	"weir/internal/base/mono"
)

var adaptiveAlgorithms = []Algorithm{Gradient, Vegas, AIMD}

// TestLimitComesBack gives an upstream of 40 workers and 50 ms trouble for 20 s, and looks at the limit 5 s later.
func TestLimitComesBack(t *testing.T) {
	if estimateRace {
		t.Skip("one goroutine, and slow")
	}
	troubled := func(now mono.Time) bool { return between(now, 20*time.Second, 40*time.Second) }
	for name, up := range map[string]simUpstream{
		"failing": {failing: troubled},
		"slow": {slowness: func(now mono.Time) float64 {
			if troubled(now) {
				return 10
			}
			return 1
		}},
		"small": {capacity: func(now mono.Time) int {
			if troubled(now) {
				return 4
			}
			return 40
		}},
	} {
		up.workers, up.service = 40, constant(5*ms10)
		for _, a := range []Algorithm{Vegas, AIMD} { // The controller lifts a limit instead.
			for _, load := range []float64{5, 30, 120, 400, 1200} {
				s := newSimulation(up, load, mustEstimator(t, EstimatorConfig{Algorithm: a, Min: 1, Initial: 40}))
				s.gates[0].bound = 50
				s.run(45 * time.Second)
				if got := s.gates[0].estimator.Limit(); got < 36 {
					t.Errorf("%v, %s, %v requests a second: limit %d", a, name, load, got)
				}
			}
		}
	}
}

// TestLimitStaysInLightTraffic sends single requests for hours. Their latency varies, and one in 50 is dropped.
func TestLimitStaysInLightTraffic(t *testing.T) {
	for _, a := range adaptiveAlgorithms {
		for _, initial := range []int{8, 20, 100} {
			e, r := mustEstimator(t, EstimatorConfig{Algorithm: a, Initial: initial}), newSimRandom(1)
			for i := range 20_000 {
				o := Observation{RTT: lognormal(ms10, 1)(r), InFlight: 1, Now: mono.Time(i) * 5e8}
				if i%50 == 0 {
					o.Sample = Drop
				}
				if got := e.Observe(o); got > initial || i%50 > 10 && got != initial {
					t.Errorf("%v: limit %d of %d after %d requests", a, got, initial, i)
					break
				}
			}
		}
	}
}

// TestLimitStaysNearItsUse sends three requests together, twice a second, to two workers.
func TestLimitStaysNearItsUse(t *testing.T) {
	for _, a := range adaptiveAlgorithms {
		for initial := 1; initial <= 4; initial++ {
			s := newSimulation(simUpstream{workers: 2, service: constant(10 * ms10)}, 0, mustEstimator(t, EstimatorConfig{Algorithm: a, Min: 1, Initial: initial}))
			s.run(time.Second)
			for i := range 1000 {
				for range 3 {
					s.arrive(s.gates[0])
				}
				s.run(500 * time.Millisecond)
				if got := s.gates[0].estimator.Limit(); got > 4 || i > 50 && got < 2 {
					t.Errorf("%v from %d: limit %d after %d s", a, initial, got, i/2)
					break
				}
			}
		}
	}
}

// TestLimitStaysNearASmallUpstream overloads two slow workers for half an hour.
func TestLimitStaysNearASmallUpstream(t *testing.T) {
	for _, a := range []Algorithm{Gradient, Vegas} {
		for _, service := range []time.Duration{10 * ms10, time.Second} {
			s := newSimulation(simUpstream{workers: 2, service: constant(service)}, 3/service.Seconds(), mustEstimator(t, EstimatorConfig{Algorithm: a, Min: 1, Initial: 2}))
			s.run(30 * time.Minute)
			if got := s.gates[0].estimator.Limit(); got > 8 {
				t.Errorf("%v, %v a request: limit %d", a, service, got)
			}
		}
	}
}
