package permits

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/shaping"
)

// overloaded starts five gateways in front of a flooded server of 20 workers. The first gateway coordinates.
func overloaded(w *world, m model, work time.Duration) *server {
	w.launch(5)
	s := w.offer(m, 20, flow{band: low, load: 3, work: work}, flow{band: critical, load: 0.15, work: work})
	w.run(2 * time.Second)
	return s
}

func wantProblem(t *testing.T, g *gateway, want string) {
	t.Helper()
	got := ""
	for _, problem := range g.pool.Problems() {
		got += problem.Text + "\n"
	}
	if !strings.Contains(got, want) || want == "" && got != "" {
		t.Errorf("%s reports %q, want %q", g.name, got, want)
	}
}

// failures are the ways in which a gateway stops taking part. Clients avoid it at once.
var failures = []struct {
	name string
	fail func(*world, *gateway)
}{
	{"killed", (*world).kill},
	{"paused", (*world).pause},
	{"cut off", func(w *world, g *gateway) {
		g.draining = true
		w.split(g)
	}},
}

// awaitEvenPermits runs until each of the five gateways holds four permits. Under overload they move with every request.
func awaitEvenPermits(w *world) {
	for range 10_000 {
		if !slices.ContainsFunc(w.gateways, func(g *gateway) bool { return g.pool.held != 4 }) {
			return
		}
		w.run(ms)
	}
	w.t.Fatal("the permits were never spread evenly")
}

// At any other moment, a gateway's part is the permits that the others don't hold.
func TestFailureAtAnyMomentCostsOnlyWhatIsHeld(t *testing.T) {
	for _, f := range failures {
		for seed := range need.Size[uint64](2, 6) {
			simulate(t, seed, fixed(20), ms, func(w *world) {
				s := overloaded(w, queues, usual)
				victim := w.gateways[seed%2] // the coordinator, or its successor
				others := -victim.pool.held
				for _, g := range w.gateways {
					others += g.pool.held
				}
				f.fail(w, victim)
				s.measure(3 * time.Second)
				if least := 5 * float64(min(others, 16)); s.goodput() < least-1 || s.peak > 20 {
					t.Errorf("%s, seed %d: the others hold %d permits, goodput is %.1f %%, and the server has %d",
						f.name, seed, others, s.goodput(), s.peak)
				}
			})
		}
	}
}

// A failed gateway may cost a fifth of the permits for 3 s, which is 20 of 99 points of goodput in that time, and nothing afterwards.
func TestFailureCostsOnlyItsPart(t *testing.T) {
	for _, f := range failures {
		for _, victim := range need.Size([]int{0}, []int{0, 1, 3}) {
			t.Run(fmt.Sprint(f.name, " ", victim), func(t *testing.T) {
				simulate(t, 1, fixed(20), ms, func(w *world) {
					s := overloaded(w, queues, usual)
					awaitEvenPermits(w)
					f.fail(w, w.gateways[victim])
					s.measure(3 * time.Second)
					if s.goodput() < 79 || s.served(1) < 100 || s.peak > 20 {
						t.Errorf("in 3 s, goodput is %.1f %%, %.1f %% are served, and the server has %d", s.goodput(), s.served(1), s.peak)
					}
					s.measure(time.Second)
					if s.goodput() < 97 || s.served(1) < 100 || s.peak > 20 {
						t.Errorf("then goodput is %.1f %%, %.1f %% are served, and the server has %d", s.goodput(), s.served(1), s.peak)
					}
					wantProblem(t, w.gateways[4], w.gateways[victim].name+" is not connected")
				})
			})
		}
	}
}

func TestPausedGatewayReturns(t *testing.T) {
	for _, victim := range need.Size([]int{0}, []int{0, 2}) {
		for _, pause := range []time.Duration{30 * ms, 400 * ms, 10 * time.Second} {
			simulate(t, 1, fixed(20), ms, func(w *world) {
				s := overloaded(w, queues, usual)
				w.pause(w.gateways[victim])
				w.after(pause, func() { w.resume(w.gateways[victim]) })
				s.measure(pause + 3*time.Second)
				if pause < time.Second && s.peak > 20 || s.peak > 40 {
					t.Errorf("gateway %d, paused for %v: the server had %d requests", victim, pause, s.peak)
				}
				s.measure(2 * time.Second)
				if s.goodput() < 97 || s.peak > 20 {
					t.Errorf("gateway %d, after %v: goodput is %.1f %%, and the server has %d", victim, pause, s.goodput(), s.peak)
				}
				wantProblem(t, w.gateways[victim], "")
			})
		}
	}
}

