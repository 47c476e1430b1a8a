package shaping

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"weir/internal/base/mono"
)

// These days judge the queue's two waits with their default lengths.

// A waitSetup is what stands in front of the server on such a day.
type waitSetup struct {
	setup
	sheds    bool
	longWait time.Duration
}

// tally counts the requests of some clients.
type tally struct {
	sent, served float64
	work         time.Duration // of the served requests
}

func (t *tally) percent() float64 { return 100 * t.served / t.sent }

// waitWorld is a world whose traffic is scripted.
type waitWorld struct {
	*world
	draws *simRandom // of the day's parameters
}

func newWaitWorld(seed uint64, s waitSetup) waitWorld {
	w := waitWorld{draws: newSimRandom(seed<<8 | 1)}
	d := day{seed: seed}
	for d.workers == 0 || d.capacity() > 100 {
		d.workers = int(w.between(2, 101))
		d.service = time.Duration(w.between(20e6, 1e9))
	}
	d.spread = []float64{0.15, 0.5, 1}[w.draws.IntN(3)]
	d.model = []string{"queues", "queues", "shares"}[w.draws.IntN(3)]
	d.cancels = w.draws.IntN(3) == 0
	w.world = newWorld(d, s.setup)
	w.sheds = s.sheds
	conf := w.queue.Gate.config
	conf.MaxWait = 500 * time.Millisecond
	conf.LongWait = s.longWait
	conf.MaxLength = 1024
	if s.longWait > 0 {
		conf.MaxLength = 10_000
	}
	if s.setup == unprotected {
		conf.Limit = 0
	}
	w.queue.Gate.Reshape(conf, w.now)
	w.from = 0
	w.until = mono.Time(2 * time.Minute)
	w.tick()
	return w
}

func (w waitWorld) between(low, high float64) float64 {
	return low * math.Pow(high/low, w.draws.Float64())
}

// request sends one request, and calls then, which may be nil, when it has ended.
func (w waitWorld) request(t *tally, tenant uint64, timeout time.Duration, then func()) {
	c := &call{tenant: tenant, timeout: timeout, work: lognormal(w.service, w.spread)(w.random)}
	c.done = func(served bool) {
		counts := w.from == 0 || (w.from <= w.now && w.now < w.until)
		if counts {
			t.sent++
		}
		if counts && served {
			t.served++
			t.work += c.work
		}
		if then != nil {
			w.after(time.Millisecond, then)
		}
	}
	w.send(c)
}

// every calls do at random times until the day ends, at a share of the server's capacity.
func (w waitWorld) every(load float64, do func()) {
	if w.now < w.until {
		do()
		w.after(time.Duration(w.random.ExpFloat64()/(load*w.capacity())*1e9), func() { w.every(load, do) })
	}
}

func (w waitWorld) finish() {
	for end := w.until.Add(time.Minute); w.now < end; {
		w.step()
	}
}

var patientKinds = []string{"batch job", "cron", "page loads", "warm-up"}

// patientDay returns the percentage of patient requests that are served. They bring 1 to 7 s of work at once, beside
// ordinary traffic and a few clients that cancel.
func patientDay(seed uint64, s waitSetup) float64 {
	w := newWaitWorld(seed, s)
	var all, cancelled tally
	backlog := w.between(1, 7)
	burst := int(math.Ceil(backlog * w.capacity()))
	timeout := time.Duration(w.between(15e9, 60e9))
	tenant := uint64(w.draws.IntN(2)) // 0 is the queue of the ordinary traffic.
	sendAtOnce := func(n int) {
		for range n {
			w.request(&all, tenant, timeout, nil)
		}
	}
	w.every(w.between(0.05, 0.25), func() { w.request(&all, 0, timeout, nil) })
	w.every(0.02, func() { w.request(&cancelled, 0, time.Duration(w.random.Float64()*2e9), nil) })

	switch patientKinds[seed%uint64(len(patientKinds))] {
	case "batch job":
		left := int(45 * w.capacity())
		var next func()
		next = func() {
			if left--; left >= 0 {
				w.request(&all, tenant, timeout, next)
			}
		}
		for range burst {
			w.after(20*time.Second, next)
		}
	case "cron":
		for at := 20 * time.Second; at < w.until.Sub(0); at += 30 * time.Second {
			w.after(at, func() { sendAtOnce(burst) })
		}
	case "page loads": // Pages arrive at random, so several can overlap.
		assets := burst/4 + 1
		w.every(0.35/float64(assets), func() { sendAtOnce(assets) })
	case "warm-up":
		w.every(0.5, func() { sendAtOnce(1) })
		w.size = max(1, w.workers/10)
		w.after(time.Duration(backlog*1e9), func() { w.size = w.workers })
	}
	w.finish()
	return all.percent()
}

