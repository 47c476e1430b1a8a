package predict

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"weir/internal/mono"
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
}

// outcome counts requests. Slow ones spent over twice the service time at the upstream.
type outcome struct{ sent, refused, slow int }

const (
	service  = 200 * time.Millisecond
	simLimit = 300 // requests a second, with a burst of a fifth
)

// play runs a gateway that has just started. control is "limit", or the algorithm of a gate with a queue of 500 ms.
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
	if a, err := shaping.ParseAlgorithm(control); err == nil {
		conf.Estimator, _ = shaping.NewEstimator(shaping.EstimatorConfig{Algorithm: a})
	}
	gate := shaping.NewGate(conf)
	if m != nil {
		m.Clock = func() (time.Time, bool) { return monday.AddDate(0, 0, date).Add(now.Sub(0)), true }
	}
	admit := func() {
		for ; len(queue) > 0; queue = queue[1:] {
			if now.Sub(queue[0]) > 500*time.Millisecond {
				out.refused++
				continue
			}
			seat, ok := gate.TryEnter()
			if !ok {
				return
			}
			w := slices.Index(free, slices.Min(free))
			free[w] = max(free[w], now).Add(time.Duration(float64(service) * (0.8 + 0.4*lengths.Float64())))
			i, _ := slices.BinarySearchFunc(jobs, free[w], func(j job, t mono.Time) int { return cmp.Compare(j.to, t) })
			jobs = slices.Insert(jobs, i, job{seat, now, free[w]})
			if free[w].Sub(now) > 2*service {
				out.slow++
			}
		}
	}
	for ms := 1; ms <= 40000; ms++ {
		now = now.Add(time.Millisecond)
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

// TestSimulation plays mornings with and without the forecast from three usual ones. With -v it prints the rows of the report.
func TestSimulation(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	usual := morning{"right", 550, 3, 250}
	for _, control := range []string{"limit", "gradient", "vegas", "aimd"} {
		m := new(Memory)
		for date := range 3 {
			usual.play(m, control, date, uint64(100+date), new(outcome))
		}
		for _, d := range []morning{usual, {"right, ramp of 30 s", 550, 30, 250},
			{"too high: a third of the demand", 180, 3, 250}, {"too low: twice the demand", 1100, 3, 250},
			{"80 workers left", 550, 3, 80}, {"40 workers left", 550, 3, 40}, {"10 workers left", 550, 3, 10},
			{"40 workers left, no ramp", 550, 0.001, 40}} {
			var off, on outcome
			for seed := range uint64(3) {
				d.play(nil, control, 3, seed, &off)
				d.play(m, control, 3, seed, &on)
			}
			if testing.Verbose() {
				fmt.Printf("| %s | %s | %d | %d | %d | %d | %d |\n", control, d.name, on.sent, off.refused, on.refused, off.slow, on.slow)
			}
			most := off
			if d == usual {
				most.refused /= 2
			} else if d.workers < usual.workers { // a head start also reaches the upstream's new ceiling sooner
				most.refused += off.sent / 1000
				most.slow += max(off.slow/5, off.sent/50)
			}
			if on.refused > most.refused || on.slow > most.slow {
				t.Errorf("%s, %s: %+v with the forecast, %+v without", control, d.name, on, off)
			}
		}
	}
}
