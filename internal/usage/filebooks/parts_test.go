package filebooks

import (
	"errors"
	"slices"
	"testing"
	"time"

	"weir/internal/usage"
	"weir/internal/usage/books"
)

// records returns records of a journal with one request each.
func records(journal string, first, last int) []usage.Record {
	all := hourly(last, row)
	for i := range all {
		all[i].Journal = journal
	}
	return all[first-1:]
}

func requestsIn(t *testing.T, b *Books, skip ...string) (n int64) {
	sums, err := b.Query(t.Context(), usage.Query{From: december, To: december.AddDate(0, 1, 0), Skip: skip})
	must(t, err)
	for _, s := range sums {
		n += s.Requests
	}
	return n
}

func TestImportAddsOnlyWhatIsNew(t *testing.T) {
	for name, c := range map[string]struct {
		theirs  []usage.Record
		want    int64
		refused bool
	}{
		"another run":       {records("c", 1, 4), 17, false},
		"an earlier state":  {records("a", 1, 5), 13, false},
		"a later state":     {records("a", 1, 30), 33, false},
		"the rest of a run": {records("a", 11, 30), 33, false},
		"an overlap":        {records("a", 5, 30), 13, true},
	} {
		t.Run(name, func(t *testing.T) {
			ours, dir := open(t, nil), t.TempDir()
			must(t, ours.Take(t.Context(), slices.Concat(records("a", 1, 10), records("b", 1, 3))))
			theirs, err := Open(dir, books.Options{})
			must(t, err)
			must(t, theirs.Take(t.Context(), c.theirs))
			must(t, theirs.Close())
			for range 2 {
				err := Export(t.Context(), dir, ours.Import)
				if got := requestsIn(t, ours); got != c.want || (err != nil) != c.refused {
					t.Fatalf("%d requests, %v", got, err)
				}
			}
			held, err := ours.Held(t.Context())
			if err != nil || int64(held.Size()) != c.want || requestsIn(t, ours, "b") != c.want-3 {
				t.Errorf("it holds %d records, %v", held.Size(), err)
			}
		})
	}
}

func TestAbridgedCopy(t *testing.T) {
	dir := t.TempDir()
	owner, err := Open(dir, books.Options{})
	must(t, err)
	var three []usage.Record // They are two days and the first hours of a third.
	for hour := range 50 {
		minute := december.Add(time.Duration(hour) * time.Hour)
		three = append(three, usage.Record{Journal: "a", Number: uint64(hour + 1), Minute: minute, Rows: []usage.Row{row}})
	}
	must(t, owner.Take(t.Context(), three))
	must(t, owner.Close())

	receiverDir := t.TempDir()
	receiver, err := Open(receiverDir, books.Options{})
	must(t, err)
	must(t, receiver.Take(t.Context(), records("b", 1, 3)))
	importAbridged := func(into *Books) {
		must(t, ReadParts(dir, func(p Part) error {
			p.Abridge(p.Size()-1, func(books.Span) bool { return false })
			return into.Import(t.Context(), p.History())
		}))
	}
	// expect checks the hourly sums from a day on. want is -1 if the query must be refused.
	expect := func(name string, b *Books, day int, want int64, skip ...string) {
		t.Helper()
		q := usage.Query{From: december.AddDate(0, 0, day), To: december.AddDate(0, 1, 0), By: []string{usage.ByHour}, Skip: skip}
		sums, err := b.Query(t.Context(), q)
		var got int64
		for _, s := range sums {
			got += s.Requests
		}
		if errors.As(err, new(*books.RangeError)) {
			got = -1
		}
		if got != want {
			t.Errorf("%s: got %d, %v; want %d", name, got, err, want)
		}
	}

	importAbridged(receiver)
	if got := requestsIn(t, receiver); got != 53 {
		t.Errorf("the days have %d requests", got)
	}
	expect("the oldest day has no hours", receiver, 0, -1)
	expect("the newer days have theirs", receiver, 1, 26)
	expect("the owner's copy counts instead", receiver, 0, 3, "a")

	must(t, receiver.Close())
	next := open(t, nil)
	must(t, Export(t.Context(), receiverDir, next.Import))
	expect("a copy of the copy has no hours either", next, 0, -1)
	expect("other runs keep their hours in it", next, 0, 3, "a")
	must(t, Export(t.Context(), dir, next.Import))
	expect("the full copy replaces it", next, 0, 53)
	importAbridged(next)
	expect("the full copy stays", next, 0, 53)
}
