package shaping

import (
	"cmp"
	"container/heap"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"weir/internal/base/mono"
	"weir/internal/telemetry/pathgroup"
	"weir/shaping/overload"
)

type call struct {
	Ticket
	route     uint32
	group     uint32 // what the controller gets for the route
	isCheck   bool
	work      time.Duration
	other     bool
	counts    bool
	repeats   bool // its client sends the next request after this one
	retries   int
	crowd     int
	due, sent mono.Time
	holds     bool // it has a permit
	ended     bool

	tenant  uint64
	timeout time.Duration     // replaces the day's, unless it is 0
	done    func(served bool) // may be nil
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

// longWait is that of a pool with overload settings.
const longWait = 10 * time.Second

// A setup is what stands in front of the server.
type setup int

const (
	recommended setup = iota
	oracle            // the server's size as a fixed limit, and no shedding
	perfect           // the same, but requests that use no worker need no permit
	unprotected
)

// world runs a day with the real queue, controller and shedder.
type world struct {
	day
	setup    setup
	now      mono.Time
	calendar calendar
	random   *rand.Rand // of the traffic, which is the same for all setups
	dice     *rand.Rand // of the shedder

	groups   pathgroup.Table
	queue    Dispatcher
	running  int
	extended []*call // requests that have begun the long wait
	backlog  Backlog
	meter    *Meter
	shedder  *Shedder
	sheds    bool // whether requests obey the shedder

	size     int // workers now
	line     []*call
	working  calendar // by the progress at which each request is done
	progress float64

	from, until  mono.Time // requests that are first sent in this time count
	sent, served int
	crowding     float64 // mean requests at the server for each worker in that time
	lowest       int     // of the limit
}

func newWorld(d day, s setup) *world {
	w := &world{day: d, setup: s, now: 1, size: d.workers, lowest: math.MaxInt}
	w.random = newSimRandom(d.seed)
	w.dice = newSimRandom(^d.seed)
	conf := GateConfig{Limit: DefaultMax, MaxLength: 1024, MaxWait: d.maxWait()}
	switch s {
	case oracle, perfect:
		conf.Limit = d.workers
	case recommended:
		conf.MaxLength = 10_000
		conf.LongWait = longWait
		w.sheds = true
		conf.Estimator, _ = NewEstimator(EstimatorConfig{Algorithm: d.algorithm})
		w.meter, _ = NewMeter(LoadConfig{QueueDelay: 50 * time.Millisecond, AutoDelay: true, InFlight: InFlightAuto})
		w.shedder, _ = NewShedder(ShedConfig{Threshold: 0.8, Rate: 0.1, Multipliers: [Bands]float64{0, 0.1, 0.5, 1}})
	}
	w.queue = NewDispatcher(conf)

	_, final := d.changes()
	settled := mono.Time(final + 10*d.service)
	if d.stalls() { // the requests of the stall are still waiting or being repeated
		settled = settled.Add(d.timeout())
	}
	w.until = settled.Add(max(100*d.service, 4*d.timeout(), time.Duration(1000/d.capacity()*float64(time.Second))))
	if !d.hasRoom() {
		w.from = settled
	}
	return w
}

func (w *world) after(d time.Duration, do func()) {
	heap.Push(&w.calendar, appointment{float64(w.now) + float64(d), do})
}

// run returns the percentage of requests that were served in time.
func (w *world) run() float64 {
	first, final := w.changes()
	if w.stalls() {
		w.after(first, func() { w.size = max(1, w.workers/10) })
		w.after(final, func() { w.size = w.workers })
	}
	othersFrom := first / 3
	if w.traffic == afterChecks {
		const checks = 40
		for i := range checks {
			w.after(time.Duration(i)*first/checks, func() { w.send(&call{isCheck: true, route: 8, work: time.Millisecond}) })
		}
		w.after(first, w.arrive)
		othersFrom = first
	} else {
		w.arrive()
	}
	if w.others.share > 0 {
		w.after(othersFrom, w.arriveOther)
	}
	w.tick()
	for end := w.until.Add(4 * (w.timeout() + 4*w.service)); w.now < end; {
		w.step()
	}
	if w.traffic == "clients" && !w.hasRoom() { // They send less if they are served less.
		return 100 * float64(w.served) / (w.capacity() * w.until.Sub(w.from).Seconds())
	}
	return 100 * float64(w.served) / float64(w.sent)
}

func (w *world) step() {
	crowd := max(1, float64(len(w.working))/float64(w.size))
	speed := 1 / crowd
	if w.model == "thrashes" {
		speed /= 1 + (crowd-1)/4
	}
	next := &w.calendar
	at := w.calendar[0].at
	if len(w.working) > 0 {
		if done := float64(w.now) + (w.working[0].at-w.progress)/speed; done < at {
			next, at = &w.working, done
		}
	}
	now := max(w.now, mono.Time(at))
	w.progress += float64(now-w.now) * speed
	if now > w.from && now <= w.until {
		share := float64(now-w.now) / float64(w.until-w.from)
		w.crowding += share * float64(len(w.line)+len(w.working)) / float64(w.workers)
	}
	w.now = now
	heap.Pop(next).(appointment).do()
	if w.queue.Gate.shortLocked().HasAny(w.queue.Gate.now) {
		w.wakeExtended()
	}
	w.dispatch()
	w.work()
}

func (w *world) arrive() {
	if w.now > w.until {
		return
	}
	if _, final := w.changes(); w.traffic == "clients" && w.now >= mono.Time(final) {
		for range int(math.Ceil(w.load * float64(w.workers))) {
			w.sendNew(true)
		}
		return
	}
	gap := float64(time.Second) / w.rate(w.now.Sub(0))
	count, pause := 1, w.random.ExpFloat64()*gap
	if w.traffic == "batches" {
		count = int(math.Ceil(2 * float64(w.service) / gap))
		pause = float64(count) * gap
	}
	for range count {
		w.sendNew(false)
	}
	w.after(time.Duration(pause), w.arrive)
}

func (w *world) arriveOther() {
	if w.now > w.until {
		return
	}
	w.send(&call{other: true, route: w.others.route})
	gap := float64(time.Second) / (w.others.share * w.rate(w.now.Sub(0)))
	w.after(time.Duration(w.random.ExpFloat64()*gap), w.arriveOther)
}

func (w *world) sendNew(repeats bool) {
	if w.now > w.until {
		return
	}
	c := &call{counts: w.now >= w.from, repeats: repeats}
	c.route, c.work = w.drawWork(w.random, w.now.Sub(0))
	if w.traffic == "retries" {
		c.retries = 2
	}
	if c.counts {
		w.sent++
	}
	w.send(c)
}

// groupOf returns what a gateway would tell the controller about a request. Earlier pages are more popular.
func (w *world) groupOf(c *call) uint32 {
	if w.pages == 0 || w.setup != recommended {
		return c.route
	}
	path := "/" + string(rune('a'+c.route))
	if !c.isCheck {
		path += "/" + string(rune('a'+int(math.Pow(float64(w.pages+1), w.dice.Float64()))))
	}
	return overload.GroupHash(w.groups.Find(1, "GET", path).ID)
}

func (w *world) send(c *call) {
	c.group = w.groupOf(c)
	c.Owner = c
	c.due = w.now.Add(c.work + cmp.Or(c.timeout, w.timeout()))
	if c.other {
		c.due = w.now.Add(w.times(w.others.timeout))
	}
	if (c.other && w.setup == perfect) || slices.Contains(w.queue.Gate.Overload().Exempt, c.group) {
		w.start(c)
		return
	}
	class := Class{Band: Normal, Flow: c.tenant}
	if w.sheds && w.shedder.Shed(Normal, w.dice.Uint32()) && w.queue.Gate.Crowds(class) {
		w.queue.Gate.NoteShed(w.now)
		w.fail(c)
		return
	}
	// The gateway doesn't know when a client will give up.
	gate := w.queue.Gate
	c.waiter.client = c.tenant
	if _, refusal := w.queue.Add(&c.Ticket, class, gate.WaitOf(c.tenant, w.now), w.now); refusal != OK {
		gate.noteRefusalLocked(c.tenant, gate.config.MaxWait, w.now)
		w.fail(c)
		return
	}
	c.waiter.shortDeadline = w.now.Add(gate.config.MaxWait)
	isAlone := w.queue.Waiting() == 1
	w.dispatch()
	if c.sent == 0 {
		w.after(min(gate.config.MaxWait, c.due.Sub(w.now)), func() { w.await(c) })
	} else if isAlone {
		gate.noteFree()
	}
}

// await is Gate.await on the virtual clock, when a timer ends.
func (w *world) await(c *call) {
	if c.sent != 0 || c.ended {
		return
	}
	gate := w.queue.Gate
	if left := min(c.due, gate.dueLocked(&c.waiter)).Sub(w.now); left > 0 {
		c.waiter.extended = true
		w.extended = append(w.extended, c)
		w.after(left, func() { w.await(c) })
		return
	}
	why := QueueTimeout
	if w.now >= c.due {
		why = Gone
	}
	c.ended = true
	w.queue.Remove(&c.Ticket, w.now)
	gate.noteEndLocked(&c.waiter, why)
	w.fail(c)
}

// wakeExtended is Gate.wakeExtendedLocked on the virtual clock.
func (w *world) wakeExtended() {
	calls := w.extended
	w.extended = nil
	for _, c := range calls {
		w.await(c)
	}
}

func (w *world) fail(c *call) {
	switch {
	case c.done != nil:
		c.done(false)
	case c.repeats:
		w.after(w.service, func() { w.sendNew(true) })
	case c.retries > 0:
		again := &call{route: c.route, work: c.work, counts: c.counts, retries: c.retries - 1}
		w.after(100*time.Millisecond, func() { w.send(again) })
	}
}

func (w *world) dispatch() {
	gate := w.queue.Gate
	defer func() { gate.reserve.inUse = w.running }()
	for w.running < w.queue.Limit() {
		t := w.queue.Next(0, w.now)
		if t == nil {
			return
		}
		c := t.Owner.(*call)
		c.holds = true
		if c.waiter.shortDeadline < w.now.Add(gate.config.MaxWait) { // It has waited.
			gate.choice.busyAt = w.now
		}
		w.running++
		w.start(c)
	}
}

func (w *world) start(c *call) {
	c.sent = w.now
	c.crowd = w.running
	if c.other {
		w.after(w.times(w.others.head+w.others.stream), func() { w.end(c, Success) })
	} else {
		w.line = append(w.line, c)
	}
	w.after(c.due.Sub(w.now), func() {
		if w.end(c, Abandoned) {
			w.fail(c)
		}
	})
}

func (w *world) work() {
	runsAll := w.model == "shares" || w.model == "thrashes"
	for len(w.line) > 0 && (runsAll || len(w.working) < w.size) {
		c := w.line[0]
		w.line = w.line[1:]
		if !c.ended || !w.cancels {
			heap.Push(&w.working, appointment{w.progress + float64(c.work), func() { w.respond(c) }})
		}
	}
}

func (w *world) respond(c *call) {
	if !w.end(c, Success) {
		return
	}
	if c.done != nil {
		c.done(true)
	}
	if c.counts {
		w.served++
	}
	if c.repeats {
		w.sendNew(true)
	}
}

// end gives back the request's permit, and reports whether its client was still waiting.
func (w *world) end(c *call, sample Sample) bool {
	if c.ended {
		return false
	}
	c.ended = true
	held := w.now.Sub(c.sent)
	o := Observation{RTT: held, Held: held, Route: c.group, Crowd: c.crowd, InFlight: w.running, Sample: sample, Now: w.now}
	if c.other {
		o.RTT = min(held, w.times(w.others.head))
	}
	w.queue.Observe(o, 1)
	if c.waiter.extended {
		w.queue.Gate.NoteLongWait(c.tenant, sample == Abandoned, w.now)
	}
	if c.holds {
		w.running--
	}
	return true
}

func (w *world) tick() {
	w.after(100*time.Millisecond, w.tick)
	if w.shedder == nil {
		return
	}
	stats := w.queue.Gate.Stats()
	w.lowest = min(w.lowest, stats.Limit)
	w.queue.SetUsage(w.running, 0, w.now)
	w.queue.Tick(stats.Waiting > 0, w.now)
	var r Readings
	r[QueueDelay] = w.backlog.Tick(w.now, QueueState{Standing: w.queue.Gate.Delay(w.now), Waiting: stats.Waiting, Waited: stats.Waited})
	r[InFlight].Value = float64(w.running+stats.Waiting) / float64(stats.Limit+stats.MaxLength)
	w.meter.SetTolerance(w.backlog.Tolerance(w.queue.Gate, w.queue.Gate.CommonWait(w.now)))
	load := w.meter.Tick(w.now, &r)
	w.shedder.Tick(w.now, &load)
}
