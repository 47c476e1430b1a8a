package shaping

import (
	"testing"
	"time"

	"weir/internal/base/mono"
)

// reserving is a gate with a reserve, driven on a clock that the test moves.
type reserving struct {
	*Gate
	t     *testing.T
	now   mono.Time
	lower []Seat
}

// fullOfExports returns a gate whose permits are all held by requests of low priority.
func fullOfExports(t *testing.T, limit int) *reserving {
	conf := GateConfig{Limit: limit, MaxLength: 100, MaxWait: 500 * time.Millisecond, Aging: 125 * time.Millisecond, Reserve: true}
	g := &reserving{Gate: NewGate(conf), t: t}
	g.fill()
	return g
}

// try returns a permit if a request of band b gets one without waiting.
func (g *reserving) try(b Band) (Seat, bool) {
	seat, refusal := g.Enter(Ask{Class: Class{Band: b}, Due: g.now}, g.now)
	return seat, refusal == OK
}

func (g *reserving) wait(b Band, maxWait time.Duration) *waiter {
	g.t.Helper()
	w, _, refusal := g.enqueue(&Ask{Class: Class{Band: b}, Due: mono.Never, MaxWait: maxWait}, g.now)
	if w == nil {
		g.t.Fatalf("the request does not wait: %v", refusal)
	}
	return w
}

// fill starts as many requests of low priority as the gate admits, and returns how many are running.
func (g *reserving) fill() int {
	for {
		seat, ok := g.try(Low)
		if !ok {
			return len(g.lower)
		}
		g.lower = append(g.lower, seat)
	}
}

// endAfter ends the running requests of low priority after d.
func (g *reserving) endAfter(d time.Duration) {
	g.now = g.now.Add(d)
	for i := range g.lower {
		g.lower[i].Leave(Success, d, g.now)
	}
	g.lower = nil
}

func (g *reserving) wantLower(n int) {
	g.t.Helper()
	if got := g.fill(); got != n {
		g.t.Fatalf("at %v, low priority holds %d permits, want %d", time.Duration(g.now), got, n)
	}
}

func (g *reserving) serveCritical() {
	g.t.Helper()
	seat, ok := g.try(Critical)
	if !ok {
		g.t.Fatalf("at %v, a critical request finds no permit", time.Duration(g.now))
	}
	seat.Leave(Success, 0, g.now)
}

func TestReserveLastsWhileCriticalRequestsNeedIt(t *testing.T) {
	g := fullOfExports(t, 4)
	g.endAfter(5 * time.Second)
	g.wantLower(4)
	g.abandon(g.wait(Critical, 0), QueueTimeout)
	for range 60 {
		g.endAfter(5 * time.Second)
		g.wantLower(3)
		g.serveCritical()
	}
	for range 2 * reservePeriod / (5 * time.Second) {
		g.endAfter(5 * time.Second)
		g.fill()
	}
	g.wantLower(4)
}

func TestReserveGrowsToHalfTheLimitAndShrinksAgain(t *testing.T) {
	g := fullOfExports(t, 6)
	var critical []Seat
	for _, want := range []int{5, 4, 3, 3} {
		for seat, ok := g.try(Critical); ok; seat, ok = g.try(Critical) {
			critical = append(critical, seat)
		}
		for i := range critical {
			critical[i].Leave(Success, 0, g.now)
		}
		g.endAfter(5 * time.Second)
		g.wantLower(want)
	}
	for range 2 * reservePeriod / (5 * time.Second) {
		g.serveCritical()
		g.endAfter(5 * time.Second)
		g.fill()
	}
	g.wantLower(5)
}

func TestOnlyPermitIsNeverReserved(t *testing.T) {
	g := fullOfExports(t, 1)
	g.try(Critical)
	g.endAfter(time.Second)
	g.wantLower(1)
}

