package permits

import (
	"maps"
	"slices"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/shaping"
)

func (g *gateway) InFlight(counts map[uint64]int)     { maps.Copy(counts, g.inFlight) }
func (g *gateway) SetElsewhere(counts map[uint64]int) { g.elsewhere = maps.Clone(counts) }

// balance picks an endpoint at random, and one that is not full if there is any.
func (g *gateway) balance(w *world, endpoints, most int) uint64 {
	order := w.random.Perm(endpoints)
	i := slices.IndexFunc(order, func(e int) bool { return g.inFlight[uint64(e)]+g.elsewhere[uint64(e)] < most })
	return uint64(order[max(0, i)])
}

// useOfEndpoints offers load to four endpoints with so many workers each. It returns the percentage of their capacity that was
// used, and that of the requests which had to wait at an endpoint.
func useOfEndpoints(t *testing.T, workers int, load float64, hints bool) (goodput, queued float64) {
	const endpoints, length, work = 4, time.Minute, 2 * usual
	settings := fixed(endpoints * workers)
	if hints {
		settings.PerEndpoint = workers
	}
	simulate(t, 1, settings, ms, func(w *world) {
		w.launch(5)
		var (
			busy   [endpoints]int
			lines  [endpoints][]func()
			served float64
		)
		serve := func(r *request) {
			if r.refusal != shaping.OK {
				return
			}
			g := r.gateway
			e := g.balance(w, endpoints, workers)
			setCount(g.inFlight, e, g.inFlight[e]+1)
			begin := func() {
				busy[e]++
				w.after(time.Duration(float64(work)*(0.5+w.random.Float64())), func() {
					busy[e]--
					served++
					if len(lines[e]) > 0 {
						lines[e][0]()
						lines[e] = lines[e][1:]
					}
					setCount(g.inFlight, e, g.inFlight[e]-1)
					r.seat.Leave(shaping.Success, work, w.now())
				})
			}
			if busy[e] < workers {
				begin()
				return
			}
			queued++
			lines[e] = append(lines[e], begin)
		}
		var send func()
		send = func() {
			w.after(time.Duration(w.random.ExpFloat64()*float64(work)/load/float64(settings.Limit)), send)
			if g := w.pick(nil, w.random.Float64()); g != nil {
				w.enter(g, shaping.Class{}, serve)
			}
		}
		send()
		w.run(length)
		goodput = 100 * served * float64(work) / float64(length) / float64(settings.Limit)
		queued *= 100 / served

		for _, g := range w.gateways {
			g.draining = true
		}
		w.run(8 * time.Second)
		w.messages = 0
		w.run(5 * time.Second)
		if g := w.gateways[2]; w.messages > 0 || len(g.elsewhere) > 0 {
			t.Errorf("idle gateways sent %d messages, and one counts %v elsewhere", w.messages, g.elsewhere)
		}
	})
	return goodput, queued
}

func TestGatewaysAvoidEndpointsThatOthersHaveFilled(t *testing.T) {
	for _, workers := range need.Size([]int{1}, []int{1, 5}) {
		with, _ := useOfEndpoints(t, workers, 2, true)
		without, _ := useOfEndpoints(t, workers, 2, false)
		if with < 95 || without > 92 {
			t.Errorf("%d workers each: goodput is %.1f %%, and %.1f %% without the counts", workers, with, without)
		}
		_, queued := useOfEndpoints(t, workers, 0.5, true)
		if queued > 5 {
			t.Errorf("%d workers each: at half load, %.1f %% of the requests wait at an endpoint", workers, queued)
		}
	}
}

func TestFirstRequestsFindDifferentEndpoints(t *testing.T) {
	settings := fixed(8)
	settings.PerEndpoint = 1
	simulate(t, 1, settings, ms, func(w *world) {
		w.launch(2)
		w.run(10*time.Second + ms)
		w.enter(w.gateways[1], shaping.Class{}, func(r *request) { r.gateway.inFlight[7] = 1 })
		w.run(15 * ms)
		if got := w.gateways[0].elsewhere; got[7] != 1 {
			t.Errorf("the other gateway counts %v elsewhere", got)
		}
	})
}

func TestEndpointsThatAreOutHaveNoPermits(t *testing.T) {
	t.Run("at a tick", func(t *testing.T) {
		checkCeiling(t, func(p *Pool, usable, stranded int) { p.SetLoad(Load{Usable: usable, Stranded: stranded}, nil) })
	})
	t.Run("between ticks", func(t *testing.T) { checkCeiling(t, (*Pool).SetUsable) })
}

// checkCeiling has each gateway of a flooded fleet report its endpoints with set.
func checkCeiling(t *testing.T, set func(p *Pool, usable, stranded int)) {
	settings := fixed(40)
	settings.PerEndpoint = 10
	simulate(t, 1, settings, ms, func(w *world) {
		w.launch(3)
		s := w.offer(queues, 40, flood)
		for _, c := range []struct {
			usable, stranded [3]int // as each gateway sees it
			want             int
		}{
			{usable: [3]int{4, 4, 4}, want: 40},
			{usable: [3]int{1, 4, 4}, want: 40},
			{usable: [3]int{1, 3, 3}, want: 30},
			{usable: [3]int{3, 3, 3}, stranded: [3]int{1, 2, 4}, want: 37},
			{usable: [3]int{1, 3, 3}, stranded: [3]int{5, 2, 0}, want: 32},
			{usable: [3]int{0, 0, 0}, want: 40},
		} {
			for i, g := range w.gateways {
				set(g.pool, c.usable[i], c.stranded[i])
			}
			w.run(time.Second)
			if s.measure(time.Second); s.peak != c.want {
				t.Errorf("with %v endpoints, the server has %d requests, want %d", c.usable, s.peak, c.want)
			}
		}
		wantProblem(t, w.gateways[0], "")
	})
}
