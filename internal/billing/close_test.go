package billing

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"weir/internal/usage/report"
)

var (
	january  = Order{Month: "2000-01"}
	february = Order{Month: "2000-02"}
)

func TestClosedMonthNeverChanges(t *testing.T) {
	inBubble(t, func(f *fleet) {
		a := f.start("a", f.TempDir(), plainConfig)
		f.use("", "acme", "search", 30)
		f.use("", "zeta", "search", 110)
		a.closes(january, "error: is not over")
		a.closes(Order{Month: "2062-01", Early: true}, "error: has not started")
		a.closes(Order{}, "error: specify the month")
		f.start("diskless", "", plainConfig).closes(january, "error: node.data_dir")
		delete(f.gateways, "diskless")
		time.Sleep(aMonth)
		f.gaps = []report.Gap{{Gateway: "b", Kind: "lost", Detail: "its disk"}}
		a.closes(january, "error: b (lost): its disk")
		f.accepted = f.gaps
		f.gaps = nil

		const want = "2000-01-000001 acme=20.00 2000-01-000002 zeta=95.00"
		a.closes(january, want)
		if s := a.shows("2000-01&by=day&tenant=acme", "2000-01-000001 acme=20.00"); s.Totals["EUR"] != "20.00" ||
			s.Invoices[0].Lines[1].Trace[0].Quantity != 20 || s.Invoices[0].Lines[1].Routes[0] != "search" {
			f.Errorf("%+v", s)
		}
		a.shows("2000-01&tennant=acme", `error: cannot be filtered by "tennant"`)
		a.edit(strings.Replace(plainConfig, "price: 1}", "price: 7}", 1))
		f.sums = nil
		f.accepted = nil
		f.gaps = []report.Gap{{Kind: "lost"}}
		a.closes(january, want)

		b := f.start("b", f.TempDir(), "")
		delete(f.gateways, "a")
		if s := b.shows("2000-01", want); s.Closing.Prices[0].Tiers[0].Price != "1" || !s.Closed || len(s.Accepted) != 1 {
			f.Errorf("%+v", s.Closing)
		}
	})
}

func TestLateUsageIsBilledOnce(t *testing.T) {
	inBubble(t, func(f *fleet) {
		a := f.start("a", f.TempDir(), plainConfig)
		f.use("", "acme", "search", 95)
		a.closes(Order{Month: "2000-01", Early: true}, "2000-01-000001 acme=85.00")
		f.use("", "acme", "search", 15)
		f.use("", "new", "search", 12)
		time.Sleep(aMonth)
		a.edit("routes: [{name: search, respond: {body: ok}}]\nprices: [{name: flat, currency: EUR, price: 3}]")
		f.use("", "acme", "search", 1)
		a.shows("2000-01", "2000-01-000001 acme=85.00")
		a.shows("2000-02&tenant=new", "new=2.00 (2000-01: 10 at 0) (2000-01: 2 at 1) ?late")
		a.shows("2000-03", "")
		time.Sleep(aMonth)
		a.closes(february, "2000-02-000002 acme=13.00 (2000-01: 5 at 1) (2000-01: 10 at 0.5) "+
			"2000-02-000003 new=2.00 (2000-01: 10 at 0) (2000-01: 2 at 1) ?late")
		a.shows("2000-03", "")

		f.use("2000-01-20", "acme", "search", 4)
		f.use("2000-02-20", "acme", "search", 1)
		a.shows("2000-03", "acme=5.00 (2000-01: 4 at 0.5) (2000-02: 1 at 3) ?late ?late")

		// A restored store has less. That is said, and what comes back is not billed again.
		all := f.sums
		f.sums = all[1:4]
		a.closes(Order{Month: "2000-03", Early: true}, "?short")
		f.sums = all
		a.shows("2000-04", "acme=5.00 (2000-01: 4 at 0.5) (2000-02: 1 at 3) ?late ?late")
	})
}

