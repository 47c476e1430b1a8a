package limiter

import (
	"fmt"
	"testing"
	"time"

	"weir/internal/mono"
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
						if s.Algorithm == Quota || s.Algorithm == Concurrency || percent == 100 { // the last units come back late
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
