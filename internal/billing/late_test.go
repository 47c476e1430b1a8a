package billing

import (
	"strings"
	"testing"
	"time"

	"weir/internal/usage/books"
	"weir/internal/usage/report"
)

func gapAround(at time.Time) report.Gap {
	return report.Gap{
		Gateway:  "c",
		Kind:     "unreached",
		From:     at.Add(-time.Minute),
		To:       at.Add(time.Minute),
		ID:       "c1",
		Requests: 25,
		Fix:      "import it",
	}
}

func TestMissingLateUsageIsAGapOfTheNextInvoice(t *testing.T) {
	inBubble(t, func(f *fleet) {
		a := f.start("a", f.TempDir(), plainConfig)
		time.Sleep(2 * time.Hour)
		f.use("", "acme", "search", 20)
		a.closes(Order{Month: "2000-01", Early: true}, "2000-01-000001 acme=10.00")
		before := gapAround(time.Now().Add(-time.Hour))
		after := gapAround(time.Now())
		time.Sleep(2 * aMonth)
		f.gaps = []report.Gap{before}
		a.shows("2000-02", "")

		all := f.sums
		f.sums = nil
		f.gaps = []report.Gap{after}
		if s := a.shows("2000-02", "!unreached"); len(s.Unreached) != 1 || s.Gaps[0].ID != "c1" || s.Gaps[0].Fix != "import it" {
			f.Errorf("%+v", s.Coverage)
		}
		f.sums = all
		a.shows("2000-03", "")
		a.closes(february, "error: to fix: import it")

		f.gaps[0].To = time.Time{} // it touches both months
		a.shows("2000-02", "!unreached")

		f.gaps = nil
		f.accepted = []report.Gap{after}
		if s := a.shows("2000-02", ""); len(s.Accepted) != 1 {
			f.Errorf("%+v", s.Coverage)
		}

		f.accepted = nil
		f.gaps = []report.Gap{after}
		a.closes(Order{Month: "2000-02", AllowIncomplete: true}, "!unreached")
		a.shows("2000-03", "")
	})
}

func TestGapThatAMonthWasClosedWithBlocksNoOther(t *testing.T) {
	inBubble(t, func(f *fleet) {
		a := f.start("a", f.TempDir(), plainConfig)
		f.gaps = []report.Gap{gapAround(time.Now())}
		a.closes(Order{Month: "2000-01", Early: true, AllowIncomplete: true}, "!unreached")
		a.shows("2000-02", "")
		f.gaps[0].Requests++
		a.shows("2000-02", "!unreached")
	})
}

func TestLateUsageThatCannotBePriced(t *testing.T) {
	inBubble(t, func(f *fleet) {
		a := f.start("a", f.TempDir(), "prices: [{name: p, currency: EUR, price: 1, overrides: [{from: '2000-01-15T12:00:00Z', price: 2}]}]")
		f.use("2000-01-02", "acme", "search", 10)
		time.Sleep(4 * aMonth)
		a.closes(january, "2000-01-000001 acme=10.00")
		a.closes(february, "")
		day := books.DayOf(time.Date(2000, 1, 15, 0, 0, 0, 0, time.UTC), time.UTC)
		f.index = books.Index{Periods: []books.Period{{Span: day, Day: day}}, Folded: map[books.Span]bool{day: true}}
		a.shows("2000-03", "")

		f.use("2000-01-03", "acme", "search", 7)
		if s := a.shows("2000-03", "!late"); len(s.Gaps) != 1 || !strings.Contains(s.Gaps[0].Detail, "7 requests") {
			f.Errorf("%+v", s.Gaps)
		}
		a.closes(Order{Month: "2000-03", AllowIncomplete: true}, "!late")
		a.shows("2000-04", "")
		f.sums = f.sums[:1]
		a.shows("2000-04", "?short")
		f.index.DeletedBefore = day.End
		a.shows("2000-04", "")
	})
}
