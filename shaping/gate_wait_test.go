package shaping

import (
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/base/mono"
	"weir/shaping/overload"
)

const shortWait = 500 * time.Millisecond

// fullGate is a gate whose only permit is in use, on the clock of a synctest bubble.
type fullGate struct {
	*Gate
	t     *testing.T
	start time.Time
	seat  Seat
}

func withFullGate(t *testing.T, long time.Duration, test func(g *fullGate)) {
	synctest.Test(t, func(t *testing.T) {
		g := &fullGate{t: t, start: time.Now()}
		g.Gate = NewGate(GateConfig{Limit: 1, MaxLength: 1000, MaxWait: shortWait, LongWait: long})
		g.seat, _ = g.TryEnter()
		test(g)
		time.Sleep(time.Minute)
	})
}

func (g *fullGate) clock() mono.Time { return mono.Time(time.Since(g.start)) }

// leavesAt is a client that gives up at a time.
type leavesAt time.Time

func (c leavesAt) Gone() bool { return !time.Now().Before(time.Time(c)) }

// ask queues n requests, and checks how and when their waits end.
func (g *fullGate) ask(n int, a Ask, want Refusal, after time.Duration) {
	began := time.Now()
	for range n {
		go func() {
			seat, got := g.Enter(a, g.clock())
			if took := time.Since(began); got != want || took != after {
				g.t.Errorf("a request of %v ends with %v after %v, want %v after %v", began.Sub(g.start), got, took, want, after)
			}
			seat.Leave(Ignore, 0, g.clock())
		}()
	}
	synctest.Wait()
}

func (g *fullGate) giveUpAfter(n int, d time.Duration) {
	g.ask(n, Ask{Due: mono.Never, Client: leavesAt(time.Now().Add(d))}, Gone, d)
}

// giveUpInTurn has n clients give up one after the other. It returns at d, with the last of them.
func (g *fullGate) giveUpInTurn(n int, d time.Duration) {
	for i := range n {
		g.giveUpAfter(1, d-time.Duration(i)*occasion)
	}
	for range d / occasion {
		time.Sleep(occasion - 1)
		g.Wait(g.clock() + 1) // A gate learns the time from its callers.
		time.Sleep(time.Nanosecond)
	}
	synctest.Wait()
}

func (g *fullGate) expectWait(after, want time.Duration) {
	g.t.Helper()
	time.Sleep(after)
	synctest.Wait()
	if got := g.Wait(g.clock()); got != want {
		g.t.Errorf("at %v, the wait is %v, want %v", time.Since(g.start), got, want)
	}
}

var patientAsk = Ask{Due: mono.Never}

func TestStrayCancellationsKeepTheLongWait(t *testing.T) {
	for waiting, strays := range map[int]int{1: strayRequests - 1, 200: 15} {
		withFullGate(t, longWait, func(g *fullGate) {
			g.ask(waiting, patientAsk, OK, 9*time.Second)
			g.giveUpAfter(100, 300*time.Millisecond) // as in a search box
			g.giveUpInTurn(strays, 3*time.Second)
			g.expectWait(6*time.Second, longWait)
			g.seat.Leave(Ignore, 0, g.clock())
		})
	}
}

func TestClientsThatGiveUpShortenTheWait(t *testing.T) {
	withFullGate(t, longWait, func(g *fullGate) {
		g.ask(3, patientAsk, QueueTimeout, 2*time.Second)
		g.ask(1, Ask{Due: mono.Never, MaxWait: 30 * time.Second}, QueueTimeout, 30*time.Second)
		g.ask(1, Ask{Due: mono.Time(2 * time.Second)}, QueueTimeout, 2*time.Second)
		g.giveUpInTurn(strayRequests-1, time.Second)
		g.expectWait(time.Second, shortWait)
	})
}

func TestShortWaitLastsWhileItRefuses(t *testing.T) {
	const calm = calmWaits * shortWait
	withFullGate(t, longWait, func(g *fullGate) {
		g.ask(1, Ask{Due: mono.Never, MaxWait: time.Minute}, QueueTimeout, time.Minute) // The queue is never empty.
		g.ask(1, patientAsk, QueueTimeout, longWait)
		g.expectWait(longWait+calm-time.Second, shortWait)
		g.ask(1, patientAsk, QueueTimeout, shortWait)
		g.expectWait(calm, shortWait)
		g.NoteShed(g.clock())
		g.expectWait(calm-time.Second, shortWait)
		g.expectWait(time.Second, longWait)
		g.NoteShed(g.clock())
		g.expectWait(0, longWait)
	})
}

func TestClientsThatGiveUpJustAfterTheQueueCount(t *testing.T) {
	for oneIn, want := range map[int]time.Duration{10: longWait, 3: shortWait} {
		withFullGate(t, longWait, func(g *fullGate) {
			for i := range 100 {
				g.NoteLongWait(i%oneIn == 0, g.clock())
				time.Sleep(occasion / 5)
			}
			g.expectWait(0, want)
		})
	}
}

func TestConfiguredWaitNeverChanges(t *testing.T) {
	withFullGate(t, 0, func(g *fullGate) {
		g.ask(1, patientAsk, QueueTimeout, shortWait)
		g.expectWait(time.Minute, shortWait)
	})
}

func TestFleetShortensTheWait(t *testing.T) {
	withFullGate(t, longWait, func(g *fullGate) {
		l := g.Lease(func() {}, 0)
		g.ask(1, patientAsk, QueueTimeout, time.Second)
		g.expectWait(time.Second, longWait)
		l.SetShortWait(true)
		g.expectWait(time.Minute, shortWait)
		if g.WantsShortWait(g.clock()) {
			t.Error("a gate that refuses nothing wants the short wait, so the fleet would never leave it")
		}
		l.SetShortWait(false)
		g.expectWait(0, longWait)
		l.SetShortWait(true)
		l.Restart()
		g.expectWait(0, longWait)
	})
}

func TestUnprovenLimitKeepsTheLongWait(t *testing.T) {
	for state, want := range map[overload.State]time.Duration{overload.Testing: longWait, overload.Limiting: shortWait} {
		withFullGate(t, longWait, func(g *fullGate) {
			g.overload.Store(&overload.Status{State: state})
			g.giveUpInTurn(strayRequests, time.Second)
			g.expectWait(time.Second, want)
		})
	}
}

func TestEarlyDeadlinesDoNotKeepTheShortWait(t *testing.T) {
	withFullGate(t, longWait, func(g *fullGate) {
		g.giveUpInTurn(strayRequests, time.Second)
		g.ask(1, Ask{Due: mono.Never, MaxWait: time.Minute}, QueueTimeout, time.Minute)
		g.expectWait(calmWaits*shortWait-time.Second, shortWait)
		g.ask(1, Ask{Due: g.clock()}, TooLate, 0)
		g.ask(1, Ask{Due: g.clock().Add(shortWait / 5)}, QueueTimeout, shortWait/5)
		g.expectWait(time.Second, longWait)
	})
}

func TestClosedTabIsOneCancellation(t *testing.T) {
	withFullGate(t, longWait, func(g *fullGate) {
		g.giveUpAfter(30, time.Second)
		g.giveUpInTurn(1, 2*time.Second)
		g.expectWait(0, longWait)
	})
}

func TestEmptyQueueRegainsTheLongWait(t *testing.T) {
	withFullGate(t, longWait, func(g *fullGate) {
		g.giveUpInTurn(strayRequests, time.Second)
		g.expectWait(emptyWaits*shortWait-1, shortWait)
		time.Sleep(time.Nanosecond)
		g.ask(3, patientAsk, QueueTimeout, longWait)
	})
}
