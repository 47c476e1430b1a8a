package shaping

import (
	"slices"
	"testing"
	"time"

	"weir/internal/base/mono"
)

func leasedGate() (*Gate, *Lease, chan struct{}) {
	wake := make(chan struct{}, 100)
	g := NewGate(GateConfig{Limit: 100, MaxLength: 100, MaxWait: time.Second})
	return g, g.Lease(func() { wake <- struct{}{} }, 0), wake
}

func queueAt(t *testing.T, g *Gate, c Class) *waiter {
	t.Helper()
	w, _, r := g.enqueue(&Ask{Class: c, Due: mono.Never}, 0)
	if w == nil {
		t.Fatalf("the request does not wait: %v", r)
	}
	return w
}

func TestFreeLeasedSeatsAreSilent(t *testing.T) {
	g, lease, wake := leasedGate()
	if _, free := g.TryEnter(); free {
		t.Fatal("a new lease has a seat")
	}
	lease.SetTerms(Terms{Seats: 1}, 0)
	seat, free := g.TryEnter()
	seat.Leave(Success, 0, 0)
	if !free || len(wake) > 0 || lease.Urgency() != Unchanged {
		t.Errorf("free: %v, urgency: %v", free, lease.Urgency())
	}
}

func TestOrderedLeaseStartsOnlyCalledRequests(t *testing.T) {
	g, lease, wake := leasedGate()
	lease.SetTerms(Terms{Seats: 1, Ordered: true}, 0)
	first, second := queueAt(t, g, Class{Band: Critical}), queueAt(t, g, Class{Band: Low, Flow: 7})
	var a Activity
	if lease.Urgency() != Now || len(wake) != 1 {
		t.Errorf("the first request has urgency %v", lease.Urgency())
	}
	lease.Read(&a, mono.Time(100*time.Millisecond))
	want := Arrival{Number: 2, Class: Class{Band: Low, Weight: 1, Flow: 7}, Wait: 900 * time.Millisecond}
	if len(a.Arrived) != 2 || a.Arrived[1] != want || a.Waiting != 2 {
		t.Fatalf("%+v", a)
	}

	lease.Call([]uint64{2, 99}, 0)
	if len(first.answer) > 0 || <-second.answer != OK {
		t.Fatal("the gate did not follow the call")
	}
	lease.Read(&a, 0)
	if !slices.Equal(a.Ended, []uint64{2}) || a.Started != 1 || a.Running != 1 || len(a.Arrived) > 0 {
		t.Errorf("%+v", a)
	}
	seat := g.seatOf(second)
	seat.Leave(Success, 0, 0)
	if len(first.answer) > 0 || lease.Urgency() != Now {
		t.Errorf("an idle seat was used, or has urgency %v", lease.Urgency())
	}

	lease.SetTerms(Terms{Seats: 1}, 0)
	if len(first.answer) == 0 {
		t.Error("without an order, the request still waits")
	}
}

func TestCalledRequestsKeepTheirPlacesAfterARestart(t *testing.T) {
	g, lease, _ := leasedGate()
	first, second := queueAt(t, g, Class{}), queueAt(t, g, Class{})
	lease.Call([]uint64{first.number}, 0)
	lease.Restart()
	lease.SetTerms(Terms{Seats: 1}, 0)
	if len(first.answer) == 0 || len(second.answer) > 0 {
		t.Error("the later request went first")
	}
}

func TestLeaseRepeatsARefusalOfAFlood(t *testing.T) {
	g, lease, _ := leasedGate()
	flood := Class{Band: Normal, Flow: 1}
	queueAt(t, g, flood)
	lease.Refuse(queueAt(t, g, flood).number, TooLate, 0)
	if _, _, r := g.enqueue(&Ask{Class: flood, Due: mono.Never}, 0); r != TooLate {
		t.Errorf("the flood's next request gets %v", r)
	}
	queueAt(t, g, Class{Band: Normal, Flow: 2})
	if w, _, r := g.enqueue(&Ask{Class: flood, Due: mono.Never}, mono.Time(refusalLasts)); w == nil {
		t.Errorf("later it still gets %v", r)
	}

	// One client's short deadline says nothing about the others.
	hurried, _, _ := g.enqueue(&Ask{Class: flood, Due: mono.Time(refusalLasts + time.Millisecond)}, mono.Time(refusalLasts))
	lease.Refuse(hurried.number, TooLate, mono.Time(refusalLasts))
	queueAt(t, g, flood)
}

func TestDispatcherOrdersAsAGate(t *testing.T) {
	d := NewDispatcher(GateConfig{Limit: 1, MaxLength: 4})
	add := func(name string, c Class, wait time.Duration) (*Ticket, Refusal) {
		return d.Add(&Ticket{Owner: name}, c, wait, 0)
	}
	add("expired", Class{Band: High}, time.Millisecond)
	for _, name := range []string{"a1", "a2", "a3"} {
		add(name, Class{Band: Normal, Flow: 1}, time.Second)
	}
	if displaced, r := add("b1", Class{Band: Normal, Flow: 2}, time.Second); r != OK || displaced.Owner != "a3" {
		t.Errorf("the shorter flow gets %v, and displaces %v", r, displaced)
	}
	if _, r := add("low", Class{Band: Low}, time.Second); r != QueueFull {
		t.Errorf("a lower band gets %v", r)
	}
	if flows, many := d.Crowding(1); len(flows[Normal]) != 1 || !many[Normal] || many[High] {
		t.Errorf("crowding: %v, many: %v", flows, many)
	}
	var order []any
	for next := d.Next(0, mono.Time(time.Millisecond)); next != nil; next = d.Next(0, 0) {
		order = append(order, next.Owner)
	}
	if !slices.Equal(order, []any{"a1", "b1", "a2"}) || d.Waiting() != 0 {
		t.Errorf("the order is %v", order)
	}
}

func TestEstimatorsPassOnWhatTheyLearned(t *testing.T) {
	for _, a := range adaptiveAlgorithms {
		f := func(from, want Learned, limit int) {
			t.Helper()
			d := NewDispatcher(GateConfig{Limit: 1000, Estimator: mustEstimator(t, EstimatorConfig{Algorithm: a, Max: 50})})
			d.Adopt(from, 1)
			if got := d.Learned(1); got != want || d.Limit() != limit {
				t.Errorf("%v has the limit %d and has learned %+v, want %d and %+v", a, d.Limit(), got, limit, want)
			}
		}
		f(Learned{Seats: 70, Ceiling: 40}, Learned{Seats: 50, Ceiling: 40}, 40)
		f(Learned{Seats: 25, Needed: true}, Learned{Seats: 25, Settled: true, Needed: true}, 20)
		f(Learned{Seats: 25, Baseline: time.Second, Settled: true}, Learned{Seats: 25}, 50) // from an older gateway
	}
}
