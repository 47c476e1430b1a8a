package escrow

import (
	"container/heap"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"
)

// This file runs real nodes on a virtual clock, with a network that loses, doubles and reorders messages.

const (
	ms        = time.Millisecond
	firstTime = Time(1_800_000_000 * time.Second)
	tableID   = 7 << PeriodBits
)

type testBudget struct {
	used atomic.Int64
	most int64
}

func (b *testBudget) Fits(bytes int64) bool { return b.most == 0 || b.used.Load()+bytes <= b.most }
func (b *testBudget) Add(bytes int64)       { b.used.Add(bytes) }

type disk struct {
	home  uint64
	state []byte
	lines map[string]Saved
}

func (d *disk) clone() *disk { return &disk{home: d.home, state: d.state, lines: maps.Clone(d.lines)} }

type gateway struct {
	name    string
	node    *Node
	table   *Table
	budget  *testBudget
	disk    *disk
	skew    time.Duration
	use     Use
	side    int  // gateways on different sides don't reach each other
	serving bool // it gets requests
	stopped bool
	frozen  Time // paused until then
	timer   Time
	busy    int // requests in progress
	waiting map[*Waiter]func()
}

type event struct {
	at    Time
	order int
	do    func()
}

type events []event

func (e events) Len() int      { return len(e) }
func (e events) Swap(i, j int) { e[i], e[j] = e[j], e[i] }
func (e *events) Push(x any)   { *e = append(*e, x.(event)) }
func (e events) Less(i, j int) bool {
	return e[i].at < e[j].at || e[i].at == e[j].at && e[i].order < e[j].order
}

func (e *events) Pop() any {
	last := (*e)[len(*e)-1]
	*e = (*e)[:len(*e)-1]
	return last
}

type world struct {
	rng        *rand.Rand
	now        Time
	events     events
	order      int
	gateways   []*gateway // those that run
	named      int
	use        Use // of new gateways
	loss       float64
	distance   time.Duration // added delay of each message
	maxSkew    time.Duration
	chunk      int
	sent       int    // bytes
	firewalled string // No call reaches the gateway of this name.
	tamper     func(*gateway)
	fail       func(format string, args ...any)
}

func newWorld(seed uint64, use Use, fail func(string, ...any)) *world {
	return &world{rng: rand.New(rand.NewPCG(seed, 23)), now: firstTime, use: use, chunk: messageBytes, fail: fail}
}

func (w *world) after(d time.Duration, do func()) {
	w.order++
	heap.Push(&w.events, event{at: w.now.Add(d), order: w.order, do: do})
}

// at runs do at a gateway after d, or after its pause, unless it has stopped.
func (w *world) at(g *gateway, d time.Duration, do func()) {
	w.after(d, func() {
		switch {
		case g.stopped:
		case w.now < g.frozen:
			w.at(g, g.frozen.Sub(w.now)+w.between(0, ms), do)
		default:
			do()
			w.poll(g)
		}
	})
}

func (w *world) between(least, most time.Duration) time.Duration {
	return least + time.Duration(w.rng.Int64N(int64(most-least)+1))
}

func (w *world) clock(g *gateway) Time { return w.now.Add(g.skew) }

func (w *world) run(d time.Duration) {
	end := w.now.Add(d)
	for len(w.events) > 0 && w.events[0].at <= end {
		e := heap.Pop(&w.events).(event)
		w.now = e.at
		e.do()
	}
	w.now = end
}

func (w *world) runUntil(what string, done func() bool) {
	for end := w.now.Add(20 * time.Second); !done(); w.run(ms) {
		if w.now > end {
			w.fail("%s takes more than 20 s", what)
		}
	}
}

func closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// poll does what a gateway's goroutines would do after a change of its node.
func (w *world) poll(g *gateway) {
	if w.tamper != nil {
		w.tamper(g)
	}
	if closed(g.node.Wake()) {
		w.stepAt(g, w.now.Add(w.between(0, ms/10)))
	}
	var done []*Waiter
	for waiter := range g.waiting {
		if closed(waiter.Done) {
			done = append(done, waiter)
		}
	}
	slices.SortFunc(done, func(a, b *Waiter) int { return int(a.ticket) - int(b.ticket) })
	for _, waiter := range done {
		g.waiting[waiter]()
	}
	if len(done) > 0 {
		w.poll(g)
	}
}

func (w *world) stepAt(g *gateway, at Time) {
	if g.timer != 0 && g.timer <= at {
		return
	}
	g.timer = at
	w.at(g, max(0, at.Sub(w.now)), func() {
		if g.timer != at {
			return
		}
		g.timer = 0
		calls, next := g.node.Step(w.clock(g))
		for _, c := range calls {
			w.call(g, c)
		}
		w.stepAt(g, max(next.Add(-g.skew), w.now+1))
	})
}

// delay is one way through a LAN: about 0.3 ms, and 5 to 15 ms once in a hundred.
func (w *world) delay() time.Duration {
	if w.rng.IntN(100) == 0 {
		return w.between(5*ms, 15*ms)
	}
	return w.between(ms/10, ms/2)
}

// carry delivers a message not at all, once, or twice.
func (w *world) carry(from, to *gateway, message []byte, deliver func()) {
	w.sent += len(message)
	if from.side != to.side || w.rng.Float64() < w.loss {
		return
	}
	w.at(to, w.distance+w.delay(), deliver)
	if w.rng.Float64() < w.loss {
		w.at(to, w.between(0, 300*ms), deliver)
	}
}

