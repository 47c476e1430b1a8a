package policy

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"weir/gateway/policy/quota"
	"weir/internal/base/mono"
	"weir/internal/files/store"
)

const tenants = oneRoute + "dimensions: [{name: tenant, from: 'header:x-tenant'}, {name: plan, from: 'header:x-plan'}]\n"

var acmeGold = &call{method: "GET", path: "/", fields: map[string]string{"x-tenant": "acme", "x-plan": "gold"}}

// keeping returns a registry that saves its counts in dir, and the function that stops it.
func keeping(t *testing.T, dir, yaml string) (g *Registry, stop func()) {
	g = newRegistry(t, oneRoute)
	g.Counts.SetHome(1)
	mustDo(t, g.Quotas.Open(t.Context(), func() (quota.Store, error) { return store.Open(dir) }))
	stop = func() { mustDo(t, g.Quotas.Close(context.Background())) }
	t.Cleanup(stop)
	reload(t, g, yaml)
	return g, stop
}

// Acme, on the gold plan, spends 4 units before each edit.
func TestEdits(t *testing.T) {
	const (
		listed = `overrides: [{when: 'tenant in ["acme"]', limit: 30}]`
		gold   = `overrides: [{when: 'plan == "gold"', limit: 30}]`
		named  = `overrides: [{name: gold, when: 'plan == "gold"', limit: 30}]`
	)
	reworded := strings.NewReplacer(`== "gold"`, `in ["gold"]`, `["acme"]`, `["bolt", "acme"]`).Replace
	tests := []struct {
		name    string
		edits   []string // of one policy
		left    int64    // after the last edit
		warning string   // of the last edit
		buckets bool     // it holds for token buckets too
	}{
		{name: "raise", edits: []string{"limit: 10", "limit: 20"}, left: 16, buckets: true},
		{name: "lower and raise", edits: []string{"limit: 10", "limit: 2", "limit: 10"}, left: 6},
		{name: "scope", edits: []string{"limit: 10", "limit: 10, scope: cluster", "limit: 10"}, left: 2},
		{name: "off and on", edits: []string{"limit: 10", "limit: 10, mode: off", "limit: 10"}, left: 6},
		{name: "into a list", edits: []string{"limit: 10", "limit: 10, " + listed}, left: 26},
		{name: "out of a list", edits: []string{"limit: 10, " + listed, "limit: 10"}, left: 6},
		{name: "a longer list", edits: []string{"limit: 10, " + listed, "limit: 10, " + reworded(listed)}, left: 26, buckets: true},
		{name: "a name, then other words", edits: []string{"limit: 10, " + gold, "limit: 10, " + named, "limit: 10, " + reworded(named)}, left: 22, buckets: true},
		{name: "other words without a name", edits: []string{"limit: 10, " + gold, "limit: 10, " + reworded(gold)}, left: 30, warning: `reset for requests with plan in ["gold"]`, buckets: true},
		{name: "into an override that counts apart", edits: []string{"limit: 10", "limit: 10, " + gold}, left: 30, warning: "shared_count"},
		{name: "out of it", edits: []string{"limit: 10, " + gold, "limit: 10"}, left: 10, warning: "no longer counts", buckets: true},
		{name: "into it with shared_count", edits: []string{"limit: 10", "limit: 10, shared_count: true, " + gold}, left: 26},
		{name: "shared_count adds up", edits: []string{"limit: 10", "limit: 10, " + gold, "limit: 10, shared_count: true, " + gold}, left: 22},
		{name: "other dimensions", edits: []string{"limit: 10", "limit: 10, dimensions: [plan]"}, left: 10, warning: "its dimensions", buckets: true},
	}
	for _, algorithm := range []string{"quota, window: month", "quota, window: never", "fixed_window, window: 8760h", "sliding_window, window: 1h", "token_bucket, window: 720h"} {
		for _, test := range tests {
			if strings.HasPrefix(algorithm, "token") && !test.buckets {
				continue
			}
			t.Run(algorithm+"/"+test.name, func(t *testing.T) {
				var configs []string
				for _, edit := range test.edits {
					if !strings.Contains(edit, "dimensions") {
						edit += ", dimensions: [tenant]"
					}
					configs = append(configs, fmt.Sprintf("%spolicies: [{name: p, algorithm: %s, %s}]", tenants, algorithm, edit))
				}
				expectEdits(t, configs, test.left, test.warning)
			})
		}
	}
}

func expectEdits(t *testing.T, configs []string, wantLeft int64, wantWarning string) {
	t.Helper()
	g, said := newRegistry(t, configs[0]), ""
	for _, yaml := range configs[1:] {
		spend(g, 4, acmeGold.fields)
		old := g.current.Load()
		reload(t, g, yaml)
		said = ""
		for _, w := range g.current.Load().Anew(old, g.current.Load().conf) {
			said += w.Message + "\n"
		}
	}
	policies := g.current.Load().policies
	expect(t, "left", left(t, g, policies[len(policies)-1].Name, acmeGold), wantLeft)
	if !strings.Contains(said, wantWarning) || wantWarning == "" && said != "" {
		t.Errorf("warnings %q, want %q", said, wantWarning)
	}
}

