package shaping

import (
	"cmp"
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
	t       *testing.T
	start   time.Time
	seat    Seat
	leavers uint64 // clients that have given up
	leaver  uint64 // the only client that gives up, or 0
}

// withFullGate starts a test once the queue stands.
func withFullGate(t *testing.T, long time.Duration, test func(g *fullGate)) {
	synctest.Test(t, func(t *testing.T) {
		g := &fullGate{t: t, start: time.Now()}
		g.Gate = NewGate(GateConfig{Limit: 1, MaxLength: 1000, MaxWait: shortWait, LongWait: long})
		g.seat, _ = g.TryEnter()
		g.WaitState(0)
		time.Sleep(standsAfter)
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
	g.leavers++
	g.ask(n, Ask{Class: Class{Band: Normal}, Due: mono.Never, Client: leavesAt(time.Now().Add(d)), ClientID: cmp.Or(g.leaver, g.leavers)}, Gone, d)
}

// giveUpInTurn has n clients give up one after the other. It returns at d, with the last of them.
func (g *fullGate) giveUpInTurn(n int, d time.Duration) {
	for i := range n {
		g.giveUpAfter(1, d-time.Duration(i)*occasion)
	}
	for range d / occasion {
		time.Sleep(occasion - 1)
		g.WaitState(g.clock() + 1) // A gate learns the time from its callers.
		time.Sleep(time.Nanosecond)
	}
	synctest.Wait()
}

func (g *fullGate) expectWait(after, want time.Duration) {
	g.t.Helper()
	time.Sleep(after)
	synctest.Wait()
	if got := g.WaitOf(0, g.clock()); got != want {
		g.t.Errorf("at %v, the wait is %v, want %v", time.Since(g.start), got, want)
	}
}

var patientAsk = Ask{Due: mono.Never}

func TestStrayCancellationsKeepTheLongWait(t *testing.T) {
	for waiting, strays := range map[int]int{1: minOccasions - 1, 200: 15} {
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
		g.ask(1, Ask{Due: g.clock().Add(2 * time.Second)}, QueueTimeout, 2*time.Second)
		g.giveUpInTurn(minOccasions-1, time.Second)
		g.expectWait(time.Second, shortWait)
	})
}

func TestShortWaitLastsWhileItRefuses(t *testing.T) {
	const calm = impatienceLasts
	withFullGate(t, longWait, func(g *fullGate) {
		g.ask(1, Ask{Due: mono.Never, MaxWait: time.Minute}, QueueTimeout, time.Minute) // The queue is never empty.
		g.ask(1, patientAsk, QueueTimeout, longWait)
		g.expectWait(longWait+calm-time.Second, shortWait)
		g.ask(1, patientAsk, QueueTimeout, shortWait)
		g.expectWait(departureWindow, shortWait)
		g.NoteShed(g.clock())
		g.expectWait(departureWindow-time.Second, shortWait)
		g.expectWait(time.Second, longWait)
		g.NoteShed(g.clock())
		g.expectWait(0, longWait)
	})
}

func TestClientsThatGiveUpJustAfterTheQueueCount(t *testing.T) {
	for oneIn, want := range map[int]time.Duration{10: longWait, 3: shortWait} {
		withFullGate(t, longWait, func(g *fullGate) {
			for i := range 100 {
				g.NoteLongWait(uint64(i+1), i%oneIn == 0, g.clock())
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
		l.SetShortWait(ShortWait{All: true})
		g.expectWait(time.Minute, shortWait)
		if g.WantsShortWait(g.clock()) != (ShortWait{}) {
			t.Error("a gate that refuses nothing wants the short wait, so the fleet would never leave it")
		}
		l.SetShortWait(ShortWait{Client: new(uint64(7))})
		g.ask(1, Ask{Due: mono.Never, ClientID: 7}, QueueTimeout, shortWait)
		g.expectWait(0, longWait)
		l.SetShortWait(ShortWait{All: true})
		l.Restart()
		g.expectWait(0, longWait)
	})
}

func TestUnprovenLimitKeepsTheLongWait(t *testing.T) {
	for state, want := range map[overload.State]time.Duration{overload.Testing: longWait, overload.Limiting: shortWait} {
		withFullGate(t, longWait, func(g *fullGate) {
			g.overload.Store(&overload.Status{State: state})
			g.giveUpInTurn(minOccasions, time.Second)
			g.expectWait(time.Second, want)
		})
	}
}

func TestEarlyDeadlinesDoNotKeepTheShortWait(t *testing.T) {
	withFullGate(t, longWait, func(g *fullGate) {
		g.giveUpInTurn(minOccasions, time.Second)
		g.ask(1, Ask{Due: mono.Never, MaxWait: time.Minute}, QueueTimeout, time.Minute)
		g.expectWait(impatienceLasts-time.Second, shortWait)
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

func TestAFreePermitEndsTheShortWait(t *testing.T) {
	withFullGate(t, longWait, func(g *fullGate) {
		g.giveUpInTurn(minOccasions, time.Second)
		g.expectWait(time.Second, shortWait)
		g.beFreeFor(standsAfter)
		g.ask(3, patientAsk, QueueTimeout, longWait)
	})
}

// beFreeFor frees the permit, and takes it again after d.
func (g *fullGate) beFreeFor(d time.Duration) {
	g.seat.Leave(Ignore, 0, g.clock())
	time.Sleep(d)
	g.seat, _ = g.TryEnter()
}

func TestTheShortWaitReturnsAfterAFreeMoment(t *testing.T) {
	withFullGate(t, longWait, func(g *fullGate) {
		g.giveUpInTurn(minOccasions, time.Second)
		g.beFreeFor(0)
		g.ask(3, patientAsk, QueueTimeout, standsAfter)
		g.expectWait(standsAfter-time.Millisecond, longWait)
		g.expectWait(time.Millisecond, shortWait)
	})
}

func TestBurstsDoNotRenewTheShortWait(t *testing.T) {
	withFullGate(t, longWait, func(g *fullGate) {
		g.giveUpInTurn(minOccasions, time.Second)
		for range impatienceLasts / (standsAfter + time.Second) {
			g.beFreeFor(0)
			g.ask(3, patientAsk, QueueTimeout, standsAfter)
			g.expectWait(standsAfter, shortWait)
			time.Sleep(time.Second)
		}
		g.expectWait(0, longWait)
	})
}

func TestTheShortWaitNeedsAQueueThatStands(t *testing.T) {
	withFullGate(t, longWait, func(g *fullGate) {
		g.seat.Leave(Ignore, 0, g.clock())
		g.seat, _ = g.TryEnter()
		for _, impatience := range []Impatience{OfPath, OfPool, OfClient} {
			g.ask(1, Ask{Due: mono.Never, Impatience: impatience}, OK, standsAfter)
		}
		g.giveUpInTurn(minOccasions, time.Second)
		g.expectWait(standsAfter-time.Second, longWait)
		g.seat.Leave(Ignore, 0, g.clock())
	})
}

func TestOnlyDeparturesFromABurstAreStrays(t *testing.T) {
	withFullGate(t, longWait, func(g *fullGate) {
		g.giveUpInTurn(1, time.Second)
		g.seat.Leave(Ignore, 0, g.clock())
		g.seat, _ = g.TryEnter()
		g.giveUpInTurn(2, time.Second)
		if s := g.Stats(); s.Of(Gone) != 3 || s.Strays != 2 {
			t.Errorf("%d of %d departures are strays, want 2 of 3", s.Strays, s.Of(Gone))
		}
	})
}

func TestCallsForOneImpatientClientAreStrays(t *testing.T) {
	for impatience, want := range map[Impatience]uint64{OfPath: 1, OfClient: 1, OfPool: 0} {
		withFullGate(t, longWait, func(g *fullGate) {
			g.ask(1, Ask{Due: mono.Never, Impatience: impatience}, QueueTimeout, shortWait)
			time.Sleep(time.Second)
			if got := g.Stats().Strays; got != want {
				t.Errorf("with impatience %d: got %d strays, want %d", impatience, got, want)
			}
		})
	}
}

func TestAReservedPermitIsNotFree(t *testing.T) {
	withFullGate(t, longWait, func(g *fullGate) {
		g.Reshape(GateConfig{Limit: 2, MaxLength: 1000, MaxWait: shortWait, LongWait: longWait, Reserve: true}, g.clock())
		g.growReserveLocked(1)
		g.giveUpInTurn(minOccasions, time.Second)
		g.ask(1, Ask{Class: Class{Band: Critical}, Due: mono.Never}, OK, 0)
		g.expectWait(0, shortWait)
	})
}

func TestOneClientShortensOnlyItsOwnWait(t *testing.T) {
	const script, other = 7, 8
	withFullGate(t, longWait, func(g *fullGate) {
		g.ask(1, patientAsk, QueueTimeout, 4*time.Second)
		g.leaver = script
		g.giveUpInTurn(minOccasions, time.Second)
		g.ask(1, Ask{Due: mono.Never, ClientID: script}, QueueTimeout, shortWait)
		g.expectWait(2*time.Second, longWait)
		want := WaitState{Wait: shortWait, Cause: ClientsLeft, IsOneClient: true}
		if got := g.WaitState(g.clock()); got != want || *g.WantsShortWait(g.clock()).Client != script {
			t.Errorf("the state is %+v, want %+v, also for the fleet", got, want)
		}

		g.leaver = other
		g.giveUpInTurn(minOccasions, time.Second)
		g.expectWait(0, shortWait)
	})
}

func TestATimeoutShortensOnlyItsClientsWait(t *testing.T) {
	withFullGate(t, longWait, func(g *fullGate) {
		g.ask(1, Ask{Due: mono.Never, ClientID: 7}, QueueTimeout, longWait)
		g.expectWait(longWait, longWait)
		g.ask(1, Ask{Due: mono.Never, ClientID: 7}, QueueTimeout, shortWait)
	})
}

func TestTwoGatesClientsStandForAll(t *testing.T) {
	a, b := ShortWait{Client: new(uint64(1))}, ShortWait{Client: new(uint64(2))}
	if got := (ShortWait{}).With(a).With(a); got.All || !got.has(1) || got.has(2) {
		t.Errorf("the same client at two gates gives %+v, want only that client", got)
	}
	if got := a.With(b); !got.All {
		t.Errorf("two clients give %+v, want all", got)
	}
}
