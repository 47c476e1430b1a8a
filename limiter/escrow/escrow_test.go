package escrow

import (
	"slices"
	"testing"
	"time"
)

var month = firstTime.Add(30 * 24 * time.Hour)

func keyOf(i int) Key { return Key{Hi: uint64(i) * 0x9e3779b97f4a7c15, Lo: uint64(i) + 1} }

func startWorld(t *testing.T, gateways int, use Use) *world {
	w := newWorld(1, use, t.Fatalf)
	for range gateways {
		w.start("", nil)
	}
	w.run(time.Second)
	return w
}

func (w *world) ask(g *gateway, k Key, units int64) *Request {
	return &Request{Key: k, Units: units, Limit: g.use.Limit, Now: w.clock(g), Until: month}
}

// spend runs a request to its end.
func (w *world) spend(g *gateway, k Key, units int64) (out Result, waited bool) {
	ended := false
	w.at(g, 0, func() {
		w.take(g, w.ask(g, k, units), func(r Result, afterWait bool) {
			out, waited, ended = r, afterWait, true
			if g.use.Kind != Concurrent {
				g.table.Close(&out.Hold)
			}
		})
	})
	w.run(0)
	w.runUntil("a request", func() bool { return ended })
	return out, waited
}

// exhaust spends one unit at a time until a request is refused.
func (w *world) exhaust(g *gateway, k Key) (granted int64, last Outcome) {
	for ; ; granted++ {
		if out, _ := w.spend(g, k, 1); out.Outcome != Granted {
			return granted, out.Outcome
		}
	}
}

func (w *world) used(g *gateway, k Key) int64 { return g.table.Peek(w.ask(g, k, 0)).Used }

