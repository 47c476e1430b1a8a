package billing

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestEditsSayWhatTheyRepriced(t *testing.T) {
	priced := func(terms string) string { return "prices: [{name: p, currency: EUR, " + terms + "}]" }
	inBubble(t, func(f *fleet) {
		dir := f.TempDir()
		a := f.start("a", dir, priced("price: 1"))
		f.use("", "acme", "search", 10)
		a.edit(priced("price: 1, overrides: [{from: 2000-01-02, price: 2}]"))
		a.edit(priced(`price: 1, overrides: [{when: 'tenant == "new"', price: 5}, {from: 2000-01-02, price: 2}]`))
		f.use("", "new", "search", 1)
		f.use("2000-01-03", "acme", "search", 1)
		a.shows("2000-01", "acme=12.00 new=5.00")

		// The edit is made while the gateway is stopped, and a new gateway knows of it too.
		time.Sleep(5 * 24 * time.Hour)
		f.start("a", dir, priced("price: 3"))
		b := f.start("b", f.TempDir(), priced("price: 3"))
		delete(f.gateways, "a")
		s := b.shows("2000-01", "acme=33.00 new=3.00 ?repriced")
		if detail := s.Notices[0].Detail; !strings.Contains(detail, "from 17.00 EUR to 36.00 EUR (invoices changed: 2)") {
			f.Error(detail)
		}
		b.shows("2000-02", "")

		for price := 4; price < 50; price++ {
			b.edit(priced(fmt.Sprint("price: ", price)))
		}
		b.shows("2000-01&tenant=new", "new=49.00"+strings.Repeat(" ?repriced", maxCompared))
	})
}

func TestRenamedRoute(t *testing.T) {
	conf := func(route, more string) string {
		return fmt.Sprintf("routes: [{name: %s, respond: {body: ok}}]\nprices: "+
			"[{name: dear, routes: [%[1]s], %s currency: EUR, included: 10, price: 1}, {name: rest, currency: EUR, price: 0.01}]", route, more)
	}
	inBubble(t, func(f *fleet) {
		a := f.start("a", f.TempDir(), conf("search", ""))
		f.use("", "acme", "search", 100)
		a.edit(conf("find", ""))
		f.use("", "acme", "find", 10)
		a.shows("2000-01", "acme=1.00 !renamed ?repriced")
		a.warns("set former_routes to [search]")
		a.alerts("renamed")
		a.closes(Order{Month: "2000-01", Early: true}, "error: the route search no longer exists")
		a.shows("2000-02", "")
		a.edit(conf("find", "former_routes: [search],"))
		a.shows("2000-01", "acme=100.00")
		a.warns("")
		a.alerts()

		delete(f.gateways, "a")
		f.start("without-history", f.TempDir(), conf("find", "")).shows("2000-01", "acme=1.00 ?renamed")
	})
}

func TestEditsThatCancelOutLeaveNoNotice(t *testing.T) {
	priced := func(terms string) string { return "prices: [{name: p, currency: EUR, " + terms + "}]" }
	inBubble(t, func(f *fleet) {
		a := f.start("a", f.TempDir(), priced("price: 1"))
		f.use("", "acme", "search", 10)
		a.edit(priced("price: 2"))
		a.edit(priced("price: 3"))
		a.edit(priced("price: 2"))
		a.shows("2000-01", "acme=20.00 ?repriced")
		a.edit(priced("price: 1, overrides: [{from: 2000-01-02, price: 2}]"))
		a.shows("2000-01", "acme=10.00")
	})
}

func TestRenameHidesNoOtherEdit(t *testing.T) {
	conf := func(name, routes string) string {
		return fmt.Sprintf("routes: [{name: %s, match: {path: /a}, respond: {body: ok}}, {name: other, respond: {body: ok}}]\n"+
			"prices: [{name: %[1]s, currency: EUR, price: 1, %s}]", name, routes)
	}
	inBubble(t, func(f *fleet) {
		a := f.start("a", f.TempDir(), conf("search", "routes: [search]"))
		f.use("", "acme", "search", 10)
		f.use("", "acme", "other", 5)
		a.edit(conf("find", "routes: [find]"))
		f.use("", "acme", "find", 1)
		a.edit(conf("find", "routes: [find], former_routes: [search]"))
		a.shows("2000-01", "acme=11.00")
		a.edit(conf("find", "routes: [find, other], former_routes: [search]"))
		a.shows("2000-01", "acme=16.00 ?repriced")
	})
}

func TestRouteRenamedAtOneGateway(t *testing.T) {
	conf := func(route string) string {
		return fmt.Sprintf("routes: [{name: %s, respond: {body: ok}}]\nprices: [{name: p, routes: [%[1]s], currency: EUR, price: 1}]", route)
	}
	inBubble(t, func(f *fleet) {
		a := f.start("a", f.TempDir(), conf("v1"))
		b := f.start("b", f.TempDir(), conf("v1"))
		f.use("", "acme", "v1", 10)
		b.edit(conf("v2"))
		f.use("", "acme", "v2", 5)
		a.warns("give all gateways the same configuration")
		b.warns("former_routes to [v1]")
	})
}

func TestRenamedPolicy(t *testing.T) {
	conf := func(policy, price string) string {
		return fmt.Sprintf("policies: [{name: %s, limit: 9}]\nprices: [{name: p, currency: EUR, included: 10, price: 1, %s}]", policy, price)
	}
	inBubble(t, func(f *fleet) {
		a := f.start("a", f.TempDir(), conf("old", "policy: old"))
		f.use("", "acme", "search", 100, "old")
		a.edit(conf("new", "policy: old"))
		f.use("", "acme", "search", 10, "new")
		a.shows("2000-01", "acme=90.00 !renamed ?units")
		a.warns("there is no policy old")
		a.edit(conf("new", "policy: new"))
		a.shows("2000-01", "acme=0.00 !renamed ?units ?units ?repriced")
		a.warns("former_policies to [old]")
		a.edit(conf("new", "policy: new, former_policies: [old]"))
		a.shows("2000-01", "acme=100.00 ?units ?units")
		a.warns("")
	})
}

func TestPoliciesThatChangeTheBillAreNamed(t *testing.T) {
	conf := func(policies string) string {
		return "policies: [" + policies + "]\nprices: [{name: p, currency: EUR, price: 1}, {name: q, policy: plan, currency: EUR, price: 0}]"
	}
	const plan = "{name: plan, limit: 9}"
	for policies, want := range map[string]string{
		plan + ", {name: guard, limit: 99, cost: 50}": "the policy guard has a cost",
		"{name: plan, limit: 9, mode: off}":           "the policy plan has `mode: off`",
	} {
		inBubble(t, func(f *fleet) {
			a := f.start("a", f.TempDir(), conf(plan))
			a.edit(conf("{name: plan, limit: 1000}, {name: harmless, limit: 5}"))
			a.shows("2000-01", "")
			a.edit(conf(policies))
			a.shows("2000-01", "?units ?units")
			a.edit(conf(plan))
			if detail := a.shows("2000-01", "?units ?units ?units").Notices[2].Detail; !strings.Contains(detail, "until 2000-01-01T05:00:00Z: "+want) {
				f.Error(detail)
			}
			time.Sleep(aMonth)
			a.shows("2000-02", "")
		})
	}
}
