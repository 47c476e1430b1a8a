package billing

import (
	"strings"
	"testing"
	"time"

	"weir/internal/customer"
	"weir/internal/usage"
)

const aDay = 24 * time.Hour

// useUnder counts requests of acme now, with their plan.
func (f *fleet) useUnder(plan string, n int64) {
	f.use("", "acme\t"+usage.ByPlan+"="+plan, "search", n)
}

const sellingConfig = `
routes: [{name: search, respond: {body: ok}}]
plans:
  - {name: free}
  - {name: trial, prices: [{name: calls, currency: EUR, included: 50, price: 1}]}
  - {name: metered, prices: [{name: calls, currency: EUR, price: 1}]}
  - {name: flat, fee: {amount: 31, currency: EUR}}
  - {name: basic, fee: {amount: 30, currency: EUR}, prices: [{name: calls, currency: EUR, included: 300, price: 1}]}
  - {name: gold, fee: {amount: 40, currency: EUR}, prices: [{name: calls, currency: EUR, included: 400, price: 1}]}
  - {name: whole, whole_allowance: true, prices: [{name: calls, currency: EUR, included: 310, price: 1}]}
`

func TestUsageIsPricedByItsOwnPlan(t *testing.T) {
	for _, c := range []struct {
		from, to      string // The plan changes on 26 January.
		before, after int64
		want          string
	}{
		{"free", "metered", 50, 2, "acme=2.00"},
		{"trial", "metered", 50, 2, "acme=2.00"},
		{"metered", "flat", 200, 9, "acme=206.00"},
		{"basic", "gold", 0, 300, "acme=31.93"},
		{"basic", "gold", 300, 21, "acme=32.93"}, // 320 are included
		{"basic", "flat", 300, 9, "acme=30.19"},
		{"gold", "free", 400, 9, "acme=97.55"}, // 26 days include 336
		{"", "gold", 0, 79, "acme=8.74"},
		{"", "whole", 0, 311, "acme=1.00"},
	} {
		withPlans(t, sellingConfig, func(f *fleet, g *gateway) {
			f.subscribe("acme", "1999-06-01T00 "+c.from, "2000-01-26T12 "+c.to)
			time.Sleep(25 * aDay)
			f.useUnder(c.from, c.before)
			f.useUnder(c.to, c.after)
			g.shows("2000-01", c.want)
			g.shows("2000-01&by=day", c.want)
		})
	}
}

func TestDefaultPlanSharesItsAllowance(t *testing.T) {
	withPlans(t, sellingConfig, func(f *fleet, g *gateway) {
		f.useUnder("default:trial", 50)
		g.shows("2000-01", "acme=0.00")
		f.subscribe("acme", "2000-01-26T12 gold")
		f.useUnder("gold", 69) // 25 days of trial and 6 of gold include 118
		g.shows("2000-01", "acme=8.74")
	})
}

func TestEndedMonthKeepsItsPrices(t *testing.T) {
	withPlans(t, sellingConfig, func(f *fleet, g *gateway) {
		f.subscribe("acme", "1999-06-01T00 flat")
		time.Sleep(aMonth)
		for i := range maxVersions + 1 {
			g.edit(strings.Replace(sellingConfig, "amount: 31", []string{"amount: 59", "amount: 58"}[i%2], 1))
		}
		g.shows("2000-01", "acme=31.00 ?repriced")
		g.shows("2000-01&current_prices=true", "acme=59.00 ?repriced")
		g.closes(Order{Month: "2000-01"}, "2000-01-000001 acme=31.00 ?repriced")
		g.shows("2000-01&current_prices=true", "error: the month is closed")
	})
}

func TestRenamedPlanCanLeaveTheFileAtOnce(t *testing.T) {
	withPlans(t, sellingConfig, func(f *fleet, g *gateway) {
		f.subscribe("acme", "1999-06-01T00 gold", "2000-01-02T12 pro")
		f.useUnder("gold", 390)
		time.Sleep(2 * aDay)
		g.edit(strings.Replace(sellingConfig, "gold", "pro", 1))
		f.useUnder("pro", 10)
		g.shows("2000-01", "acme=40.00")
	})
}

