package permits

import (
	"fmt"
	"testing"
	"time"

	"weir/shaping"
	"weir/shaping/predict"
	"weir/shaping/work"
)

func TestIdlePoolsCauseNoMessages(t *testing.T) {
	simulate(t, 1, adaptive(shaping.Gradient), ms, func(w *world) {
		w.launch(3)
		for _, g := range w.gateways {
			for i := range 200 {
				g.node.Share(fmt.Sprint("pool", i), shaping.NewGate(shaping.GateConfig{}), nil, w.settings, w.now())
			}
		}
		s := w.offer(queues, 20, flood)
		w.run(2 * time.Second)
		for _, g := range w.gateways {
			g.draining = true
		}
		w.run(8 * time.Second)
		w.messages = 0
		w.run(time.Minute)
		if w.messages > 0 || s.flows[0].served == 0 {
			t.Errorf("%d messages in an idle minute, after %d requests", w.messages, s.flows[0].served)
		}
		for _, g := range w.gateways {
			if _, free := g.gate.TryEnter(); !free {
				t.Errorf("%s has no permit for its next request", g.name)
			}
		}
	})
}

// Each step may wake a sleeping process, which costs more than a hundred requests do.
func TestCalmPoolNeedsFewSteps(t *testing.T) {
	simulate(t, 1, fixed(200), ms, func(w *world) {
		w.launch(2)
		w.offer(queues, 200, flow{band: normal, load: 0.1, work: usual, at: []int{1}})
		w.run(5 * time.Second)
		w.steps = 0
		w.run(10 * time.Second)
		if perSecond := w.steps / 10; perSecond > 20 {
			t.Errorf("two gateways take %d steps a second", perSecond)
		}
	})
}

func TestRequestsDontWaitWhilePermitsArePlentiful(t *testing.T) {
	simulate(t, 1, fixed(200), 50*ms, func(w *world) {
		w.launch(5)
		s := w.offer(queues, 200, flow{band: normal, load: 0.3, work: usual, at: []int{3}}, flow{band: normal, load: 0.05, work: usual})
		w.run(2 * time.Second)
		before := w.gateways[3].gate.Stats().Waited
		s.measure(5 * time.Second)
		if waited := w.gateways[3].gate.Stats().Waited - before; waited > 0 || s.delay(1) > 0 {
			t.Errorf("%d requests waited at the busy gateway, and the others for %v", waited, s.delay(1))
		}
	})
}

func TestPoolWithoutAQueue(t *testing.T) {
	simulate(t, 1, Settings{Limit: 4}, ms, func(w *world) {
		w.launch(5)
		s := w.offer(queues, 4, flow{band: normal, load: 0.05, work: time.Second})
		s.measure(time.Minute)
		if s.served(0) < 100 {
			t.Errorf("%.1f %% are served, though the fleet has free permits", s.served(0))
		}
		s = w.offer(queues, 4, flow{band: normal, load: 3, work: time.Second})
		s.measure(20 * time.Second)
		if s.served(0) > 35 || s.delay(0) > 2*leastWait {
			t.Errorf("under overload, %.1f %% are served after %v", s.served(0), s.delay(0))
		}
	})
}

func TestQueueLengthHoldsForTheFleet(t *testing.T) {
	settings := Settings{Limit: 2, MaxLength: 10, MaxWait: time.Minute}
	simulate(t, 1, settings, ms, func(w *world) {
		w.launch(5)
		s := w.offer(queues, 2, flow{band: normal, load: 20, work: time.Second, at: []int{1, 2, 3}}, flow{band: normal, load: 0.2, work: time.Second, at: []int{4}})
		s.measure(time.Minute)
		summary := w.gateways[4].pool.Summary()
		if summary.Waiting > 10 || summary.Running != 2 || summary.Gateways != 5 || summary.Coordinator != "g00" {
			t.Errorf("%+v", summary)
		}
		if s.delay(0) > 9*time.Second || s.served(1) < 100 {
			t.Errorf("the flood waits for %v, and %.1f %% of the other tenant's requests displace it", s.delay(0), s.served(1))
		}
		if f := w.gateways[4].pool.Peek(shaping.Class{Band: low}, w.now()); f.AtOnce || f.Position < 8 {
			t.Errorf("a low request at the quiet gateway is forecast as %+v", f)
		}
		flooding, other := shaping.Class{Band: normal, Flow: 1}, shaping.Class{Band: normal, Flow: 3}
		if f, o := w.gateways[0].pool.Peek(flooding, w.now()), w.gateways[0].pool.Peek(other, w.now()); f.Position < 8 || o.Position > 1 {
			t.Errorf("at an idle gateway, the flood is forecast as %+v, and a new tenant as %+v", f, o)
		}
	})
}

