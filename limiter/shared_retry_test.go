package limiter

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"weir/internal/base/mono"
	"weir/internal/base/need"
)

// rateSpecs are limits of 1,000 units in 10 s, one for each way of sharing.
var rateSpecs = map[string]Spec{
	"bucket":  {Rate: Rate{N: 1000, Per: 10 * time.Second, Burst: 1000}},
	"queue":   {Rate: Rate{N: 1000, Per: 10 * time.Second, Burst: 1000}, MaxWait: time.Second},
	"leaky":   {Algorithm: LeakyBucket, Rate: Rate{N: 1000, Per: 10 * time.Second, Burst: 1000}, MaxWait: time.Second},
	"sliding": {Algorithm: SlidingWindow, Rate: Rate{N: 1000, Per: 10 * time.Second}, Parts: 60},
	"fixed":   {Algorithm: FixedWindow, Rate: Rate{N: 1000, Per: 10 * time.Second}},
}

// timedCrew is a crew with a clock and one key.
type timedCrew struct {
	*crew
	key Key
	now mono.Time
}

func newTimedCrew(t *testing.T, nodes int, s Spec) *timedCrew {
	c := &timedCrew{crew: newCrew(t, nodes, s, Options{}), key: simKey(1)}
	c.pass(time.Second)
	return c
}

// pass lets exactly d pass.
func (c *timedCrew) pass(d time.Duration) {
	for end := c.now.Add(d); c.now < end; {
		c.now = min(end, c.now.Add(10*time.Millisecond))
		c.talk(c.now)
	}
}

func (c *timedCrew) take(node int, n int64) Decision { return c.limiters[node].Take(c.key, n, c.now) }

// settle charges an estimate at l and corrects it to n units.
func (c *timedCrew) settle(l *Limiter, estimate, n int64) {
	var ch Charge
	ch.Add(l, c.key, estimate)
	if ch.Take(c.now) >= 0 {
		c.t.Fatalf("the estimate of %d is refused", estimate)
	}
	ch.Correct(0, n, c.now)
	ch.Settle(c.now)
}

// A retry at exactly Retry passes, and comes little later than at a single limiter.
func TestSharedRetryPasses(t *testing.T) {
	need.Long(t)
	for name, s := range rateSpecs {
		for _, nodes := range []int{2, 3, 10} {
			t.Run(fmt.Sprintf("%s/%d", name, nodes), func(t *testing.T) {
				refusals := 0
				for seed := range uint64(20) {
					refusals += retryRun(t, s, nodes, seed)
				}
				if refusals < 20 {
					t.Errorf("only %d requests were refused", refusals)
				}
			})
		}
	}
}

func retryRun(t *testing.T, s Spec, nodes int, seed uint64) (refusals int) {
	c, one := newTimedCrew(t, nodes, s), newLedger(t, s)
	random := rand.New(rand.NewPCG(seed, 1))
	for range 10 {
		node, n := random.IntN(nodes), 1+random.Int64N([]int64{5, 300, 1000, 1000}[random.IntN(4)])
		if c.hotCell(node, c.key) == nil {
			n = 600 // a cold key's usage is not reported
		}
		if d := c.take(node, n); !d.OK {
			refusals++
			alone := one.Peek(c.key, n, c.now)
			late := d.Retry > alone.Retry+time.Second && s.Algorithm != LeakyBucket // whose queue drains at the node's share
			if d.Retry <= 0 || late {
				t.Errorf("seed %d, at %v: Retry for %d units is %v, and %v at a single limiter", seed, c.now, n, d.Retry, alone.Retry)
			}
			c.pass(d.Retry)
			if again := c.take(node, n); !again.OK {
				t.Errorf("seed %d, at %v: %d units are refused after a Retry of %v: %+v", seed, c.now, n, d.Retry, again)
				return refusals
			}
		}
		one.charge(c.key, n, c.now)
		c.pass(time.Duration([]int{10, 700, 1500}[random.IntN(3)]) * time.Millisecond)
		for cell := c.hotCell(node, c.key); cell != nil && cell.used > cell.told.c+0.5; {
			c.pass(10 * time.Millisecond) // no Retry can allow for units that a peer has not reported
		}
	}
	return refusals
}

// A request for all that is left exceeds every share. Its retry passes, however late the client comes back.
func TestSharedRetryForAllThatIsLeft(t *testing.T) {
	for _, name := range []string{"sliding", "fixed"} {
		for _, late := range []time.Duration{0, time.Second, 6 * time.Second} {
			c := newTimedCrew(t, 3, rateSpecs[name])
			c.take(0, 400)
			c.pass(10 * time.Millisecond)
			d := c.take(1, 600)
			if d.OK || d.Retry > time.Second {
				t.Fatalf("%s: %+v, want a refusal for less than a second", name, d)
			}
			c.pass(d.Retry + late)
			if d := c.take(1, 600); !d.OK {
				t.Errorf("%s, %v late: %+v", name, late, d)
			}
			c.pass(10 * time.Millisecond)
			for node := range 3 {
				if c.take(node, 10).OK {
					t.Errorf("%s, %v late: node %d grants more than the limit", name, late, node)
				}
			}
		}
	}
}

