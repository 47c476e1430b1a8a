package permits

import (
	"cmp"
	"container/heap"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/base/mono"
	"weir/shaping"
)

// world runs real nodes and gates on the virtual clock of a synctest bubble. One goroutine makes all events, so a seed repeats.
type world struct {
	t      *testing.T
	random *rand.Rand
	start  time.Time
	agenda agenda
	events int

	settings  Settings
	roundTrip time.Duration
	loss      float64 // share of the messages that the stream has to send again
	alone     bool    // the gateways share nothing
	gateways  []*gateway
	pipes     []*pipe

	messages, bytes, steps int

	mu       sync.Mutex
	answered []*request
	waiters  sync.WaitGroup
}

type gateway struct {
	name     string
	gate     *shaping.Gate
	node     *Node // nil if it shares nothing
	pool     *Pool
	shedder  *shaping.Shedder // nil: nothing is shed
	pipes    map[*Link]*pipe  // on which it sends
	dialing  map[string]bool
	stepAt   mono.Time
	side     int // of a split
	down     bool
	draining bool
	paused   bool
	deferred []func() // while it is paused

	inFlight, elsewhere map[uint64]int // by endpoint
}

// pipe is one direction of a stream.
type pipe struct {
	from, to *gateway
	link     *Link // at to
	free     mono.Time
	stuck    [][]byte // in a split
}

type request struct {
	number  int
	gateway *gateway
	seat    shaping.Seat
	refusal shaping.Refusal
	then    func(*request)
}

// simulate runs f in a new world.
func simulate(t *testing.T, seed uint64, s Settings, roundTrip time.Duration, f func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, random: rand.New(rand.NewPCG(seed, 0)), start: time.Now(), settings: s, roundTrip: roundTrip}
		defer w.waiters.Wait()
		f(w)
	})
}

func (w *world) now() mono.Time { return mono.Time(time.Since(w.start)) }

func (w *world) after(d time.Duration, f func()) {
	w.events++
	heap.Push(&w.agenda, event{w.now().Add(d), w.events, f})
}

// run lets d pass.
func (w *world) run(d time.Duration) {
	end := w.now().Add(d)
	w.settle()
	for len(w.agenda) > 0 && w.agenda[0].at <= end {
		e := heap.Pop(&w.agenda).(event)
		if wait := e.at.Sub(w.now()); wait > 0 {
			time.Sleep(wait)
			synctest.Wait()
		}
		e.do()
		w.settle()
	}
	time.Sleep(end.Sub(w.now()))
}

// settle goes on with the requests that have their answers, and steps the nodes that want it.
func (w *world) settle() {
	for busy := true; busy; {
		synctest.Wait()
		w.mu.Lock()
		answered := w.answered
		w.answered = nil
		w.mu.Unlock()
		slices.SortFunc(answered, func(a, b *request) int { return cmp.Compare(a.number, b.number) })
		for _, r := range answered {
			r.gateway.do(func() { r.then(r) })
		}
		busy = len(answered) > 0
		for _, g := range w.gateways {
			if g.node != nil && !g.down && !g.paused && len(g.node.wake) > 0 {
				<-g.node.wake
				w.step(g)
				busy = true
			}
		}
	}
}

// do runs f in the gateway's process.
func (g *gateway) do(f func()) {
	switch {
	case g.paused:
		g.deferred = append(g.deferred, f)
	case !g.down:
		f()
	}
}

// enter asks for a permit at g, and calls then with the answer.
func (w *world) enter(g *gateway, class shaping.Class, then func(*request)) {
	w.events++
	r := &request{number: w.events, gateway: g, then: then}
	var free bool
	if r.seat, free = g.gate.TryEnterAs(class, w.now()); free {
		then(r)
		return
	}
	w.waiters.Go(func() {
		r.seat, r.refusal = g.gate.Enter(shaping.Ask{Class: class, Due: mono.Never}, w.now())
		w.mu.Lock()
		defer w.mu.Unlock()
		w.answered = append(w.answered, r)
	})
	synctest.Wait()
}

// launch starts n gateways, and lets them find each other.
func (w *world) launch(n int) {
	for range n {
		w.add(fmt.Sprintf("g%02d", len(w.gateways)))
	}
	w.run(2 * time.Second)
}

// add starts a gateway. It knows the others at once, and they hear of it by gossip.
func (w *world) add(name string) *gateway {
	conf := w.settings.gate()
	if w.settings.Adaptive && w.alone {
		conf.Estimator, _ = shaping.NewEstimator(w.settings.Tuning)
	}
	g := &gateway{name: name, gate: shaping.NewGate(conf), pipes: map[*Link]*pipe{}, dialing: map[string]bool{}, inFlight: map[uint64]int{}}
	w.gateways = append(w.gateways, g)
	if !w.alone {
		g.node = NewNode(name)
		g.pool = g.node.Share("api", g.gate, g, w.settings, w.now())
		w.after(0, func() { w.tellPeers(g) })
		w.gossip(0)
		w.dial(g)
	}
	if w.settings.Adaptive {
		phase := time.Duration(len(w.gateways)) * 37 * ms % tickEvery
		w.after(phase, func() { w.monitor(g) })
	}
	return g
}