func TestEditsOfPeriodsAndNames(t *testing.T) {
	f := func(wantLeft int64, wantWarning string, policies ...string) {
		t.Helper()
		var configs []string
		for _, p := range policies {
			p, rest, _ := strings.Cut(p, "\n")
			configs = append(configs, tenants+"policies: [{dimensions: [tenant], limit: 20, "+p+"}]\n"+rest)
		}
		// The bubble's date is 1 January, so the month has not ended in a zone to the east.
		synctest.Test(t, func(t *testing.T) { expectEdits(t, configs, wantLeft, wantWarning) })
	}
	const month, sliding = "name: p, algorithm: quota, window: month", "name: p, algorithm: sliding_window, window: "
	f(16, "", month, month+", timezone: Pacific/Auckland")
	const never = "algorithm: quota, window: never, name: "
	f(16, "", never+"p", never+"p, timezone: Pacific/Auckland")
	f(12, "", never+"a", never+"b, former_names: [a]", never+"c, former_names: [a, b]")
	f(12, "", never+"a", never+"b, former_names: [a]", never+"a, former_names: [b]")
	f(12, "", never+"a", never+"b", never+"b, former_names: [a]")
	f(16, "", "name: a, window: 720h", "name: b, window: 720h, former_names: [a]")
	f(12, "", sliding+"1h", sliding+"2h", sliding+"1h")
	f(8, "", sliding+"1h", sliding+"2h", sliding+"3h", sliding+"3h, granularity: 10")
	f(12, "", month, month+"\ncluster: {name: other}", month)
	f(20, "its window", month, "name: p, algorithm: quota, window: week")
	f(20, "its window", sliding+"1h", sliding+"10s")
	f(16, "what was already counted under this name", month, "name: q, algorithm: quota, window: month", month)
	f(20, "its algorithm", month, sliding+"1h")
	f(20, "stored under the old name p", month, "name: q, algorithm: quota, window: month")
}

func TestShareOfParentFollowsTheKey(t *testing.T) {
	yaml := func(overrides string) string {
		return tenants + "policies:\n- {name: plan, algorithm: quota, window: month, dimensions: [tenant], limit: 100, overrides: " +
			overrides + "}\n- {name: part, parent: plan, limit: 10%}"
	}
	expectEdits(t, []string{yaml("[]"), yaml(`[{when: tenant == "acme", limit: 500}]`)}, 46, "")
}

const withQuota = oneRoute + "policies: [{name: q, algorithm: quota, limit: 1000, window: month, cost: 1, settle: response.status}]"

// What a request in flight settles or refunds counts, however its quota comes and goes meanwhile, and after a restart too.
func TestQuotaSettlesWhenAway(t *testing.T) {
	for _, script := range []string{"remove end", "remove add spend end", "remove add spend remove end"} {
		for refund, want := range map[bool]int64{false: 797, true: 997} {
			dir := t.TempDir()
			g, stop := keeping(t, dir, withQuota)
			spend(g, 3, nil)
			b, _ := plain.charge(g)
			for _, step := range strings.Fields(script + " add") {
				switch step {
				case "remove":
					reload(t, g, oneRoute)
				case "add":
					reload(t, g, withQuota)
				case "spend":
					spend(g, 1, nil)
					want--
				case "end":
					if refund {
						b.Refund(mono.Now())
					}
					b.Begin(200, nil)
					b.End(0)
					b.Reset()
				}
			}
			expect(t, script, left(t, g, "q", plain), want)
			stop()
			g, _ = keeping(t, dir, withQuota)
			expect(t, script+" restart", left(t, g, "q", plain), want)
		}
	}
}

func TestCountSurvivesRestartWithEdits(t *testing.T) {
	dir := t.TempDir()
	const first = tenants + "policies: [{name: p, algorithm: quota, window: month, dimensions: [tenant], limit: 100"
	edits := []string{"}]", ", scope: cluster}]", ", timezone: Asia/Tokyo}]", "}]", "}]\ncluster: {name: other}",
		`, overrides: [{when: tenant == "acme", limit: 100}]}]`}
	synctest.Test(t, func(t *testing.T) { // On the last day of a month, Tokyo may be in the next one.
		for i, rest := range edits {
			g, stop := keeping(t, dir, first+rest)
			expect(t, rest, left(t, g, "p", acmeGold), int64(100-4*i))
			spend(g, 4, acmeGold.fields)
			stop()
		}
	})
}

func TestStrictOverrideThatCountsApartAgainInheritsNothingOfTheBase(t *testing.T) {
	const yaml = tenants + `redis: {addresses: ['127.0.0.1:1']}
policies: [{name: p, algorithm: quota, window: month, dimensions: [tenant], limit: 10, scope: strict, shared_count: %v,
  overrides: [{when: plan == "gold", limit: 30}]}]`
	g := newRegistry(t, oneRoute)
	var s *Set
	for _, shared := range []bool{true, false} {
		var err error
		s, err = compile(t, g, fmt.Sprintf(yaml, shared))
		mustDo(t, err)
		g.current.Store(s)
	}
	base, gold := s.policies[0].table[0], s.policies[0].table[1]
	expect(t, "ids", fmt.Sprint(len(base.strictIDs), len(gold.strictIDs), base.strictIDs[0] == gold.strictIDs[0]), "1 1 false")
}
