package billing

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"weir/internal/customer"
)

// In January, a day of gold costs 10 and includes 100 calls. A day of silver costs 1, and a day of free includes 10 calls.
const plansConfig = `
routes: [{name: search, respond: {body: ok}}, {name: other, respond: {body: ok}}]
plans:
  - {name: free, prices: [{name: calls, routes: [search], currency: EUR, included: 310, price: 1}]}
  - {name: silver, fee: {amount: 31, currency: EUR}}
  - name: gold
    fee: {amount: 310, currency: EUR}
    prices: [{name: calls, routes: [search], currency: EUR, included: 3100, price: 0.5}]
`

func withPlans(t *testing.T, conf string, test func(*fleet, *gateway)) {
	inBubble(t, func(f *fleet) {
		f.by = "customer"
		test(f, f.start("a", f.TempDir(), conf))
	})
}

// subscribe stores a customer. Each period is "2000-01-05T09 gold", or only a time if it has no plan.
func (f *fleet) subscribe(name string, periods ...string) {
	c := &customer.Customer{Name: name}
	for _, text := range periods {
		at, plan, _ := strings.Cut(text, " ")
		from, err := time.Parse("2006-01-02T15", at)
		if err != nil {
			f.Fatal(err)
		}
		c.Plan = plan
		c.History = append(c.History, customer.Period{From: from, Plan: plan})
	}
	f.customers.PutCustomer(c)
}

func TestFeesAreProratedByDay(t *testing.T) {
	for want, periods := range map[string][]string{
		"acme=310.00": {"1999-06-01T00 gold"},
		"acme=120.00": {"2000-01-20T23 gold"},
		"acme=50.00":  {"1999-06-01T00 gold", "2000-01-05T09"},                            // deleted
		"acme=220.00": {"1999-06-01T00 silver", "2000-01-11T15 gold"},                     // an upgrade has its day
		"acme=130.00": {"1999-06-01T00 gold", "2000-01-11T15 silver"},                     // a downgrade the next
		"acme=121.00": {"1999-06-01T00 gold", "2000-01-11T00 silver"},                     // unless it comes at midnight
		"acme=10.00":  {"1999-06-01T00 free", "2000-01-09T09 gold", "2000-01-09T17 free"}, // no free ride within a day
		"":            {"2000-02-01T00 gold"},
	} {
		withPlans(t, plansConfig, func(f *fleet, g *gateway) {
			f.subscribe("acme", periods...)
			g.shows("2000-01", want)
		})
	}
}

func TestOneInvoiceThroughChangesOfPlan(t *testing.T) {
	withPlans(t, plansConfig, func(f *fleet, g *gateway) {
		f.subscribe("acme", "1999-06-01T00 free", "2000-01-11T15 gold", "2000-01-21T00 free")
		f.subscribe("steady", "1999-06-01T00 free")
		f.use("2000-01-02", "acme", "search", 150)
		f.use("2000-01-11", "acme", "search", 1200)
		f.use("2000-01-25", "acme", "search", 100)
		f.use("2000-01-25", "acme", "other", 7)
		f.use("2000-01-25", "steady", "search", 311)
		f.use("2000-01-25", "stranger", "search", 5)
		s := g.shows("2000-01", "acme=240.00 steady=1.00")
		var lines []string
		for _, l := range s.Invoices[0].Lines {
			lines = append(lines, fmt.Sprintf("%s %d %s = %s", l.Name, l.Quantity, l.Measure, l.Amount))
		}
		const want = "free: calls 210 units = 0.00, free: calls 40 units = 40.00, gold plan 10 days = 100.00, " +
			"gold: calls 1000 units = 0.00, gold: calls 200 units = 100.00"
		if got := strings.Join(lines, ", "); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
		if len(s.Unpriced) != 2 || s.Unpriced[0].Route != "other" || s.Unpriced[1].Payer["customer"] != "stranger" {
			t.Errorf("unpriced: %+v", s.Unpriced)
		}
		g.shows("2000-01&by=day", "acme=240.00 steady=1.00")
		g.shows("2000-01&customer=acme", "acme=240.00")
	})
}

func TestTopLevelPricesTakeWhatAPlanLeaves(t *testing.T) {
	withPlans(t, plansConfig+"prices: [{name: rest, currency: EUR, included: 10, price: 2}]", func(f *fleet, g *gateway) {
		f.subscribe("acme", "1999-06-01T00 free", "2000-01-31T00 gold")
		f.use("2000-01-02", "acme", "search", 5)
		f.use("2000-01-02", "acme", "other", 8)
		f.use("2000-01-31", "acme", "other", 8)
		g.shows("2000-01", "acme=22.00")
	})
}

