package permits

import (
	"testing"
	"time"

	"weir/shaping"
)

// dial is an estimator whose limit a test sets.
type dial struct{ limit, seen int }

func (d *dial) Limit() int { return d.limit }

func (d *dial) Observe(shaping.Observation) int {
	d.seen++
	return d.limit
}

func (w *world) ledger() *ledger { return w.gateways[0].node.coordinator.ledgers[0] }

// setLimit replaces the fleet's estimator.
func (w *world) setLimit(limit int) *dial {
	d, led := &dial{limit: limit}, w.ledger()
	conf := w.settings.queue()
	conf.Estimator = d
	led.queue.Gate.Reshape(conf, w.now())
	led.touch(w.now())
	w.step(w.gateways[0])
	return d
}

func TestFloodWithoutAnswersIsSeenSoon(t *testing.T) {
	for seed := range uint64(20) {
		simulate(t, seed, adaptive(shaping.Gradient), ms, func(w *world) {
			w.launch(5)
			w.setLimit(1024)
			w.run(10*time.Second + time.Duration(seed)*27*ms)
			for i := range 90 {
				w.enter(w.gateways[i%5], shaping.Class{}, func(*request) {})
				w.run(time.Second / 600)
			}
			if got := w.ledger().running; got < 70 {
				t.Errorf("seed %d: after 150 ms, the coordinator knows of %d requests out of 90", seed, got)
			}
			for range 100 {
				if since := w.now().Sub(w.ledger().tickedAt); since > tickEvery {
					t.Fatalf("seed %d: the last tick was %v ago", seed, since)
				}
				w.run(70 * ms)
			}
		})
	}
}

func TestAnswerAtAQuietGatewayIsSeenSoon(t *testing.T) {
	simulate(t, 1, adaptive(shaping.Gradient), ms, func(w *world) {
		w.launch(3)
		d := w.setLimit(1024)
		for i := range 10 {
			w.run(3 * time.Second)
			w.enter(w.gateways[2], shaping.Class{}, func(r *request) { r.seat.Leave(shaping.Success, ms, w.now()) })
			w.run(tickEvery + 5*ms)
			if d.seen != i+1 {
				t.Fatalf("the estimator has seen %d of %d answers", d.seen, i+1)
			}
		}
	})
}

func TestFleetDrainsToALowerLimit(t *testing.T) {
	simulate(t, 1, adaptive(shaping.Gradient), ms, func(w *world) {
		w.launch(3)
		w.setLimit(1024)
		w.run(time.Second)
		var started []*request
		send := func(gateway, n int) {
			for range n {
				w.enter(w.gateways[gateway], shaping.Class{Band: normal}, func(r *request) {
					if r.refusal == shaping.OK {
						started = append(started, r)
					}
				})
			}
		}
		end := func(requests []*request) {
			for _, r := range requests {
				r.seat.Leave(shaping.Success, usual, w.now())
			}
		}
		expect := func(when string, want int) {
			t.Helper()
			w.run(10 * ms)
			if len(started) != want {
				t.Fatalf("%s, %d requests have started, want %d", when, len(started), want)
			}
		}
		send(1, 50)
		send(2, 50)
		w.run(2 * tickEvery)
		w.setLimit(20)
		w.run(ms)
		end(started[:50])
		send(1, 200)
		expect("above the limit", 100)
		end(started[50:85])
		expect("below the limit", 105)
		w.setLimit(1024)
		expect("without a limit", 300)

		w.setLimit(2)
		w.run(ms)
		send(1, 5)
		expect("in a stall", 300)
		w.setLimit(w.ledger().running + 1)
		expect("with one more permit", 301)
	})
}
