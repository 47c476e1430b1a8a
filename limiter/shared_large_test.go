package limiter

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"weir/internal/base/mono"
)

// TestSharedLargeRequest checks that an unspent limit grants most or all of itself at once, and only once.
func TestSharedLargeRequest(t *testing.T) {
	for i, s := range sharedSpecs {
		for _, nodes := range []int{2, 3, 10} {
			for _, percent := range []int64{80, 90, 100} {
				t.Run(fmt.Sprintf("%d-%v/%d/%d", i, s.Algorithm, nodes, percent), func(t *testing.T) {
					c, k, n := newCrew(t, nodes, s, Options{}), simKey(1), s.units()*percent/100
					now := mono.Time(time.Second)
					c.run(0, now)
					for _, node := range []int{0, 0, 1} {
						l := c.limiters[node]
						if peek, d := l.Peek(k, n, now), l.Take(k, n, now); !peek.OK || !d.OK || d.Wait != 0 || d.Left > s.units()-n {
							t.Fatalf("at %v: %+v, foretold as %+v", now, d, peek)
						}
						now = now.Add(3 * time.Millisecond)
						c.talk(now)
						for j, other := range c.limiters {
							if other.Take(k, n, now).OK {
								t.Fatalf("at %v: node %d grants it again", now, j)
							}
						}
						if s.Algorithm == Quota || percent == 100 { // the last units come back late
							return
						}
						c.run(now, now.Add(4*time.Second))
						now = now.Add(4 * time.Second)
					}
				})
			}
		}
	}
}

// TestSharedLargeRequestInASplit checks that a node does not hand out the shares of peers that it cannot hear.
func TestSharedLargeRequestInASplit(t *testing.T) {
	c := newCrew(t, 3, sharedSpecs[0], Options{})
	now := mono.Time(time.Second)
	c.run(0, now)
	c.fleets = c.fleets[:2]
	for range 100 {
		now = now.Add(20 * time.Millisecond)
		c.talk(now)
	}
	if d := c.limiters[0].Take(simKey(1), 58, now); d.OK {
		t.Errorf("%+v", d)
	}
}

// TestSharedLargeRequestsAtOnce sends a large request to all nodes in the same instant, whenever all would grant it. The excess stays
// within the bound: for a bucket over the whole time, for the others in each round.
func TestSharedLargeRequestsAtOnce(t *testing.T) {
	for i, s := range sharedSpecs {
		for _, nodes := range []int{3, 10} {
			for _, percent := range []int64{30, 60, 90} {
				t.Run(fmt.Sprintf("%d-%v/%d/%d", i, s.Algorithm, nodes, percent), func(t *testing.T) {
					c, k, n := newCrew(t, nodes, s, Options{}), simKey(1), s.units()*percent/100
					start := mono.Time(time.Second)
					c.run(0, start)
					var granted, worst float64
					for now := start; now < start.Add(30*time.Second); now = now.Add(20 * time.Millisecond) {
						c.talk(now)
						if slices.ContainsFunc(c.limiters, func(l *Limiter) bool { return !l.Peek(k, n, now).OK }) {
							continue
						}
						allowed := float64(s.units())
						if s.Rate.Burst > 0 {
							allowed += float64(s.Rate.N) * sec(now.Sub(start)+s.MaxWait)
						} else {
							granted = 0
						}
						for _, l := range c.limiters {
							if l.Take(k, n, now).OK {
								granted += float64(n)
							}
						}
						worst = max(worst, granted-allowed)
					}
					if bound, _ := c.limiters[0].Excess(); worst > bound {
						t.Errorf("exceeded by %.0f, the bound is %.0f", worst, bound)
					}
				})
			}
		}
	}
}

// A window carries no debt forward, so simultaneous large requests may exceed it in every window, but only by the bound.
func TestSharedLargeRequestsInEveryWindow(t *testing.T) {
	s := Spec{Algorithm: SlidingWindow, Parts: 10, Rate: Rate{N: 90, Per: time.Second}}
	c, one, k := newCrew(t, 3, s, Options{}), newLedger(t, s), simKey(1)
	now, rounds := mono.Time(time.Second), 0
	c.run(0, now)
	for end := now.Add(30 * time.Second); now < end; now = now.Add(20 * time.Millisecond) {
		c.talk(now)
		if slices.ContainsFunc(c.limiters, func(l *Limiter) bool { return !l.Peek(k, 81, now).OK }) {
			continue
		}
		rounds++
		for _, l := range c.limiters {
			if l.Take(k, 81, now).OK {
				one.charge(k, 81, now)
			}
		}
		if bound, _ := c.limiters[0].Excess(); one.beyond(k, now) > bound {
			t.Fatalf("at %v: exceeded by %.0f, the bound is %.0f", now, one.beyond(k, now), bound)
		}
	}
	if rounds < 15 {
		t.Errorf("large requests passed in %d of 30 windows, want at least every other", rounds)
	}
}
