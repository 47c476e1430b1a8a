package limiter

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"weir/internal/base/mono"
)

const oneDay = 24 * time.Hour

// dailySpecs allow 5 units a day, so that nothing comes back during a test.
var dailySpecs = map[string]Spec{
	"bucket":  {Rate: Rate{N: 5, Per: oneDay, Burst: 5}},
	"leaky":   {Algorithm: LeakyBucket, Rate: Rate{N: 5, Per: oneDay, Burst: 5}},
	"sliding": {Algorithm: SlidingWindow, Rate: Rate{N: 5, Per: oneDay, Burst: 5}, Parts: 60},
	"fixed":   {Algorithm: FixedWindow, Rate: Rate{N: 5, Per: oneDay, Burst: 5}},
}

func takeUnder(l *Limiter, t *Tier, k Key, n int64, now mono.Time) Decision {
	var c Charge
	c.Add(l, k, n)
	c.Under(t)
	c.Take(now)
	c.Settle(now)
	return c.Decisions()[0]
}

func newTiered(t rapid.TB, s Spec) *Limiter {
	l, err := New("tiers", s, Options{})
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// With time standing still, a request passes exactly if it fits the tier beside all that was spent under any.
func TestSpentStaysSpentUnderEveryTier(t *testing.T) {
	for name, s := range dailySpecs {
		t.Run(name, rapid.MakeCheck(func(t *rapid.T) {
			l, spent := newTiered(t, s), map[Key]int64{}
			for range 40 {
				k := simKey(rapid.Uint64Range(1, 2).Draw(t, "key"))
				limit, n := rapid.SampledFrom([]int64{0, 3, 5, 10, 20, 1000}).Draw(t, "limit"), rapid.Int64Range(1, 4).Draw(t, "n")
				tier := NewTier(s, limit, limit)
				if limit == 5 {
					tier = nil
				}
				if left := l.PeekUnder(tier, k, 0, 0).Left; left != max(0, limit-spent[k]) {
					t.Fatalf("%d spent, and %d left of %d", spent[k], left, limit)
				}
				fits := spent[k]+n <= limit
				if d := takeUnder(l, tier, k, n, 0); d.OK != fits {
					t.Fatalf("%d spent of %d, and %d more: %+v", spent[k], limit, n, d)
				}
				if fits {
					spent[k] += n
				}
			}
		}))
	}
}

func TestLargeDebtRefillsAtItsOwnRate(t *testing.T) {
	s := dailySpecs["bucket"]
	l, k := newTiered(t, s), simKey(1)
	takeUnder(l, NewTier(s, 1_000_000, 1_000_000), k, 500_000, 0)
	d := takeUnder(l, nil, k, 1, 0)
	if d.OK || d.Retry < 12*time.Hour || d.Retry > 17*time.Hour { // half a day for the debt, and a fifth for one unit
		t.Fatalf("after the move: %+v", d)
	}
	if early := takeUnder(l, nil, k, 1, mono.Time(11*time.Hour)); early.OK {
		t.Errorf("passes while the debt lasts: %+v", early)
	}
	if again := takeUnder(l, nil, k, 1, mono.Time(d.Retry)); !again.OK {
		t.Errorf("refused at its Retry: %+v", again)
	}
}

func TestTierOutlastsAChangeOfTheLimiter(t *testing.T) {
	for name, s := range dailySpecs {
		l, k, gold := newTiered(t, s), simKey(1), NewTier(s, 100, 100)
		takeUnder(l, gold, k, 60, 0)
		s.Rate.N, s.Rate.Burst = 2, 2
		if err := l.SetSpec(s, 0); err != nil {
			t.Fatal(err)
		}
		if left := l.PeekUnder(gold, k, 0, 0).Left; left != 40 {
			t.Errorf("%s: %d left", name, left)
		}
	}
}

func TestRefundUnderATier(t *testing.T) {
	for name, s := range dailySpecs {
		l, k, gold := newTiered(t, s), simKey(1), NewTier(s, 100, 100)
		var c Charge
		c.Add(l, k, 10)
		c.Under(gold)
		c.Take(0)
		c.Correct(0, 30, 0)
		if left := l.PeekUnder(gold, k, 0, 0).Left; left != 70 {
			t.Errorf("%s: %d left after the correction", name, left)
		}
		c.Refund(0)
		if left := l.PeekUnder(gold, k, 0, 0).Left; left != 100 {
			t.Errorf("%s: %d left after the refund", name, left)
		}
	}
}

// spendAcross asks the nodes in turn for one unit each, and returns how many pass.
func (c *timedCrew) spendAcross(t *Tier, requests int, nodes ...int) (passed int) {
	for i := range requests {
		if takeUnder(c.limiters[nodes[i%len(nodes)]], t, c.key, 1, c.now).OK {
			passed++
		}
		c.pass(5 * time.Millisecond)
	}
	c.pass(2 * time.Second)
	return passed
}

func TestFleetKeepsWhatWasSpentUnderAnotherTier(t *testing.T) {
	for name, s := range dailySpecs {
		t.Run(name, func(t *testing.T) {
			s.Rate.N, s.Rate.Burst = 100, 100
			c, gold, platinum := newTimedCrew(t, 3, s), NewTier(s, 400, 400), NewTier(s, 600, 600)
			near := func(what string, got, want int) {
				t.Helper()
				if got < want-12 || got > want+12 {
					t.Errorf("%s: %d, want about %d", what, got, want)
				}
			}
			near("gold, at two nodes", c.spendAcross(gold, 300, 0, 1), 300)
			near("left, at the third", int(c.limiters[2].PeekUnder(gold, c.key, 0, c.now).Left), 100)
			near("left of platinum, at the third", int(c.limiters[2].PeekUnder(platinum, c.key, 0, c.now).Left), 300)
			near("the limiter's own", c.spendAcross(nil, 60, 0, 1, 2), 0)
			near("gold again, at the third", c.spendAcross(gold, 200, 2), 100)
			near("platinum", c.spendAcross(platinum, 400, 0, 1, 2), 200)
		})
	}
}

// A node that hears of a key only from others refills it at the tier's rate, and so agrees with them when its turn comes.
func TestFleetRefillsAtTheTiersRate(t *testing.T) {
	s := Spec{Rate: Rate{N: 10, Per: time.Second, Burst: 10}}
	c, gold := newTimedCrew(t, 3, s), NewTier(s, 100, 100)
	passed := 0
	for i := range 1800 { // 200 a second, for three seconds at each node
		if takeUnder(c.limiters[i/600], gold, c.key, 1, c.now).OK {
			passed++
		}
		c.pass(5 * time.Millisecond)
	}
	if passed < 950 || passed > 1030 {
		t.Errorf("%d pass, want about 100 + 9·100", passed)
	}
}

func TestJoiningNodeLearnsTheTier(t *testing.T) {
	s := dailySpecs["bucket"]
	c, gold := newTimedCrew(t, 2, s), NewTier(s, 400, 400)
	c.spendAcross(gold, 300, 0)
	f := NewFleet(FleetOptions{Self: nodeID(2), Incarnation: 1, Interval: 100 * time.Millisecond})
	f.Members([]uint64{nodeID(0), nodeID(1), nodeID(2)}, nil, c.now)
	l, err := New("crew", s, Options{Fleet: f, Share: 7})
	if err != nil {
		t.Fatal(err)
	}
	l.Join(c.now)
	if err := f.Merge(c.fleets[0].State(1<<20, c.now), c.now); err != nil {
		t.Fatal(err)
	}
	if left := l.PeekUnder(gold, c.key, 0, c.now).Left; left < 95 || left > 105 {
		t.Errorf("%d left of 400 after 300", left)
	}
}

func TestEachKeyMayHaveItsOwnTier(t *testing.T) {
	s := dailySpecs["bucket"]
	c := newTimedCrew(t, 2, s)
	const keys = 200 // more than a frame holds
	for i := range keys {
		takeUnder(c.limiters[0], NewTier(s, int64(100+i), int64(100+i)), simKey(uint64(i)), 80, c.now)
	}
	c.pass(2 * time.Second)
	for i := range keys {
		tier := NewTier(s, int64(100+i), int64(100+i))
		if got, want := c.limiters[1].PeekUnder(tier, simKey(uint64(i)), 0, c.now).Left, int64(20+i); got != want {
			t.Fatalf("key %d has %d left at the other node, want %d", i, got, want)
		}
	}
}