// floodDay returns the percentage of a quiet tenant's requests that are served, and the work of all served requests in
// percent of the capacity. Both leave out the flood's first 15 s.
func floodDay(seed uint64, s waitSetup) (quiet, goodput float64) {
	const begin = 10 * time.Second
	w := newWaitWorld(seed, s)
	w.from = mono.Time(begin + 15*time.Second)
	load := w.between(1.2, 5)
	timeout := time.Duration(w.between(1e9, 30e9))
	var modest, flood tally
	w.every(0.15, func() { w.request(&modest, 0, timeout, nil) })
	w.after(begin, func() { w.every(load, func() { w.request(&flood, 1, timeout, nil) }) })
	w.finish()
	return modest.percent(), 100 * (modest.work + flood.work).Seconds() / (float64(w.workers) * w.until.Sub(w.from).Seconds())
}

// losses are the points by which a figure falls short on each day. A gain is negative.
type losses []float64

func (l losses) withinTwo() (percent float64) {
	for _, loss := range l {
		if loss <= 2 {
			percent += 100 / float64(len(l))
		}
	}
	return percent
}

func (l losses) mean() (mean float64) {
	for _, loss := range l {
		mean += loss / float64(len(l))
	}
	return mean
}

// compareWaits runs so many days of each kind, checks the bounds, and returns the rows of a report.
func compareWaits(t *testing.T, name string, s waitSetup, days uint64) string {
	var patient, before, quiet, goodput losses
	short := s
	s.longWait = longWait
	for seed := *oracleSeed; seed < *oracleSeed+days; seed++ {
		alone := patientDay(seed, waitSetup{setup: unprotected})
		patient = append(patient, alone-patientDay(seed, s))
		before = append(before, alone-patientDay(seed, short))
		quietShort, goodputShort := floodDay(seed, short)
		quietLong, goodputLong := floodDay(seed, s)
		quiet = append(quiet, quietShort-quietLong)
		goodput = append(goodput, goodputShort-goodputLong)
	}
	if s.setup == oracle && min(patient.withinTwo(), quiet.withinTwo(), goodput.withinTwo()) < 95 {
		t.Errorf("%s: patient clients, quiet clients and goodput lose at most two points on %.1f, %.1f and %.1f %% of the days, want 95",
			name, patient.withinTwo(), quiet.withinTwo(), goodput.withinTwo())
	}
	if max(quiet.mean(), goodput.mean()) > 2 {
		t.Errorf("%s: in floods, quiet clients lose %.1f points and goodput %.1f, want at most 2", name, quiet.mean(), goodput.mean())
	}
	var rows strings.Builder
	row := func(figure string, l losses) {
		fmt.Fprintf(&rows, "| %s | %s | %.1f %% | %.1f |\n", name, figure, l.withinTwo(), l.mean())
	}
	row("patient clients", patient)
	row("patient clients with `max_wait: 500ms`", before)
	row("quiet clients in a flood", quiet)
	row("goodput in a flood", goodput)
	return rows.String()
}

func TestWaitsWithFewSeeds(t *testing.T) {
	if testing.Short() || estimateRace {
		t.Skip("one goroutine, and slow")
	}
	compareWaits(t, "fixed", waitSetup{setup: oracle}, 24)
}

const waitsHead = `
## The queue's two waits

These are 200 further days of each kind, with the default waits. Servers have 2 to 100 workers, and take 20 ms to 1 s.

- Patient clients wait for 15 to 60 s. They are a batch job, cron, page loads, or the traffic of a server that is warming up, and bring
  up to 7 s of work at once. A few other clients cancel. The comparison is with no protection.
- A flood asks for 1.2 to 5 times the capacity, and its clients wait for 1 to 30 s. The comparison is with a fixed wait of 500 ms
  and a queue of 1,024, and leaves out the flood's first 15 s.

| Limit | Figure | Days within two points | Mean points lost |
|---|---|--:|--:|
`

// reportWaits runs many days, and returns a section of the report.
func reportWaits(t *testing.T) string {
	const days = 200
	return waitsHead +
		compareWaits(t, "fixed", waitSetup{setup: oracle}, days) +
		compareWaits(t, "`gradient`", waitSetup{setup: recommended}, days) +
		compareWaits(t, "`gradient` with shedding", waitSetup{setup: recommended, sheds: true}, days)
}
