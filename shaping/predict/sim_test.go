package predict

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"weir/internal/base/mono"
	testneed "weir/internal/base/need"
	"weir/limiter"
	"weir/shaping"
)

var monday = time.Date(2026, 1, 5, 9, 0, 0, 0, time.UTC)

// morning is 40 s of random arrivals: 5 s at 50 a second, a ramp, and the peak. The upstream's workers take 200 ms ± 20%.
type morning struct {
	name    string
	peak    float64 // requests a second
	ramp    float64 // seconds
	workers int
	slower  float64 // share by which the service time is longer than usual
	pause   int     // the second at which the upstream stops for 300 ms; 0 is never
	hasty   bool    // requests wait 50 ms in the queue, not 500 ms
}

// outcome counts requests. Slow ones spent over twice the service time at the upstream.
type outcome struct{ sent, refused, slow int }

const (
	service  = 200 * time.Millisecond
	simLimit = 300 // requests a second, with a burst of a fifth
)

// play runs a gateway that has just started. control is "limit", or the algorithm of a gate.
func (d morning) play(m *Memory, control string, date int, seed uint64, out *outcome) {
	type job struct {
		seat     shaping.Seat
		from, to mono.Time
	}
	var (
		now, next         mono.Time
		queue             []mono.Time
		jobs              []job // by end
		free              = make([]mono.Time, d.workers)
		arrivals, lengths = rand.New(rand.NewPCG(seed, 1)), rand.New(rand.NewPCG(seed, 2))
		limit             = Limit{Memory: m, Key: "limit"}
		seats             Gate
		conf              shaping.GateConfig
		seen              limiter.Observation
		tokens, latencies float64
		answers           float64
	)
	conf.MaxWait = 500 * time.Millisecond
	if d.hasty {
		conf.MaxWait = 50 * time.Millisecond
	}
	if a, err := shaping.ParseAlgorithm(control); err == nil {
		conf.Estimator, _ = shaping.NewEstimator(shaping.EstimatorConfig{Algorithm: a})
	}
	gate := shaping.NewGate(conf)
	if m != nil {
		m.Clock = func() (time.Time, bool) { return monday.AddDate(0, 0, date).Add(now.Sub(0)), true }
	}
	admit := func() {
		for ; len(queue) > 0; queue = queue[1:] {
			if now.Sub(queue[0]) > conf.MaxWait {
				out.refused++
				continue
			}
			seat, ok := gate.TryEnter()
			if !ok {
				return
			}
			w := slices.Index(free, slices.Min(free))
			free[w] = max(free[w], now).Add(time.Duration(float64(service) * (1 + d.slower) * (0.8 + 0.4*lengths.Float64())))
			i, _ := slices.BinarySearchFunc(jobs, free[w], func(j job, t mono.Time) int { return cmp.Compare(j.to, t) })
			jobs = slices.Insert(jobs, i, job{seat, now, free[w]})
			if free[w].Sub(now) > 2*service {
				out.slow++
			}
		}
	}
	for ms := 1; ms <= 40000; ms++ {
		now = now.Add(time.Millisecond)
		if ms == 1000*d.pause {
			for w := range free {
				free[w] = max(free[w], now).Add(300 * time.Millisecond)
			}
			for i := range jobs {
				jobs[i].to = jobs[i].to.Add(300 * time.Millisecond)
			}
		}
		rate, burst := limit.Factors()
		tokens = min(tokens+rate*simLimit/1000, burst*simLimit/5)
		demand := 50 + (d.peak-50)*min(max(float64(ms-5000)/1000/d.ramp, 0), 1)
		for ; next <= now; next = next.Add(time.Duration(arrivals.ExpFloat64() / demand * 1e9)) {
			out.sent++
			seen.Asked++
			if control == "limit" && tokens < 1 && ms > 100 {
				out.refused++
				continue
			}
			tokens, seen.Admitted, queue = tokens-1, seen.Admitted+1, append(queue, now)
		}
		for admit(); len(jobs) > 0 && jobs[0].to <= now; admit() {
			jobs[0].seat.Leave(shaping.Success, now.Sub(jobs[0].from), now)
			latencies, answers, jobs = latencies+float64(now.Sub(jobs[0].from)), answers+1, jobs[1:]
		}
		if ms%250 == 0 {
			seats.Step(m, "gate", gate, now)
		}
		if ms%500 == 0 {
			seen.Every, seen.Pressure = 500*time.Millisecond, (latencies/max(answers, 1)/float64(service)-1)/3
			limit.Step(seen)
			seen, latencies, answers = limiter.Observation{}, 0, 0
		}
	}
}

