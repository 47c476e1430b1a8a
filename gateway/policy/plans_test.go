package policy

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"weir/gateway/policy/quota"
	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/customer"
	"weir/limiter"
)

const plansYAML = oneRoute + `
policies: [{name: p, dimensions: [customer], limit: 5, %s}]
plans: [%s]
`

const somePlans = `{name: free}, {name: gold, limits: {p: {limit: 10}}}, {name: vip, limits: {p: {limit: unlimited}}}, {name: off, limits: {p: {limit: 0}}}`

// requestOf returns a request of the customer, who is in the directory from then on.
func requestOf(g *Registry, c *customer.Customer, path string) *request.Request {
	g.Customers.PutCustomer(c)
	r := newCall("GET", path).request(g)
	r.SetCaller(request.Caller{Name: c.Name, Customer: c, Plan: c.Plan, Proof: request.ByKey})
	return r
}

func chargeAs(g *Registry, c *customer.Customer, path string) (*Bill, verdict.Verdict) {
	b := new(Bill)
	return b, b.Charge(g.current.Load().ForRoute("all"), requestOf(g, c, path), plain)
}

// passing returns how many of 30 requests pass. It keeps their seats.
func passing(g *Registry, c *customer.Customer) (n int) {
	for range 30 {
		if _, v := chargeAs(g, c, "/"); !v.Refuses() {
			n++
		}
	}
	return n
}

func acmeOn(plan string, own ...customer.Limit) *customer.Customer {
	return &customer.Customer{Name: "acme", Plan: plan, Limits: own}
}

func TestSpentStaysSpentThroughPlans(t *testing.T) {
	for _, kind := range []string{
		"window: 24h", "algorithm: leaky_bucket, window: 24h", "algorithm: adaptive, window: 24h", "algorithm: concurrency",
		"algorithm: sliding_window, window: 30s", "algorithm: fixed_window, window: 30s",
		"algorithm: sliding_window, window: 1h", "algorithm: fixed_window, window: 1h", "algorithm: quota, window: month",
	} {
		synctest.Test(t, func(t *testing.T) {
			g := newRegistry(t, fmt.Sprintf(plansYAML, kind, somePlans))
			step := func(what string, c *customer.Customer, want int) { expect(t, kind+": "+what, passing(g, c), want) }
			step("free", acmeOn("free"), 5)
			step("gold", acmeOn("gold"), 5)
			step("free again", acmeOn("free"), 0)
			step("gold again", acmeOn("gold"), 0)
			step("its own", acmeOn("free", customer.Limit{Policy: "p", Limit: 13}), 3)
			step("its own has ended", acmeOn("gold", customer.Limit{Policy: "p", Limit: 20, Until: mono.Now().Wall().Add(-time.Second)}), 0)
			reload(t, g, fmt.Sprintf(plansYAML, kind, `{name: renamed, limits: {p: {limit: 17}}}`))
			step("a plan that is gone", acmeOn("gold"), 0)
			step("renamed and raised", acmeOn("renamed"), 4)
			step("another customer of the plan that is gone", &customer.Customer{Name: "other", Plan: "gold"}, 5)
			expect(t, "missing", fmt.Sprint(g.current.Load().MissingPlans()), "map[gold:1]")
		})
	}
}

func TestUnlimitedAndZero(t *testing.T) {
	for kind, afterwards := range map[string]int{"window: 24h": 10, "algorithm: quota, window: month": 0} {
		g := newRegistry(t, fmt.Sprintf(plansYAML, kind, somePlans))
		b, v := chargeAs(g, acmeOn("off"), "/")
		expect(t, "0 refuses for good", v.Reason == verdict.Limited && v.Retry == limiter.Never && v.RetryAfter() == 0, true)
		expect(t, "fields of 0", strings.Contains(added(b.AddFields), ";t="), false)
		expect(t, "unlimited", passing(g, acmeOn("vip")), 30)
		b, _ = chargeAs(g, acmeOn("vip"), "/")
		expect(t, "fields of unlimited", added(b.AddFields), "")
		expect(t, "unlimited is billed", b.Units(), 1)
		expect(t, kind+": gold afterwards", passing(g, acmeOn("gold")), afterwards)
	}
}

func TestPrecedenceAndShares(t *testing.T) {
	g := newRegistry(t, oneRoute+`
policies:
  - name: p
    dimensions: [customer]
    limit: 100
    overrides:
      - {when: 'request.path == "/slow"', limit: 20}
      - {when: 'request.path == "/free"', limit: unlimited}
      - {when: 'request.path == "/shut"', limit: 0}
  - {name: half, parent: p, limit: 50%}
plans:
  - {name: gold, limits: {p: {limit: 1000, burst: 2000}, gone: {limit: 1}}}
  - {name: both, limits: {p: {limit: 1000}, half: {limit: 7}}}
  - {name: vip, limits: {p: {limit: unlimited}}}
`)
	own := customer.Limit{Policy: "p", Limit: 300}
	for _, c := range []struct {
		customer   *customer.Customer
		path, want string
	}{
		{acmeOn(""), "/", "100/100 50/50"},
		{acmeOn("gold"), "/", "1000/2000plan 500/1000plan"},
		{acmeOn("both"), "/", "1000/1000plan 7/7plan"},
		{acmeOn("vip"), "/", "-1/-1plan -1/-1plan"},
		{acmeOn("gold", own), "/", "300/300customer 150/150customer"},
		{acmeOn("gold", own), "/slow", "20/20 10/10"},
		{acmeOn("gold", own), "/free", "-1/-1 -1/-1"},
		{acmeOn("vip", own), "/shut", "0/0 0/0"},
	} {
		var got []string
		for _, x := range g.current.Load().Explain(requestOf(g, c.customer, c.path)).Policies {
			got = append(got, fmt.Sprint(x.Limit, "/", x.Burst, x.LimitFrom))
		}
		expect(t, fmt.Sprint(c.customer, c.path), strings.Join(got, " "), c.want)
	}
	expect(t, "idle", fmt.Sprint(g.current.Load().IdleLimits()), "[{gold gone}]")
}