func TestLateUsageMovesLaterUsageUpATier(t *testing.T) {
	inBubble(t, func(f *fleet) {
		a := f.start("a", f.TempDir(), "prices: [{name: p, currency: EUR, price: 1, "+
			"overrides: [{from: 2000-01-15, tiers: [{up_to: 100, price: 2}, {price: 3}]}]}]")
		f.use("2000-01-20", "acme", "search", 100)
		time.Sleep(aMonth)
		a.closes(january, "2000-01-000001 acme=200.00")
		f.use("2000-01-02", "acme", "search", 10)
		s := a.shows("2000-02", "acme=20.00 (2000-01: 10 at 1) (2000-01: -10 at 2) (2000-01: 10 at 3) ?late ?late")
		if csv := string(s.Table().CSV()); !strings.Contains(csv, ",-10,units,2,1,-20.00,EUR,2000-01\n") {
			f.Error(csv)
		}
	})
}

func TestGatewaysCloseAtOnce(t *testing.T) {
	inBubble(t, func(f *fleet) {
		for _, name := range []string{"a", "b", "c"} {
			f.start(name, f.TempDir(), plainConfig)
		}
		clear(f.start("older", "", plainConfig).handlers)
		for m := 1; m <= 3; m++ {
			f.use(fmt.Sprintf("2000-%02d-05", m), "acme", "search", 1)
			f.use(fmt.Sprintf("2000-%02d-05", m), "zeta", "search", 1)
		}
		time.Sleep(3 * aMonth)
		var closing sync.WaitGroup
		for _, name := range []string{"a", "b", "c"} {
			for m := 1; m <= 3; m++ {
				closing.Go(func() {
					if _, err := f.gateways[name].Close(f.Context(), Order{Month: fmt.Sprintf("2000-%02d", m), By: name}); err != nil {
						f.Error(err)
					}
				})
			}
		}
		closing.Wait()
		c := f.gateways["c"].look(f.Context())
		if len(c.closings) != 3 || c.nextNumber() != 7 || len(c.flaws()) > 0 {
			f.Error(c.closingNames())
		}
	})
}

func TestSilentGatewayHoldsUpClosing(t *testing.T) {
	inBubble(t, func(f *fleet) {
		a := f.start("a", f.TempDir(), plainConfig)
		f.start("b", f.TempDir(), plainConfig).silent = true
		f.use("", "acme", "search", 11)
		time.Sleep(aMonth)
		a.closes(january, "error: may already be closed")
		a.closes(Order{Month: "2000-01", AllowIncomplete: true}, "2000-01-000001 acme=1.00 !closing ?closing")
	})
}

func TestMonthClosedTwiceSaysSo(t *testing.T) {
	inBubble(t, func(f *fleet) {
		retired := f.TempDir()
		f.use("", "acme", "search", 11)
		time.Sleep(aMonth)
		f.start("a", retired, plainConfig).closes(january, "2000-01-000001 acme=1.00")
		delete(f.gateways, "a")
		time.Sleep(time.Hour)
		b := f.start("b", f.TempDir(), plainConfig)
		b.closes(january, "2000-01-000001 acme=1.00")
		for _, want := range [][]string{{"2000-01"}, nil} {
			if months, err := b.Import(f.Context(), retired); err != nil || !slices.Equal(months, want) {
				f.Error(months, err)
			}
		}
		b.shows("2000-01", "2000-01-000001 acme=1.00 2000-01-000001 acme=1.00 !closing")
		b.warns("closed twice")
		b.alerts("closing")
	})
}

func TestDamagedAndMissingMonths(t *testing.T) {
	inBubble(t, func(f *fleet) {
		a := f.start("a", f.TempDir(), plainConfig)
		b := f.start("b", f.TempDir(), plainConfig)
		f.use("2000-01-05", "acme", "search", 11)
		f.use("2000-02-05", "acme", "search", 12)
		time.Sleep(2 * aMonth)
		a.closes(january, "2000-01-000001 acme=1.00")
		a.closes(february, "2000-02-000002 acme=2.00")
		delete(f.gateways, "b")

		file := filepath.Join(a.dir.path, a.look(f.Context()).closings[0].name)
		if err := os.Truncate(file, 0); err != nil {
			f.Fatal(err)
		}
		a.closes(january, "error: no intact copy")
		a.shows("2000-03", "!late")
		a.warns("no intact copy")
		f.gateways["b"] = b
		a.warns("")
		delete(f.gateways, "b")
		a.shows("2000-01", "2000-01-000001 acme=1.00")

		if err := os.Remove(file); err != nil {
			f.Fatal(err)
		}
		a.closes(january, "error: numbered 1 to 1")
		a.warns("are missing")
		a.alerts("closing")
	})
}

