package filebooks

import (
	"slices"
	"testing"

	"weir/usage"
	"weir/usage/books"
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