// No request follows a change of plan, and still every view has the new limit.
func TestViewsFollowThePlan(t *testing.T) {
	g := newRegistry(t, fmt.Sprintf(plansYAML, "algorithm: quota, window: month", somePlans))
	var known []quota.Reading
	for range 3 {
		chargeAs(g, acmeOn("free"), "/")
	}
	s := g.current.Load()
	for _, step := range []struct {
		customer *customer.Customer
		want     string
	}{{acmeOn("free"), "2/5"}, {acmeOn("gold"), "7/10"}, {acmeOn("gold", customer.Limit{Policy: "p", Limit: 50}), "47/50"}} {
		g.Customers.PutCustomer(step.customer)
		expect(t, "keys and forecasts", shown(t, g, &known), step.want)
		u, err := s.UsageAmong(nil, "acme")
		mustDo(t, err)
		expect(t, "usage", fmt.Sprint(u.Policies[0].Remaining, "/", u.Policies[0].Limit), step.want)
		l := s.CustomerLimits(nil, step.customer)[0]
		expect(t, "customer", fmt.Sprint(int64(l.Remaining), "/", l.Limit), step.want)
		own := s.Left(requestOf(g, step.customer, "/"))[0]
		expect(t, "own usage", fmt.Sprint(own.Remaining, "/", own.Limit), step.want)
	}
	g.Customers.PutCustomer(acmeOn("vip"))
	expect(t, "an unlimited quota can't run out", shown(t, g, &known), "")
}

func TestPlanSetsRoutesPriorityAndWeight(t *testing.T) {
	s := newRegistry(t, `
routes: [{name: all, respond: {body: ok}}, {name: export, respond: {body: ok}}]
plans: [{name: free, routes: [all], priority: low, weight: 3}]
`).current.Load()
	r := requestOf(s.registry, acmeOn("free"), "/")
	expect(t, "another route", s.ApplyPlan(r, &s.conf.Routes[1]).Reason, verdict.Forbidden)
	expect(t, "its route", s.ApplyPlan(r, &s.conf.Routes[0]).Reason, verdict.Pass)
	expect(t, "priority and weight", fmt.Sprint(r.Priority, r.Weight), "low 3")
	expect(t, "the queue is shared by", s.conf.QueueBy(), "customer")
}

func TestPlansAllocateNothing(t *testing.T) {
	g := newRegistry(t, oneRoute+`
policies:
  - {name: rate, dimensions: [customer], limit: 1}
  - {name: monthly, dimensions: [customer], algorithm: quota, window: month, limit: 1}
plans: [{name: gold, limits: {rate: {limit: 1000000}}}]
`)
	r := requestOf(g, acmeOn("gold", customer.Limit{Policy: "monthly", Limit: 1e9, Until: time.Now().Add(time.Hour)}), "/")
	route, b := g.current.Load().ForRoute("all"), new(Bill)
	serve := func() {
		if b.Charge(route, r, plain).Refuses() {
			t.Fatal("refused")
		}
		b.Settle(r.Start)
		b.Reset()
	}
	for range 512 { // more than the tracker of callers counts one by one
		serve()
	}
	expect(t, "allocations", testing.AllocsPerRun(200, serve), 0)
}

func TestEachCustomerWithItsOwnLimit(t *testing.T) {
	g := newRegistry(t, fmt.Sprintf(plansYAML, "window: 24h", somePlans))
	s := g.current.Load()
	listed := s.byName["p"].table[0]
	own := []customer.Limit{{Policy: "p"}}
	const customers = 100_000
	lookUp := func() {
		own[0].Limit = own[0].Limit%customers + 1
		if v := s.variantFor(listed, entitlement{own: own}, 0); v.Limit != own[0].Limit || v.limiter != listed.limiter {
			t.Fatalf("a limit of %d became %d", own[0].Limit, v.Limit)
		}
	}
	for range 2 * customers {
		lookUp()
	}
	expect(t, "allocations", testing.AllocsPerRun(customers, lookUp), 0)

	acme := acmeOn("free", customer.Limit{Policy: "p", Limit: 13})
	expect(t, "its own", passing(g, acme), 13)
	g.Tick(mono.Now().Add(keepCopies), 0)
	expect(t, "the copies are dropped", s.copies.slots.Load() == nil, true)
	expect(t, "what was spent stays spent", passing(g, acme), 0)
}

func TestQueuedRequestHoldsUpNoCheckpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const kind = "algorithm: concurrency, action: queue, max_wait: 10s"
		g := newRegistry(t, oneRoute+"policies: [{name: p, limit: 1, "+kind+"}]")
		var entered atomic.Int64
		g.EnterCount = func(*customer.Customer) (func(), bool) {
			entered.Add(1)
			return func() { entered.Add(-1) }, false
		}
		charge := func() *Bill {
			b, r := new(Bill), plain.request(g)
			r.Caller.Customer = acmeOn("")
			b.Charge(g.current.Load().anyRoute, r, plain)
			return b
		}
		first := charge()
		second := make(chan *Bill)
		go func() { second <- charge() }()
		synctest.Wait()
		expect(t, "entered while queued", entered.Load(), 0)
		first.LeaveSeats()
		(<-second).LeaveSeats()
		expect(t, "entered at the end", entered.Load(), 0)
	})
}
