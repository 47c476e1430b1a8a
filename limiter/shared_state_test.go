package limiter

import (
	"testing"
	"time"

	"weir/internal/base/mono"
)

var sharedQuota = Spec{Algorithm: Quota, Rate: Rate{N: 300}, Calendar: Calendar{Period: "hour"}}

// With Concurrency, each node enforces a fixed part of the limit, which follows the fleet's size.
func TestSharedFixedParts(t *testing.T) {
	for _, tc := range []struct {
		spec              Spec
		third, half, over int64
	}{
		{spec: Spec{Algorithm: Concurrency, Rate: Rate{N: 10}}, third: 4, half: 5, over: 2},
		{spec: Spec{Algorithm: Concurrency, Rate: Rate{N: 1}}, third: 1, half: 1, over: 2},
	} {
		c, k := newCrew(t, 3, tc.spec, Options{}), simKey(1)
		for i, l := range c.limiters {
			if !l.Take(k, tc.third, 0).OK || l.Take(k, 1, 0).OK {
				t.Errorf("%v: node %d does not grant exactly %d", tc.spec, i, tc.third)
			}
		}
		c.run(0, mono.Time(time.Second))
		l, now := c.limiters[0], mono.Time(time.Second)
		if bound, _ := l.Excess(); bound != float64(tc.over) {
			t.Errorf("%v: the bound is %v, want %d", tc.spec, bound, tc.over)
		}
		c.fleets[0].Leave(now)
		c.fleets[0].Members([]uint64{nodeID(1)}, []uint64{nodeID(2)}, now)
		if left := l.Peek(k, 0, now).Left; left != tc.half-tc.third {
			t.Errorf("%v: %d left after a node has gone, want %d", tc.spec, left, tc.half-tc.third)
		}
	}
}

// TestSharedBudget: what a cell takes is counted, and given back when its key is cold again; without room, a key keeps to its share.
func TestSharedBudget(t *testing.T) {
	for _, s := range sharedSpecs {
		budget := NewBudget(1 << 30)
		c, k, now := newCrew(t, 3, s, Options{Budget: budget}), simKey(1), mono.Time(0)
		for i := range 3 {
			c.limiters[i].Take(k, 1, now)
		}
		c.talk(now)
		before := budget.Used()
		var open []*Charge
		for range 60 {
			ch := new(Charge)
			ch.Add(c.limiters[0], k, 1)
			if ch.Take(now) < 0 {
				open = append(open, ch)
			}
			now = now.Add(5 * time.Millisecond)
			c.talk(now)
		}
		if c.hotCell(0, k) == nil || c.hotCell(2, k) == nil || budget.Used() <= before {
			t.Fatalf("%v: the key is not hot, or its memory not counted", s.Algorithm)
		}
		s.Rate.N++ // numbers change meanwhile
		s.Parts *= 2
		for _, l := range c.limiters {
			if err := l.SetSpec(s, now); err != nil {
				t.Fatal(err)
			}
		}
		for _, ch := range open {
			ch.Settle(now)
		}
		now = mono.Time(time.Hour)
		c.run(now, now.Add(12*time.Second))
		rings := int64(0) // of cold sliding windows, which are kept
		for i, l := range c.limiters {
			if c.hotCell(i, k) != nil {
				t.Errorf("%v: node %d: the key is still hot", s.Algorithm, i)
			}
			for j := range l.shards {
				r := &l.shards[j].rings
				rings += r.bytes*int64(len(r.all)) + listBytes*int64(cap(r.all))
			}
		}
		if got := budget.Used() - rings; got != before {
			t.Errorf("%v: %d bytes are in use, %d were before", s.Algorithm, got, before)
		}
		for _, l := range c.limiters {
			l.Retire()
		}
		if budget.Used() != 0 {
			t.Errorf("%v: %d bytes are in use of a limiter that is retired", s.Algorithm, budget.Used())
		}
	}
}

// TestSharedFull: keys without room for a cell get this node's share at most, all together where they share a bucket.
func TestSharedFull(t *testing.T) {
	c, now := newCrew(t, 3, sharedQuota, Options{MaxBytes: MinMaxBytes, Budget: NewBudget(0)}), mono.Time(0)
	n := 0
	for k := range uint64(200) {
		for range 200 {
			if c.limiters[0].Take(simKey(k), 1, now).OK {
				n++
			}
		}
	}
	if shards := len(c.limiters[0].shards); n == 0 || n > shards*100 {
		t.Errorf("%d units of %d shards' shared buckets, of 100 each", n, shards)
	}
	for i := range 3 {
		c.talk(now.Add(time.Duration(i) * time.Second))
	}
}