func TestDefaultPlanPricesUnknownCustomers(t *testing.T) {
	conf := strings.Replace(plansConfig, "search, respond", "search, auth: {require: [jwt], default_plan: free}, respond", 1)
	conf += "jwt: {secret: " + strings.Repeat("s", 32) + "}"
	withPlans(t, conf, func(f *fleet, g *gateway) {
		f.subscribe("acme", "2000-01-31T00 gold")
		f.use("2000-01-02", "acme", "search", 305)
		f.use("2000-01-02", "stranger", "search", 312)
		g.shows("2000-01", "acme=15.00 stranger=2.00")
		g.edit(strings.Replace(conf, "default_plan: free", "default_plan: silver", 1))
		g.shows("2000-01", "acme=10.00 ?repriced")
		g.edit(conf)
		renamed := strings.Replace(conf, "name: search", "name: find", 1)
		g.edit(strings.ReplaceAll(renamed, "routes: [search]", "routes: [find], former_routes: [search]"))
		g.shows("2000-01", "acme=15.00 stranger=2.00")
	})
}

func TestEditsOfAFee(t *testing.T) {
	withPlans(t, plansConfig, func(f *fleet, g *gateway) {
		f.subscribe("acme", "1999-06-01T00 silver")
		f.subscribe("friend", "1999-06-01T00 silver")
		g.edit(plansConfig)
		g.edit(strings.Replace(plansConfig, "amount: 31,", "amount: 31, overrides: [{from: 2000-01-22, amount: 62}],", 1))
		g.shows("2000-01", "acme=41.00 friend=41.00")
		g.edit(strings.Replace(plansConfig, "amount: 31,", `amount: 31, overrides: [{when: 'customer == "friend"', amount: 0}],`, 1))
		g.shows("2000-01", "acme=31.00 friend=0.00 ?repriced")
	})
}

func TestPlansThatCannotBeBilledSaySo(t *testing.T) {
	withPlans(t, plansConfig, func(f *fleet, g *gateway) {
		f.subscribe("acme", "1999-06-01T00 platinum", "2000-01-31T00 gold")
		g.shows("2000-01", "acme=10.00 !plan")
		g.warns("has no plan platinum")
		g.shows("2000-02", "acme=310.00")
		f.doubt = "it is cut off"
		g.shows("2000-02", "acme=310.00 !plan")
		f.subscribe("acme", "1999-06-01T00 gold")
		g.warns("") // The cause of the doubt has its own warning.
	})
}

func TestFileCustomerWhosePlanChangesWithoutADate(t *testing.T) {
	withPlans(t, plansConfig, func(f *fleet, g *gateway) {
		edit := func(customers string) {
			g.edit(plansConfig + "customers: [" + customers + "]")
			f.customers.SetFile(g.Config().FileCustomers())
		}
		edit("{name: acme, plan: silver}")
		g.shows("2000-01", "acme=31.00")
		time.Sleep(10 * 24 * time.Hour)
		edit("{name: acme, plan: gold}")
		g.shows("2000-01", "acme=220.00")
		edit("{name: acme, plan: gold, since: 2000-01-02, former_plans: [{plan: silver, from: 1999-01-01}]}")
		g.shows("2000-01", "acme=301.00")
	})
}

func TestClosedMonthKeepsItsPlans(t *testing.T) {
	withPlans(t, plansConfig, func(f *fleet, g *gateway) {
		f.subscribe("acme", "2000-01-31T00 gold")
		f.use("2000-01-31", "acme", "search", 100)
		time.Sleep(aMonth)
		g.closes(Order{Month: "2000-01"}, "2000-01-000001 acme=10.00")
		f.subscribe("acme", "1999-01-01T00 silver") // as after a restore that lost the history
		f.use("2000-01-31", "acme", "search", 4)
		g.shows("2000-01&by=day", "2000-01-000001 acme=10.00")
		g.shows("2000-02", "acme=33.00 (2000-01: 4 at 0.5) ?late")
	})
}

func TestChangesAfterAnEarlyClosingAreBilledOnce(t *testing.T) {
	withPlans(t, plansConfig, func(f *fleet, g *gateway) {
		f.subscribe("acme", "1999-06-01T00 silver")
		time.Sleep(20*24*time.Hour + time.Hour)
		g.closes(Order{Month: "2000-01", Early: true}, "2000-01-000001 acme=31.00")
		g.shows("2000-02", "acme=31.00")
		f.subscribe("acme", "1999-06-01T00 silver", "2000-01-21T09 gold")
		f.subscribe("new", "2000-01-30T09 gold")
		time.Sleep(2 * aMonth)
		g.closes(Order{Month: "2000-02"}, "2000-02-000002 acme=409.00 (2000-01: 11 at 310) (2000-01: -11 at 31) "+
			"2000-02-000003 new=330.00 (2000-01: 2 at 310) ?late")
		g.shows("2000-03", "acme=310.00 new=310.00")
	})
}

