package escrow

import (
	"math/rand/v2"
	"testing"
	"time"
)

func hashedKey(i int) Key {
	random := rand.NewPCG(uint64(i), 1)
	return Key{Hi: random.Uint64(), Lo: random.Uint64()}
}

func TestFullTableAdmitsNewKeysAndForgetsNoneThatFitted(t *testing.T) {
	for _, size := range []int{1, 3} {
		w := startWorld(t, size, Use{Shared: size > 1, Limit: 100, MaxBytes: 1 << 20})
		early, late := hashedKey(-1), hashedKey(-2)
		w.exhaust(w.pick(), early)
		sent := 0
		send := func() {
			out, _ := w.spend(w.pick(), hashedKey(sent), 1)
			expect(t, "a new key", out.Outcome, Granted)
			w.run(ms / 10)
			sent++
		}
		table := w.gateways[0].table
		for !table.IsNearlyFull() {
			send()
		}
		expect(t, "keys without room at the warning", table.Overflow(), 0)
		fitted := sent
		for table.Overflow() == 0 {
			send()
		}
		for range 2 * sent {
			send()
		}
		w.exhaust(w.pick(), late)
		w.run(2 * idleAfter)
		if bytes := table.Stats().Bytes; bytes > w.use.MaxBytes*11/10 {
			t.Errorf("the table takes %d bytes", bytes)
		}

		for _, bytes := range []int64{1 << 20, 1 << 30} {
			w.use.MaxBytes = bytes
			old := w.gateways[0]
			w.stop(old)
			g := w.start(old.name, old.disk)
			out, _ := w.spend(g, early, 1)
			expect(t, "a key at its limit", out.Outcome, Exhausted)
			if out, _ = w.spend(g, late, 1); bytes == 1<<20 {
				expect(t, "a key without room", out.Outcome, Exhausted)
			} else {
				expect(t, "the count of a key that has got room", out.Used, 1)
			}
			for i := range fitted {
				if w.used(g, hashedKey(i)) == 0 {
					t.Fatalf("key %d is forgotten", i)
				}
			}
		}
	}
}

func TestReserveIsLeftToOtherTables(t *testing.T) {
	n := NewNode(1, &testBudget{most: 1 << 20})
	open, customers := n.Table(tableID, firstTime), n.Table(2*tableID, firstTime)
	open.Install(Use{Reserve: 1 << 18}, firstTime)
	customers.Install(Use{}, firstTime)
	fill := func(table *Table, keys int) {
		for i := range keys {
			table.Take(&Request{Key: hashedKey(i), Units: 1, Limit: 100, Now: firstTime, Until: month}, new(Result))
		}
		n.Step(firstTime.Add(time.Second))
	}
	fill(open, 50_000)
	fill(customers, 3000)
	expect(t, "the open table is full", open.Overflow() > 0, true)
	expect(t, "customers without room", customers.Overflow(), 0)

	r := &Request{Key: hashedKey(49_999), Limit: 100, Now: firstTime, Until: month}
	expect(t, "a key without room is reset", open.Reset(r) && open.Peek(r).Used == 0, true)
	customers.Install(Use{MinBytes: 1 << 19}, firstTime)
	fill(customers, 6000)
	expect(t, "customers without room within MinBytes", customers.Overflow(), 0)
}

func TestTablesThatFillTogetherStayWithinTheBudget(t *testing.T) {
	const budget = 4 << 20
	n := NewNode(1, &testBudget{most: budget})
	tables := []*Table{n.Table(tableID, firstTime), n.Table(2*tableID, firstTime), n.Table(3*tableID, firstTime)}
	for _, table := range tables {
		table.Install(Use{Siblings: 2}, firstTime)
	}
	for i := range 60_000 {
		for _, table := range tables {
			table.Take(&Request{Key: hashedKey(i), Units: 1, Limit: 100, Now: firstTime, Until: month}, new(Result))
		}
	}
	if used := n.bytes.Load(); used > budget || tables[0].Overflow() == 0 {
		t.Errorf("the tables take %d of %d bytes, and %d keys had no room", used, budget, tables[0].Overflow())
	}
}

func TestLargeSaveComesInBatches(t *testing.T) {
	w := startWorld(t, 1, Use{Limit: 100})
	g := w.gateways[0]
	for i := range 5000 {
		g.table.Take(w.ask(g, hashedKey(i), 1), new(Result))
	}
	saved := map[Key]bool{}
	save := func(batch []Saved) {
		expect(t, "the batch is small", len(batch) < 1000+savedAtOnce, true)
		for _, c := range batch {
			saved[c.Key] = true
		}
	}
	rest, _ := g.node.UnsavedInBatches(1000, save)
	save(rest)
	expect(t, "saved keys", len(saved), 5000)
}

func TestOverflowKeysDoNotRaiseTheirOwnLevel(t *testing.T) {
	expect(t, "a tiny table", overflowLevel(5, 0), lowestLevel)
	expect(t, "the first overflow key", overflowLevel(64_000, 0), 12)
	expect(t, "the last overflow key", overflowLevel(64_000+1<<12, 1<<12), 12)
	expect(t, "after the table has got more memory", overflowLevel(80_000, 1<<12), 13)
	expect(t, "beside the level of a larger peer", overflowLevel(64_000, 1<<16), 12)
}

func TestShortWindowIsSavedOnlyAtAStop(t *testing.T) {
	w := startWorld(t, 1, Use{Limit: 100, SavedAtStop: true})
	g := w.gateways[0]
	w.spend(g, hashedKey(1), 7)
	w.run(time.Second)
	expect(t, "records before the stop", len(g.disk.lines), 0)
	g.node.SaveAll()
	w.stop(g)
	expect(t, "the count after a restart", w.used(w.start(g.name, g.disk), hashedKey(1)), 7)
}
