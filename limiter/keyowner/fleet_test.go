package keyowner_test

import (
	"cmp"
	"container/heap"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"weir/internal/base/mono"
	"weir/limiter"
	"weir/limiter/escrow"
	"weir/limiter/keyowner"
)

// This file runs the real protocol, with real limiters, on a simulated network and clock.

const (
	maxWait    = 500 * time.Millisecond
	oneWay     = 150 * time.Microsecond // A message takes from this long to twice as long.
	detectTime = 5 * time.Second        // This is when the cluster declares a gateway dead.
	redialTime = 100 * time.Millisecond
	wallAtZero = int64(1_800_000_000 * time.Second)
)

type fleet struct {
	t        testing.TB
	random   *rand.Rand
	specs    []limiter.Spec
	now      time.Duration
	events   eventHeap
	added    int
	gateways []*gateway    // These are all that ever ran.
	waits    bool          // The permits of lost gateways stay in use.
	perByte  time.Duration // time that a stream takes for each byte
}

type gateway struct {
	fleet    *fleet
	name     string
	origin   time.Duration // Each process has its own clock.
	node     *keyowner.Node
	limiters []*limiter.Limiter
	ends     []*end
	waiting  []*request
	stepAt   time.Duration
	joined   <-chan struct{}
	left     <-chan struct{}
	distance time.Duration // added delay of each message to or from it
	side     int           // of a partition
	pumping  bool
	paused   bool
	draining bool
	stopped  bool
	deferred []func() // This waits for the end of a pause.
}

// end is one gateway's end of a stream.
type end struct {
	gateway *gateway
	link    *keyowner.Link
	other   *end
	arrives time.Duration // when the last message that it sent arrives
	stuck   []func()      // Messages wait here during a partition.
	closed  bool
}

type event struct {
	at    time.Duration
	order int
	do    func()
}

type eventHeap []event

func (h eventHeap) Len() int { return len(h) }
func (h eventHeap) Less(i, j int) bool {
	return h[i].at < h[j].at || h[i].at == h[j].at && h[i].order < h[j].order
}
func (h eventHeap) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *eventHeap) Push(e any)   { *h = append(*h, e.(event)) }
func (h *eventHeap) Pop() any {
	e := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return e
}

