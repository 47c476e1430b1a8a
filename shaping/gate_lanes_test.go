package shaping

import (
	"runtime"
	"slices"
	"testing"
	"time"

	"weir/internal/base/mono"
)

func useCores(t testing.TB, n int) {
	before := runtime.GOMAXPROCS(n)
	t.Cleanup(func() { runtime.GOMAXPROCS(before) })
}

// listener is an estimator that keeps the times of its observations.
type listener struct{ heard []mono.Time }

func (l *listener) Limit() int { return 100 }

func (l *listener) Observe(o Observation) int {
	l.heard = append(l.heard, o.Now)
	return l.Limit()
}

func serveOne(g *Gate, k Sample, now mono.Time) {
	seat, _ := g.TryEnter()
	seat.Leave(k, time.Millisecond, now)
}

// makeBusy leaves a gate after a tick at the returned time.
func makeBusy(g *Gate) mono.Time {
	for range 1000 {
		serveOne(g, Success, 1)
	}
	now := mono.Time(time.Second)
	g.Tick(now)
	return now
}

func TestBusyGateBatchesItsObservations(t *testing.T) {
	useCores(t, 32)
	flushes := map[string]func(*Gate, mono.Time){
		"a tick":           func(g *Gate, now mono.Time) { g.Tick(now) },
		"a drop":           func(g *Gate, now mono.Time) { serveOne(g, Drop, now) },
		"a later response": func(g *Gate, now mono.Time) { serveOne(g, Success, now.Add(batchFor)) },
	}
	for name, flush := range flushes {
		l := new(listener)
		g := NewGate(GateConfig{Limit: 100, Estimator: l})
		now := makeBusy(g)
		l.heard = nil
		for range 50 {
			now++
			serveOne(g, Success, now)
		}
		early := len(l.heard)
		flush(g, now)
		if early != 0 || len(l.heard) < 50 || !slices.IsSorted(l.heard) {
			t.Errorf("%d observations before %s and %v after it, want none and then all 50 in order", early, name, l.heard)
		}
	}
}

func TestQuietOrSmallGateBatchesNothing(t *testing.T) {
	for cores, quietFor := range map[int]time.Duration{2: 0, 32: 2 * time.Second} {
		useCores(t, cores)
		l := new(listener)
		g := NewGate(GateConfig{Limit: 100, Estimator: l})
		now := makeBusy(g).Add(quietFor)
		g.Tick(now)
		l.heard = nil
		serveOne(g, Success, now)
		if len(l.heard) != 1 {
			t.Errorf("%d cores, quiet for %v: got %d observations at once, want 1", cores, quietFor, len(l.heard))
		}
	}
}

func TestSeatsFromBeforeTheQueueAreCharged(t *testing.T) {
	useCores(t, 32)
	g := NewGate(GateConfig{Limit: 40, MaxLength: 1, MaxWait: time.Second, ShareTime: true})
	var seats []Seat
	for i := range uint64(40) {
		seat, _ := g.TryEnterAs(Class{Flow: i % 20}, 1)
		seats = append(seats, seat)
	}
	if n := len(g.queue.time.holders); n != 0 {
		t.Errorf("the queue knows %d flows while no request waits, want none", n)
	}
	w, _, _ := g.enqueue(&Ask{Class: Class{Flow: 99}, Due: mono.Never}, 2)
	holders := g.queue.time.holders
	if len(holders) != 20 || slices.ContainsFunc(holders, func(f *flow) bool { return f.running != 2 }) {
		t.Errorf("the queue knows %d flows once a request waits, want 20 with two seats each", len(holders))
	}
	g.abandon(w, Gone)
	for i := range seats {
		seats[i].Leave(Success, 1, 3)
	}
	g.collectSeatsLocked()
	if n := len(g.queue.time.holders); n != 0 {
		t.Errorf("%d flows hold seats at the end, want none", n)
	}
}

func TestSlowSeatLengthensTheHorizonWithoutAQueue(t *testing.T) {
	useCores(t, 4)
	g := NewGate(GateConfig{Limit: 2, ShareTime: true})
	seat, _ := g.TryEnterAs(Class{Flow: 1}, 0)
	seat.Leave(Success, time.Minute, mono.Time(time.Minute))
	if got := g.queue.time.horizon; got != time.Minute {
		t.Errorf("got a horizon of %v, want a minute", got)
	}
}

func TestSlowSeatTakesNoOtherFlowIntoTheQueue(t *testing.T) {
	useCores(t, 4)
	g := NewGate(GateConfig{ShareTime: true})
	slow, _ := g.TryEnterAs(Class{Flow: 1}, 0)
	for other := range uint64(10) {
		g.TryEnterAs(Class{Flow: 2 + other}, mono.Time(time.Minute))
	}
	slow.Leave(Success, time.Minute, mono.Time(time.Minute))
	if n := len(g.queue.time.holders); n != 0 {
		t.Errorf("the queue knows %d flows, want none", n)
	}
}

func TestReleasesBetweenTwoQueuesKeepTheHorizonShort(t *testing.T) {
	useCores(t, 4)
	g := NewGate(GateConfig{ShareTime: true})
	held, _ := g.TryEnterAs(Class{Flow: 1}, 0)
	g.collectSeatsLocked()
	var now mono.Time
	for range 1000 {
		next, _ := g.TryEnterAs(Class{Flow: 1}, now)
		now = now.Add(100 * time.Millisecond)
		held.Leave(Success, 1, now)
		held = next
	}
	g.clockLocked(now)
	g.collectSeatsLocked()
	held.Leave(Success, 1, now)
	if got := g.queue.time.horizon; got != leastHorizon {
		t.Errorf("got a horizon of %v, want %v", got, leastHorizon)
	}
}

// BenchmarkLockHeld measures how long a busy gate holds its tuner's mutex for each response, with the algorithm gradient.
func BenchmarkLockHeld(b *testing.B) {
	useCores(b, 32)
	estimator, _ := NewEstimator(EstimatorConfig{})
	g := NewGate(GateConfig{Estimator: estimator})
	now := makeBusy(g)
	var held time.Duration
	for i := 0; b.Loop(); i++ {
		now = now.Add(time.Microsecond)
		serveOne(g, Success, now)
		if i%900 == 0 { // just before the batch is due
			began := time.Now()
			g.Tick(now)
			held += time.Since(began)
		}
	}
	b.ReportMetric(float64(held)/float64(b.N), "held-ns/op")
}