func TestMonthClosedEarlySettlesOnceItIsOver(t *testing.T) {
	withPlans(t, plansConfig, func(f *fleet, g *gateway) {
		f.subscribe("acme", "1999-06-01T00 gold")
		f.subscribe("idle", "2000-01-03T00")
		time.Sleep(20*24*time.Hour + time.Hour)
		g.closes(Order{Month: "2000-01", Early: true}, "2000-01-000001 acme=310.00")
		g.edit(plansConfig + "  - {name: platinum, fee: {amount: 620, currency: EUR}}\n")
		f.subscribe("acme", "1999-06-01T00 gold", "2000-01-31T09 platinum", "2000-02-01T00")
		f.subscribe("idle", "2000-01-03T00", "2000-01-30T09 silver", "2000-02-01T00")
		time.Sleep(2 * aMonth)
		g.closes(Order{Month: "2000-02"},
			"2000-02-000002 acme=10.00 (2000-01: -1 at 310) (2000-01: 1 at 620) 2000-02-000003 idle=2.00 (2000-01: 2 at 31) ?late")
		f.subscribe("acme", "1999-06-01T00 free") // the history is lost
		f.use("2000-01-31", "acme", "search", 1)
		g.shows("2000-03", "")
	})
}

func TestLosingTheOnlyPaidPlanIsAGap(t *testing.T) {
	const rest = "routes: [{name: search, respond: {body: ok}}]\nprices: [{name: calls, currency: EUR, price: 1}]\nplans:\n  - {name: free}\n"
	withPlans(t, rest, func(f *fleet, g *gateway) {
		g.edit(rest + "  - {name: gold, fee: {amount: 31, currency: EUR}}\n")
		f.subscribe("acme", "1999-06-01T00 gold")
		g.edit(rest)
		g.shows("2000-01", "acme=31.00 !plan")
		g.shows("2000-02", "!plan")
	})
}

func TestLeavingAPlanWithPricesPaysForItsDay(t *testing.T) {
	withPlans(t, plansConfig+"  - {name: gratis}\n", func(f *fleet, g *gateway) {
		f.subscribe("acme", "2000-01-09T00 free", "2000-01-09T23 gratis")
		f.use("2000-01-09", "acme", "search", 15)
		g.shows("2000-01", "acme=5.00")
	})
}

func TestHashedCustomersKeepTheirPlans(t *testing.T) {
	withPlans(t, plansConfig, func(f *fleet, g *gateway) {
		f.hashed, f.key = []string{"customer"}, "0123456789abcdef"
		hash := g.Schema().Stored("customer", "acme")
		f.subscribe("acme", "2000-01-31T00 gold")
		f.use("2000-01-31", hash, "search", 102)
		time.Sleep(aMonth)
		g.closes(Order{Month: "2000-01"}, "2000-01-000001 "+hash+"=11.00")
		f.use("2000-01-31", hash, "search", 2)
		g.shows("2000-02&customer=acme", hash+"=311.00 (2000-01: 2 at 0.5) ?late")
	})
}

func TestGatewayWithOldPricesClosesNoMonth(t *testing.T) {
	withPlans(t, plansConfig, func(f *fleet, g *gateway) {
		f.subscribe("acme", "1999-06-01T00 silver")
		g.edit(plansConfig)
		raised := strings.Replace(plansConfig, "amount: 31,", "amount: 62,", 1)
		f.start("b", f.TempDir(), raised).edit(raised)
		time.Sleep(aMonth)
		g.closes(Order{Month: "2000-01"}, "error: differ from the fleet's latest configuration")
		g.edit(raised)
		g.closes(Order{Month: "2000-01"}, "2000-01-000001 acme=62.00 ?repriced")
	})
}

func TestUsageOfALostCustomerIsAGap(t *testing.T) {
	conf := strings.Replace(plansConfig, "search, respond", "search, auth: {require: [key]}, respond", 1)
	withPlans(t, conf, func(f *fleet, g *gateway) {
		f.use("2000-01-01", "lost", "search", 1)
		g.shows("2000-01", "!plan")
		f.subscribe("lost", "2000-01-01T00 silver")
		g.shows("2000-01", "lost=31.00")

		// With keys alone, a customer that comes after an early closing can have no billed usage.
		g.closes(Order{Month: "2000-01", Early: true}, "2000-01-000001 lost=31.00")
		f.subscribe("new", "2000-01-01T09 free", "2000-02-01T00")
		f.use("2000-01-01", "new", "search", 311)
		g.shows("2000-02&customer=new", "new=1.00 (2000-01: 310 at 0) (2000-01: 1 at 1) ?late")
	})
}

func TestFileCustomerIsNotBilledBeforeTheFileHadIt(t *testing.T) {
	withPlans(t, plansConfig, func(f *fleet, g *gateway) {
		g.edit(plansConfig)
		time.Sleep(aMonth)
		g.edit(plansConfig + "customers: [{name: acme, plan: silver}]")
		f.customers.SetFile(g.Config().FileCustomers())
		g.shows("2000-01", "?plan")
		g.shows("2000-02", "acme=31.00")
	})
}
