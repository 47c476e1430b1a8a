package permits

import (
	"testing"
	"time"

	"weir/shaping"
	"weir/shaping/overload"
)

func TestMembersFollowTheStatus(t *testing.T) {
	settings := adaptive(shaping.Gradient)
	settings.Signals = shaping.LoadConfig{QueueDelay: 50 * ms, InFlight: shaping.InFlightAuto}
	settings.Shed = shaping.ShedConfig{Threshold: 0.8, Rate: 0.1, Multipliers: [shaping.Bands]float64{normal: 1, low: 1}}
	simulate(t, 1, settings, ms, func(w *world) {
		w.launch(5)
		shed(w)
		w.offer(queues, 20, flood)
		led, member := w.ledger(), w.gateways[3]
		seen := map[overload.State]bool{}
		for range 5000 {
			state := led.status().State
			seen[state] = true
			w.run(ms)
			if got := member.gate.Overload().State; got != state && got != led.status().State {
				t.Fatalf("the member's state is %q, a round trip after the coordinator's was %q", got, state)
			}
			if led.status().State == overload.Testing && !seen[overload.Limiting] && led.sheds() {
				t.Fatal("requests are shed during the test")
			}
		}
		if !seen[overload.Open] || !seen[overload.Testing] || !seen[overload.Limiting] {
			t.Errorf("the states were %v", seen)
		}
		if s := member.pool.Summary(); s.Spare != (1024-max(s.Limit, s.Running))/5 {
			t.Errorf("wrong number of spare requests in %+v", s)
		}

		for _, g := range w.gateways {
			g.draining = true
		}
		w.run(time.Minute)
		if got := member.gate.Overload().State; got != overload.Open {
			t.Errorf("after an idle minute, the state is %q", got)
		}
	})
}