// All nodes refuse after an overdraft for as long as a single limiter does.
func TestSharedOverdraft(t *testing.T) {
	before := map[string]func(c *timedCrew, one *Limiter){
		"cold": func(*timedCrew, *Limiter) {},
		"hot": func(c *timedCrew, one *Limiter) {
			c.settle(c.limiters[1], 0, 200)
			c.settle(one, 0, 200)
			c.pass(2 * time.Second)
		},
		"hot here only": func(c *timedCrew, one *Limiter) {
			c.settle(c.limiters[0], 0, 180)
			c.settle(one, 0, 180)
			for range 20 { // the frames are lost
				c.now = c.now.Add(10 * time.Millisecond)
				c.fleets[0].Step(c.now)
			}
		},
	}
	for name, s := range rateSpecs {
		for state, prepare := range before {
			for _, estimate := range []int64{0, 10} {
				t.Run(fmt.Sprintf("%s/%s/%d", name, state, estimate), func(t *testing.T) {
					c, one := newTimedCrew(t, 3, s), newLedger(t, s)
					prepare(c, one.Limiter)
					if !one.Peek(c.key, estimate, c.now).OK {
						estimate = 0 // the leaky bucket's queue is full
					}
					c.settle(c.limiters[0], estimate, 6000)
					c.settle(one.Limiter, estimate, 6000)
					c.refusesFor(t, one.Peek(c.key, 1, c.now).Retry)
				})
			}
		}
	}
}

// refusesFor checks that every node refuses for d, says so, and grants afterwards.
func (c *timedCrew) refusesFor(t *testing.T, d time.Duration) {
	t.Helper()
	const tolerance = 500 * time.Millisecond
	end := c.now.Add(d)
	for c.pass(10 * time.Millisecond); c.now < end.Add(-tolerance); c.pass(250 * time.Millisecond) {
		for node := range c.limiters {
			if got := c.take(node, 1); got.OK || (got.Retry-end.Sub(c.now)).Abs() > tolerance {
				t.Fatalf("node %d, %v before the debt is paid: %+v", node, end.Sub(c.now), got)
			}
		}
	}
	c.pass(end.Add(tolerance).Sub(c.now))
	for node := range c.limiters {
		if got := c.take(node, 1); !got.OK {
			t.Errorf("node %d after the debt is paid: %+v", node, got)
		}
	}
}

// A node that joins learns the whole debt.
func TestSharedOverdraftInState(t *testing.T) {
	s := rateSpecs["bucket"]
	c, joined := newTimedCrew(t, 3, s), newTimedCrew(t, 3, s)
	c.settle(c.limiters[0], 0, 6000)
	if err := joined.fleets[1].Merge(c.fleets[0].State(1<<20, c.now), c.now); err != nil {
		t.Fatal(err)
	}
	if d := joined.take(1, 1); d.OK || d.Retry.Round(time.Second) != 50*time.Second {
		t.Errorf("%+v, want a Retry of 50 s", d)
	}
}

// Two windows after a lowered limit, a reset or an overdraft, a key is like a new one.
func TestSharedWindowRecovers(t *testing.T) {
	lower := func(c *timedCrew) {
		for _, l := range c.limiters {
			s := l.Spec()
			s.Rate.N = 100
			if err := l.SetSpec(s, c.now); err != nil {
				c.t.Fatal(err)
			}
		}
	}
	overdraw := func(c *timedCrew) { c.settle(c.limiters[1], 0, 6000) }
	reset := func(c *timedCrew) {
		for _, l := range c.limiters {
			l.Reset(c.key, c.now)
		}
	}
	for name, events := range map[string][]func(*timedCrew){
		"lowered":            {lower},
		"reset":              {reset},
		"overdraft":          {overdraw},
		"overdraft, lowered": {overdraw, lower},
		"overdraft, reset":   {overdraw, reset},
		"lowered, reset":     {lower, reset},
	} {
		for _, algorithm := range []string{"sliding", "fixed"} {
			for node := range 3 {
				c := newTimedCrew(t, 3, rateSpecs[algorithm])
				c.take(0, 900)
				for _, event := range events {
					c.pass(300 * time.Millisecond)
					event(c)
				}
				c.pass(20 * time.Second)
				l := c.limiters[node]
				n := l.Spec().Rate.N
				if old, fresh := c.take(node, n), l.Take(simKey(2), n, c.now); !old.OK || old != fresh {
					t.Errorf("%s, %s, node %d: %+v, and %+v for a new key", algorithm, name, node, old, fresh)
				}
			}
		}
	}
}

// A reset ends a debt at once, and what is spent afterwards counts in full.
func TestSharedResetEndsOverdraft(t *testing.T) {
	for name, s := range rateSpecs {
		c := newTimedCrew(t, 3, s)
		c.settle(c.limiters[0], 0, 6000)
		c.pass(time.Second)
		for _, l := range c.limiters {
			l.Reset(c.key, c.now)
		}
		if d := c.take(1, 900); !d.OK {
			t.Errorf("%s: %+v", name, d)
		}
		if name == "sliding" { // the old debt would come back by now
			c.pass(9500 * time.Millisecond)
			if d := c.take(2, 200); d.OK {
				t.Errorf("%s: 1,100 units pass in one window", name)
			}
		}
	}
}
