package limiter

import (
	"testing"
	"time"

	"weir/internal/base/mono"
	"weir/limiter/escrow"
)

// countNode is a gateway with two shared counts, whose messages a test carries by hand.
type countNode struct {
	*escrow.Node
	quota, seats *Limiter
}

type countPair map[string]*countNode

func newCountLimiter(t testing.TB, n *escrow.Node, id uint64, s Spec, shared bool) *Limiter {
	table := NewCountTable(n.Table(id<<escrow.PeriodBits, 1), int64(time.Hour))
	table.Install(s, escrow.Use{Shared: shared, Limit: s.Rate.N}, 0)
	l, err := table.Limiter("count", s)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func newCountPair(t *testing.T) countPair {
	pair := countPair{}
	for i, name := range []string{"a", "b"} {
		n := &countNode{Node: escrow.NewNode(uint64(i), (*Budget)(nil).ForCounts())}
		n.quota = newCountLimiter(t, n.Node, 1, Spec{Algorithm: Quota, Rate: Rate{N: 8}, Calendar: Calendar{Period: "day"}}, true)
		n.seats = newCountLimiter(t, n.Node, 2, Spec{Algorithm: Concurrency, Rate: Rate{N: 1}}, true)
		n.Join(name, []string{"a", "b"}, escrow.Time(time.Hour))
		pair[name] = n
	}
	pair.exchange(t)
	return pair
}

// exchange carries calls until there are no more.
func (p countPair) exchange(t *testing.T) {
	const now = escrow.Time(time.Hour)
	for range 10 {
		for _, n := range p {
			calls, _ := n.Step(now)
			for _, c := range calls {
				reply, err := p[c.To].Answer(c.Message, now)
				if err == nil {
					err = n.Replied(c.To, reply, now)
				}
				if err != nil {
					t.Fatal(err)
				}
			}
		}
	}
}

func TestChargeWaitsForEachCountInTurn(t *testing.T) {
	pair, k := newCountPair(t), Key{Hi: 1, Lo: 1}
	plan := func(n *countNode, units int64) *Charge {
		c := new(Charge)
		c.Add(n.quota, k, units)
		c.Add(n.seats, k, 1)
		return c
	}
	take := func(c *Charge) (refusedBy, waits int) {
		for refusedBy = c.Take(0); c.Waiting() != nil; refusedBy = c.Resume(0) {
			pair.exchange(t)
			waits++
		}
		pair.exchange(t)
		return refusedBy, waits
	}
	first := plan(pair["a"], 5)
	if refusedBy, waits := take(first); refusedBy != -1 || waits != 2 {
		t.Fatalf("the first is refused by %d after %d waits", refusedBy, waits)
	}
	if refusedBy, _ := take(plan(pair["b"], 3)); refusedBy != 1 {
		t.Fatalf("the second is refused by %d, want the seats", refusedBy)
	}
	first.Settle(0)
	if refusedBy, _ := take(plan(pair["b"], 3)); refusedBy != -1 {
		t.Fatalf("the third is refused by %d, although the second has spent nothing", refusedBy)
	}
	last := plan(pair["a"], 1)
	if refusedBy, _ := take(last); refusedBy != 0 || last.Decisions()[0].Retry != 23*time.Hour {
		t.Fatalf("the last is refused by %d: %+v", refusedBy, last.Decisions())
	}
}

func TestWaitThatIsGivenUpSpendsNothing(t *testing.T) {
	pair, k := newCountPair(t), Key{Hi: 1, Lo: 1}
	if d := pair["a"].quota.Take(k, 8, 0); d.OK || d.Retry != Soon {
		t.Errorf("without a round: %+v", d)
	}
	pair.exchange(t)
	if left := pair["b"].quota.Peek(k, 0, 0).Left; left != 8 {
		t.Errorf("%d left", left)
	}
}

func TestEstimateOfACount(t *testing.T) {
	n, k := escrow.NewNode(1, (*Budget)(nil).ForCounts()), Key{Hi: 1, Lo: 1}
	l := newCountLimiter(t, n, 1, Spec{Algorithm: FixedWindow, Rate: Rate{N: 10, Per: time.Hour}}, false)
	var c Charge
	c.Add(l, k, 8)
	c.Estimate()
	c.Take(0)
	for _, step := range []struct {
		cost, left int64
		retry      time.Duration // of 5 more units
	}{{-1, 2, Soon}, {6, 4, time.Hour}, {12, 0, time.Hour}, {1, 9, 0}} {
		if step.cost >= 0 {
			c.Correct(0, step.cost, 0)
		}
		if retry, left := l.Peek(k, 5, 0).Retry, l.Peek(k, 0, 0).Left; retry != step.retry || left != step.left {
			t.Errorf("%+v: retry %v, left %d", step, retry, left)
		}
	}
}

// BenchmarkCount compares a CountTable with the buckets of the same algorithm, for one request among 10,000 keys.
func BenchmarkCount(b *testing.B) {
	for _, s := range []Spec{
		{Algorithm: Quota, Rate: Rate{N: 1 << 40}, Calendar: Calendar{Period: "month"}},
		{Algorithm: SlidingWindow, Rate: Rate{N: 1 << 30, Per: time.Minute}, Parts: 60},
		{Algorithm: Concurrency, Rate: Rate{N: 100}},
	} {
		node := escrow.NewNode(1, (*Budget)(nil).ForCounts())
		buckets, _ := New("buckets", s, Options{})
		for i, l := range []*Limiter{buckets, newCountLimiter(b, node, 1, s, false), newCountLimiter(b, node, 2, s, true)} {
			b.Run(s.Algorithm.String()+"/"+[]string{"buckets", "local", "shared"}[i], func(b *testing.B) {
				b.ReportAllocs()
				var c Charge
				for n := uint64(0); b.Loop(); n++ {
					k := n % 10_000 * 0x9e3779b97f4a7c15
					c.Add(l, Key{Hi: k, Lo: k + 1}, 1)
					c.Take(mono.Time(n))
					c.Settle(mono.Time(n))
					c.Reset()
				}
			})
		}
	}
}
