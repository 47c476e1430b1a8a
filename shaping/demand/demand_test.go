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
		"a queue inside the server":    {calm, {3600, 600, 200, 0, 2000 * ms, 0, 120}, calm},
		"a hang, and its timeouts":     {calm, {30, 100, 0, 0, 0, 0, 10}, {3600, 100, 100, 100, 30_000 * ms, 0, 10}, calm},
		"quick errors":                 {calm, {3600, 100, 100, 100, ms, 0, 10}},
		"a slower release":             {calm, {20, 100, 100, 0, 300 * ms, 0, 30}},
		"the same in an overload":      {calm, {660, 600, 100, 0, 300 * ms, 0, 120}, {20, 600, 200, 0, 300 * ms, 0, 180}},
		"quick errors at a low rate":   {{60, 5, 5, 0, 400 * ms, 0, 2}, {40, 5, 5, 0, ms, 0, 0.005}, {30, 5, 5, 0, 400 * ms, 0, 2}},
		"a pause, and its backlog":     {calm, {20, 100, 0, 0, 0, 0, 10}, {20, 100, 200, 0, 10_000 * ms, 0, 10}, calm},
		"a start in an overload":       {{60, 100, 50, 0, 1000 * ms, 0, 100}, {10, 100, 100, 0, 100 * ms, 0, 10}},
		"streams":                      {{60, 10, 10, 0, 100 * ms, 1900 * ms, 20}},
		"the morning after the checks": {{3600, 100, 100, 0, 100 * ms, 0, 10}, {8 * 3600, 0.1, 0.1, 0, ms, 0, 0}, {10, 100, 100, 0, 100 * ms, 0, 10}},
		"the first morning":            {{8 * 3600, 0.1, 0.1, 0, ms, 0, 0}, {20, 100, 100, 0, 100 * ms, 0, 10}},
		"a scanner's cheap requests":   {calm, {5, 400, 400, 0, 26 * ms, 0, 6.5}, {20, 100, 100, 0, 100 * ms, 0, 10}},
		"no traffic":                   {calm, {10, 0, 0, 0, 0, 0, 0}},
	} {
		var m Meter
		for i, s := range spells {
			for range s.seconds {
				m.Add(Sample{Took: Every, Arrivals: s.arrivals, Responses: s.served, Failures: s.failed,
					Held: time.Duration(s.served * float64(s.head+s.body))})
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
				s.Held += time.Duration(math.Exp(random.NormFloat64()-0.5) * float64(time.Second))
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
		m.Add(Sample{Took: Every, Arrivals: 2, Responses: 2, Held: 2 * ms})
	}
	for range 30 { // Half of 20 requests for 400 ms are refused.
		m.Add(Sample{Took: Every, Arrivals: 22, Responses: 11, InFlight: 4, Held: 4001 * ms, IsFull: true})
	}
	expectPermits(t, "with 4 permits", m.Permits(), trialGrowth*4)
	expectPermits(t, "with 7 permits", m.play(10, Sample{Arrivals: 22, Responses: 19.5, InFlight: 7, Held: 7001 * ms, IsFull: true}), 8)
}

// play adds a sample for some seconds, and returns the demand.
func (m *Meter) play(seconds int, s Sample) float64 {
	s.Took = Every
	for range seconds {
		m.Add(s)
	}
	return m.Permits()
}

func expectPermits(t *testing.T, what string, got, want float64) {
	t.Helper()
	if math.Abs(got-want) > 0.06*want {
		t.Errorf("%s: got %.2f permits, want %v", what, got, want)
	}
}

func TestQueueBehindTheHeadsOnlyDoublesTheDemand(t *testing.T) {
	var m Meter
	m.play(60, Sample{Arrivals: 100, Responses: 100, Held: 100 * time.Second})
	expectPermits(t, "bodies pile up", m.play(300, Sample{Arrivals: 100, Responses: 100, Growth: 50, Held: 900 * time.Second}), 200)
}

func TestMorePermitsThatOnlyWaitLongerAreNoDemand(t *testing.T) {
	var m Meter
	m.play(60, Sample{Arrivals: 100, Responses: 100, Held: 24 * time.Second})
	for _, permits := range []int{32, 64, 128} {
		got := m.play(600, Sample{Arrivals: 100, Responses: 20, InFlight: float64(permits), Held: time.Duration(permits) * time.Second, IsFull: true})
		expectPermits(t, "a full database", got, min(5*float64(permits), 48))
	}
	expectPermits(t, "it has recovered", m.play(20, Sample{Arrivals: 100, Responses: 100, Held: 24 * time.Second}), 24)
}

func TestHangBesideAQuickPathKeepsTheDemand(t *testing.T) {
	var m Meter
	m.play(60, Sample{Arrivals: 100, Responses: 100, Held: 24 * time.Second})
	expectPermits(t, "only quick responses", m.play(30, Sample{Arrivals: 100, Responses: 5, Held: 5 * ms}), 24)
	expectPermits(t, "timeouts", m.play(600, Sample{Arrivals: 100, Responses: 100, Failures: 95, Held: 3000 * time.Second}), 24)
}

func TestLongStreamsThatFillAPoolFromTheStart(t *testing.T) {
	var m Meter
	m.play(10, Sample{Arrivals: 0.5, Responses: 0.5, Growth: 0.5, InFlight: 5, Held: ms})
	m.play(30, Sample{Arrivals: 0.5, Responses: 0.1, InFlight: 8, Held: ms, IsFull: true})
	expectPermits(t, "40 s each", m.play(20, Sample{Arrivals: 0.5, Responses: 0.2, InFlight: 8, Held: 8 * time.Second, IsFull: true}), 20)
}

func TestFullPoolTriesMorePermitsThanItHas(t *testing.T) {
	var m Meter
	m.play(60, Sample{Arrivals: 1000, Responses: 1000, Held: 5 * time.Second})
	full := Sample{Arrivals: 1000, Responses: 200, InFlight: 64, Held: 64 * time.Second, IsFull: true}
	expectPermits(t, "at first", m.play(60, full), 10)
	expectPermits(t, "later", m.play(90, full), trialGrowth*64)
}

func TestOccasionalSlowRequestsCount(t *testing.T) {
	for _, every := range []int{1, 9, 30} {
		var m Meter
		for range 600 / every {
			reports := float64(every)
			m.play(1, Sample{Arrivals: 39 + reports, Responses: 39 + reports, Held: 7800*ms + time.Duration(every)*12*time.Second})
			m.play(every-1, Sample{Arrivals: 39, Responses: 39, Held: 7800 * ms})
		}
		if got := m.Permits(); got < 16 || got > 24 {
			t.Errorf("with reports every %d s, got %.1f permits, want about 20", every, got)
		}
	}
}

func TestRequestsWithoutAServerNeedOnePermit(t *testing.T) {
	for what, s := range map[string]Sample{
		"no endpoint":        {Arrivals: 0.5, Unsent: 0.5},
		"failed connections": {Arrivals: 2, Responses: 2, Failures: 2, Held: ms},
	} {
		var m Meter
		expectPermits(t, what, m.play(20, s), 1)
		expectPermits(t, "no requests after "+what, m.play(10, Sample{}), 0)
	}
}