func expect[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func TestFewRequestsWait(t *testing.T) {
	for _, gateways := range []int{3, 10} {
		w := startWorld(t, gateways, Use{Shared: true, Limit: 100_000})
		granted, waited := 0, 0
		for range 101_000 {
			g := w.pick()
			w.at(g, 0, func() {
				w.take(g, w.ask(g, keyOf(1), 1), func(out Result, afterWait bool) {
					if afterWait {
						waited++
					}
					if out.Outcome == Granted {
						granted++
						g.table.Close(&out.Hold)
					}
				})
			})
			w.run(ms / 5)
		}
		expect(t, "granted", granted, 100_000)
		if waited > 500 {
			t.Errorf("%d requests waited at %d gateways", waited, gateways)
		}
	}
}

func TestRefusedKeysAndIdleFleetsAreQuiet(t *testing.T) {
	w := startWorld(t, 3, Use{Shared: true, Limit: 10})
	g := w.gateways[0]
	w.exhaust(g, keyOf(1))
	w.run(2 * idleAfter)
	w.sent = 0
	for range 1000 {
		out, waited := w.spend(w.pick(), keyOf(1), 1)
		expect(t, "refused at once", out.Outcome == Exhausted && !waited, true)
		w.run(10 * ms)
	}
	if perSecond := w.sent / 10; perSecond > 500 {
		t.Errorf("the fleet sends %d bytes a second", perSecond)
	}
	g.table.each(func(_ *shard, e *entry) { expect(t, "shares and claims", e.share == nil && e.claims == nil, true) })
}

func TestHeartbeatsOfALargeFleet(t *testing.T) {
	w := startWorld(t, 21, Use{Shared: true, Limit: 10})
	n := w.gateways[0].node
	expect(t, "the pause while all is well", heartbeatFor(n.links, len(n.peers)), 5*time.Second)
	var members []string
	for _, l := range n.links[1:] {
		members = append(members, l.name)
	}
	n.SetMembers(members)
	expect(t, "the pause once a member is missing", heartbeatFor(n.links, len(n.peers)), time.Second)
}

func TestAGatewayThatCannotBeCalledIsKeptBetweenItsHeartbeats(t *testing.T) {
	w := startWorld(t, 20, Use{Shared: true, Limit: 1000})
	w.firewalled = "hidden"
	hidden := w.start(w.firewalled, nil).node
	w.run(10 * time.Second)
	expect(t, "its heartbeat", heartbeatFor(hidden.links, len(hidden.peers)), 5*time.Second)
	n := w.gateways[0].node
	known := n.peer(hidden.self())
	w.run(20 * time.Second)
	expect(t, "it was never dropped", known != nil && n.peer(hidden.self()) == known, true)
}

func TestReplacedGatewaysLeaveOneLine(t *testing.T) {
	const keys = 50
	w := startWorld(t, 3, Use{Shared: true, Limit: 1 << 20})
	spendAt := func(g *gateway) {
		for i := range keys {
			w.spend(g, keyOf(i), 1)
		}
	}
	for _, g := range w.gateways {
		spendAt(g)
	}
	w.run(time.Minute)
	first, before := w.gateways[0].disk.clone(), w.gateways[0].budget.used.Load()
	for range 100 {
		spendAt(w.start("", nil))
		w.stop(w.gateways[0])
	}
	w.start("", first)
	w.run(time.Minute)
	for _, g := range w.gateways {
		expect(t, "count", w.used(g, keyOf(1)), 103)
		g.table.each(func(_ *shard, e *entry) { expect(t, "lines", len(e.lines), 4) })
		if after := g.budget.used.Load(); 2*after > 3*before {
			t.Errorf("%s takes %d bytes, and took %d", g.name, after, before)
		}
	}
}

func TestDeadGatewayHoldsOnlyItsPart(t *testing.T) {
	w := startWorld(t, 3, Use{Shared: true, Limit: 150})
	survivor, victim := w.gateways[0], w.gateways[1]
	w.spend(victim, keyOf(1), 4)
	w.run(200 * ms)
	w.remove(victim, 5*time.Second)
	granted, last := w.exhaust(survivor, keyOf(1))
	expect(t, "granted beside its allowance", granted, 150-4-25)
	expect(t, "refusal", last, Busy)
	expect(t, "silent", slices.Equal(survivor.node.Status().Silent, []string{victim.name}), true)

	w.run(6 * time.Second)
	granted, last = w.exhaust(survivor, keyOf(1))
	expect(t, "granted once it is dead", granted, 25)
	expect(t, "refusal", last, Exhausted)
}

func TestEachSideOfASplitSpendsWhatWasLeft(t *testing.T) {
	w := startWorld(t, 3, Use{Shared: true, Limit: 100})
	w.spend(w.gateways[0], keyOf(1), 40)
	w.run(time.Second)
	w.gateways[2].side = 1
	w.gossip(5 * time.Second)
	w.run(10 * time.Second)

	// Restarts on both sides must not fold what the other side still adds to.
	for _, i := range []int{0, 1} {
		g := w.gateways[i]
		w.spend(g, keyOf(1), 5)
		w.stop(g)
		again, ready := w.launch(g.name, g.disk)
		again.side = g.side
		w.runUntil("joining", func() bool { return closed(ready) })
		w.run(time.Minute)
	}
	for _, g := range w.gateways[1:] {
		granted, _ := w.exhaust(g, keyOf(1))
		expect(t, "granted on a side", granted, 55)
	}
	w.gateways[2].side = 0
	w.gossip(0)
	w.run(2 * time.Second)
	for _, g := range w.gateways {
		expect(t, "after the heal", w.used(g, keyOf(1)), 160)
	}
}

func (g *gateway) lines() (n int) {
	g.table.each(func(_ *shard, e *entry) { n += len(e.lines) })
	return n
}

// skip lets a long time pass, in which nothing happens.
func (w *world) skip(d time.Duration) {
	w.now = w.now.Add(d)
	for i := range w.events {
		w.events[i].at = w.events[i].at.Add(d)
	}
	for _, g := range w.gateways {
		g.timer = 0
		w.stepAt(g, w.now)
	}
	w.run(time.Minute)
}

func TestKilledGatewayDoesNotStopFolding(t *testing.T) {
	w := startWorld(t, 4, Use{Shared: true, Limit: 1000})
	w.spend(w.gateways[0], keyOf(1), 1)
	w.run(200 * ms)
	w.remove(w.gateways[0], 5*time.Second)
	for range 30 {
		w.spend(w.start("", nil), keyOf(1), 1)
		w.stop(w.gateways[0])
	}
	w.run(time.Minute)
	g := w.gateways[0]
	expect(t, "lines of three runs, the fold and the lost run", g.lines(), 5)
	w.skip(foldLostAfter)
	expect(t, "lines a day later", g.lines(), 4)
	expect(t, "count", w.used(g, keyOf(1)), 31)
}

func TestLongSplitLosesNothingOfASideThatStays(t *testing.T) {
	w := startWorld(t, 3, Use{Shared: true, Limit: 1000})
	apart := w.gateways[0]
	w.spend(apart, keyOf(1), 10)
	w.run(time.Second)
	apart.side = 1
	w.gossip(0)
	w.run(10 * time.Second)
	w.skip(2 * time.Hour)
	for range 20 {
		w.spend(w.start("", nil), keyOf(1), 1)
		w.stop(w.gateways[1])
		w.spend(apart, keyOf(1), 1)
	}
	w.run(time.Minute)
	apart.side = 0
	w.gossip(0)
	w.run(3 * time.Second)
	for _, g := range w.gateways {
		expect(t, "count", w.used(g, keyOf(1)), 50)
	}
}

func TestRunThatIsTakenForEndedGoesOnAsAnother(t *testing.T) {
	w := startWorld(t, 2, Use{Shared: true, Limit: 100})
	g := w.gateways[0]
	w.spend(g, keyOf(1), 3)
	w.run(time.Second)
	g.frozen = w.now.Add(time.Minute)
	w.gossip(5 * time.Second)
	w.stop(w.start("", g.disk.clone()))
	w.run(g.frozen.Sub(w.now))
	w.gossip(0)
	w.run(3 * time.Second)
	first, _ := w.exhaust(g, keyOf(1))
	second, _ := w.exhaust(w.gateways[1], keyOf(1))
	expect(t, "granted", first+second, 97)
}

func TestShortPauseIsNotThePeersSilence(t *testing.T) {
	w := startWorld(t, 2, Use{Shared: true, Limit: 1000})
	g := w.gateways[0]
	var out Result
	g.table.Take(w.ask(g, keyOf(1), 700), &out)
	g.node.Step(w.now) // its call stays unanswered
	g.node.Step(w.now.Add(silentAfter * 3 / 2))
	expect(t, "outcome", g.table.Finish(out.Waiter).Outcome, Busy)
}

func TestResetsForgiveOnce(t *testing.T) {
	w := startWorld(t, 3, Use{Shared: true, Limit: 100})
	inFlight, _ := w.spend(w.gateways[0], keyOf(1), 90)
	for _, shared := range []bool{false, true} {
		w.run(time.Second)
		for _, g := range w.gateways {
			g.use.Shared = shared
			g.table.Install(g.use, w.now)
			g.table.Reset(w.ask(g, keyOf(1), 0))
		}
	}
	w.run(time.Second)
	w.spend(w.gateways[0], keyOf(1), 60)
	w.gateways[0].table.Give(&inFlight.Hold, 90, false)
	granted, _ := w.exhaust(w.gateways[1], keyOf(1))
	expect(t, "granted", granted, 40)
}

func TestOverdraftCountsEverywhereAtOnce(t *testing.T) {
	w := startWorld(t, 3, Use{Shared: true, Limit: 1000})
	g := w.gateways[0]
	w.at(g, 0, func() { g.table.Debit(w.ask(g, keyOf(1), 6000)) })
	w.run(20 * ms)
	out, _ := w.spend(w.gateways[1], keyOf(1), 1)
	expect(t, "outcome", out.Outcome, Exhausted)
	expect(t, "excess", w.gateways[1].table.Excess(), 5000)
}

func TestPeerAnnouncesFreedSeats(t *testing.T) {
	freed := 0
	w := startWorld(t, 2, Use{Kind: Concurrent, Shared: true, Limit: 1, Freed: func(Key) { freed++ }})
	held, _ := w.spend(w.gateways[0], keyOf(1), 1)
	out, _ := w.spend(w.gateways[1], keyOf(1), 1)
	expect(t, "beside the seat", out.Outcome, Exhausted)
	w.at(w.gateways[0], 0, func() { w.gateways[0].table.Give(&held.Hold, 1, false) })
	w.run(20 * ms)
	expect(t, "announced", freed, 1)
}

func TestFloodStaysWithinTheBudget(t *testing.T) {
	budget := &testBudget{most: 1 << 19}
	n := NewNode(1, budget)
	table := n.Table(tableID, firstTime)
	table.Install(Use{Kind: Sliding}, firstTime)
	var out Result
	now := firstTime
	for range 120 {
		now = now.Add(time.Second)
		for i := range 10_000 {
			table.Take(&Request{Key: keyOf(i), Units: 1, Limit: 30, Now: now, Until: now.Add(time.Minute)}, &out)
		}
		n.Step(now)
	}
	if used := budget.used.Load(); used > budget.most*3/2 || table.Overflow() == 0 {
		t.Errorf("%d bytes, %d charges without room", used, table.Overflow())
	}
	table.Retire()
	for range 300 {
		now = now.Add(time.Second)
		n.Step(now)
	}
	expect(t, "bytes after the window", budget.used.Load(), 0)
}

func TestSlidingWindowTellsWhenToRetry(t *testing.T) {
	table := NewNode(1, new(testBudget)).Table(tableID, firstTime)
	table.Install(Use{Kind: Sliding}, firstTime)
	at := func(second int) Time { return firstTime.Add(time.Duration(second) * time.Second) }
	for _, step := range []struct{ second, units, retry int }{{0, 3, 0}, {10, 3, 0}, {20, 4, 0}, {30, 2, 60}, {30, 4, 70}, {60, 3, 0}, {60, 1, 70}} {
		var out Result
		table.Take(&Request{Key: keyOf(1), Units: int64(step.units), Limit: 10, Now: at(step.second), Until: at(step.second + 60)}, &out)
		if (out.Outcome == Granted) != (step.retry == 0) || step.retry != 0 && out.Retry != at(step.retry) {
			t.Errorf("%+v: %+v", step, out)
		}
	}
}

// edit moves a gateway to a new table, whose former is the one it had.
func (w *world) edit(g *gateway) {
	old := g.table
	g.table = g.node.Table(2*tableID, w.now)
	g.use.Formers = []uint64{tableID}
	g.table.Install(g.use, w.now)
	old.Retire()
	w.poll(g)
}

func TestHeirFollowsARequestThatRunsThroughTheEdit(t *testing.T) {
	for _, size := range []int{1, 3} {
		w := startWorld(t, size, Use{Shared: size > 1, Limit: 1000})
		first, last := w.gateways[0], w.gateways[size-1]
		expectCounts := func(when string, used, settled int64) {
			t.Helper()
			w.run(time.Second)
			expect(t, "used "+when, w.used(last, keyOf(1)), used)
			expect(t, "settled "+when, last.table.Settled(w.ask(last, keyOf(1), 0)), settled)
		}
		old := first.table
		estimate := w.ask(first, keyOf(1), 50)
		estimate.Open = true
		var out Result
		old.Take(estimate, &out)
		for _, g := range w.gateways {
			w.edit(g)
		}
		expectCounts("while it runs", 50, 0)
		old.Give(&out.Hold, 40, false)
		w.poll(first)
		expectCounts("after a refund", 10, 10)
		old.Debit(w.ask(first, keyOf(1), 290))
		w.poll(first)
		expectCounts("after a higher cost", 300, 300)
	}
}

func TestHeirGetsWhatWasUnreportedAtTheEdit(t *testing.T) {
	w := startWorld(t, 3, Use{Shared: true, Limit: 1000})
	for i, g := range w.gateways {
		g.table.Import(Source{Counter: 1, Gateway: 1}, keyOf(1), month, int64(98+i), w.now)
		g.table.Take(w.ask(g, keyOf(1), 50), new(Result))
	}
	for _, g := range w.gateways {
		w.edit(g)
		g.table.Import(Source{Counter: 1, Gateway: 1}, keyOf(1), month, 100, w.now)
	}
	w.run(time.Second)
	expect(t, "count", w.used(w.gateways[0], keyOf(1)), 250)
	w.gateways[0].table.Import(Source{Counter: 1, Gateway: 1, Final: true}, keyOf(1), month, 90, w.now)
	w.run(time.Second)
	expect(t, "after a final figure", w.used(w.gateways[1], keyOf(1)), 240)
}

func TestEditAtOneGatewayFirst(t *testing.T) {
	w := startWorld(t, 3, Use{Shared: true, Limit: 100})
	w.spend(w.gateways[1], keyOf(1), 30)
	w.edit(w.gateways[0])
	granted := 30
	for i := range 100 {
		w.run(300 * ms)
		if out, _ := w.spend(w.gateways[i%3], keyOf(1), 1); out.Outcome == Granted {
			granted++
		}
	}
	expect(t, "granted", granted, 100)
}

func TestLatestImportOfASlidingWindowStands(t *testing.T) {
	w := startWorld(t, 2, Use{Kind: Sliding, Shared: true, Limit: 30})
	for i, g := range w.gateways {
		g.table.Import(Source{Counter: 1}, keyOf(1), month.Add(time.Duration(i)), int64(14-i), w.now)
	}
	w.run(time.Second)
	for _, g := range w.gateways {
		expect(t, "count", w.used(g, keyOf(1)), 13)
	}
}

func TestStatusOfLoneGatewaysAndTwins(t *testing.T) {
	w := startWorld(t, 1, Use{Shared: true, Limit: 30})
	g := w.gateways[0]
	expect(t, "unsure with a new disk", g.node.Status().Unsure, true)
	w.stop(g)
	g = w.start(g.name, g.disk)
	expect(t, "unsure after running alone", g.node.Status().Unsure, false)

	other := w.start("", nil)
	w.stop(g)
	w.stop(other)
	g = w.start(g.name, g.disk)
	expect(t, "unsure without the one that stopped last", g.node.Status().Unsure, true)
	other = w.start(other.name, other.disk)
	expect(t, "unsure with it", g.node.Status().Unsure, false)
	w.run(10 * time.Second)
	expect(t, "twins after restarts", len(g.node.Status().Twins), 0)

	w.start(other.name, nil)
	w.run(10 * time.Second)
	expect(t, "twins", slices.Equal(g.node.Status().Twins, []string{other.name}), true)
}

func FuzzAnswer(f *testing.F) {
	w := newWorld(1, Use{Shared: true, Limit: 10}, f.Fatalf)
	g, other := w.start("", nil), w.start("", nil)
	w.exhaust(g, keyOf(1))
	fresh := *g.node.peers[0]
	fresh.have, fresh.complete = 0, 0
	f.Add(g.node.compose(&fresh))
	f.Add(g.node.compose(nil))
	f.Fuzz(func(t *testing.T, message []byte) {
		n := NewNode(0, new(testBudget))
		n.run.Store(other.node.run.Load())
		table := n.Table(tableID, w.now)
		table.Install(w.use, w.now)
		n.Join("g2", nil, w.now)
		if reply, err := n.Answer(message, w.now); err == nil {
			if _, err := decode(reply); err != nil {
				t.Errorf("the reply is malformed: %x", reply)
			}
		}
		n.Step(w.now.Add(time.Minute))
		n.RestoreState(message, w.now) // it must not panic
		n.Restore(&Saved{Until: month, Lines: message}, w.now)
	})
}

func TestCorrectionOfAReportedEstimateDoesNotWaitForTheNextReport(t *testing.T) {
	w := startWorld(t, 3, Use{Shared: true, Limit: 1_000_000})
	first, last := w.gateways[0], w.gateways[2]
	for i := range int64(10) {
		estimate := w.ask(first, keyOf(1), 400)
		estimate.Open = true
		var out Result
		first.table.Take(estimate, &out)
		w.poll(first)
		w.run(time.Second)
		first.table.Give(&out.Hold, 380, false)
		w.poll(first)
		w.run(reportEvery / 3)
		expect(t, "used", w.used(last, keyOf(1)), 20*(i+1))
	}
}
