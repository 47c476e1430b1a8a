package shaping

import (
	"container/heap"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"weir/internal/base/mono"
)

// control is what decides who is shed: a Shedder, or what it is compared with.
type control interface {
	Shed(b Band, roll uint32) bool
	Tick(now mono.Time, l *Load)
}

// scene is 2 s at half the capacity, 18 s of overload, and 6 s at half the capacity again, in virtual time.
type scene struct {
	capacity float64 // requests a second
	offered  float64 // in the overload, times the capacity
	mix      [Bands]float64
	priority bool // the queue serves bands in order, not first come first served
	late     bool // the queue delay is what those who left the queue have waited
	seed     uint64
}

// outcome is what a client and an operator would see of it.
type outcome struct {
	goodput float64       // share of the seats that is busy in the overload: what is served, without the luck of the draw
	delay   time.Duration // mean wait that the queue means, from 2 s after the overload began
	wild    float64       // share of the time from then on in which it is beyond three times its limit
	settled time.Duration // after the overload began, until that wait is below 75 ms on average over half a second
	cleared time.Duration // after the overload ended, until nobody is shed
	passed  [Bands]float64
}

// server has 100 seats, exponential service times and a queue of at most 1,024 requests and 500 ms.
type server struct {
	scene
	rng     *rand.Rand
	busy    ends
	queue   [Bands][]float64 // arrivals
	waiting int
	waited  uint64
	seen    float64 // until when the next is summed up
	work    float64 // seats that were busy, times seconds
	least   float64 // wait of those who got a seat since the last tick
}

type ends []float64

func (e ends) Len() int           { return len(e) }
func (e ends) Less(i, j int) bool { return e[i] < e[j] }
func (e ends) Swap(i, j int)      { e[i], e[j] = e[j], e[i] }
func (e *ends) Push(x any)        { *e = append(*e, x.(float64)) }
func (e *ends) Pop() any {
	x := (*e)[len(*e)-1]
	*e = (*e)[:len(*e)-1]
	return x
}

const simSeats = 100

func (s *server) begin(at, wait float64) {
	s.least = min(s.least, wait)
	heap.Push(&s.busy, at+s.rng.ExpFloat64()*simSeats/s.capacity)
}

func (s *server) advance(now float64) {
	for len(s.busy) > 0 && s.busy[0] <= now {
		at := s.busy[0]
		s.sum(at)
		heap.Pop(&s.busy)
		for s.waiting > 0 {
			b := 0
			for len(s.queue[b]) == 0 {
				b++
			}
			came := s.queue[b][0]
			s.queue[b] = s.queue[b][1:]
			s.waiting--
			if at-came <= 0.5 {
				s.waited++
				s.begin(at, at-came)
				break
			}
		}
	}
	s.sum(now)
}

func (s *server) sum(now float64) {
	s.work += float64(len(s.busy)) * (now - s.seen)
	s.seen = now
}

func (s *server) arrive(now float64, b Band) {
	if !s.priority {
		b = 0
	}
	s.advance(now)
	switch {
	case len(s.busy) < simSeats:
		s.begin(now, 0)
	case s.waiting < 1024:
		s.queue[b] = append(s.queue[b], now)
		s.waiting++
	}
}

// tell is what a gate would say every 100 ms.
func (s *server) tell(now float64) QueueState {
	for b, q := range s.queue {
		for len(q) > 0 && now-q[0] > 0.5 { // they have left
			q = q[1:]
			s.waiting--
		}
		s.queue[b] = q
	}
	q := QueueState{Waiting: s.waiting, Waited: s.waited}
	if s.least > 0 && !math.IsInf(s.least, 1) {
		q.Standing = time.Duration(s.least * 1e9)
	} else if s.least > 0 && s.waiting > 0 {
		q.Standing = 500 * time.Millisecond
	}
	s.least = math.Inf(1)
	return q
}

