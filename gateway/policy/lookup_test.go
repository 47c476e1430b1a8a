package policy

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"weir/gateway/policy/quota"
	"weir/gateway/request"
	"weir/internal/base/mono"
	"weir/limiter"
)

const tenantsYAML = oneRoute + `dimensions:
  - {name: tenant, from: "header:x-tenant", secret: %t}
  - {name: plan, from: "header:x-plan", default: free}
policies: [{name: q, dimensions: [tenant], algorithm: quota, window: month, limit: %d, overrides: [%s]}]
`

// shown returns "left/limit" of each bucket of acme, and fails unless all views agree.
func shown(t *testing.T, g *Registry, known *[]quota.Reading) string {
	t.Helper()
	s := g.current.Load()
	var listed, read []string
	for _, a := range s.Refresh(s.Activity(mono.Now()), mono.Now()) {
		listed = append(listed, fmt.Sprint(a.Remaining, "/", a.Limit))
	}
	readings := s.ReadQuotas(t.Context(), *known)
	*known = readings
	for _, r := range readings {
		read = append(read, fmt.Sprint(r.Limit-r.Total, "/", r.Limit))
	}
	expect(t, "forecasts and keys agree", strings.Join(read, " "), strings.Join(listed, " "))
	return strings.Join(listed, " ")
}

func TestUsedUpQuotaLeavesTheViews(t *testing.T) {
	acme, gold := map[string]string{"x-tenant": "acme"}, map[string]string{"x-tenant": "acme", "x-plan": "gold"}
	for _, secret := range []bool{false, true} {
		for _, c := range []struct {
			limit     int
			overrides string
			next      map[string]string // a request after the edit
		}{
			{50, "", nil},
			{2, `{when: 'tenant == "acme"', limit: 50}`, nil},
			{2, `{when: 'tenant.startsWith("ac")', limit: 50}`, acme},
			{2, `{when: 'plan == "gold"', limit: 50}`, gold},
			{2, `{when: 'request.headers[?"x-plan"].hasValue()', limit: 50}`, gold},
		} {
			g := newRegistry(t, fmt.Sprintf(tenantsYAML, secret, 2, ""))
			var known []quota.Reading
			spend(g, 3, acme)
			expect(t, "before", shown(t, g, &known), "0/2")
			reload(t, g, fmt.Sprintf(tenantsYAML, secret, c.limit, c.overrides))
			if c.next != nil {
				spend(g, 1, c.next)
			}
			if got := shown(t, g, &known); strings.Contains(got, "/2") || c.next != nil && !strings.HasSuffix(got, "/50") {
				t.Errorf("secret %t, %+v: got %q", secret, c, got)
			}
		}
	}
}

func TestOverridesByRequestAreBothShown(t *testing.T) {
	s := newRegistry(t, fmt.Sprintf(tenantsYAML, false, 9, `{when: 'request.method == "POST"', limit: 1}`)).current.Load()
	for _, method := range []string{"GET", "POST", "GET"} {
		(&call{method: method, path: "/", fields: map[string]string{"x-tenant": "acme"}}).serve(s.registry)
	}
	expect(t, "buckets", len(s.Refresh(s.Activity(mono.Now()), mono.Now())), 2)
	expect(t, "readings", len(s.ReadQuotas(t.Context(), nil)), 2)
}

func TestVariantByTheKeysValues(t *testing.T) {
	s := newRegistry(t, fmt.Sprintf(tenantsYAML, false, 1,
		`{when: 'tenant == "a"', limit: 2}, {when: 'plan == "free"', limit: 3}, {when: 'tenant.startsWith("b")', limit: 4}`)).current.Load()
	for _, c := range []struct {
		tenant     string
		last, want int64 // limits
	}{{"a", 1, 2}, {"a", 3, 2}, {"b", 1, 4}, {"b", 3, 3}, {"c", 1, 1}, {"c", 2, 1}, {"c", 3, 3}, {"c", 4, 1}} {
		expect(t, fmt.Sprint(c), s.applying(s.byName["q"].table[c.last-1], []string{c.tenant}).Limit, c.want)
	}
}

// gateways returns gateways that each hash in their own way, and have had two requests of acme unless they are the first.
func gateways(t *testing.T, n int) (all []*Set, peersOfFirst Peers) {
	for i := range n {
		g := newRegistry(t, oneRoute)
		c := parse(t, fmt.Sprintf("node: {name: g%d}\n"+tenantsYAML, i, true, 5, ""))
		rules, err := request.NewRules(c, limiter.NewHasher([16]byte{byte(i)}), g.hub.ExpressionErrors())
		mustDo(t, err)
		s, err := g.Compile(c, rules)
		mustDo(t, err)
		_, err = g.LoadQuotas(t.Context(), s)
		mustDo(t, err)
		g.Install(s)()
		spend(g, min(i, 1)*2, map[string]string{"x-tenant": "acme"})
		all = append(all, s)
	}
	return all, func(call KeyCall) (replies []KeyReply, unreachable []string) {
		for _, s := range all[1:] {
			replies = append(replies, s.Serve(call))
		}
		return replies, []string{"silent"}
	}
}

func TestResetByAnotherGatewaysHashedName(t *testing.T) {
	all, peers := gateways(t, 3)
	name := all[1].Summary().Busiest[0].Key
	r, err := Reset{Key: name}.Apply(all[0], peers)
	mustDo(t, err)
	expect(t, "result", fmt.Sprint(r.Key, r.Buckets, r.Unreachable, len(r.Warnings)), fmt.Sprint(name, 2, []string{"silent"}, 1))
	for _, s := range all {
		expect(t, "left", left(t, s.registry, "q", &call{method: "GET", path: "/", fields: map[string]string{"x-tenant": "acme"}}), 5)
	}
	if _, err := (Reset{Key: "nobody"}).Apply(all[0], peers); !errors.Is(err, ErrUnknown) || !strings.Contains(err.Error(), "silent") {
		t.Errorf("an unknown key: %v", err)
	}
}

func TestResetByTheNameOfAForecast(t *testing.T) {
	all, peers := gateways(t, 3)
	name := all[1].ReadQuotas(t.Context(), nil)[0].Key
	retainCallers(all[1].registry.callers, nil)
	r, err := Reset{Key: name}.Apply(all[0], peers)
	mustDo(t, err)
	if r.Buckets != 2 || len(r.Warnings) != 1 || len(r.Unreachable) != 1 {
		t.Errorf("%+v", r)
	}
}

func TestIdleKeyStaysListedWhileItIsLimited(t *testing.T) {
	for _, algorithm := range []string{"token_bucket", "sliding_window"} {
		g := newRegistry(t, oneRoute+`dimensions: [{name: tenant, from: "header:x-tenant"}]
policies: [{name: p, dimensions: [tenant], limit: 4, window: 24h, algorithm: `+algorithm+`}]`)
		spend(g, 4, map[string]string{"x-tenant": "acme"})
		spend(g, 1, map[string]string{"x-tenant": "globex"})
		now := mono.Now()
		listedAfter := func(pause time.Duration) (keys []string) {
			for range 70 {
				now = now.Add(pause / 70)
				g.callers.Tick(now)
			}
			s := g.current.Load()
			for _, a := range s.Refresh(s.Activity(now), now) {
				keys = append(keys, fmt.Sprint(a.Key, " ", a.Remaining))
			}
			return keys
		}
		expect(t, algorithm+", after two minutes", fmt.Sprint(listedAfter(2*time.Minute)), "[acme 0]")
		expect(t, algorithm+", once it has room", fmt.Sprint(listedAfter(40*time.Hour)), "[]")
	}
}
