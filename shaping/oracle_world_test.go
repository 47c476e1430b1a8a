package shaping

import (
	"container/heap"
	"fmt"
	"math"
	"math/rand/v2"
	"time"

	"weir/internal/mono"
)

// A day is a server and its traffic on a virtual clock.
type day struct {
	seed      uint64
	algorithm Algorithm
	workers   int
	service   time.Duration // the mean
	spread    float64       // sigma of the lognormal distribution of service times
	shares    bool          // the server runs all requests at once, instead of queueing them
	traffic   string        // steady, spike, batches, stall or retries
	load      float64       // the work that clients ask for, as a share of the capacity
	hasty     bool          // clients give up after three service times, not four
	others    others
}

// others are the clients of a second tenant, whose requests don't count.
type others struct {
	load    float64       // as if their requests took the usual service time
	work    time.Duration // they take this long, without using a worker
	timeout time.Duration
}

func (d day) String() string {
	model := "queues"
	if d.shares {
		model = "shares"
	}
	return fmt.Sprintf("%v, %d workers of %v (sigma %g, %s), %s at %g", d.algorithm, d.workers, d.service.Round(time.Millisecond),
		d.spread, model, d.traffic, d.load)
}

// The times of a day follow from its service time. The gateway's are the defaults unless the service is slower.
func (d day) maxWait() time.Duration { return max(500*time.Millisecond, d.service) }

// timeout is how long a client waits beyond its request's own work.
func (d day) timeout() time.Duration {
	if d.hasty {
		return 3 * d.service
	}
	return max(1500*time.Millisecond, 4*d.service)
}

// changes returns when the traffic takes its final form, and when the stall before that begins.
func (d day) changes() (stall, final time.Duration) {
	switch d.traffic {
	case "spike":
		return 0, 20 * d.service
	case "stall", "retries":
		return 20 * d.service, 20*d.service + 4*d.timeout()
	}
	return 0, 0
}

type call struct {
	Ticket
	work      time.Duration
	other     bool
	counts    bool
	retries   int
	due, sent mono.Time
	holds     bool // it has a permit
}

type appointment struct {
	at float64
	do func()
}

type calendar []appointment

func (c calendar) Len() int           { return len(c) }
func (c calendar) Less(i, j int) bool { return c[i].at < c[j].at }
func (c calendar) Swap(i, j int)      { c[i], c[j] = c[j], c[i] }
func (c *calendar) Push(x any)        { *c = append(*c, x.(appointment)) }

func (c *calendar) Pop() any {
	last := (*c)[len(*c)-1]
	*c = (*c)[:len(*c)-1]
	return last
}

// world runs a day with the real queue, estimator and shedder. Its server finishes the requests whose clients have left.
type world struct {
	day
	now      mono.Time
	calendar calendar
	random   *rand.Rand // of the traffic, which is the same for weir and the oracle
	dice     *rand.Rand // of the shedder

	queue   Dispatcher
	running int
	backlog Backlog
	meter   *Meter
	shedder *Shedder // nil for the oracle

	size     int // workers now
	line     []*call
	working  calendar // by the progress at which each request is done
	progress float64

	settles      time.Duration // after the last change, until requests count
	from, until  mono.Time     // requests that are first sent in this time count
	sent, served int
	lowest       int // of the limit
}

// newWorld returns a world with the recommended settings. The oracle has the server's size as a fixed limit, and sheds nothing.
func newWorld(d day, oracle bool) *world {
	w := &world{day: d, now: 1, size: d.workers, settles: 10 * d.service, lowest: math.MaxInt, random: newSimRandom(d.seed), dice: newSimRandom(^d.seed)}
	conf := GateConfig{Limit: d.workers, MaxLength: 1024, MaxWait: d.maxWait()}
	if !oracle {
		conf.Limit = DefaultMax
		conf.Estimator, _ = NewEstimator(EstimatorConfig{Algorithm: d.algorithm})
		w.meter, _ = NewMeter(LoadConfig{QueueDelay: 50 * time.Millisecond, AutoDelay: true, InFlight: InFlightAuto})
		w.shedder, _ = NewShedder(ShedConfig{Threshold: 0.8, Rate: 0.1, Multipliers: [Bands]float64{0, 0.1, 0.5, 1}})
	}
	w.queue = NewDispatcher(conf)
	return w
}

func (w *world) after(d time.Duration, do func()) {
	heap.Push(&w.calendar, appointment{float64(w.now) + float64(d), do})
}

// run returns the percentage of requests that were served in time.
func (w *world) run() float64 {
	stall, final := w.changes()
	capacity := float64(w.workers) / w.service.Seconds()
	length := max(30*w.service, 2*w.timeout(), time.Duration(1000/capacity*float64(time.Second)))
	w.from = mono.Time(final + w.settles)
	if stall > 0 { // the requests of the stall are still waiting or being repeated
		w.from = w.from.Add(w.timeout())
		w.after(stall, func() { w.size = max(1, w.workers/10) })
		w.after(final, func() { w.size = w.workers })
	}
	w.until = w.from.Add(length)
	w.arrive(false)
	if w.others.load > 0 {
		w.arrive(true)
	}
	w.tick()
	for end := w.until.Add(4 * (w.timeout() + 2*w.service)); w.now < end; {
		w.step()
	}
	return 100 * float64(w.served) / float64(w.sent)
}

