package policy

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"weir/gateway/policy/refusals"
	"weir/gateway/request"
	"weir/internal/base/mono"
	"weir/internal/customer"
)

const refusalsYAML = oneRoute + `
dimensions: [{name: user, from: "header:x-user"}, {name: token, from: "header:x-token", secret: true}]
`

func recording(t *testing.T, yaml string) *Registry {
	g := newRegistry(t, refusalsYAML+yaml)
	g.Refusals = refusals.NewStore("", time.Now())
	return g
}

func refusalRows(t *testing.T, g *Registry, q refusals.Query) []refusals.Row {
	t.Helper()
	g.Refusals.Collect(time.Now(), "a", nil)
	q.To = refusals.MinuteOf(time.Now())
	answer, err := g.Refusals.Find(context.Background(), q)
	mustDo(t, err)
	g.current.Load().UpdateRefusals(answer.Rows)
	return answer.Rows
}

func expectRefusals(t *testing.T, g *Registry, want ...string) {
	t.Helper()
	var got []string
	for _, r := range refusalRows(t, g, refusals.Query{}) {
		mode := map[bool]string{true: " in shadow"}[r.IsShadow]
		got = append(got, fmt.Sprintf("%s %s%s: %d over %d of %s%s", r.Policy, r.Key, mode, r.Count, r.Limit, r.Source, r.Customer))
	}
	slices.Sort(got)
	expect(t, "refusals", strings.Join(got, "\n"), strings.Join(want, "\n"))
}

func TestRefusalsHaveTheLimitThatApplied(t *testing.T) {
	const policies = `policies:
  - {name: p, dimensions: [user], limit: 2, window: 1h, overrides: [{when: user == "bob", limit: 3}]}
  - {name: tried, dimensions: [user], limit: 1, window: 1h, mode: shadow, when: user == "ann"}
  - {name: tagged, limit: 1, window: 1h, action: tag}`
	g := recording(t, policies)
	spend(g, 2, map[string]string{"x-user": "ann"})
	spend(g, 5, map[string]string{"x-user": "bob"})
	spend(g, 3, map[string]string{"x-user": "cy"})
	reload(t, g, refusalsYAML+strings.Replace(policies, "limit: 2", "limit: 1", 1))
	spend(g, 4, map[string]string{"x-user": "cy"})
	expectRefusals(t, g, "p bob: 2 over 3 of override", "p cy: 1 over 2 of policy", "p cy: 4 over 1 of policy",
		"tried ann in shadow: 1 over 1 of policy")
}

func TestRefusalsNameThePlanOrTheCustomLimit(t *testing.T) {
	g := recording(t, `plans: [{name: gold, limits: {p: {limit: 2}}}]
policies: [{name: p, dimensions: [user], limit: 1, window: 1h}]`)
	own := []customer.Limit{{Policy: "p", Limit: 3}}
	for _, c := range []*customer.Customer{{Name: "-a", Plan: "gold"}, {Name: "-b", Plan: "gold", Limits: own}, {Name: "-c"}} {
		for range 4 {
			client := &call{method: "GET", path: "/", fields: map[string]string{"x-user": "u" + c.Name}}
			r := client.request(g)
			r.Caller = request.Caller{Name: c.Name, Customer: c, Plan: c.Plan}
			b := new(Bill)
			b.Charge(g.current.Load().ForRoute("all"), r, client)
			b.Settle(mono.Now())
		}
	}
	expectRefusals(t, g, "p u-a: 2 over 2 of plan-a", "p u-b: 1 over 3 of customer-b", "p u-c: 3 over 1 of policy-c")
	expect(t, "rows of a customer", len(refusalRows(t, g, g.current.Load().RefusalsOfCustomer("-a"))), 1)
	expect(t, "rows of a key that is no customer", len(refusalRows(t, g, g.current.Load().RefusalsOfCustomer("u-a"))), 0)
}

func TestRefusalsNameAPenalty(t *testing.T) {
	g := recording(t, "policies: [{name: p, dimensions: [user], limit: 1, window: 1h, penalty: {for: 2h}}]")
	spend(g, 4, map[string]string{"x-user": "ann"})
	expectRefusals(t, g, "p ann: 3 over 1 of penalty")
}