func TestReserveEndsWhenLowerRequestsAreShort(t *testing.T) {
	const ms = time.Millisecond
	for length, want := range map[time.Duration]int{50 * ms: 4, 400 * ms: 4, 600 * ms: 3} {
		g := fullOfExports(t, 4)
		g.try(Critical)
		g.endAfter(time.Second)
		g.wantLower(3)
		for range stallFree/length + 2 {
			next := g.wait(Low, time.Second)
			g.endAfter(length)
			g.lower = append(g.lower, g.seatOf(next))
			g.fill()
		}
		g.wantLower(want)
	}
}

func TestReserveEndsAtOnceAfterAPause(t *testing.T) {
	g := fullOfExports(t, 4)
	stall := func() {
		w := g.wait(Critical, time.Minute)
		g.endAfter(2 * time.Second)
		<-w.answer
		seat := g.seatOf(w)
		seat.Leave(Success, 0, g.now)
	}
	turnOver := func() {
		for range 8 {
			g.fill()
			next := g.wait(Low, time.Second)
			g.endAfter(50 * time.Millisecond)
			g.lower = append(g.lower, g.seatOf(next))
		}
	}
	stall()
	g.wantLower(3)
	turnOver()
	g.wantLower(4)

	// Quick requests between long ones must not end it again and again.
	stall()
	turnOver()
	g.wantLower(3)
}

func TestQuickRequestsAheadOfLongOnesKeepTheReserve(t *testing.T) {
	g := fullOfExports(t, 4)
	g.Reshape(GateConfig{Limit: 4, MaxLength: 100, MaxWait: 500 * time.Millisecond, Reserve: true}, g.now)
	g.try(Critical)
	var quick []*waiter
	for range 12 {
		quick = append(quick, g.wait(Normal, time.Minute))
	}
	for range 4 {
		g.wait(Low, time.Minute)
	}
	g.endAfter(2 * time.Second)
	for _, w := range quick {
		seat := g.seatOf(w)
		seat.Leave(Success, 0, g.now)
	}
	g.serveCritical()
}

func TestCriticalRequestOutwaitsLongOnes(t *testing.T) {
	g := fullOfExports(t, 2)
	critical := g.wait(Critical, 30*time.Second)
	g.endAfter(5 * time.Second)
	if <-critical.answer != OK || g.CriticalPermits() != 1 {
		t.Fatalf("critical requests hold %d permits", g.CriticalPermits())
	}
	seat := g.seatOf(critical)
	seat.Leave(Success, 0, g.now)
	g.wantLower(1)
}

func TestAgedRequestTakesNoReservedPermit(t *testing.T) {
	g := fullOfExports(t, 4)
	g.try(Critical)
	g.endAfter(time.Second)
	g.wantLower(3)
	aged := g.wait(Low, time.Minute)
	seat, _ := g.try(Critical)
	for range 2 * openEvery {
		next := g.wait(Critical, 0)
		g.now = g.now.Add(50 * time.Millisecond)
		seat.Leave(Success, 0, g.now)
		if len(aged.answer) > 0 {
			t.Fatal("the aged request has the reserved permit")
		}
		seat = g.seatOf(next)
	}
}

func TestFloodOfCriticalRequestsBuildsNoReserve(t *testing.T) {
	g := fullOfExports(t, 4)
	var flood []*waiter
	for range 5 {
		flood = append(flood, g.wait(Critical, 0))
	}
	g.endAfter(50 * time.Millisecond)
	g.abandon(flood[4], QueueTimeout)
	for _, w := range flood[:4] {
		seat := g.seatOf(w)
		seat.Leave(Success, 0, g.now)
	}
	g.wantLower(4)
}

func TestEstimatorCountsTheReserveAsUsed(t *testing.T) {
	g := fullOfExports(t, 4)
	g.try(Critical)
	if full, light := g.withReserve(3), g.withReserve(2); full != 4 || light != 2 {
		t.Errorf("3 requests count as %d, and 2 as %d", full, light)
	}
}