func TestEditsAtOneGatewayAfterAnother(t *testing.T) {
	simulate(t, 1, fixed(20), ms, func(w *world) {
		w.launch(3)
		s := w.offer(queues, 40, flood)
		step := func(what string, peak int, problem string, edit func()) {
			t.Helper()
			edit()
			w.run(time.Second)
			s.measure(time.Second)
			if s.peak != peak {
				t.Errorf("%s: the server has %d requests, want %d", what, s.peak, peak)
			}
			if problem != "" {
				w.run(changeTakes)
			}
			wantProblem(t, w.gateways[1], problem)
		}
		configure := func(i int, s Settings) func() { return func() { w.gateways[i].pool.Configure(s, w.now()) } }
		step("one has a lower limit", 20, "g00 has different limits", configure(0, fixed(5)))
		step("most have it", 5, "g02 has different limits", configure(1, fixed(5)))
		step("all have it", 5, "", configure(2, fixed(5)))
		step("the middle one has another queue", 5, "g01 has different limits", configure(1, byTime(fixed(5))))
		step("all share time", 30, "", func() {
			for i := range 3 {
				configure(i, byTime(fixed(30)))()
			}
		})
		first := w.gateways[0]
		step("the coordinator keeps the pool to itself", 60, "g00 uses local scope", func() {
			first.pool.End(w.now())
			if limit := first.gate.Stats().Limit; limit > 20 {
				t.Errorf("at the end of sharing, the gate has %d permits", limit)
			}
			first.gate.Reshape(first.pool.settings.gate(), w.now())
			first.node.SetLocal([]string{"api"})
		})
		step("it shares again", 30, "", func() {
			first.pool = first.node.Share("api", first.gate, nil, byTime(fixed(30)), w.now())
			first.node.SetLocal(nil)
			w.run(time.Second)
		})
	})
}

func TestGatewayWithALowerLimitStaysBelowIt(t *testing.T) {
	simulate(t, 1, fixed(20), ms, func(w *world) {
		w.launch(3)
		s := w.offer(queues, 20, flood)
		edited := w.gateways[1]
		edited.pool.Configure(fixed(3), w.now())
		w.run(2 * time.Second)
		most := 0
		for i := range 400 {
			w.after(time.Duration(i)*5*ms, func() { most = max(most, edited.gate.Stats().InFlight) })
		}
		if s.measure(2 * time.Second); most != 3 || s.goodput() < 95 {
			t.Errorf("the edited gateway has up to %d requests in flight, and goodput is %.1f %%", most, s.goodput())
		}
	})
}

func TestRenamedPoolIsReported(t *testing.T) {
	settings := fixed(20)
	settings.Servers = "the same"
	simulate(t, 1, settings, ms, func(w *world) {
		w.launch(3)
		renaming := w.gateways[2]
		renaming.node.Share("its own", shaping.NewGate(shaping.GateConfig{}), nil, fixed(20), w.now())
		w.run(time.Second)
		wantProblem(t, w.gateways[0], "")
		renaming.pool.End(w.now())
		renaming.pool = renaming.node.Share("api2", renaming.gate, nil, settings, w.now())
		w.run(time.Second + changeTakes)
		wantProblem(t, w.gateways[0], "g02 uses a different pool name")
		wantProblem(t, renaming, "g01 uses a different pool name")
	})
}

