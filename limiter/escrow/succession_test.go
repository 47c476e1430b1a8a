package escrow

import (
	"math"
	"testing"
	"time"
)

func TestLargeTableIsInheritedOnDemandAndStillFits(t *testing.T) {
	const keys, budget = 12_000, 1 << 20
	sameEnd := func(_ uint64, until Time) Time { return until }
	take := func(table *Table, key int) (out Result) {
		table.Take(&Request{Key: hashedKey(key), Units: 1, Limit: 1, Now: firstTime, Until: month}, &out)
		return out
	}
	n := NewNode(1, &testBudget{most: budget})
	n.SetSaving(true)
	former, heir := n.Table(tableID, firstTime), n.Table(tableID+1, firstTime)
	former.Install(Use{}, firstTime)
	for i := range keys {
		take(former, i)
	}
	expect(t, "the table takes over half of the memory", former.bytes.Load() > budget/2, true)
	heir.Install(Use{Convert: sameEnd}, firstTime)
	former.Retire()
	expect(t, "the edit has copied few keys", heir.keys.Load() < 2*inheritedAtOnce, true)

	var disk []Saved
	for _, when := range []string{"at once", "after a restart", "after the copy and a restart"} {
		for i := 0; i < keys; i += 50 {
			expect(t, "a used-up key "+when, take(heir, i).Outcome, Exhausted)
		}
		if when != "at once" {
			for now := firstTime; now < firstTime.Add(2*time.Second); now = now.Add(choresEvery) {
				n.Step(now)
			}
			expect(t, "inherited keys "+when, heir.keys.Load(), keys)
			expect(t, "room "+when, heir.hasRoom(), true)
		}
		changes, _ := n.UnsavedInBatches(math.MaxInt, nil)
		disk = append(disk, changes...)
		n = NewNode(2, &testBudget{most: budget})
		n.SetSaving(true)
		for i := range disk {
			if ok, err := n.Restore(&disk[i], firstTime); !ok {
				t.Fatalf("%s, record %d of %d is not restored: %v", when, i, len(disk), err)
			}
		}
		heir = n.Table(tableID+1, firstTime)
		heir.Install(Use{Convert: sameEnd}, firstTime)
	}
}

func TestUnitsThatEndAfterTheEditCountInALongerWindow(t *testing.T) {
	const keys = 2000
	n := NewNode(1, new(testBudget))
	former, heir := n.Table(tableID, firstTime), n.Table(tableID+1, firstTime)
	former.Install(Use{}, firstTime)
	for i := range keys {
		former.Debit(&Request{Key: hashedKey(i), Units: 1, Now: firstTime, Until: firstTime.Add(time.Second)})
	}
	heir.Install(Use{Convert: func(uint64, Time) Time { return month }}, firstTime)
	former.Retire()
	later := firstTime.Add(2 * Grace)
	n.Step(later)
	for i := range keys {
		if used := heir.Used(&Request{Key: hashedKey(i), Now: later, Until: month}); used != 1 {
			t.Fatalf("key %d has used %d, want 1", i, used)
		}
	}
}

func TestLargeTableBecomesSharedInTheBackground(t *testing.T) {
	const keys = 5000
	n := NewNode(1, new(testBudget))
	n.SetHome(7)
	table := n.Table(tableID, firstTime)
	table.Install(Use{}, firstTime)
	for i := range keys {
		table.Take(&Request{Key: hashedKey(i), Units: 1, Limit: 1, Now: firstTime, Until: month}, new(Result))
	}
	published := func() (count int) {
		table.each(func(_ *shard, e *entry) {
			if e.version != 0 {
				count++
			}
		})
		return count
	}
	table.Install(Use{Shared: true, Limit: 1}, firstTime)
	expect(t, "the edit has published few keys", published() < keys/2, true)
	for now := firstTime; now < firstTime.Add(time.Second); now = now.Add(choresEvery) {
		n.Step(now)
	}
	expect(t, "published keys after a second", published(), keys)
}