// newFleet returns gateways that have joined each other, with a limiter for each spec.
func newFleet(t testing.TB, seed uint64, size int, specs ...limiter.Spec) *fleet {
	f := &fleet{t: t, random: rand.New(rand.NewPCG(seed, 0)), specs: specs}
	for range size {
		f.create()
	}
	for _, g := range f.gateways {
		g.join()
	}
	f.run(time.Second)
	for _, g := range f.gateways {
		if !isClosed(g.joined) {
			t.Fatalf("%s has not joined", g.name)
		}
	}
	return f
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func (f *fleet) after(d time.Duration, do func()) {
	f.added++
	heap.Push(&f.events, event{at: f.now + d, order: f.added, do: do})
}

func (f *fleet) run(d time.Duration) {
	until := f.now + d
	for len(f.events) > 0 && f.events[0].at <= until {
		e := heap.Pop(&f.events).(event)
		f.now = e.at
		e.do()
	}
	f.now = until
}

func (f *fleet) create() *gateway {
	g := &gateway{fleet: f, name: fmt.Sprint("g", len(f.gateways)), origin: f.now - time.Duration(f.random.Int64N(int64(time.Hour)))}
	epoch := wallAtZero + int64(g.origin)
	g.node = limiter.NewOwners(nil, epoch, f.random.Uint64())
	g.node.SetMaxWait(maxWait)
	gossip := limiter.NewFleet(limiter.FleetOptions{Self: 1, Interval: time.Second})
	counts := escrow.NewNode(1, (*limiter.Budget)(nil).ForCounts())
	for i, spec := range f.specs {
		var l *limiter.Limiter
		var err error
		if spec.Algorithm == limiter.Concurrency {
			table := limiter.NewCountTable(counts.Table(uint64(i), 0), epoch)
			table.Install(spec, escrow.Use{Limit: spec.Rate.N, MaxBytes: 1 << 20}, g.clock())
			l, err = table.Limiter("limit", spec)
		} else {
			l, err = limiter.New("limit", spec, limiter.Options{Fleet: gossip, Share: uint64(i), Epoch: epoch})
		}
		if err != nil {
			f.t.Fatal(err)
		}
		g.limiters = append(g.limiters, l)
	}
	g.useOwners(g.node)
	f.gateways = append(f.gateways, g)
	return g
}

func (g *gateway) useOwners(node *keyowner.Node) {
	for _, l := range g.limiters {
		if err := l.UseOwners(node, g.fleet.waits, g.clock()); err != nil {
			g.fleet.t.Fatal(err)
		}
	}
}

func (g *gateway) clock() mono.Time { return mono.Time(g.fleet.now - g.origin) }

// serving returns the gateways that a load balancer would send requests to.
func (f *fleet) serving() []*gateway {
	return slices.DeleteFunc(slices.Clone(f.gateways), func(g *gateway) bool { return g.stopped || g.draining || !isClosed(g.joined) })
}

func (g *gateway) peers() (names []string) {
	for _, other := range g.fleet.gateways {
		if other != g && !other.stopped && other.side == g.side {
			names = append(names, other.name)
		}
	}
	return names
}

// tellMembers has the cluster's failure detector catch up.
func (f *fleet) tellMembers() {
	for _, g := range f.gateways {
		g.do(func() { g.node.SetPeers(g.peers(), g.clock()) })
	}
}

func (g *gateway) join() {
	f := g.fleet
	g.do(func() { g.joined = g.node.Join(g.name, g.peers(), g.clock()) })
	for _, other := range f.gateways[:slices.Index(f.gateways, g)] {
		f.after(time.Duration(f.random.Int64N(int64(redialTime))), func() { f.dial(g, other) })
	}
}

// add starts another gateway.
func (f *fleet) add() *gateway {
	g := f.create()
	g.join()
	f.after(redialTime/2, f.tellMembers)
	return g
}

func (f *fleet) dial(from, to *gateway) {
	switch {
	case from.stopped || to.stopped:
	case from.side != to.side || from.paused || to.paused:
		f.after(redialTime, func() { f.dial(from, to) })
	default:
		a, b := &end{gateway: from}, &end{gateway: to}
		a.other, b.other = b, a
		for _, e := range []*end{a, b} {
			g := e.gateway
			e.link = g.node.Connect(e.other.gateway.name, g.clock())
			g.ends = append(g.ends, e)
		}
		from.pump()
		to.pump()
	}
}

// do runs something in the gateway's process, and then carries what the node has to say.
func (g *gateway) do(work func()) {
	switch {
	case g.stopped:
	case g.paused:
		g.deferred = append(g.deferred, work)
	default:
		work()
		g.pump()
	}
}

func (g *gateway) pump() {
	for i := 0; i < len(g.waiting); i++ {
		if r := g.waiting[i]; isClosed(r.charge.Waiting()) {
			r.resume()
			i = -1
		}
	}
	if len(g.node.Wake()) > 0 {
		<-g.node.Wake()
		g.planStep(g.fleet.now)
	}
	for _, e := range g.ends {
		e.flush()
	}
	g.ends = slices.DeleteFunc(g.ends, func(e *end) bool { return e.closed })
	if g.left != nil && isClosed(g.left) {
		g.node.Stop(g.clock())
		g.stop()
		g.fleet.after(redialTime, g.fleet.tellMembers)
	}
}

func (g *gateway) planStep(at time.Duration) {
	g.stepAt = at
	g.fleet.after(at-g.fleet.now, func() {
		if g.stepAt == at {
			g.stepAt = -1
			g.do(func() { g.planStep(max(time.Duration(g.node.Step(g.clock()))+g.origin, g.fleet.now+time.Microsecond)) })
		}
	})
}

func (e *end) flush() {
	g, to := e.gateway, e.other
	for len(e.link.Wake()) > 0 {
		<-e.link.Wake()
		message := g.node.Flush(e.link, nil, g.clock())
		if message == nil {
			continue
		}
		f := e.gateway.fleet
		e.arrives = max(e.arrives, f.now) + time.Duration(len(message))*f.perByte
		e.transmit(func() {
			if err := to.gateway.node.Receive(to.link, message, to.gateway.clock()); err != nil {
				g.fleet.t.Fatalf("%s can't read a message of %s: %v", to.gateway.name, g.name, err)
			}
		})
	}
	if isClosed(e.link.Done()) {
		e.close()
	}
}

// transmit has something happen at the other end, after all that was sent before.
func (e *end) transmit(arrive func()) {
	f, to := e.gateway.fleet, e.other.gateway
	if e.gateway.side != to.side {
		e.stuck = append(e.stuck, arrive)
		return
	}
	e.arrives = max(e.arrives, f.now+e.gateway.distance+to.distance+oneWay+time.Duration(f.random.Int64N(int64(oneWay))))
	f.after(e.arrives-f.now, func() { to.receive(arrive) })
}

// receive is do for what arrives on a stream. What arrives within a few microseconds is answered together.
func (g *gateway) receive(arrive func()) {
	if g.paused || g.stopped {
		g.do(arrive)
		return
	}
	arrive()
	if !g.pumping {
		g.pumping = true
		g.fleet.after(oneWay/4, func() { g.do(func() { g.pumping = false }) })
	}
}

func (e *end) close() {
	if e.closed {
		return
	}
	e.closed = true
	f, to := e.gateway.fleet, e.other
	e.transmit(func() { to.gateway.node.Closed(to.link, to.gateway.clock()) })
	if !to.closed {
		f.after(redialTime, func() { f.dial(e.gateway, to.gateway) })
	}
}

func (g *gateway) stop() {
	g.stopped = true
	for _, e := range g.ends {
		e.close()
	}
}

func (g *gateway) kill() {
	g.stop()
	g.fleet.after(detectTime, g.fleet.tellMembers)
}

// leave stops the gateway once its requests have had that long to end.
func (g *gateway) leave(drain time.Duration) {
	g.draining = true
	g.fleet.after(drain, func() { g.do(func() { g.left = g.node.LeaveWithin(keyowner.LongestCopy, g.clock()) }) })
}

func (g *gateway) pause(d time.Duration) {
	g.paused = true
	g.fleet.after(d, func() {
		g.paused = false
		for _, work := range g.deferred {
			g.do(work)
		}
		g.deferred = nil
	})
}

// starve pauses the gateway for a part of each period, for a while.
func (g *gateway) starve(pause, period, length time.Duration) {
	for at := time.Duration(0); at < length; at += period {
		g.fleet.after(at, func() { g.pause(pause) })
	}
}

// partition cuts some gateways off from the others for a while.
func (f *fleet) partition(apart []*gateway, d time.Duration) {
	var ends []*end
	for _, g := range f.gateways {
		ends = append(ends, g.ends...)
	}
	for _, g := range apart {
		g.side = 1
	}
	f.after(detectTime, f.tellMembers)
	f.after(d, func() {
		for _, g := range apart {
			g.side = 0
		}
		for _, e := range ends {
			for _, arrive := range e.stuck {
				e.transmit(arrive)
			}
			e.stuck = nil
		}
		f.tellMembers()
	})
}

// records returns how many records about keys all gateways have sent.
func (f *fleet) records() (sum uint64) {
	for _, g := range f.gateways {
		sum += g.node.Stats().Records
	}
	return sum
}

// request spends units of a key at all of a gateway's limiters.
type request struct {
	key       limiter.Key
	units     int64
	tier      *limiter.Tier
	estimate  bool
	strict    bool
	lastOnly  bool          // It spends only at the last limiter.
	firstOnly bool          // It spends only at the first limiter.
	maxWait   time.Duration // replacement for the usual wait, or 0
	keep      bool          // The test ends the charge itself.
	lasts     time.Duration // It is settled after this long.

	gateway             *gateway
	charge              limiter.Charge
	limiter.Decision    // of the step that refused, or else the first
	start, end, release time.Duration
	waited, done        bool
}

func keyOf(n int) limiter.Key { return limiter.Key{Lo: uint64(n)} }

// send starts a request. It is decided as the fleet runs.
func (g *gateway) send(r *request) *request {
	r.gateway = g
	g.do(func() {
		r.start = g.fleet.now
		for i, l := range g.limiters {
			if i > 0 && r.firstOnly {
				break
			}
			if r.lastOnly && i < len(g.limiters)-1 {
				continue
			}
			r.charge.Add(l, limiter.Key{Hi: uint64(i), Lo: r.key.Lo}, r.units) // The keys of two limits have different owners.
			r.charge.Under(r.tier)
			if r.strict {
				r.charge.Strict()
			}
			if r.estimate {
				r.charge.Estimate()
			}
		}
		r.follow(r.charge.Take(g.clock()))
		if r.waited {
			g.fleet.after(cmp.Or(r.maxWait, maxWait), func() { g.do(r.timeOut) })
		}
	})
	return r
}

// call sends a request and runs the fleet until it is decided.
func (g *gateway) call(r *request) *request {
	g.send(r)
	for !r.done {
		g.fleet.run(oneWay / 10)
	}
	return r
}

func (r *request) timeOut() {
	for !r.done {
		r.resume()
	}
}

func (r *request) resume() {
	g := r.gateway
	g.waiting = slices.DeleteFunc(g.waiting, func(other *request) bool { return other == r })
	r.follow(r.charge.Resume(g.clock()))
}

func (r *request) follow(refusedBy int) {
	g := r.gateway
	if wait := r.charge.Waiting(); wait != nil {
		r.waited = true
		g.waiting = append(g.waiting, r)
		return
	}
	r.done = true
	r.end = g.fleet.now
	r.release = r.end + r.lasts
	r.Decision = r.charge.Decisions()[max(0, refusedBy)]
	if r.OK && !r.keep {
		g.fleet.after(r.lasts, r.settle)
	}
}

func (r *request) settle() { r.gateway.do(func() { r.charge.Settle(r.gateway.clock()) }) }

func (r *request) correct(units int64) {
	r.gateway.do(func() { r.charge.Correct(0, units, r.gateway.clock()) })
}
