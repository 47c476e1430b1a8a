package shaping

import (
	"testing"
	"time"

	"weir/internal/mono"
)

func TestLimitDoublesWithEachResponseTime(t *testing.T) {
	for _, a := range adaptiveAlgorithms {
		for _, service := range []time.Duration{20 * time.Millisecond, 2 * time.Second, 30 * time.Second} {
			w := newWorld(day{algorithm: a, workers: 1000, service: service, spread: 0.05, load: 0.9}, false)
			w.until = mono.Never
			w.arrive(false)
			w.tick()
			for round, want := 2, 2*DefaultInitial; want < 900; round, want = round+1, 2*want {
				for w.now < mono.Time(service)*mono.Time(10*round+5)/10 {
					w.step()
				}
				if got := w.queue.Limit(); got < want {
					t.Errorf("%v, %v: the limit is %d after %d.5 response times, want %d", a, service, got, round, want)
				}
			}
		}
	}
}

// The second tenant's requests use no worker, so the server is never overloaded.
func TestOtherClientsDontStarveAHealthyServer(t *testing.T) {
	const service = 100 * time.Millisecond
	for name, other := range map[string]others{
		"gives up before the usual latency": {load: 0.4, work: service, timeout: service / 3},
		"gives up on a slow path":           {load: 0.1, work: time.Minute, timeout: time.Second},
		"waits in long polls":               {load: 0.01, work: 20 * time.Second, timeout: time.Minute},
	} {
		for _, a := range adaptiveAlgorithms {
			w := newWorld(day{algorithm: a, workers: 100, service: service, spread: 0.5, load: 0.02, others: other}, false)
			w.settles = 3 * time.Second
			if served := w.run(); served < 97 || w.lowest < DefaultInitial {
				t.Errorf("%v, a tenant %s: %.0f %% of the others are served, and the limit fell to %d", a, name, served, w.lowest)
			}
		}
	}
}

func TestRetryStormEnds(t *testing.T) {
	for _, a := range adaptiveAlgorithms {
		w := newWorld(day{algorithm: a, workers: 8, service: 500 * time.Millisecond, spread: 0.15, traffic: "retries", load: 0.7}, false)
		if served := w.run(); served < 97 || w.lowest >= DefaultMin {
			t.Errorf("%v: %.0f %% are served after the stall, and the limit fell to %d", a, served, w.lowest)
		}
	}
}

// abandonAll takes all permits, and gives them back at now because their clients have left after a second.
func abandonAll(g *Gate, now mono.Time) {
	var permits []Seat
	for seat, ok := g.TryEnter(); ok; seat, ok = g.TryEnter() {
		permits = append(permits, seat)
	}
	for i := range permits {
		permits[i].Leave(Abandoned, time.Second, now)
	}
}

func TestCutKeepsTheFloorAndEnds(t *testing.T) {
	for floor, want := range map[int]int{0: 1, 12: 12} {
		g := NewGate(GateConfig{Estimator: mustEstimator(t, EstimatorConfig{Min: floor}), Floor: floor})
		now := mono.Time(time.Minute)
		for range 10 {
			now = now.Add(time.Second)
			abandonAll(g, now)
		}
		if got := g.Stats().Limit; got != want {
			t.Errorf("floor %d: the limit is %d while all clients give up, want %d", floor, got, want)
		}
		for range 600 {
			now = now.Add(100 * time.Millisecond)
			g.Tick(now)
		}
		if got := g.Stats().Limit; got != DefaultInitial {
			t.Errorf("floor %d: the limit is %d after an idle minute, want %d", floor, got, DefaultInitial)
		}
	}
}

func TestCancelledBurstCutsNothing(t *testing.T) {
	g := NewGate(GateConfig{Estimator: mustEstimator(t, EstimatorConfig{})})
	seat, _ := g.TryEnter()
	seat.Leave(Success, 50*time.Millisecond, mono.Time(time.Second))
	for minute := range mono.Time(5) {
		abandonAll(g, (1+minute)*mono.Time(time.Minute))
		if got := g.Stats().Limit; got != DefaultInitial {
			t.Fatalf("the limit is %d after burst %d", got, 1+minute)
		}
	}
}

func TestStreamsAreJudgedByTheirPermits(t *testing.T) {
	const firstByte, whole = 100 * time.Millisecond, 10 * time.Second
	g := NewGate(GateConfig{Estimator: mustEstimator(t, EstimatorConfig{})})
	var running []Seat
	for now := mono.Time(time.Minute); now < mono.Time(2*time.Minute); now = now.Add(whole / 20) {
		for seat, ok := g.TryEnter(); ok; seat, ok = g.TryEnter() {
			running = append(running, seat)
		}
		// The upstream ends two streams a second, however many it is given.
		running[0].LeaveAfter(whole*time.Duration(len(running))/20, Success, firstByte, now)
		running = running[1:]
		if got := g.Stats().Limit; got > 4*DefaultInitial {
			t.Fatalf("the limit is %d for an upstream that works on 20 streams", got)
		}
	}
}
