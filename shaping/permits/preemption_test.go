package permits

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"weir/internal/base/mono"
	"weir/shaping"
)

// task is a request that runs until it is cancelled, or until the test ends it.
type task struct {
	*request
	band      shaping.Band
	begun     mono.Time
	cancelled bool
}

func (t *task) runs() bool { return t.request != nil && t.refusal == shaping.OK && !t.cancelled }

// tasks is a gateway's Preemptor.
type tasks struct {
	world   *world
	gateway *gateway
	running []*task // the preemptible ones, oldest first
}

func (w *world) preemptors() (all []*tasks) {
	for _, g := range w.gateways {
		all = append(all, &tasks{world: w, gateway: g})
		g.pool.SetPreemptor(all[len(all)-1])
	}
	return all
}

func (s *tasks) Running(b shaping.Band) (requests int, newest mono.Time) {
	for _, t := range s.running {
		if t.band == b {
			requests++
			newest = t.begun
		}
	}
	return requests, newest
}

func (s *tasks) CancelBelow(b shaping.Band) {
	var victim *task
	for _, t := range s.running {
		if t.band > b && (victim == nil || t.band >= victim.band) {
			victim = t
		}
	}
	if victim != nil {
		victim.cancelled = true
		s.world.after(0, func() { s.end(victim) })
		s.forget(victim)
	}
}

func (s *tasks) forget(t *task) {
	s.running = slices.DeleteFunc(s.running, func(other *task) bool { return other == t })
}

func (s *tasks) end(t *task) {
	s.forget(t)
	t.seat.Leave(shaping.Ignore, 0, s.world.now())
}

// send sends a request. All but critical ones are preemptible.
func (s *tasks) send(b shaping.Band) *task {
	t := &task{band: b}
	s.world.enter(s.gateway, shaping.Class{Band: b}, func(r *request) {
		t.request = r
		t.begun = s.world.now()
		if t.runs() && b != critical {
			s.running = append(s.running, t)
		}
	})
	return t
}

// start is send, and gives the request the time to get a permit.
func (s *tasks) start(b shaping.Band) *task {
	t := s.send(b)
	s.world.run(60 * ms)
	return t
}

func wantRunning(t *testing.T, want string, all ...*task) {
	t.Helper()
	got := ""
	for _, task := range all {
		got += map[bool]string{true: "+", false: "-"}[task.runs()]
	}
	if got != want {
		t.Errorf("running: got %s, want %s", got, want)
	}
}

func TestPreemptionAcrossGateways(t *testing.T) {
	noQueue := Settings{Limit: 4}
	for name, settings := range map[string]Settings{"queue": fixed(4), "by time": byTime(fixed(4)), "no queue": noQueue} {
		for _, pause := range []time.Duration{0, 5 * time.Second} {
			t.Run(fmt.Sprint(name, " after ", pause), func(t *testing.T) {
				simulate(t, 1, settings, 2*ms, func(w *world) {
					w.launch(4)
					at := w.preemptors()
					oldest, middle, newest, higher := at[1].start(low), at[0].start(low), at[2].start(low), at[1].start(normal)
					w.run(pause)
					same := at[3].start(low)
					wantRunning(t, "++++-", oldest, middle, newest, higher, same)
					w.run(pause)

					first := at[3].start(critical)
					wantRunning(t, "++-++", oldest, middle, newest, higher, first)
					second, third := at[0].send(critical), at[3].start(high)
					wantRunning(t, "--+++", oldest, middle, higher, second, third)
					fourth := at[2].start(normal)
					w.run(time.Second)
					wantRunning(t, "++-", higher, third, fourth)
				})
			})
		}
	}
}

// The coordinator of a calm pool hears late that a request has ended.
func TestNoPreemptionWhileAPermitIsIdle(t *testing.T) {
	simulate(t, 1, fixed(2), 5*ms, func(w *world) {
		w.launch(3)
		at := w.preemptors()
		export, other := at[0].start(low), at[1].start(critical)
		w.run(5 * time.Second)
		at[1].end(other)
		payment := at[2].start(critical)
		wantRunning(t, "++", export, payment)
	})
}

// Aging must not give the freed permit to a queued export, and the queue's slow pace must not refuse the important request.
func TestPreemptionBypassesTheQueue(t *testing.T) {
	simulate(t, 1, fixed(2), ms, func(w *world) {
		w.launch(2)
		at := w.preemptors()
		for i := range 40 {
			for range 3 {
				at[0].send(low)
			}
			w.run(200 * ms)
			payment := at[1].start(critical)
			if !payment.runs() {
				t.Fatalf("payment %d has no permit", i)
			}
			at[1].end(payment)
		}
		w.run(time.Second)
	})
}
