package policy

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/gateway/request"
	"weir/internal/base/mono"
	"weir/internal/customer"
	"weir/internal/match/expr"
)

const tenantYAML = oneRoute + `
dimensions: [{name: tenant, from: "header:x-tenant"}, {name: op, from: "json:op"}, {name: page, from: "query:page"}]
`

// bothModes has the two ways to enforce a policy for acme, and to keep it in shadow mode for other.
var bothModes = []string{
	`mode: shadow, overrides: [{when: 'tenant == "acme"', mode: enforce}]`,
	`overrides: [{when: 'tenant != "acme"', mode: shadow}]`,
}

func tenantPolicy(keys string) string {
	return tenantYAML + "policies: [{name: p, dimensions: [tenant], limit: 3, " + keys + "}]\n"
}

func from(tenant string) *call {
	return &call{method: "POST", path: "/", fields: map[string]string{"x-tenant": tenant}}
}

// inBubble runs f on a simulated clock, from a time after the process began.
func inBubble(t *testing.T, f func(*testing.T)) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(max(0, -mono.Now().Sub(0)) + time.Second)
		f(t)
	})
}

// passes returns how many of n requests pass. It keeps their seats.
func passes(g *Registry, c *call, n int) (passed int) {
	for range n {
		if _, v := c.charge(g); !v.Refuses() {
			passed++
		}
	}
	return passed
}

func TestOverrideSetsMode(t *testing.T) {
	for _, modes := range bothModes {
		for _, kind := range []string{
			"window: 1h", "algorithm: concurrency", "algorithm: quota, window: month", "window: 1h, penalty: 1m",
			"window: 1h, action: queue, max_wait: 1s", "algorithm: fixed_window, window: 1h, action: queue, max_wait: 1s",
		} {
			inBubble(t, func(t *testing.T) {
				what := kind + ", " + modes
				g := newRegistry(t, tenantPolicy(what))
				began := time.Now()
				expect(t, what+": in shadow mode", passes(g, from("other"), 10), 10)
				expect(t, what+": delay in shadow mode", time.Since(began), 0)
				expect(t, what+": enforced", passes(g, from("acme"), 10), 3)
				for tenant, mode := range map[string]string{"acme": "enforce", "other": "shadow"} {
					e := g.current.Load().Explain(from(tenant).request(g))
					expect(t, what+": explained mode", e.Policies[0].Mode, mode)
					expect(t, what+": explained refusal", e.Verdict.Refuses(), mode == "enforce")
					expect(t, what+": limits shown to the client", len(g.current.Load().Left(from(tenant).request(g))) > 0, mode == "enforce")
					b, _ := from(tenant).charge(g)
					expect(t, what+": inShadow", b.uses[0].inShadow(), mode == "shadow")
					expect(t, what+": RateLimit fields", added(b.AddFields) != "", mode == "enforce")
				}
			})
		}
	}
}

func TestOnlyEnforcedKeysWaitOrAreTagged(t *testing.T) {
	for _, modes := range bothModes {
		inBubble(t, func(t *testing.T) {
			g := newRegistry(t, tenantPolicy("window: 3s, action: queue, max_wait: 5s, "+modes))
			for tenant, want := range map[string]time.Duration{"other": 0, "acme": 2 * time.Second} {
				began := time.Now()
				for range 5 {
					expect(t, modes+": "+tenant+" passes", from(tenant).serve(g), true)
				}
				expect(t, modes+": wait of "+tenant, time.Since(began).Round(time.Second), want)
			}

			g = newRegistry(t, tenantPolicy("window: 1h, action: tag, "+modes))
			for _, tenant := range []string{"other", "acme"} {
				passes(g, from(tenant), 3)
				b, v := from(tenant).charge(g)
				expect(t, modes+": a tag refuses", v.Refuses(), false)
				expect(t, modes+": "+tenant+" is tagged", b.tagged, tenant == "acme")
			}
		})
	}
}

func TestSwitchOfModeKeepsCounts(t *testing.T) {
	const limit = `{when: 'tenant == "acme"', limit: 5}`
	const enforce, shadow = `{when: 'tenant == "acme"', mode: enforce}, `, `{when: 'tenant == "acme"', mode: shadow}, `
	for _, kind := range []string{"window: 1h", "window: 1h, action: queue, max_wait: 1s", "algorithm: quota, window: month"} {
		inBubble(t, func(t *testing.T) {
			file := func(mode, first string) string {
				return tenantPolicy(fmt.Sprintf("%s, mode: %s, overrides: [%s%s]", kind, mode, first, limit))
			}
			g := newRegistry(t, file("shadow", ""))
			identity := from("acme").plan(g)[0].v.identity
			passes(g, from("acme"), 1)
			for i, next := range []string{file("shadow", enforce), file("enforce", shadow), file("enforce", "")} {
				reload(t, g, next)
				expect(t, kind+": identity is kept", from("acme").plan(g)[0].v.identity == identity, true)
				expect(t, kind+": left of the later override's limit", left(t, g, "p", from("acme")), int64(4-i))
				passes(g, from("acme"), 1)
			}
			expect(t, kind+": passed in the end", passes(g, from("acme"), 5), 1)
		})
	}
}