func TestBothSidesOfASplitServe(t *testing.T) {
	simulate(t, 1, fixed(20), ms, func(w *world) {
		w.launch(5)
		s := w.offer(queues, 100, flow{band: low, load: 0.5, work: usual, at: []int{0, 1, 2}}, flow{band: normal, load: 0.05, work: usual, at: []int{3, 4}})
		w.run(2 * time.Second)
		w.split(w.gateways[3], w.gateways[4])
		for second := range 10 {
			s.measure(time.Second)
			if s.peak > 40 || second > 0 && min(s.flows[0].served, s.flows[1].served) == 0 {
				t.Errorf("second %d: the sides served %d and %d, and the server had %d", second, s.flows[0].served, s.flows[1].served, s.peak)
			}
		}
		if s.served(1) < 100 {
			t.Errorf("the small side serves %.1f %%", s.served(1))
		}
		wantProblem(t, w.gateways[1], "g03 has crashed or is unreachable")
		wantProblem(t, w.gateways[4], "g00 has crashed or is unreachable")

		w.heal()
		w.run(3 * time.Second)
		s.measure(2 * time.Second)
		if s.peak != 20 || s.served(1) < 100 {
			t.Errorf("after the split the server has %d requests, and %.1f %% of the higher priority are served", s.peak, s.served(1))
		}
		wantProblem(t, w.gateways[4], "")
	})
}

func TestGatewayWithoutPermitsServesWhenCutOff(t *testing.T) {
	simulate(t, 1, fixed(2), ms, func(w *world) {
		w.launch(5)
		w.offer(queues, 2, flow{band: normal, load: 3, work: usual, at: []int{1}})
		w.run(time.Second)
		w.split(w.gateways[4])
		s := w.offer(queues, 2, flow{band: normal, load: 0.4, work: 10 * ms, at: []int{4}})
		s.measure(1300 * ms)
		if s.flows[0].served == 0 {
			t.Error("it has served nothing")
		}
	})
}

// replace stops each gateway after another has joined, as a rolling update does. The coordinator changes at each step.
func replace(w *world, names func(i int) string) {
	for i, old := range slices.Clone(w.gateways) {
		w.after(time.Duration(i)*4*time.Second, func() {
			joined := w.add(names(i))
			joined.draining = true
			w.after(time.Second, func() {
				joined.draining = false
				old.draining = true
			})
			w.after(3*time.Second, func() { w.stop(old) })
		})
	}
}

func TestRollingUpdateSimulation(t *testing.T) {
	need.Long(t)
	for _, names := range []func(int) string{
		func(i int) string { return fmt.Sprint("h", i) },
		func(i int) string { return fmt.Sprint("a", 9-i) },
	} {
		simulate(t, 1, fixed(20), ms, func(w *world) {
			s := overloaded(w, queues, usual)
			replace(w, names)
			s.measure(22 * time.Second)
			if s.goodput() < 97 || s.served(1) < 99 || s.peak > 20 {
				t.Errorf("to %s: goodput is %.1f %%, %.1f %% are served, and the server had %d", names(0), s.goodput(), s.served(1), s.peak)
			}
			wantProblem(t, w.gateways[9], "")
		})

		// A new coordinator goes on from what the last one had learned, so it doesn't search under load.
		for _, m := range []model{thrashes, refuses} {
			simulate(t, 1, adaptive(shaping.Gradient), ms, func(w *world) {
				s := overloaded(w, m, usual)
				w.run(20 * time.Second)
				replace(w, names)
				s.measure(22 * time.Second)
				if s.goodput() < 90 || s.served(1) < 97 || s.peak > 32 {
					t.Errorf("to %s, model %d: goodput is %.1f %%, %.1f %% are served, and the server had %d", names(0), m, s.goodput(), s.served(1), s.peak)
				}
			})
		}
	}
}

