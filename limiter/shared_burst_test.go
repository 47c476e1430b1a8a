package limiter

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"weir/internal/base/mono"
)

// wiredCrew is a crew whose frames take time, and whose nodes step as a gateway does: when a key calls, and when Step asks for it.
type wiredCrew struct {
	*crew
	key    Key
	now    mono.Time
	delay  time.Duration
	next   []mono.Time // by node
	flying []wireFrame // in the order of arrival
}

type wireFrame struct {
	from    int
	arrives mono.Time
	data    []byte
}

// newWiredCrew returns nodes whose frames take delay, and which assume that they take assumed.
func newWiredCrew(t *testing.T, nodes int, s Spec, delay, assumed time.Duration) *wiredCrew {
	c := &wiredCrew{crew: newCrew(t, nodes, s, Options{}), key: simKey(1), delay: delay, next: make([]mono.Time, nodes)}
	for i, f := range c.fleets {
		f.SetDelay(assumed, 0)
		f.next = mono.Time(i+1) * mono.Time(7*time.Millisecond) // regular frames leave at 7 ms, 14 ms and so on
	}
	c.pass(150 * time.Millisecond)
	return c
}

// pass lets d pass.
func (c *wiredCrew) pass(d time.Duration) {
	for end := c.now.Add(d); ; {
		c.exchange()
		if c.now == end {
			return
		}
		c.now = end
		for _, next := range c.next {
			c.now = min(c.now, next)
		}
		if len(c.flying) > 0 {
			c.now = min(c.now, c.flying[0].arrives)
		}
	}
}

// exchange delivers the frames that have arrived, and steps the nodes that are due.
func (c *wiredCrew) exchange() {
	for ; len(c.flying) > 0 && c.flying[0].arrives <= c.now; c.flying = c.flying[1:] {
		for i, f := range c.fleets {
			if i == c.flying[0].from {
				continue
			}
			if err := f.Receive(c.flying[0].data, c.now); err != nil {
				c.t.Fatal(err)
			}
		}
	}
	for i, f := range c.fleets {
		select {
		case <-f.Wake():
		default:
			if c.now < c.next[i] {
				continue
			}
		}
		frames, next := f.Step(c.now)
		c.next[i] = max(next, c.now+1)
		for _, b := range frames {
			c.flying = append(c.flying, wireFrame{i, c.now.Add(c.delay), b})
		}
	}
}

// burst sends requests to the given nodes in turn, and returns how many pass.
func (c *wiredCrew) burst(requests int, gap time.Duration, nodes ...int) (passed int) {
	for i := range requests {
		if c.limiters[nodes[i%len(nodes)]].Take(c.key, 1, c.now).OK {
			passed++
		}
		c.pass(gap)
	}
	return passed
}

const µs = time.Microsecond

// eachFastNetwork runs test for requests and frames as fast as on one machine. A gateway assumes a delay of 500 µs until it has
// measured one. The limit is 50 units on three nodes, and hardly refills.
func eachFastNetwork(t *testing.T, test func(t *testing.T, fleet func() *wiredCrew, gap time.Duration)) {
	for _, s := range []Spec{
		{Rate: Rate{N: 50, Per: 240 * time.Hour, Burst: 50}},
		{Algorithm: SlidingWindow, Parts: 10, Rate: Rate{N: 50, Per: 30 * time.Second}},
	} {
		for _, gap := range []time.Duration{50 * µs, 100 * µs, 150 * µs, 200 * µs, 1000 * µs} {
			for _, delay := range []time.Duration{50 * µs, 200 * µs} {
				for _, assumed := range []time.Duration{delay, 500 * µs} {
					t.Run(fmt.Sprintf("%v/gap=%v/delay=%v/assumed=%v", s.Algorithm, gap, delay, assumed), func(t *testing.T) {
						test(t, func() *wiredCrew { return newWiredCrew(t, 3, s, delay, assumed) }, gap)
					})
				}
			}
		}
	}
}

// A burst that is over before the shares have followed it gets about what a single limiter grants.
func TestSharedQuickBurst(t *testing.T) {
	eachFastNetwork(t, func(t *testing.T, fleet func() *wiredCrew, gap time.Duration) {
		for _, tc := range []struct {
			nodes                 []int
			requests, least, most int
		}{
			{nodes: []int{0, 1}, requests: 50, least: 49, most: 50},
			{nodes: []int{0, 1}, requests: 70, least: 49, most: 56},
			{nodes: []int{0, 1, 2}, requests: 50, least: 48, most: 50},
			{nodes: []int{0, 1, 2}, requests: 300, least: 49, most: 56},
			{nodes: []int{0}, requests: 70, least: 34, most: 50},
		} {
			if n := fleet().burst(tc.requests, gap, tc.nodes...); n < tc.least || n > tc.most {
				t.Errorf("%d of %d requests to nodes %v pass, want %d to %d", n, tc.requests, tc.nodes, tc.least, tc.most)
			}
		}
	})
}

// A node without demand serves a few requests while its peers have most of the shares and the fleet has the units.
func TestSharedBurstBesideBusyPeers(t *testing.T) {
	eachFastNetwork(t, func(t *testing.T, fleet func() *wiredCrew, gap time.Duration) {
		c := fleet()
		c.burst(100, gap, 1, 2)
		c.pass(20 * time.Millisecond)
		for _, l := range c.limiters {
			l.Reset(c.key, c.now)
		}
		if n := c.burst(8, gap, 0); n != 8 {
			t.Errorf("%d of 8 requests pass", n)
		}
	})
}

// A node takes no loan from peers that it cannot hear.
func TestSharedBurstInASplit(t *testing.T) {
	c := newWiredCrew(t, 3, Spec{Rate: Rate{N: 1, Per: time.Hour, Burst: 60}}, 100*µs, 100*µs)
	c.fleets = c.fleets[:1]
	c.next = c.next[:1]
	c.pass(time.Second)
	alone := c.burst(30, 50*µs, 0)
	if loan := c.limiters[0].loan.Load(); loan != 0 || alone == 0 {
		t.Errorf("%d requests pass, with a loan of %d units", alone, loan/256)
	}
}

// Bursts that move between nodes at any speed exceed the limit by no more than the highest bound that a node shows.
func TestSharedBurstsKeepTheBound(t *testing.T) {
	for seed := range uint64(600) {
		random := rand.New(rand.NewPCG(seed, 1))
		nodes, size := 2+random.IntN(7), 20+random.IntN(300)
		delay := time.Duration(50+random.IntN(1000)) * µs
		if seed%2 == 1 { // between regions, a node reports many times before its peers hear of it
			delay *= 25
		}
		c := newWiredCrew(t, nodes, Spec{Rate: Rate{N: 1, Per: time.Hour, Burst: int64(size)}}, delay, delay)
		passed := 0
		for range 8 {
			busy := random.Perm(nodes)[:1+random.IntN(nodes)]
			passed += c.burst(1+random.IntN(size), time.Duration(random.IntN(200))*µs, busy...)
			c.pass(time.Duration(random.IntN(3)) * time.Millisecond)
		}
		c.pass(100 * time.Millisecond)
		bound := 0.0
		for _, l := range c.limiters {
			own, _ := l.Excess()
			bound = max(bound, own)
		}
		if float64(passed-size) > bound {
			t.Errorf("seed %d: %d nodes grant %d of %d units, and the bound is %.1f", seed, nodes, passed, size, bound)
		}
	}
}
