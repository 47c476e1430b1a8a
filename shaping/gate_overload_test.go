package shaping

import (
	"testing"
	"time"

	"weir/internal/base/mono"
	"weir/shaping/overload"
)

var queuesInTests = GateConfig{Limit: 1, MaxLength: 3, MaxWait: time.Second, LongWait: 10 * time.Second}

func TestDispatcherMakesNoForecastDuringATest(t *testing.T) {
	d := NewDispatcher(queuesInTests)
	d.Gate.overload.Store(&overload.Status{State: overload.Testing})
	for i, want := range []Refusal{OK, OK, OK, QueueFull} {
		d.Gate.pace.per = time.Hour
		d.Gate.pace.limit = 1
		if _, got := d.Add(new(Ticket), Class{}, time.Second, 0); got != want {
			t.Errorf("request %d: %v, want %v", i, got, want)
		}
	}
}

func TestQueueOfATestIsABurst(t *testing.T) {
	g := NewGate(queuesInTests)
	m, _ := NewMeter(LoadConfig{QueueDelay: time.Millisecond})
	for state, want := range map[overload.State]bool{overload.Testing: true, overload.Limiting: false} {
		g.overload.Store(&overload.Status{State: state})
		m.SetTolerance(new(Backlog).Tolerance(g, 0))
		if got := m.Tick(0, &Readings{}).Burst; got != want {
			t.Errorf("%s: burst is %v", state, got)
		}
	}
}

func TestExemptRequestsKeepTheHardLimit(t *testing.T) {
	e := &fixed{bounds{1, 5}, 2}
	g := NewGate(GateConfig{Limit: 9, Estimator: e})
	status := overload.Status{State: overload.Limiting, Exempt: []uint32{7}}
	admit := func(route uint32, want int) (last Seat) {
		t.Helper()
		for i := range want + 1 {
			seat, ok := g.TryEnterExempt(route)
			if ok != (i < want) {
				t.Fatalf("request %d: admitted is %v", i, ok)
			}
			if ok {
				last = seat
			}
		}
		return last
	}
	g.overload.Store(&status)
	admit(8, 0)
	seat := admit(7, 3)
	g.Tune(func(Estimator) { e.wanted = 5 }, 0)
	seat.Leave(Ignore, 0, 0)
	if s := g.Stats(); s.Limit != 3 || s.InFlight != 0 {
		t.Errorf("beside two exempt requests: %+v", s)
	}
	g.Reshape(GateConfig{}, 0)
	if g.Overload().State != "" {
		t.Error("the status outlived the estimator")
	}

	l := g.Lease(func() {}, 0)
	l.SetOverload(status, 6)
	admit(7, 4)
	l.End(0)
	if g.Overload().State != "" {
		t.Error("the status outlived the lease")
	}
}

func TestHardLimitOfEachAlgorithm(t *testing.T) {
	for _, a := range []Algorithm{Gradient, Vegas, AIMD} {
		e, _ := NewEstimator(EstimatorConfig{Algorithm: a, Max: 50})
		if c := (GateConfig{Limit: 99, Estimator: e}); c.hardLimit() != 50 {
			t.Errorf("%v: %d", a, c.hardLimit())
		}
	}
}

func TestSeatsRememberTheirCrowd(t *testing.T) {
	g := NewGate(GateConfig{Limit: 2, MaxLength: 1, MaxWait: time.Second})
	first, _ := g.TryEnterAs(Class{}, 0)
	second, _ := g.Enter(Ask{Due: mono.Never}, 0)
	w, _, _ := g.enqueue(&Ask{Due: mono.Never}, 0)
	first.Leave(Ignore, 0, 0)
	if got := [...]int32{first.crowd, second.crowd, g.seatOf(w).crowd}; got != [...]int32{1, 2, 2} {
		t.Errorf("got %v", got)
	}
}