// Whatever happens in whichever order, the fleet comes back to one limit and uses it.
func TestRandomFailuresSimulation(t *testing.T) {
	need.Long(t)
	for seed := range uint64(20) {
		simulate(t, seed, byTime(fixed(20)), ms, func(w *world) {
			w.loss = 0.001
			s := overloaded(w, queues, 2*usual)
			for i := range 8 {
				g := w.gateways[w.random.IntN(len(w.gateways))]
				length := time.Duration(w.random.Int64N(int64(4 * time.Second)))
				switch roll := w.random.IntN(4); {
				case g.down || g.paused:
				case roll == 0:
					w.kill(g)
					w.add(fmt.Sprintf("%c%d", 'a'+w.random.IntN(26), i))
				case roll == 1:
					w.pause(g)
					w.after(length, func() { w.resume(g) })
				default:
					w.split(g)
					w.after(length, w.heal)
				}
				w.run(time.Duration(w.random.Int64N(int64(2 * time.Second))))
			}
			w.run(detection + 4*time.Second)
			s.measure(3 * time.Second)
			if s.goodput() < 95 || s.peak > 20 {
				t.Errorf("seed %d: goodput is %.1f %%, and the server has %d requests", seed, s.goodput(), s.peak)
			}
		})
	}
}

func TestIdleGatewaysFollowTheNewCoordinator(t *testing.T) {
	simulate(t, 1, fixed(20), ms, func(w *world) {
		w.launch(4)
		w.offer(queues, 20, flow{band: normal, load: 3, work: usual, at: []int{2}})
		w.run(10 * time.Second)
		w.gateways[0].paused = true
		w.run(3500 * ms)
		for _, g := range w.gateways[1:] {
			if s := g.pool.Summary(); s.Coordinator != "g01" || s.Gateways != 3 {
				t.Errorf("%s follows %s with %d gateways", g.name, s.Coordinator, s.Gateways)
			}
		}
	})
}

func TestRestartDoesNotFreeThePermitsOfRunningRequests(t *testing.T) {
	simulate(t, 1, fixed(20), ms, func(w *world) {
		s := overloaded(w, queues, 5*usual)
		w.kill(w.gateways[4])
		w.gateways = w.gateways[:4]
		w.after(50*ms, func() { w.add("g04") })
		if s.measure(3 * time.Second); s.peak > 20 || s.goodput() < 79 {
			t.Errorf("the server had %d requests, and goodput is %.1f %%", s.peak, s.goodput())
		}
	})
}

// In a small pool with light traffic, the coordinator has nearly all permits.
func TestLightTrafficSurvivesTheCoordinator(t *testing.T) {
	for _, end := range []func(*world, *gateway){(*world).kill, (*world).stop} {
		simulate(t, 1, fixed(4), ms, func(w *world) {
			w.launch(5)
			w.run(5 * time.Second)
			end(w, w.gateways[0])
			s := w.offer(queues, 4, flow{band: normal, load: 0.2, work: 10 * ms})
			if s.measure(2 * time.Second); s.served(0) < 100 || s.delay(0) > 20*ms {
				t.Errorf("%.1f %% are served, after %v", s.served(0), s.delay(0))
			}
		})
	}
}

func TestNewGatewaysDontResetTheLearnedLimit(t *testing.T) {
	simulate(t, 1, adaptive(shaping.Gradient), ms, func(w *world) {
		w.launch(2)
		s := w.offer(queues, 100, flow{band: normal, load: 1.5, work: usual, at: []int{0, 1}})
		w.run(20 * time.Second)
		late := w.add("b")
		late.side = 1
		w.run(300 * ms) // it has followed itself, and has a summary
		late.side = 0
		w.add("a")
		w.after(ms, func() { w.tellPeers(late) })
		w.run(time.Second)
		if s.measure(time.Second); s.goodput() < 90 {
			t.Errorf("goodput is %.1f %%", s.goodput())
		}
	})
}

func TestSlowGatewayDoesNotCoordinate(t *testing.T) {
	simulate(t, 1, fixed(20), ms, func(w *world) {
		s := overloaded(w, queues, usual)
		f := func(coordinator string, slow ...string) {
			t.Helper()
			for i, g := range w.gateways {
				w.after(time.Duration(i)*20*ms, func() { g.node.SetSlow(slow) })
			}
			s.measure(4 * time.Second)
			if s.goodput() < 90 || s.served(1) < 100 || s.peak > 20 {
				t.Errorf("goodput is %.1f %%, %.1f %% are served, and the server has %d", s.goodput(), s.served(1), s.peak)
			}
			for _, g := range w.gateways {
				wantProblem(t, g, "")
				if got := g.pool.Summary().Coordinator; got != coordinator {
					t.Errorf("%s follows %s", g.name, got)
				}
			}
		}
		f("g01", "g00")
		f("g02", "g00", "g01")
		f("g00")
	})
}