func TestFailedWriteClosesNothing(t *testing.T) {
	inBubble(t, func(f *fleet) {
		a := f.start("a", f.TempDir(), plainConfig)
		f.use("", "acme", "search", 11)
		time.Sleep(aMonth)
		good := a.dir.path
		a.dir.path = filepath.Join(f.TempDir(), "dangling")
		if err := os.Symlink(filepath.Join(good, "missing", "deeper"), a.dir.path); err != nil {
			f.Fatal(err)
		}
		a.closes(january, "error: storing the invoices")
		a.dir.path = good
		a.closes(january, "2000-01-000001 acme=1.00")
	})
}

// The directory was written by the first version that closed months. It never changes.
func TestFirstFormatOpens(t *testing.T) {
	inBubble(t, func(f *fleet) {
		dir := f.TempDir()
		if err := os.CopyFS(dir, os.DirFS("testdata/v1")); err != nil {
			f.Fatal(err)
		}
		time.Sleep(time.Until(time.Date(2027, 1, 5, 0, 0, 0, 0, time.UTC)))
		a := f.start("a", dir, "prices: [{name: calls, currency: EUR, price: 9}]")
		a.shows("2026-12", "2026-12-000001 acme=20.00 2026-12-000002 zeta=0.00")
		f.use("2026-12-26", "acme", "search", 31)
		f.use("2026-12-26", "zeta", "search", 5)
		f.use("2027-01-02", "acme", "search", 1)
		a.shows("2027-01", "acme=10.00 (2026-12: 1 at 1) ?late ?repriced")
	})
}

func TestDocumentsHaveNoClearValueOfAHashedPayer(t *testing.T) {
	inBubble(t, func(f *fleet) {
		f.hashed = []string{"tenant"}
		conf := `prices: [{name: own, when: 'tenant == "secret-1"', currency: EUR, price: 2}, ` +
			`{name: p, currency: EUR, price: 1, overrides: [{when: 'tenant in ["secret-2"]', price: 3}]}]`
		a := f.start("a", f.TempDir(), conf)
		hash := a.Schema().Stored("tenant", "secret-2")
		f.use("", hash, "search", 1)
		a.closes(Order{Month: "2000-01", Early: true}, "2000-01-000001 "+hash+"=3.00")
		c := a.look(f.Context())
		for _, e := range slices.Concat(c.closings, c.prices) {
			var first any
			err := c.read(f.Context(), e, &first, nil)
			if text := fmt.Sprint(first); err != nil || strings.Contains(text, "secret") || !strings.Contains(text, hash) {
				f.Error(text, err)
			}
		}
		f.key = "another"
		f.use("", hash, "search", 1)
		a.shows("2000-02", hash+"=3.00 (2000-01: 1 at 3) ?late")
	})
}

func TestAnEmptyMonthKeepsItsAccountColumns(t *testing.T) {
	inBubble(t, func(f *fleet) {
		a := f.start("a", f.TempDir(), "prices: [{name: p, currency: EUR, price: 1}]")
		draft := a.shows("2000-01", "").Table()[0]
		time.Sleep(aMonth)
		a.closes(january, "")
		closed := a.shows("2000-01", "").Table()[0]
		f.use("2000-02-01", "acme", "search", 1)
		want := a.shows("2000-02", "acme=1.00").Table()[0][0]
		if draft[0] != want || closed[0] != want {
			f.Errorf("the headers %v and %v must start with %s", draft, closed, want)
		}
	})
}
