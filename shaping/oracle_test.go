package shaping

import (
	"fmt"
	"math"
	"os"
	"strconv"
	"testing"
	"time"
)

// drawDay draws a server and its traffic. It keeps the capacity under 10,000 requests a second, to bound the work.
func drawDay(seed uint64) day {
	r := newSimRandom(seed << 8)
	between := func(low, high float64) float64 { return low * math.Pow(high/low, r.Float64()) }
	d := day{seed: seed}
	for d.workers == 0 || float64(d.workers)/d.service.Seconds() > 10_000 {
		d.workers = int(between(2, 2001))
		d.service = time.Duration(between(5e6, 30e9))
	}
	d.spread = []float64{0.15, 0.5, 1}[r.IntN(3)]
	d.shares = r.IntN(3) == 0
	d.traffic = []string{"steady", "spike", "batches", "stall", "retries"}[r.IntN(5)]
	d.load = []float64{0.2, 0.5, 0.8, 1.5, 3}[r.IntN(5)]
	return d
}

func TestX(t *testing.T) {
	n, _ := strconv.Atoi(os.Getenv("N"))
	a, _ := ParseAlgorithm(os.Getenv("A"))
	var missed, all [2]int
	var loss [2]float64
	for seed := range uint64(n) {
		d := drawDay(seed)
		if float64(d.workers)/d.service.Seconds() > 1500 {
			continue
		}
		d.algorithm = a
		got, want := newWorld(d, false).run(), newWorld(d, true).run()
		margin, k := 3.0, 0
		if d.load > 1 {
			margin, k = 10, 1
		}
		all[k]++
		loss[k] += max(0, want-got)
		if got < want-margin {
			missed[k]++
			fmt.Printf("%d %v: %.0f, oracle %.0f\n", seed, d, got, want)
		}
	}
	fmt.Println(missed, all, loss[0]/float64(all[0]), loss[1]/float64(all[1]))
}

func TestY(t *testing.T) {
	n, _ := strconv.Atoi(os.Getenv("S"))
	d := drawDay(uint64(n))
	d.algorithm, _ = ParseAlgorithm(os.Getenv("A"))
	w := newWorld(d, false)
	last := ""
	w.trace = func(w *world) {
		s := &w.queue.Gate.tuner.Load().slowStart
		line := fmt.Sprintf("L%d o%d c%v f%d", w.queue.Limit(), s.limit, s.cut, s.from)
		if line != last && w.now < w.until {
			fmt.Printf("%.1fR %s run %d srv %d q %d B%.2f b%.2f shed %.2f\n", float64(w.now)/float64(d.service), line, w.running, len(w.line)+len(w.working), w.queue.Waiting(), s.latency.mean/float64(d.service), s.baseline/float64(d.service), w.shedder.Share())
		}
		last = line
	}
	fmt.Println(d, w.run(), float64(w.from)/float64(d.service), float64(w.until)/float64(d.service))
}
