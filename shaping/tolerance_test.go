package shaping

import (
	"testing"
	"time"

	"weir/internal/base/mono"
)

func TestTolerance(t *testing.T) {
	const ms = time.Millisecond
	f := func(service, maxWait, stands time.Duration, want Tolerance) {
		t.Helper()
		g := NewGate(GateConfig{Limit: 100, MaxWait: maxWait})
		var b Backlog
		var got Tolerance
		now := mono.Time(time.Minute)
		for waited := uint64(0); now <= mono.Time(time.Minute+stands); now = now.Add(100 * ms) {
			waited += uint64(100 * 100 * ms / service)
			b.Tick(now, QueueState{Standing: ms, Waiting: 10, Waited: waited})
			got = b.Tolerance(g, maxWait)
		}
		if got.Delay = got.Delay.Round(ms); got != want {
			t.Errorf("service %v, max_wait %v, a queue for %v: got %+v, want %+v", service, maxWait, stands, got, want)
		}
		b.Tick(now.Add(5*time.Second), QueueState{})
		if b.Tolerance(g, maxWait).Lasting {
			t.Errorf("service %v: a queue that has been empty for 5 s counts as lasting", service)
		}
	}
	f(100*ms, 500*ms, 1900*ms, Tolerance{Delay: 200 * ms})
	f(100*ms, 500*ms, 2200*ms, Tolerance{Delay: 200 * ms, Lasting: true})
	f(500*ms, 10*time.Second, 30*time.Second, Tolerance{Delay: time.Second})
	f(2*time.Second, 500*ms, 7*time.Second, Tolerance{Delay: 500 * ms})
	f(2*time.Second, 500*ms, 9*time.Second, Tolerance{Delay: 500 * ms, Lasting: true})
}

func TestShortQueueIsABurstDuringTheLongWait(t *testing.T) {
	const tick = 100 * time.Millisecond
	for _, c := range []struct {
		waiting      int // at a server for 100 requests a second
		stands, wait time.Duration
		want         bool
	}{
		{waiting: 150, stands: 9 * time.Second, wait: 10 * time.Second},
		{waiting: 150, stands: 11 * time.Second, wait: 10 * time.Second, want: true},
		{waiting: 250, stands: 3 * time.Second, wait: 10 * time.Second, want: true},
		{waiting: 250, stands: time.Second, wait: 10 * time.Second},
		{waiting: 20, stands: 3 * time.Second, wait: 500 * time.Millisecond, want: true},
	} {
		g := NewGate(GateConfig{Limit: 10, MaxWait: 500 * time.Millisecond})
		var b Backlog
		var got bool
		for i := range uint64(c.stands / tick) {
			b.Tick(mono.Time(time.Minute).Add(time.Duration(i)*tick), QueueState{Standing: tick, Waiting: c.waiting, Waited: 10 * i})
			got = b.Tolerance(g, c.wait).Lasting
		}
		if got != c.want {
			t.Errorf("%+v: the queue counts as lasting: %v", c, got)
		}
	}
}

func TestBurstIsNotShed(t *testing.T) {
	for _, lasting := range []bool{false, true} {
		m := meter(t, LoadConfig{QueueDelay: 50 * time.Millisecond, AutoDelay: true, InFlight: InFlightAuto})
		s := shedder(t, defaults)
		m.SetTolerance(Tolerance{Delay: 200 * time.Millisecond, Lasting: lasting})
		var load Load
		for now := mono.Time(1); now < mono.Time(time.Second); now = now.Add(shedEvery) {
			load = m.Tick(now, &Readings{QueueDelay: {Value: 0.4}, InFlight: {Value: 0.95}})
			s.Tick(now, &load)
		}
		if sheds := s.Share() > 0; sheds != lasting || load.Parts[QueueDelay].Load != 2 {
			t.Errorf("lasting %v: %.2f is shed at a load of %v", lasting, s.Share(), load.Parts[QueueDelay].Load)
		}
	}
}