func TestAdaptiveLimitKeepsItsBounds(t *testing.T) {
	for workers, want := range map[int]int{4: 12, 100: 30} {
		settings := adaptive(shaping.Gradient)
		settings.Tuning.Min, settings.Tuning.Max = 12, 30
		settings.Floor = 12 // as for any min that a file sets
		simulate(t, 1, settings, ms, func(w *world) {
			w.launch(5)
			s := w.offer(thrashes, workers, flow{band: normal, load: 2, work: usual})
			w.run(20 * time.Second)
			s.measure(5 * time.Second)
			if mean := s.crowd() * float64(workers); s.peak > 30 || mean < float64(want)-1 || mean > float64(want)+5 {
				t.Errorf("%d workers have %.1f requests on average and %d at most, want %d", workers, mean, s.peak, want)
			}
		})
	}
}

// shed gives each gateway a shedder, and sheds as the request path does.
func shed(w *world) {
	for _, g := range w.gateways {
		g.shedder, _ = shaping.NewShedder(w.settings.Shed)
		var tick func()
		tick = func() {
			g.pool.SetLoad(Load{}, g.shedder)
			w.after(tickEvery, tick)
		}
		tick()
	}
}

func TestSheddingGoesByTheFleetsPriorities(t *testing.T) {
	settings := fixed(20)
	settings.Signals = shaping.LoadConfig{QueueDelay: 50 * ms, InFlight: shaping.InFlightAuto}
	settings.Shed = shaping.ShedConfig{Threshold: 0.8, Rate: 0.1, Multipliers: [shaping.Bands]float64{high: 0.1, normal: 0.5, low: 1}}
	simulate(t, 1, settings, ms, func(w *world) {
		w.launch(3)
		shed(w)
		s := w.offer(queues, 20, flow{band: low, load: 3, work: usual, at: []int{1}}, flow{band: high, load: 0.5, work: usual, at: []int{2}})
		w.run(10 * time.Second)
		s.measure(10 * time.Second)
		if s.goodput() < 92 || s.served(1) < 90 || s.flows[0].shed < s.flows[0].failed*9/10 {
			t.Errorf("goodput is %.1f %%, %.1f %% of high are served, and %d of %d low refusals are shed",
				s.goodput(), s.served(1), s.flows[0].shed, s.flows[0].failed)
		}
		w.gateways[1].draining = true
		w.run(4 * time.Second)
		if share := w.gateways[2].shedder.Share(); share > 0 {
			t.Errorf("%.2f is still shed after the flood", share)
		}
	})
}

func TestFleetShedsInOrder(t *testing.T) {
	settings := fixed(20)
	settings.Signals = shaping.LoadConfig{QueueDelay: 200 * ms, InFlight: shaping.InFlightAuto}
	settings.Shed = shaping.ShedConfig{Threshold: 0.8, Rate: 0.1, InOrder: true}
	settings.Shed.Multipliers = [shaping.Bands]float64{high: 0.1, normal: 0.5, low: 1}
	simulate(t, 1, settings, ms, func(w *world) {
		w.launch(3)
		shed(w)
		s := w.offer(queues, 20, flow{band: low, load: 0.8, work: usual, at: []int{1}}, flow{band: normal, load: 0.7, work: usual, at: []int{2}})
		w.run(10 * time.Second)
		s.measure(10 * time.Second)
		if s.goodput() < 92 || s.flows[0].shed == 0 || s.flows[1].shed > 0 {
			t.Errorf("goodput is %.1f %%, and %d low and %d normal requests are shed; want 92 %%, and only low ones",
				s.goodput(), s.flows[0].shed, s.flows[1].shed)
		}

		// This is what 0.9.0 sends for the same file.
		settings.Shed.InOrder = false
		w.gateways[0].pool.Configure(settings, w.now())
		w.run(2 * time.Second)
		g := w.gateways[2]
		if summary := g.pool.Summary(); g.shedder.CanFollow(summary.Shedding) || len(summary.Differing) > 0 {
			t.Errorf("beside 0.9.0, got %+v and the differing gateways %v; want no order and none", summary.Shedding, summary.Differing)
		}
	})
}