func (sc scene) run(t *testing.T, c control) (o outcome) {
	t.Helper()
	const from, to, end = 2.0, 20.0, 26.0
	s := &server{scene: sc, rng: rand.New(rand.NewPCG(sc.seed, 1)), least: math.Inf(1)}
	m := meter(t, LoadConfig{QueueDelay: 50 * time.Millisecond})
	var backlog Backlog
	var offered, passed [Bands]float64
	var shedLast float64
	var waits []float64 // every 100 ms of the overload
	for now, ticked := 0.0, 0.0; now < end; {
		rate := 0.5 * sc.capacity
		if now > from && now < to {
			rate = sc.offered * sc.capacity
		}
		now += s.rng.ExpFloat64() / rate
		for now-ticked > 0.1 {
			ticked += 0.1
			s.advance(ticked)
			q := s.tell(ticked)
			r := Readings{QueueDelay: backlog.Tick(mono.Time(ticked*1e9), q)}
			if sc.late {
				r[QueueDelay].Value = q.Standing.Seconds()
			}
			l := m.Tick(mono.Time(ticked*1e9), &r)
			for b := range s.queue {
				l.Waiting[b] = len(s.queue[b])
			}
			c.Tick(mono.Time(ticked*1e9), &l)
			if ticked > from+0.05 && ticked < to+0.05 {
				o.goodput += s.work / simSeats / (to - from)
				waits = append(waits, r[QueueDelay].Value)
			}
			s.work = 0
		}
		b := pick(sc.mix, s.rng.Float64())
		in := now > from && now < to
		if in {
			offered[b]++
		}
		if c.Shed(b, s.rng.Uint32()) {
			shedLast = now
			continue
		}
		if in {
			passed[b]++
		}
		s.arrive(now, b)
	}
	o.cleared = time.Duration(max(0, shedLast-to) * 1e9)
	for b := range passed {
		o.passed[b] = passed[b] / max(1, offered[b])
	}
	o.judge(waits)
	return o
}

// judge works out what the waits say.
func (o *outcome) judge(waits []float64) {
	last := 0.0
	for i := range waits {
		last += waits[i]
		if i >= 5 {
			last -= waits[i-5]
		}
		if i >= 20 {
			o.delay += time.Duration(waits[i] * 1e9)
			if waits[i] > 0.15 {
				o.wild++
			}
		}
		if i >= 5 && last/5 > 0.075 && o.settled == time.Duration(i-1)*time.Duration(tenth) {
			o.settled = time.Duration(i) * time.Duration(tenth)
		} else if i < 5 {
			o.settled = time.Duration(i) * time.Duration(tenth)
		}
	}
	o.delay /= time.Duration(len(waits) - 20)
	o.wild /= float64(len(waits) - 20)
}

// runs returns the mean outcome of three draws, for a single one swings more than its like now and then.
func (sc scene) runs(t *testing.T, c func() control) (mean outcome) {
	t.Helper()
	const n = 3
	for sc.seed = 1; sc.seed <= n; sc.seed++ {
		o := sc.run(t, c())
		mean.goodput += o.goodput / n
		mean.delay += o.delay / n
		mean.wild += o.wild / n
		mean.settled += o.settled / n
		mean.cleared += o.cleared / n
		for b := range o.passed {
			mean.passed[b] += o.passed[b] / n
		}
	}
	return mean
}

func pick(mix [Bands]float64, roll float64) Band {
	for b := range Band(Low) {
		if roll -= mix[b]; roll < 0 {
			return b
		}
	}
	return Low
}

// plain is the plain rule: the probability is an integral of the load.
type plain struct {
	p    float64
	odds [Bands]float64
}

func (p *plain) Shed(b Band, roll uint32) bool { return float64(roll)/(1<<32) < p.odds[b] }

func (p *plain) Tick(_ mono.Time, l *Load) {
	p.p = max(0, min(1, p.p+0.1*(l.Level-0.8)/0.2))
	for b, m := range defaults.Multipliers {
		p.odds[b] = min(1, p.p*m)
	}
}