func (w *world) step() {
	speed := min(1, float64(w.size)/float64(max(1, len(w.working))))
	next := &w.calendar
	at := w.calendar[0].at
	if len(w.working) > 0 {
		if done := float64(w.now) + (w.working[0].at-w.progress)/speed; done < at {
			next, at = &w.working, done
		}
	}
	now := max(w.now, mono.Time(at))
	w.progress += float64(now-w.now) * speed
	w.now = now
	heap.Pop(next).(appointment).do()
	w.dispatch()
	w.work()
}

func (w *world) arrive(other bool) {
	if w.now > w.until {
		return
	}
	load := w.load
	if _, final := w.changes(); other {
		load = w.others.load
	} else if w.traffic == "spike" && w.now < mono.Time(final) {
		load /= 10
	}
	gap := float64(w.service) / (load * float64(w.workers))
	count, pause := 1, w.random.ExpFloat64()*gap
	if w.traffic == "batches" {
		count = int(math.Ceil(2 * float64(w.service) / gap))
		pause = float64(count) * gap
	}
	for range count {
		work := lognormal(w.service, w.spread)(w.random)
		c := &call{work: work, other: other, counts: w.now >= w.from && !other}
		if w.traffic == "retries" {
			c.retries = 2
		}
		if c.counts {
			w.sent++
		}
		w.send(c)
		w.dispatch()
	}
	w.after(time.Duration(pause), func() { w.arrive(other) })
}

func (w *world) send(c *call) {
	c.Owner = c
	c.due = w.now.Add(c.work + w.timeout())
	if c.other {
		c.due = w.now.Add(w.others.timeout)
	}
	class := Class{Band: Normal}
	if w.shedder != nil && w.shedder.Shed(Normal, w.dice.Uint32()) && w.queue.Gate.Crowds(class) {
		w.retry(c)
		return
	}
	wait := min(w.maxWait(), c.due.Sub(w.now))
	if _, refusal := w.queue.Add(&c.Ticket, class, wait, w.now); refusal != OK {
		w.retry(c)
		return
	}
	w.dispatch()
	if c.sent == 0 {
		w.after(wait, func() {
			if c.sent == 0 {
				w.queue.Remove(&c.Ticket, w.now)
				w.retry(c)
			}
		})
	}
}

func (w *world) retry(c *call) {
	if c.retries > 0 {
		w.after(100*time.Millisecond, func() { w.send(&call{work: c.work, counts: c.counts, retries: c.retries - 1}) })
	}
}

func (w *world) dispatch() {
	for w.running < w.queue.Limit() {
		t := w.queue.Next(0, w.now)
		if t == nil {
			return
		}
		c := t.Owner.(*call)
		c.sent = w.now
		c.holds = true
		w.running++
		if c.other {
			w.after(w.others.work, func() { w.end(c, Success) })
		} else {
			w.line = append(w.line, c)
		}
		w.after(c.due.Sub(w.now), func() {
			if w.end(c, Abandoned) {
				w.retry(c)
			}
		})
	}
}

func (w *world) work() {
	for len(w.line) > 0 && (w.shares || len(w.working) < w.size) {
		c := w.line[0]
		w.line = w.line[1:]
		heap.Push(&w.working, appointment{w.progress + float64(c.work), func() {
			if w.end(c, Success) && c.counts {
				w.served++
			}
		}})
	}
}

// end gives back the request's permit, and reports whether it still had one.
func (w *world) end(c *call, sample Sample) bool {
	if !c.holds {
		return false
	}
	c.holds = false
	w.queue.Observe(Observation{RTT: w.now.Sub(c.sent), InFlight: w.running, Sample: sample, Now: w.now}, 1)
	w.running--
	return true
}

func (w *world) tick() {
	w.after(100*time.Millisecond, w.tick)
	if w.shedder == nil {
		return
	}
	stats := w.queue.Gate.Stats()
	w.lowest = min(w.lowest, stats.Limit)
	w.queue.Tick(stats.Waiting > 0, w.now)
	var r Readings
	r[QueueDelay] = w.backlog.Tick(w.now, QueueState{Standing: w.queue.Gate.Delay(w.now), Waiting: stats.Waiting, Waited: stats.Waited})
	r[InFlight].Value = float64(w.running+stats.Waiting) / float64(stats.Limit+stats.MaxLength)
	w.meter.SetTolerance(w.backlog.Tolerance(w.queue.Gate))
	load := w.meter.Tick(w.now, &r)
	w.shedder.Tick(w.now, &load)
}