func TestTenantsAreAddedUp(t *testing.T) {
	simulate(t, 1, fixed(20), ms, func(w *world) {
		w.launch(3)
		for i, g := range w.gateways {
			everywhere := work.Tenant{Class: shaping.Class{Flow: 1}, Name: "everywhere", Permits: 2}
			own := work.Tenant{Class: shaping.Class{Flow: uint64(2 + i)}, Name: g.name, Permits: float64(3 + i)}
			g.pool.SetLoad(Load{Work: work.Summary{Permits: 2 + own.Permits, Tenants: []work.Tenant{own, everywhere}}}, nil)
		}
		w.run(calmReport + calmSummary + tickEvery)
		got := ""
		all := w.gateways[1].pool.Summary().Work
		for _, tenant := range all.Tenants {
			got += fmt.Sprint(tenant.Name, " ", tenant.Permits, ", ")
		}
		if want := "everywhere 6, g02 5, g01 4, g00 3, "; got != want || all.Permits != 18 {
			t.Errorf("got %s of %v, want %s of 18", got, all.Permits, want)
		}
	})
}

// Every gateway learns what the fleet needed, so the next coordinator can forecast it on the next day.
func TestForecastSurvivesTheCoordinator(t *testing.T) {
	rampUp := func(predicts bool) (served float64) {
		simulate(t, 1, adaptive(shaping.AIMD), ms, func(w *world) {
			w.launch(3)
			day := time.Date(2026, 3, 2, 9, 10, 0, 0, time.UTC)
			for _, g := range w.gateways {
				memory := &predict.Memory{Clock: func() (time.Time, bool) { return day, predicts }}
				var tick func()
				tick = func() {
					g.do(func() { g.node.Predict(memory, w.now()) })
					w.after(250*ms, tick)
				}
				tick()
			}
			s := w.offer(queues, 800, flow{band: normal, load: 0.4, work: 10 * usual})
			w.run(40 * time.Second)

			// The night passes, and the estimator starts from the beginning.
			morning := adaptive(shaping.AIMD)
			morning.Tuning.Initial = 8
			for _, settings := range []Settings{fixed(1), morning} {
				w.run(time.Second)
				for _, g := range w.gateways {
					g.pool.Configure(settings, w.now())
				}
			}
			w.gateways[0].draining = true
			day = day.AddDate(0, 0, 1)
			w.stop(w.gateways[0])
			s.measure(8 * time.Second)
			served = s.served(0)
		})
		return served
	}
	if with, without := rampUp(true), rampUp(false); with < without+15 {
		t.Errorf("%.1f %% are served with a forecast, and %.1f %% without", with, without)
	}
}

func TestShortQueueRefusesNothingThatFits(t *testing.T) {
	simulate(t, 1, Settings{Limit: 1000, MaxLength: 10, MaxWait: 500 * ms}, ms, func(w *world) {
		w.launch(5)
		answers := map[shaping.Refusal]int{}
		for range 1100 {
			w.enter(w.gateways[3], shaping.Class{}, func(r *request) { answers[r.refusal]++ })
		}
		w.run(50 * ms)
		if answers[shaping.OK] != 1000 || answers[shaping.QueueFull] < 89 {
			t.Errorf("a burst of 1,100 requests gets %v", answers)
		}
	})
}

func TestGatewayWithoutEndpointsDoesNotSetTheLimit(t *testing.T) {
	simulate(t, 1, fixed(40), ms, func(w *world) {
		w.launch(2)
		w.gateways[0].pool.Configure(fixed(10), w.now())
		w.gateways[1].pool.SetLoad(Load{Usable: 4}, nil)
		w.run(time.Second)
		if s := w.gateways[1].pool.Summary(); s.Limit != 40 {
			t.Errorf("the limit is %d", s.Limit)
		}
	})
}

func TestStepsSkipIdlePools(t *testing.T) {
	simulate(t, 1, fixed(20), ms, func(w *world) {
		w.launch(2)
		for _, g := range w.gateways {
			for i := range 100 {
				g.node.Share(fmt.Sprint("pool", i), shaping.NewGate(shaping.GateConfig{}), nil, w.settings, w.now())
			}
		}
		w.offer(queues, 20, flood)
		w.run(3 * time.Second)
		for _, g := range w.gateways {
			if n := len(g.node.member.watched); n != 1 {
				t.Errorf("%s watches %d pools", g.name, n)
			}
		}
	})
}
