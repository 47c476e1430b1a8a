package proof

import (
	"testing"
	"testing/synctest"
	"time"

	"weir/usage/books"
	"weir/usage/filebooks"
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