func TestPenaltyCountsInItsMode(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g := newRegistry(t, tenantPolicy("window: 1s, penalty: 1h, "+bothModes[0]))
		passes(g, from("acme"), 4)
		passes(g, from("other"), 4)
		time.Sleep(time.Minute)
		reload(t, g, tenantPolicy("window: 1s, penalty: 1h"))
		expect(t, "passed after an enforced penalty", passes(g, from("acme"), 1), 0)
		expect(t, "passed after a penalty in shadow mode", passes(g, from("other"), 1), 1)
	})
}

func TestModeKeepsPlans(t *testing.T) {
	const modes = `window: 24h, cost: 2, mode: shadow, overrides: [{when: 'customer == "acme"', mode: enforce}]`
	g := newRegistry(t, fmt.Sprintf(plansYAML, modes, somePlans))
	other := &customer.Customer{Name: "other", Plan: "gold"}
	for c, units := range map[*customer.Customer]int64{acmeOn("gold"): 2, other: 1} {
		b, _ := chargeAs(g, c, "/")
		expect(t, "billed units of "+c.Name, b.Units(), units)
		expect(t, "limits of "+c.Name, len(g.current.Load().CustomerLimits(nil, c)) > 0, c != other)
	}
	expect(t, "enforced", passing(g, acmeOn("gold")), 4)
	expect(t, "in shadow mode", passing(g, other), 30)
}

func TestGuardsFollowMode(t *testing.T) {
	for _, modes := range bothModes {
		g := newRegistry(t, tenantPolicy(`when: 'op != "" && page != "0"', `+modes))
		s := g.current.Load()
		needs := FindBodyReaders(s).OfRoute("all", false)
		page := expr.Parts{Dimensions: 1 << s.rules.Index("page")}
		unknown := s.rules.BodyParts()
		unknown.Add(page)
		for _, tenant := range []string{"acme", "other"} {
			r := from(tenant).request(g)
			expect(t, modes+": body of "+tenant, needs.Demand(r, nil).Enforced, tenant == "acme")
			expect(t, modes+": query of "+tenant, s.ForRoute("all").MayRead(r, &page, &unknown, nil), tenant == "acme")
		}

		var o Objections
		for range 2 {
			o.TryAmbiguous(s.ForRoute("all"), from("other").request(g), &page, &unknown)
		}
		_, refused := s.byName["p"].cellIn(true).Counts()
		expect(t, modes+": refusals in shadow mode", refused, 1)
	}

	// An unreadable body must not select shadow mode, but a missing header does.
	for when, want := range map[string]bool{`op == "write"`: true, `request.headers["x-beta"] == "1" && tenant != ""`: false} {
		g := newRegistry(t, tenantPolicy(`when: 'op != "free"', mode: shadow, overrides: [{when: '`+when+`', mode: enforce}]`))
		needs := FindBodyReaders(g.current.Load()).OfRoute("all", false)
		expect(t, when, needs.Demand(from("other").request(g), nil).Enforced, want)
	}
}

// batchOf returns a batch with a call for each operation.
func batchOf(t *testing.T, g *Registry, operations ...string) *request.Request {
	r := from("acme").request(g)
	r.Body = &request.Body{Calls: []*request.Request{r}}
	for range operations[1:] {
		r.Body.AddCall(r)
	}
	for i, op := range operations {
		mustDo(t, r.Body.Calls[i].Body.Parse([]byte(`{"op":"`+op+`"}`)))
	}
	return r
}

func TestBatchIsSettledOnce(t *testing.T) {
	const quota = "policies: [{name: p, dimensions: [tenant], algorithm: quota, window: month, limit: 1000, cost: 10, %s}]"
	for _, more := range []string{
		"",
		`, shared_count: true, overrides: [{when: 'op == "b"', limit: 2000}]`,
		`, overrides: [{when: 'op == "a"', mode: shadow}]`,
	} {
		g := newRegistry(t, tenantYAML+fmt.Sprintf(quota, "settle: response.bytes"+more))
		var b Bill
		expect(t, "refused", b.Charge(g.current.Load().ForRoute("all"), batchOf(t, g, "a", "b", "c"), plain).Refuses(), false)
		b.Begin(200, nil)
		b.End(70)
		b.Settle(mono.Now())
		expect(t, "left"+more, left(t, g, "p", from("acme")), 930)
		if !strings.Contains(more, "shadow") {
			expect(t, "billed units"+more, b.Units(), 70)
		}
	}

	for settle, isRefused := range map[string]bool{
		"response.server_ms": false, "response.status >= 500 ? 0 : response.bytes / 1000": false,
		"response.status": true, `response.bytes + int(response.headers["x-cost"])`: true,
		`op == "a" ? 0 : response.bytes`: true, "has(request.json.free) ? 0 : response.bytes": true,
	} {
		g := newRegistry(t, tenantYAML+fmt.Sprintf(quota, "settle: '"+settle+"'"))
		needs := FindBodyReaders(g.current.Load()).OfRoute("all", false)
		expect(t, settle+" refuses a batch", needs.Vet(batchOf(t, g, "a", "b"), true, nil) != nil, isRefused)
	}
}