func (w *world) call(g *gateway, c Call) {
	i := slices.IndexFunc(w.gateways, func(other *gateway) bool { return other.name == c.To })
	if i < 0 {
		w.at(g, w.delay(), func() { g.node.Failed(c.To, true, w.clock(g)) })
		return
	}
	if c.To == w.firewalled {
		w.at(g, 40*ms, func() { g.node.Failed(c.To, false, w.clock(g)) })
		return
	}
	to, ended := w.gateways[i], false
	w.carry(g, to, c.Message, func() {
		reply, err := to.node.Answer(c.Message, w.clock(to))
		if err != nil {
			return
		}
		w.carry(to, g, reply, func() {
			ended = true
			g.node.Replied(c.To, reply, w.clock(g)) // a late one may be refused
		})
	})
	w.at(g, 2*w.distance+40*ms, func() {
		if !ended {
			g.node.Failed(c.To, false, w.clock(g))
		}
	})
}

// gossip tells each gateway, a little later, whom it can reach.
func (w *world) gossip(after time.Duration) {
	for _, g := range w.gateways {
		w.at(g, after+w.between(0, 300*ms), func() { g.node.SetMembers(w.reachable(g)) })
	}
}

func (w *world) reachable(g *gateway) (names []string) {
	for _, other := range w.gateways {
		if other != g && other.side == g.side && w.now >= other.frozen {
			names = append(names, other.name)
		}
	}
	return names
}

// launch starts a gateway, with a new name and an empty disk unless they are given. The channel is closed once it is ready.
func (w *world) launch(name string, d *disk) (*gateway, <-chan struct{}) {
	if name == "" {
		w.named++
		name = fmt.Sprint("g", w.named)
	}
	if d == nil {
		d = &disk{home: w.rng.Uint64(), lines: map[string]Saved{}}
	}
	g := &gateway{name: name, disk: d, use: w.use, budget: new(testBudget), waiting: map[*Waiter]func(){}}
	g.skew = w.between(0, w.maxSkew)
	g.node = NewNode(w.rng.Uint64(), g.budget)
	g.node.maxMessage = w.chunk
	g.node.SetHome(d.home)
	g.node.SetSaving(true)
	if d.state != nil {
		w.must(g.node.RestoreState(d.state, w.clock(g)))
	}
	for _, id := range slices.Sorted(maps.Keys(d.lines)) {
		saved := d.lines[id]
		_, err := g.node.Restore(&saved, w.clock(g))
		w.must(err)
	}
	g.table = g.node.Table(tableID, w.clock(g))
	g.table.Install(g.use, w.now)
	ready := g.node.Join(name, w.reachable(g), w.clock(g))
	w.gateways = append(w.gateways, g)
	w.gossip(0)
	w.stepAt(g, w.now)
	var saveRegularly func()
	saveRegularly = func() {
		g.save()
		w.at(g, 100*ms, saveRegularly)
	}
	w.at(g, 0, saveRegularly)
	return g, ready
}

func (w *world) start(name string, d *disk) *gateway {
	g, ready := w.launch(name, d)
	w.runUntil("joining", func() bool { return closed(ready) })
	g.serving = true
	return g
}

func (w *world) must(err error) {
	if err != nil {
		w.fail("%v", err)
	}
}

func (g *gateway) save() {
	changes, state := g.node.UnsavedInBatches(math.MaxInt, nil)
	if state != nil {
		g.disk.state = state
	}
	for _, c := range changes {
		g.disk.lines[fmt.Sprint(c.Table, c.Key, c.Until)] = c
	}
}

// stop drains gateways and has them leave, all at once.
func (w *world) stop(all ...*gateway) {
	for _, g := range all {
		g.serving = false
	}
	w.runUntil("draining", func() bool { return !slices.ContainsFunc(all, func(g *gateway) bool { return g.busy > 0 }) })
	gone := map[*gateway]<-chan struct{}{}
	for _, g := range all {
		gone[g] = g.node.Leave()
		w.poll(g)
	}
	w.runUntil("leaving", func() bool {
		for _, g := range all {
			if !g.stopped && closed(gone[g]) {
				g.save()
				w.remove(g, 0)
			}
		}
		return !slices.ContainsFunc(all, func(g *gateway) bool { return !g.stopped })
	})
}

func (w *world) remove(g *gateway, noticedAfter time.Duration) {
	g.stopped = true
	w.gateways = slices.DeleteFunc(w.gateways, func(other *gateway) bool { return other == g })
	w.gossip(noticedAfter)
}

func (w *world) sync(g *gateway) {
	done := g.node.Sync()
	w.poll(g)
	w.runUntil("a sync", func() bool { return closed(done) })
}

// starve lets a gateway run for only 50 ms in every 350, for a while.
func (w *world) starve(g *gateway, length time.Duration) {
	for at := time.Duration(0); at < length; at += 350 * ms {
		w.after(at, func() { g.frozen = w.now.Add(300 * ms) })
	}
}

// pick returns one of the gateways that get requests, or nil.
func (w *world) pick() *gateway {
	serving := slices.DeleteFunc(slices.Clone(w.gateways), func(g *gateway) bool { return !g.serving })
	if len(serving) == 0 {
		return nil
	}
	return serving[w.rng.IntN(len(serving))]
}

// take runs a request at a gateway, and calls done with its result, at once or after a wait.
func (w *world) take(g *gateway, r *Request, done func(out Result, waited bool)) {
	var out Result
	g.table.Take(r, &out)
	waiter := out.Waiter
	if out.Outcome != Waiting {
		done(out, false)
		return
	}
	finish := func() {
		if g.waiting[waiter] != nil {
			delete(g.waiting, waiter)
			done(g.table.Finish(waiter), true)
		}
	}
	g.waiting[waiter] = finish
	w.at(g, 500*ms, finish)
}
