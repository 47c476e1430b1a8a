package proof

import (
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/usage/books"
	"weir/internal/usage/filebooks"
	"weir/internal/usage/report"
)

func TestPartThatArrivesAfterTheAuditCountsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, true)
		a := f.start("a", "")
		b := f.start("b", "")
		a.serve("acme", 5)
		a.stop()
		copied := f.copyOf(a.dir)
		f.start("a", a.dir)
		view, err := b.reader.Survey(t.Context())
		f.must(err)

		store, err := b.keeper.Recorder.Books()
		f.must(err)
		f.must(filebooks.Export(t.Context(), copied, store.(books.Inventory).Import))
		q, err := schema.Parse(map[string][]string{"by": {"total"}}, time.Now())
		f.must(err)
		if sums, err := view.Query(t.Context(), q); err != nil || len(sums) != 1 || sums[0].Requests != 5 {
			t.Errorf("got %+v, %v; want 5 requests", sums, err)
		}
		b.expect("2026-12", "5")
	})
}

// A gateway that is stopping still answers after it has closed its store.
func TestImportedUsageIsLostOnlyIfAReadableStoreLacksIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, true)
		retired := f.start("a", "")
		importer := f.start("b", "")
		auditor := f.start("c", "")
		retired.serve("acme", 5)
		retired.stop()
		f.must(importer.keeper.Adopt(t.Context(), retired.dir))
		auditor.expect("2026-12", "0 a:lost:5")

		store, err := importer.keeper.Recorder.Books()
		f.must(err)
		f.must(filebooks.Export(t.Context(), retired.dir, store.(books.Inventory).Import))
		auditor.expect("2026-12", "5")

		importer.isUnreadable.Store(true)
		auditor.expect("2026-12", "5 a:unreached:5 b:unreached:0")
	})
}

// holdingRun returns a store that has the first records of a run of g2.
func holdingRun(keeper string, records uint64) holding {
	j := &books.Journal{Gateway: "g2", Taken: books.Numbers{{1, records}}, Ranges: []books.Range{{First: 1, Last: records}}}
	return holding{report.Store{Keeper: keeper}, books.Journals{"run": j}}
}

func TestFullCopyCountsBeforeAnAbridgedOne(t *testing.T) {
	for records, skipped := range map[uint64]string{10: "g1", 11: "g2"} {
		abridged := holdingRun("g1", records)
		abridged.journals["run"].Abridged = true
		_, skip, gaps := countOnce([]holding{abridged, holdingRun("g2", 10)}, time.Now())
		if len(skip) != 1 || len(skip[skipped]) != 1 || len(gaps) != 0 {
			t.Errorf("the abridged copy has %d records: skip is %v, and the gaps are %+v", records, skip, gaps)
		}
	}
}

func TestNoFileCountsARunThatTheDatabaseIsImporting(t *testing.T) {
	database := holding{report.Store{Keeper: "g1", Shared: true}, books.Journals{"run": {}}}
	_, skip, gaps := countOnce([]holding{database, holdingRun("g3", 10), holdingRun("g4", 10)}, time.Now())
	if want := map[string][]string{"g3": {"run"}, "g4": {"run"}}; !reflect.DeepEqual(skip, want) {
		t.Errorf("skip is %v, want %v", skip, want)
	}
	gaps = finish(gaps, nil)
	if len(gaps) != 1 || gaps[0].Gateway != "g2" || gaps[0].Kind != kindUndelivered || gaps[0].ID != "" {
		t.Errorf("the gaps are %+v, want one of g2 that can't be accepted", gaps)
	}
}
