package escrow

import (
	"runtime"
	"testing"
	"time"

	"weir/internal/base/need"
)

// Keys have an own limit that never renews and is topped up. Through orderly operations, each gets exactly what was bought.
func TestTopUpsAgainstOneCounter(t *testing.T) {
	for seed := range uint64(25) {
		s := newSimulation(seed, t.Fatalf)
		s.use.Kind = Fixed
		s.use.Lenient = oneOf(s, true, false)
		s.loss = 0
		bought := oneOf[int64](s, 1, 30, 200)
		s.maxUnits = 1 + bought/10
		behind := map[*gateway]int64{} // what a gateway has not heard of yet
		s.ownLimit = func(g *gateway) int64 { return bought - behind[g] }
		topUp := func() {
			units := 1 + s.rng.Int64N(100)
			s.note("top up by %d", units)
			bought += units
			for _, g := range s.gateways {
				behind[g] = units
			}
			for _, g := range s.gateways {
				delete(behind, g)
				s.run(s.between(0, 200*ms))
			}
		}
		for range 1 + s.rng.IntN(4) {
			s.start("", nil)
		}
		s.arrive()
		for range 8 {
			s.run(s.between(0, 2*time.Second))
			oneOf(s, topUp, topUp, s.restart, s.replace, s.scale, s.restartAll, s.editLimit)()
		}
		s.compare()
		s.quiet(func() { s.expectTotal(bought) })
	}
}

// expectTotal checks that each key gets what it has left of bought, and no more.
func (s *simulation) expectTotal(bought int64) {
	g := s.gateways[0]
	for k := range s.truth {
		spent, _, _ := s.count(s.request(g, k, 0))
		if spent > bought || spent < bought && s.decide(g, s.request(g, k, bought-spent)) != Granted {
			s.fail("key %d has spent %d of %d, and does not get the rest", k.Lo, spent, bought)
		}
		if s.decide(g, s.request(g, k, 1)) != Exhausted {
			s.fail("key %d is not refused after the %d that it bought", k.Lo, bought)
		}
	}
}

// decide runs a request to its end.
func (w *world) decide(g *gateway, r *Request) Outcome {
	outcome := Waiting
	w.at(g, 0, func() {
		w.take(g, r, func(out Result, _ bool) {
			outcome = out.Outcome
			g.table.Close(&out.Hold)
		})
	})
	w.run(0)
	w.runUntil("a request", func() bool { return outcome != Waiting })
	return outcome
}

func TestLostGatewayHoldsAPartOfTheOwnLimit(t *testing.T) {
	for lenient, want := range map[bool]int{false: 50, true: 60} {
		for _, paused := range []bool{false, true} {
			w := startWorld(t, 3, Use{Shared: true, Limit: 600_000, Lenient: lenient})
			g, lost := w.gateways[0], w.gateways[2]
			if paused {
				lost.frozen = w.now.Add(time.Minute)
			} else {
				w.remove(lost, time.Minute)
			}
			granted := 0
			for w.decide(g, &Request{Key: keyOf(1), Units: 1, Limit: 60, Now: w.clock(g), Until: month}) == Granted {
				granted++
			}
			if granted != want {
				t.Errorf("lenient %v, paused %v: %d of 60 were granted before the first refusal, want %d", lenient, paused, granted, want)
			}
		}
	}
}

func TestLowerLimitUsesLessOfTheStandingAllowance(t *testing.T) {
	w := startWorld(t, 2, Use{Shared: true, Limit: 1000})
	g := w.gateways[0]
	unreported := -1
	for out := (Result{}); out.Outcome == Granted; unreported++ {
		g.table.Take(&Request{Key: keyOf(1), Units: 1, Limit: 600, Now: w.clock(g), Until: month}, &out)
	}
	expect(t, "granted without a round", unreported, 600/4)
}

func endlessNode(keys int, budget *testBudget) (*Node, *Table) {
	n := NewNode(uint64(keys), budget)
	table := n.Table(1, firstTime)
	table.Install(Use{}, firstTime)
	for i := range keys {
		table.Debit(&Request{Key: keyOf(i), Units: 1, Now: firstTime, Until: Endless})
	}
	return n, table
}

func TestMillionKeysThatNeverRenew(t *testing.T) {
	keys := need.Size(100_000, 1_000_000)
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	before := heap()
	n, table := endlessNode(keys, new(testBudget))
	taken := heap() - before
	for i := range 100 { // enough for a whole sweep
		n.Step(firstTime.Add(10*365*24*time.Hour + time.Duration(i)*choresEvery))
	}
	st := table.Stats()
	expect(t, "keys after ten years", st.Keys, int64(keys))
	t.Logf("a key takes %d bytes of the budget, and %d of the heap", st.Bytes/st.Keys, taken/st.Keys)
	if st.Bytes > 80*st.Keys || taken > st.Bytes*11/10 {
		t.Errorf("%d keys take %d bytes of the budget, and %d of the heap", keys, st.Bytes, taken)
	}
}

func TestLessMemoryDropsNoCountThatNeverRenews(t *testing.T) {
	large, _ := endlessNode(1000, new(testBudget))
	small, table := endlessNode(0, &testBudget{most: 10_000})
	large.Copy.SetCopying(true)
	err := large.Copy.Uncopied(1<<20, func(batch, _ []byte) error { return small.Copy.Merge(batch, firstTime) })
	expect(t, "error", err, nil)
	expect(t, "keys", table.Stats().Keys, 1000)
	expect(t, "the lack of memory shows", table.Overflow() > 0, true)
}