// monitor does what a gateway does for an adaptive pool every 100 ms.
func (w *world) monitor(g *gateway) {
	g.do(func() {
		if w.alone {
			g.gate.Tick(w.now())
		} else {
			g.pool.SetLoad(g.pool.load, g.shedder)
		}
		w.after(tickEvery, func() { w.monitor(g) })
	})
}

// gossip tells all gateways who is there, after d and the time that news takes.
func (w *world) gossip(d time.Duration) {
	for _, g := range w.gateways {
		w.after(d+time.Duration(w.random.Int64N(int64(300*time.Millisecond))), func() { g.do(func() { w.tellPeers(g) }) })
	}
}

func (w *world) tellPeers(g *gateway) {
	var peers []Peer
	for _, other := range w.gateways {
		if other != g && !other.node.left {
			peers = append(peers, Peer{Name: other.name, Lost: !reaches(g, other)})
		}
	}
	g.node.SetPeers(peers)
	w.dialOnce(g)
}

func reaches(a, b *gateway) bool { return a.side == b.side && !b.down && !b.paused }

func (w *world) dial(g *gateway) {
	w.after(500*time.Millisecond, func() {
		g.do(func() {
			w.dialOnce(g)
			w.dial(g)
		})
	})
}

func (w *world) dialOnce(g *gateway) {
	for _, name := range g.node.Candidates() {
		i := slices.IndexFunc(w.gateways, func(other *gateway) bool { return other.name == name })
		linked := slices.ContainsFunc(g.node.links, func(l *Link) bool { return l.uplink && l.peer == name })
		if i < 0 || linked || g.dialing[name] {
			continue
		}
		to := w.gateways[i]
		g.dialing[name] = true
		w.after(3*w.roundTrip, func() {
			g.dialing[name] = false
			if reaches(g, to) && reaches(to, g) {
				up, down := g.node.Dialed(name), to.node.Accepted(g.name)
				g.pipes[up] = &pipe{from: g, to: to, link: down}
				to.pipes[down] = &pipe{from: to, to: g, link: up}
				w.pipes = append(w.pipes, g.pipes[up], to.pipes[down])
			}
		})
	}
}

func (w *world) step(g *gateway) {
	w.steps++
	sends, next := g.node.Step(w.now())
	for _, s := range sends {
		w.send(g.pipes[s.Link], s.Message)
	}
	if next == mono.Never || g.stepAt > w.now() && g.stepAt <= next {
		return
	}
	g.stepAt = next
	w.after(next.Sub(w.now()), func() {
		if g.stepAt == next {
			g.do(func() { w.step(g) })
		}
	})
}

// send delivers a message, or the end of the stream if it is nil. A lost one comes late, and holds up those behind it, as in TCP.
func (w *world) send(p *pipe, message []byte) {
	if p.from.side != p.to.side || len(p.stuck) > 0 {
		p.stuck = append(p.stuck, message)
		return
	}
	w.messages++
	w.bytes += len(message)
	delay := time.Duration(float64(w.roundTrip) * (0.4 + 0.2*w.random.Float64()))
	switch roll := w.random.Float64(); {
	case roll < w.loss/10:
		delay += 200 * time.Millisecond
	case roll < w.loss:
		delay += max(2*w.roundTrip, 10*time.Millisecond)
	}
	p.free = max(p.free, w.now().Add(delay))
	w.after(p.free.Sub(w.now()), func() {
		p.to.do(func() {
			if message == nil {
				p.to.node.Closed(p.link, w.now())
			} else if err := p.to.node.Receive(p.link, message, w.now()); err != nil {
				w.t.Errorf("%s from %s: %v", p.to.name, p.from.name, err)
			}
			w.step(p.to)
		})
	})
}

// detection is how long memberlist takes to declare a gateway dead.
const detection = 6 * time.Second

func (w *world) kill(g *gateway) {
	g.down = true
	for _, p := range w.pipes {
		if p.from == g {
			w.send(p, nil)
		}
	}
	w.gossip(detection)
}

// stop ends a gateway that has no requests in good order.
func (w *world) stop(g *gateway) {
	g.node.Leave(w.now())
	w.step(g)
	g.down = true
	w.gossip(0)
}

func (w *world) pause(g *gateway) {
	g.paused = true
	w.gossip(detection)
}

func (w *world) resume(g *gateway) {
	g.paused = false
	for _, f := range g.deferred {
		f()
	}
	g.deferred = nil
	w.gossip(time.Second)
}

func (w *world) split(apart ...*gateway) {
	for _, g := range apart {
		g.side = 1
	}
	w.gossip(detection)
}

func (w *world) heal() {
	for _, g := range w.gateways {
		g.side = 0
	}
	for _, p := range w.pipes {
		stuck := p.stuck
		p.stuck = nil
		for _, message := range stuck {
			w.send(p, message)
		}
	}
	w.gossip(time.Second)
}

type event struct {
	at     mono.Time
	number int
	do     func()
}

type agenda []event

func (a agenda) Len() int { return len(a) }
func (a agenda) Less(i, j int) bool {
	return a[i].at < a[j].at || a[i].at == a[j].at && a[i].number < a[j].number
}
func (a agenda) Swap(i, j int) { a[i], a[j] = a[j], a[i] }
func (a *agenda) Push(e any)   { *a = append(*a, e.(event)) }
func (a *agenda) Pop() any {
	e := (*a)[len(*a)-1]
	*a = (*a)[:len(*a)-1]
	return e
}