var defaults = ShedConfig{Threshold: 0.8, Rate: 0.1, Multipliers: [Bands]float64{0, 0.1, 0.5, 1}}

var mixes = map[string][Bands]float64{"mixed": {0.05, 0.1, 0.35, 0.5}, "high": {0, 1, 0, 0}, "normal": {0, 0, 1, 0}, "low": {0, 0, 0, 1}}

// TestOverload: from a little too much to ten times too much, whoever comes, the server keeps busy, the wait stays near its limit, and it is over soon.
func TestOverload(t *testing.T) {
	for name, mix := range mixes {
		for _, priority := range []bool{false, true} {
			if priority && name != "mixed" {
				continue
			}
			for _, offered := range []float64{1.1, 1.5, 2, 4, 10} {
				o := scene{1000, offered, mix, priority, false, 0}.runs(t, func() control { return shedder(t, defaults) })
				at := fmt.Sprintf("%s ×%v (by priority %v): %+v", name, offered, priority, o)
				t.Log(at)
				if o.goodput < 0.98 || o.delay < 30*time.Millisecond || o.delay > 65*time.Millisecond || o.wild > 0.05 {
					t.Error("swings or starves:", at)
				}
				if o.settled > 2200*time.Millisecond && offered < 5 || o.settled > 3*time.Second || o.cleared > 2*time.Second {
					t.Error("slow:", at)
				}
				if o.passed[Critical] < 1-1e-9 && mix[Critical] > 0 || mix[Low] > 0 && o.passed[Low] == 0 || name == "mixed" && !(o.passed[High] > o.passed[Normal] && o.passed[Normal] > o.passed[Low]) {
					t.Error("wrong order:", at)
				}
			}
		}
	}
}

// TestFullQueue: a queue that cannot grow beyond 125 ms hides how much too much there is.
func TestFullQueue(t *testing.T) {
	o := scene{8000, 2, mixes["normal"], false, false, 1}.run(t, shedder(t, defaults))
	if o.settled > 1500*time.Millisecond || o.delay > 50*time.Millisecond {
		t.Errorf("%+v", o)
	}
}

// TestRates: slow or fast, the rate is no way to make it swing.
func TestRates(t *testing.T) {
	for _, rate := range []float64{0.05, 0.2, 1} {
		c := defaults
		c.Rate = rate
		o := scene{1000, 4, mixes["normal"], false, false, 1}.run(t, shedder(t, c))
		t.Logf("rate %v: %+v", rate, o)
		if o.goodput < 0.97 || o.wild > 0.1 || o.delay > 80*time.Millisecond {
			t.Errorf("rate %v: %+v", rate, o)
		}
	}
}

// TestNoOverload: nothing is shed where all can be served.
func TestNoOverload(t *testing.T) {
	for _, offered := range []float64{0.5, 0.8, 0.9} {
		o := scene{1000, offered, mixes["low"], false, false, 1}.run(t, shedder(t, defaults))
		if o.passed[Low] < 1 {
			t.Errorf("×%v: %v passed", offered, o.passed[Low])
		}
	}
}

// TestPlainRule is why the rule is not the plain one: at probabilities up to 1 it does not get at those with small multipliers, it lets the queue swing, and
// with the delay that is usually measured it starves the server.
func TestPlainRule(t *testing.T) {
	for name, mix := range mixes {
		o := scene{1000, 4, mix, false, false, 1}.run(t, &plain{})
		late := scene{1000, 4, mix, false, true, 1}.run(t, &plain{})
		t.Logf("%s ×4: %+v\nlate: %+v", name, o, late)
		if o.delay < 100*time.Millisecond || o.wild < 0.3 {
			t.Errorf("the plain rule does well, for once: %s %+v", name, o)
		}
		if name == "low" && late.goodput > 0.95 {
			t.Errorf("the plain rule does well, for once: %s %+v", name, late)
		}
	}
}