func TestRefusalsNameAnAdaptiveCut(t *testing.T) {
	g := recording(t, "policies: [{name: p, algorithm: adaptive, limit: 100, window: 1h}]")
	v := g.current.Load().byName["p"].table[0]
	spec := v.spec
	spec.Rate = scaled(spec.Rate, 0.25, 0.25)
	mustDo(t, v.limiter.SetSpec(spec, mono.Now()))
	spend(g, 30, nil)
	expectRefusals(t, g, "p *: 5 over 100 of adaptive")
	expect(t, "the limit in the row", refusalRows(t, g, refusals.Query{})[0].Adapted, 25)
	expect(t, "the limit in the log", v.text.Units(), 25)
}

func TestLateRefusalOfAQueueIsRecordedOnce(t *testing.T) {
	withCrowd(t, "[{name: p, limit: 1, action: queue, max_wait: 3s, order: fair}]", func(c *crowd) {
		c.Refusals = refusals.NewStore("", time.Now())
		for i := range 20 {
			c.send(ask{tenant: fmt.Sprint(i / 10)})
		}
		refused := 20 - len(c.served("", 0, 60))
		expectBetween(t, "refused", refused, 10, 19)
		expectRefusals(t, c.Registry, fmt.Sprintf("p *: %d over 1 of policy", refused))
	})
}

func TestRefusalsAreFoundByAnyValue(t *testing.T) {
	g := recording(t, `policies:
  - {name: pair, dimensions: [user, token], limit: 1, window: 1h, mode: shadow}
  - {name: address, dimensions: [ip], limit: 1, window: 1h, mode: shadow}`)
	spend(g, 2, map[string]string{"x-user": "ann", "x-token": "s3cret"})
	spend(g, 2, map[string]string{"x-token": "other"})
	s := g.current.Load()
	hash := string(s.rules.AppendHash(nil, "s3cret"))
	for key, want := range map[string]int{"ann": 1, "s3cret": 1, "ann:s3cret": 1, hash: 1, "192.0.2.1": 2, "an": 0, "s3cre": 0} {
		rows := refusalRows(t, g, s.RefusalsOfKey(key))
		expect(t, "rows of "+key, len(rows), want)
		expect(t, "a row of "+key+" shows the secret", strings.Contains(fmt.Sprint(rows), "s3cret"), false)
	}
}

func TestRefusalsFollowARenameAndANewSecret(t *testing.T) {
	g := recording(t, "policies: [{name: old, dimensions: [user], limit: 1, window: 1h}]")
	spend(g, 2, map[string]string{"x-user": "ann"})
	secret := strings.Replace(refusalsYAML, `"header:x-user"`, `"header:x-user", secret: true`, 1)
	reload(t, g, secret+"policies: [{name: new, former_names: [old], dimensions: [user], limit: 1, window: 1h}]")
	s := g.current.Load()
	q := s.RefusalsOfKey("ann")
	q.Policies, _ = s.NamesOfPolicy("new")
	expect(t, "rows under the new name", len(refusalRows(t, g, q)), 1)
	expectRefusals(t, g, "new "+s.shortHash("ann")+": 1 over 1 of policy")
}

func TestRequestNamesItsShadowRefusals(t *testing.T) {
	g := recording(t, `policies:
  - {name: a, limit: 1, window: 1h, mode: shadow}
  - {name: b, limit: 2, window: 1h, mode: shadow}`)
	for _, want := range []string{"[]", "[a]", "[a b]", "[a b]"} {
		b, _ := plain.charge(g)
		expect(t, "shadow refusals", fmt.Sprint(b.req.ShadowRefusals), want)
	}
}

func TestRepeatedRefusalAllocatesNothing(t *testing.T) {
	g := recording(t, "policies: [{name: p, dimensions: [ip], limit: 1, window: 1h}]")
	b, _ := plain.charge(g)
	expect(t, "allocations", testing.AllocsPerRun(100, func() { b.noteRefusal(b.req, 0) }), 0)
}

func TestShadowQueueRecordsOnlyWhatWouldNotHaveWaited(t *testing.T) {
	withCrowd(t, "[{name: p, limit: 10, action: queue, max_wait: 2s, mode: shadow}]", func(c *crowd) {
		c.Refusals = refusals.NewStore("", time.Now())
		for range 35 {
			c.send(ask{})
		}
		expect(t, "served at once", len(c.served("", 0, 0.01)), 35)
		expectRefusals(t, c.Registry, "p * in shadow: 5 over 10 of policy")
	})
}