func TestEditsOfAFileCustomerLeaveThePastAlone(t *testing.T) {
	for entry, february := range map[string]string{ // The edit is made on 11 February.
		"": "acme=11.76 ?plan",
		"{name: acme, plan: free, since: 1999-06-01}": "acme=11.76",
		"{name: acme, plan: free}":                    "acme=11.76",
		"{name: acme, plan: free, since: 2000-02-21}": "acme=21.38",
		"{name: acme, since: 2000-02-01}":             "",
	} {
		withPlans(t, sellingConfig+"customers: [{name: acme, plan: flat, since: 1999-06-01}]", func(f *fleet, g *gateway) {
			time.Sleep(aMonth + 10*aDay)
			g.edit(sellingConfig + "customers: [" + entry + "]")
			g.shows("2000-02", february)
			if s, err := g.Close(f.Context(), Order{Month: "2000-01"}); err != nil || s.Totals["EUR"] != "31.00" {
				t.Errorf("%s: January is %s", entry, brief(s, err))
			}
		})
	}
}

func TestUsageUnderAPlanThatTheHistoryLacksIsAGap(t *testing.T) {
	withPlans(t, sellingConfig, func(f *fleet, g *gateway) {
		f.subscribe("acme", "1999-06-01T00 free")
		f.useUnder("flat", 1)
		g.shows("2000-01", "!plan")
	})
}

func TestGatewayWithoutTheOthersCustomersSaysSo(t *testing.T) {
	withPlans(t, sellingConfig, func(f *fleet, a *gateway) {
		f.unshared = true
		b := f.start("b", f.TempDir(), sellingConfig)
		b.Customers = new(customer.Directory)
		b.shows("2000-01", "")
		f.subscribe("acme", "1999-06-01T00 flat")
		a.shows("2000-01", "acme=31.00")
		b.shows("2000-01", "!plan")
	})
}

func TestClosingFreezesDetailsAndAnnouncesOnce(t *testing.T) {
	conf := sellingConfig + "invoices: {due_days: 14}\ncustomers: [{name: acme, plan: flat, details: {tax_number: '=<DE1>'}}]"
	withPlans(t, conf, func(f *fleet, g *gateway) {
		time.Sleep(aMonth)
		const closed = "2000-01-000001 acme=31.00"
		for i, resend := range []bool{false, false, true} {
			g.closes(Order{Month: "2000-01", Resend: resend}, closed)
			if got := g.announced.Load(); got != int64(1+i/2) {
				t.Errorf("after closing %d times, %d invoices were announced", i+1, got)
			}
		}
		g.edit(strings.Replace(conf, "DE1", "DE2", 1))
		s := g.shows("2000-01", closed)
		page, _ := s.HTML()
		text := string(page) + string(s.Table().CSV())
		for _, want := range []string{"Tax number", "=&lt;DE1&gt;", "<dd>2000-02-15</dd>", "due,details.tax_number\n", "2000-02-15,'=<DE1>\n"} {
			if !strings.Contains(text, want) {
				t.Errorf("%q is missing from %s", want, text)
			}
		}
	})
}

func TestUndoKeepsIncludedCallsIncluded(t *testing.T) {
	withPlans(t, sellingConfig, func(f *fleet, g *gateway) {
		f.subscribe("acme", "1999-06-01T00 free", "2000-01-01T01 gold", "2000-01-01T02 free")
		history := f.customers.Customer("acme").History
		history[1].Undone = history[2].From.Unix()
		f.useUnder("gold", 50)
		g.shows("2000-01", "acme=0.00 ?plan")
	})
}

func TestGatewayWithOldCustomersClosesNoMonth(t *testing.T) {
	withPlans(t, sellingConfig+"customers: [{name: acme, plan: free}]", func(f *fleet, a *gateway) {
		time.Sleep(aMonth)
		b := f.start("b", f.TempDir(), sellingConfig+"customers: [{name: acme, plan: flat, since: 2000-01-22}]")
		a.closes(Order{Month: "2000-01"}, "error: differ from the fleet's latest configuration")
		b.closes(Order{Month: "2000-01"}, "2000-01-000001 acme=10.00 ?repriced")
	})
}

// The terms and the usage of release 1fe6e86 lack dates and plans. The upgrade comes on 26 January.
func TestUpgradeInMidMonth(t *testing.T) {
	for entry, want := range map[string]string{
		"plan: basic":                   "acme=30.00",
		"plan: gold":                    "acme=31.93",
		"plan: gold, since: 1999-06-01": "acme=31.93",
	} {
		withPlans(t, "", func(f *fleet, g *gateway) {
			f.subscribe("acme", "1999-01-01T00 free", "1999-06-01T00") // it has moved into the file
			g.load(sellingConfig)
			content, _ := encode(f.Context(), terms{Prices: g.Config().AllPrices(), Customers: map[string]string{"acme": "basic"}}, nil)
			g.keep(f.Context(), pricesName(time.Now(), content), content)
			time.Sleep(25 * aDay)
			f.use("", "acme", "search", 300)
			g.edit(sellingConfig + "customers: [{name: acme, " + entry + "}]")
			g.shows("2000-01", want)
		})
	}
}