var (
	usualMorning = morning{name: "right", peak: 550, ramp: 3, workers: 250}
	controls     = []string{"limit", "gradient", "aimd"}
)

// learn returns the memory of three usual mornings.
func learn(control string) *Memory {
	m := new(Memory)
	for date := range 3 {
		usualMorning.play(m, control, date, uint64(100+date), new(outcome))
	}
	return m
}

// compare sums three mornings without and with the forecast.
func (d morning) compare(m *Memory, control string, seed uint64) (off, on outcome) {
	for i := range uint64(3) {
		d.play(nil, control, 3, seed+i, &off)
		d.play(m, control, 3, seed+i, &on)
	}
	return off, on
}

// TestSimulation checks that a forecast adds no refusals and no slow responses. With -v it prints the rows of the report.
func TestSimulation(t *testing.T) {
	testneed.Long(t)
	if testing.Short() {
		t.Skip("takes seconds")
	}
	for _, control := range controls {
		m := learn(control)
		for _, d := range []morning{usualMorning,
			{name: "right, ramp of 30 s", peak: 550, ramp: 30, workers: 250},
			{name: "right, no ramp, queue of 50 ms", peak: 550, ramp: 0.001, workers: 250, hasty: true},
			{name: "right, pause of 300 ms in the ramp", peak: 550, ramp: 3, workers: 250, pause: 7},
			{name: "too high: a third of the demand", peak: 180, ramp: 3, workers: 250},
			{name: "too low: twice the demand", peak: 1100, ramp: 3, workers: 250},
			{name: "upstream 30% slower", peak: 550, ramp: 3, workers: 250, slower: 0.3},
			{name: "80 workers left", peak: 550, ramp: 3, workers: 80},
			{name: "40 workers left", peak: 550, ramp: 3, workers: 40},
			{name: "10 workers left", peak: 550, ramp: 3, workers: 10},
			{name: "40 workers left, no ramp", peak: 550, ramp: 0.001, workers: 40},
		} {
			off, on := d.compare(m, control, 0)
			if testing.Verbose() {
				fmt.Printf("| %s | %s | %d | %d | %d | %d | %d |\n", control, d.name, on.sent, off.refused, on.refused, off.slow, on.slow)
			}
			most := off
			if d == usualMorning {
				most.refused /= 2
			} else if d.pause > 0 { // a pause also delays the requests that the forecast saved
				most.slow += off.refused - on.refused
			}
			if on.refused > most.refused || on.slow > most.slow {
				t.Errorf("%s, %s: %+v with the forecast, %+v without", control, d.name, on, off)
			}
		}
	}
}

// TestRandomLosses draws upstreams that have lost capacity, and prints the rows of the report.
func TestRandomLosses(t *testing.T) {
	if os.Getenv("WEIR_PREDICT_FULL") == "" {
		testneed.Target(t, "bench-predict")
	}
	type tally struct {
		off, on, worse int
		worst          float64 // percent of the requests
	}
	for _, control := range controls {
		m, r := learn(control), rand.New(rand.NewPCG(1, 1))
		var sums [2]tally
		for range 100 {
			d := morning{peak: 400 + 400*r.Float64(), ramp: 0.001 + 20*r.Float64()*r.Float64(), workers: 5 + r.IntN(126)}
			off, on := d.compare(m, control, r.Uint64())
			if on.refused+on.slow > off.refused+off.slow {
				t.Errorf("%s, %+v: %+v with the forecast, %+v without", control, d, on, off)
			}
			for i, n := range [][2]int{{off.refused, on.refused}, {off.slow, on.slow}} {
				s := &sums[i]
				s.off, s.on = s.off+n[0], s.on+n[1]
				if n[1] > n[0] {
					s.worse, s.worst = s.worse+1, max(s.worst, 100*float64(n[1]-n[0])/float64(on.sent))
				}
			}
		}
		for i, name := range []string{"refused", "slow"} {
			s := sums[i]
			fmt.Printf("| %s | %s | %d | %d | %d | %.2f%% |\n", control, name, s.off, s.on, s.worse, s.worst)
			if s.on > s.off {
				t.Errorf("%s: the forecast adds %s requests", control, name)
			}
		}
	}
}
