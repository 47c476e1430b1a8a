package policy

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"weir/gateway/request"
	"weir/internal/base/mono"
	"weir/internal/match/expr"
	"weir/limiter"
)

// TestPlanIsLinear: the policies found by the index are those that apply when all are tried, deepest first, with the numbers of
// the first override whose condition holds.
func TestPlanIsLinear(t *testing.T) {
	conditions := []string{"", "tenant == 'a'", "'b' == tenant", "tenant in ['a', 'c']", "tenant == 'a' && user == 'u'", "request.method == 'POST'",
		"request.path == '/x/1' && request.headers['x-no'] == '1'", "tenant != 'a'", "request.path.startsWith('/x/')", "request.query['q'] == '1'",
		"tenant == '' || user == 'v'", "request.host == 'test.local'",
		"request.method == 'GET' && tenant == 'a'", "request.method == 'GET' && tenant in ['a', 'b', 'a'] && user == 'u'",
		"request.method in ['GET', 'POST'] && request.query['q'] == '1' && user == 'v'", "tenant == 'a' && request.path == '/y'",
		"request.method == 'GET' && request.host == 'test.local' && user in ['u', 'v']", "tenant == 'a' && tenant == 'b'"}
	rapid.Check(t, func(rt *rapid.T) {
		pick := func(name string, list ...string) string { return rapid.SampledFrom(list).Draw(rt, name) }
		var b strings.Builder
		b.WriteString("pools: [{name: api, endpoints: [{address: '127.0.0.1:1'}]}]\nroutes: [{name: x, match: {path: /x/*}, pool: api}, {name: all, pool: api}]\n" +
			"dimensions: [{name: tenant, from: 'header:x-tenant'}, {name: user, from: 'header:x-user', default: nobody}]\npolicies:\n")
		n := rapid.IntRange(1, 12).Draw(rt, "policies")
		for i := range n {
			fmt.Fprintf(&b, "  - {name: p%d, limit: 100, window: 1h, dimensions: %s, routes: %s, when: %q, mode: %s", i, pick("dims", "[]", "[tenant]", "[user]", "[tenant, user]"),
				pick("routes", "[]", "[x]", "[all]", "[all, x]"), pick("when", conditions...), pick("mode", "enforce", "enforce", "shadow", "off"))
			if i > 0 && rapid.Bool().Draw(rt, "child") {
				fmt.Fprintf(&b, ", parent: p%d", rapid.IntRange(0, i-1).Draw(rt, "parent"))
			}
			if rapid.Bool().Draw(rt, "overridden") {
				b.WriteString(", overrides: [")
				for o := range rapid.IntRange(1, 4).Draw(rt, "overrides") {
					fmt.Fprintf(&b, "{when: %q, limit: %d}, ", pick("override", conditions[1:]...), 200+o)
				}
				b.WriteString("]")
			}
			b.WriteString("}\n")
		}
		g := newRegistry(t, b.String())
		c := newCall(pick("method", "GET", "POST"), pick("path", "/x/1", "/y"))
		c.fields = map[string]string{}
		for _, f := range []string{"x-tenant", "x-user"} {
			if v := pick(f, "", "a", "b", "c", "u", "v", strings.Repeat("z", expr.MaxValue+1)); v != "" {
				c.fields[f] = v
			}
		}
		x, s := c.request(g), g.current.Load()
		if c.path == "/x/1" {
			x.Route = "x"
		}
		uses := s.ForRoute(x.Route).plan(nil, x)
		got := map[string]int64{}
		for i, u := range uses {
			got[u.p.Name] = u.v.Limit
			if i > 0 && u.p.Depth > uses[i-1].p.Depth {
				rt.Fatalf("%s before %s", uses[i-1].p.Name, u.p.Name)
			}
		}
		if want := naivePlan(s, x); fmt.Sprint(got) != fmt.Sprint(want) || len(uses) != len(got) {
			rt.Fatalf("got %v, want %v of\n%s", got, want, b.String())
		}
	})
}

func TestIndexSkipsConditionsThatShareTheirFirstEquality(t *testing.T) {
	for _, when := range []string{"request.method == 'GET' && tenant == 't%d'", "user == 'u' && request.method in ['GET', 'PUT'] && tenant == 't%d'"} {
		yaml := oneRoute + "dimensions: [{name: tenant, from: 'header:x-tenant'}, {name: user, from: 'header:x-user'}]\npolicies:\n"
		for i := range 200 {
			yaml += fmt.Sprintf("  - {name: p%d, limit: 1, when: %q}\n", i, fmt.Sprintf(when, i))
		}
		g := newRegistry(t, yaml)
		c := newCall("GET", "/")
		c.fields = map[string]string{"x-tenant": "t150", "x-user": "u"}
		var tried []int
		g.current.Load().anyRoute.everywhere.each(c.request(g), func(c candidate) { tried = append(tried, c.item) })
		if len(tried) > 3 || !slices.Contains(tried, 150) {
			t.Errorf("%s: the conditions %v were tried, want 150 and at most one for each level", when, tried)
		}
	}
}

// tooLong reports whether p's condition demands a value of a dimension that is longer than expressions take. The index knows better
// than the expression, which gives an error: a value that long is none of those demanded.
func tooLong(x *request.Request, p *policy) bool {
	eq, ok := p.when.Implies()
	if !ok {
		return false
	}
	for i := range x.Rules.Dimensions {
		if x.Rules.Dimensions[i].Name == eq.Name {
			v, _ := x.Dimension(i)
			return len(v) > expr.MaxValue
		}
	}
	return false
}

// naivePlan is what applies to x, tried one by one as the documentation says, with the limits.
func naivePlan(s *Set, x *request.Request) map[string]int64 {
	all := map[string]int64{}
	for _, p := range s.policies {
		holds := true
		if p.when != nil {
			ok, err := p.when.Bool(x)
			holds = ok || err != nil && !tooLong(x, p)
		}
		if !holds || len(p.Routes) > 0 && !slices.Contains(p.Routes, x.Route) {
			continue
		}
		for q := p; q != nil; q = q.parent {
			if !q.off {
				addNaively(x, all, q)
			}
		}
	}
	return all
}

// addNaively adds the limit of p for x. An ancestor is left out if x has no tenant, and its condition asks for one.
func addNaively(x *request.Request, all map[string]int64, p *policy) {
	for _, d := range p.dims {
		asksForTenant := regexp.MustCompile(`tenant (== '[a-z]'|in )|== tenant`).MatchString(p.When)
		if _, ok := x.Dimension(d); !ok && asksForTenant {
			return
		}
	}
	own := 0
	for i, o := range p.Overrides {
		prog, err := x.Rules.Env.Compile(o.When, expr.Bool)
		if err != nil {
			panic(err)
		}
		if ok, err := prog.Bool(x); ok && err == nil {
			own = i + 1
			break
		}
	}
	all[p.Name] = p.table[own].Limit
}

// BenchmarkPlan finds the policies of a request where 1,000 are for all routes, told apart by their conditions.
func BenchmarkPlan(b *testing.B) {
	f := func(name string, others int, when string) {
		b.Run(name, func(b *testing.B) {
			var y strings.Builder
			y.WriteString("dimensions: [{name: tenant, from: 'header:x-tenant'}]\npolicies:\n")
			for i := range others {
				fmt.Fprintf(&y, "  - {name: o%d, dimensions: [tenant], limit: 1, window: 1h, when: %q}\n", i, fmt.Sprintf(when, i))
			}
			for i := range 3 {
				fmt.Fprintf(&y, "  - {name: p%d, dimensions: [tenant], limit: 100000000, when: \"tenant == 'acme'\"}\n", i)
			}
			g := newRegistry(b, oneRoute+y.String())
			c := newCall("GET", "/api/42")
			c.fields = map[string]string{"x-tenant": "acme"}
			r, route, bill := c.request(g), g.current.Load().ForRoute("all"), new(Bill)
			b.ReportAllocs()
			for b.Loop() {
				bill.Reset()
				r.Start = mono.Now()
				if v := bill.Charge(route, r, c); v.Refuses() || len(bill.uses) != 3 {
					b.Fatal(v, len(bill.uses))
				}
			}
		})
	}
	f("3 policies", 0, "")
	f("3 of 1000", 997, "tenant == 't%d'")
}

func TestSharesFollowTheParent(t *testing.T) {
	g := newRegistry(t, `pools: [{name: api, endpoints: [{address: '127.0.0.1:1'}]}]
routes: [{name: all, pool: api}]
dimensions: [{name: tenant, from: 'header:x-tenant'}, {name: user, from: 'header:x-user'}]
policies:
  - {name: plan, dimensions: [tenant], limit: 1000, window: 1h, burst: 2000, overrides: [{when: "tenant == 'acme'", limit: 50000, burst: 60000}, {when: "tenant == 'tiny'", limit: 10}]}
  - {name: user, parent: plan, dimensions: [tenant, user], limit: 5%, overrides: [{when: "user == 'vip'", limit: 50%}, {when: "user == 'bot'", limit: 3}]}
  - {name: deep, parent: user, limit: 10%}
`)
	f := func(tenant, user string, want ...limiter.Rate) {
		t.Helper()
		c := newCall("GET", "/")
		c.fields = map[string]string{"x-tenant": tenant, "x-user": user}
		uses := c.plan(g)
		var got []limiter.Rate
		for _, u := range uses {
			got = append(got, limiter.Rate{N: u.v.limiter.Spec().Rate.N, Burst: u.v.limiter.Spec().Rate.Burst})
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s %s: got %v, want %v", tenant, user, got, want)
		}
	}
	r := func(n, burst int64) limiter.Rate { return limiter.Rate{N: n, Burst: burst} }
	f("t", "u", r(5, 10), r(50, 100), r(1000, 2000))
	f("acme", "u", r(250, 300), r(2500, 3000), r(50000, 60000))
	f("acme", "vip", r(2500, 3000), r(25000, 30000), r(50000, 60000))
	f("tiny", "u", r(1, 1), r(1, 1), r(10, 10))
	f("tiny", "bot", r(1, 1), r(3, 3), r(10, 10))
}

// A bucket keeps what was spent when something else of its policy changes.
func TestVariantsKeepTheirBuckets(t *testing.T) {
	const head = `pools: [{name: api, endpoints: [{address: '127.0.0.1:1'}]}]
routes: [{name: all, pool: api}]
dimensions: [{name: tenant, from: 'header:x-tenant'}, {name: user, from: 'header:x-user'}, {name: plan, from: 'header:x-plan'}]
policies:
`
	f := func(name, before, after string, want int64) {
		t.Helper()
		g := newRegistry(t, head+before)
		c := newCall("GET", "/")
		c.fields = map[string]string{"x-tenant": "t", "x-user": "u", "x-plan": "gold"}
		for range 40 {
			c.serve(g)
		}
		reload(t, g, head+after)
		uses := c.plan(g)
		for _, u := range uses {
			if u.p.Name == "p" {
				if got := u.v.limiter.Peek(u.key, 0, mono.Now()).Left; got != want {
					t.Errorf("%s: %d left, want %d", name, got, want)
				}
			}
		}
	}
	const plan = "  - {name: plan, dimensions: [tenant], limit: 10000, window: 1h}\n"
	const p = "  - {name: p, parent: plan, dimensions: [tenant, user], limit: 100, window: 1h"
	f("an override for others as a share", plan+p+"}\n", plan+p+", overrides: [{when: user == 'x', limit: 1%}]}\n", 60)
	f("from units to a share", plan+p+"}\n", plan+strings.Replace(p, "limit: 100", "limit: 1%", 1)+"}\n", 60)
	f("a parent with another dimension", plan+strings.Replace(p, "limit: 100", "limit: 1%", 1)+"}\n", strings.Replace(plan, "[tenant]", "[tenant, plan]", 1)+strings.Replace(p, "limit: 100", "limit: 1%", 1)+"}\n", 60)
	f("a parent that is off", plan+strings.Replace(p, "limit: 100", "limit: 1%", 1)+"}\n", strings.Replace(plan, "limit: 10000", "limit: 10000, mode: off", 1)+strings.Replace(p, "limit: 100", "limit: 1%, mode: enforce", 1)+"}\n", 60)
	f("an override of the parent's for others", plan+strings.Replace(p, "limit: 100", "limit: 1%", 1)+"}\n", strings.Replace(plan, "10000", "10000, overrides: [{when: tenant == 'x', limit: 5}]", 1)+strings.Replace(p, "limit: 100", "limit: 1%", 1)+"}\n", 60)
	f("a share of an override is another limit", strings.Replace(plan, "10000", "10000, overrides: [{when: tenant == 't', limit: 20000}]", 1)+strings.Replace(p, "limit: 100", "limit: 1%", 1)+"}\n", plan+strings.Replace(p, "limit: 100", "limit: 1%", 1)+"}\n", 100)
}

// What is no share is one limit, whichever override of the parent holds.
func TestAbsoluteOverridesAreNotMultiplied(t *testing.T) {
	g := newRegistry(t, `routes: [{name: all, respond: {body: ok}}]
policies:
  - {name: plan, limit: 1000, overrides: [{when: request.method == 'GET', limit: 500}, {when: request.method == 'POST', limit: 600}]}
  - {name: p, parent: plan, limit: 1%, window: 1h, overrides: [{when: request.path == '/five', limit: 5}, {when: request.path == '/five', limit: 7}]}
`)
	passed := 0
	for range 10 {
		for _, method := range []string{"GET", "POST", "PUT"} {
			c := newCall(method, "/five")
			if c.serve(g) {
				passed++
			}
		}
	}
	if passed != 5 {
		t.Errorf("%d pass an override of 5", passed)
	}
	p := g.current.Load().policies[1]
	if n := fmt.Sprint(len(p.table), len(p.variants)); n != "9 5" {
		t.Errorf("%s variants, want 9 that are 5", n)
	}
}

// A policy that is off charges nobody and is passed over by its children, who have its shares and its parent still.
func TestOffParents(t *testing.T) {
	g := newRegistry(t, `routes: [{name: all, respond: {body: ok}}]
policies:
  - {name: root, limit: 50, window: 1h}
  - {name: off, parent: root, limit: 40, mode: off, overrides: [{when: request.method == 'POST', limit: 20}]}
  - {name: p, parent: off, limit: 50%, mode: enforce, overrides: []}
`)
	count := func(method string) (n int) {
		for range 60 {
			c := newCall(method, "/")
			if c.serve(g) {
				n++
			}
		}
		return n
	}
	if get, post := count("GET"), count("POST"); get != 20 || post != 10 {
		t.Errorf("%d and %d, want half of 40 and of 20", get, post)
	}
	uses := newCall("GET", "/").plan(g)
	if len(uses) != 2 || uses[1].p.Name != "root" || uses[1].v.limiter.Peek(uses[1].key, 0, mono.Now()).Left != 20 {
		t.Errorf("%+v", uses)
	}
}

func TestManyVariantsMustFit(t *testing.T) {
	var b strings.Builder
	b.WriteString("node: {limiter_memory: 1MiB}\nroutes: [{name: all, respond: {body: ok}}]\npolicies:\n")
	for i := range 100 {
		fmt.Fprintf(&b, "  - {name: p%d, limit: 1, when: request.path == '/%d'}\n", i, i)
	}
	g := newRegistry(t, "routes: [{name: all, respond: {body: ok}}]\n")
	_, err := compile(t, g, b.String())
	if err == nil || !strings.Contains(err.Error(), "node.limiter_memory: raise that setting to") {
		t.Errorf("got %v", err)
	}
	s, err := compile(t, g, strings.Replace(b.String(), "1MiB", "64MiB", 1))
	if err != nil {
		t.Fatal(err)
	}
	g.Install(s)
	if used, most := s.Memory(); used < 100*10_000 || most != 64<<20 {
		t.Errorf("%d of %d bytes", used, most)
	}
}

// TestBucketsOutliveReloads: what a policy is remembered by is its name, algorithm and dimensions; all else are numbers.
func TestBucketsOutliveReloads(t *testing.T) {
	const pools = "pools: [{name: api, endpoints: [{address: '127.0.0.1:1'}]}]\nroutes: [{name: all, pool: api}]\n"
	const first = "dimensions: [{name: user, from: 'header:x-user'}]\npolicies: [{name: p, dimensions: [user], limit: 10, window: 1h}]\n"
	f := func(name, second string, want int64) {
		t.Helper()
		g := newRegistry(t, pools+first)
		c := newCall("GET", "/")
		c.fields = map[string]string{"x-user": "u", "x-other": "o"}
		for range 4 {
			c.serve(g)
		}
		reload(t, g, pools+second)
		if got := left(t, g, "p", c); got != want {
			t.Errorf("%s: %d left, want %d", name, got, want)
		}
	}
	f("nothing changed", first, 6)
	f("another order, another policy", "dimensions: [{name: host2, from: host}, {name: user, from: 'header:x-user'}]\npolicies: [{name: q, limit: 1}, {name: p, dimensions: [user], limit: 10, window: 1h}]\n", 6)
	f("shadow", "dimensions: [{name: user, from: 'header:x-user'}]\npolicies: [{name: p, dimensions: [user], limit: 10, window: 1h, mode: shadow}]\n", 6)
	f("a condition", "dimensions: [{name: user, from: 'header:x-user'}]\npolicies: [{name: p, dimensions: [user], limit: 10, window: 1h, when: 'request.method == \"GET\"'}]\n", 6)
	f("a larger bucket", "dimensions: [{name: user, from: 'header:x-user'}]\npolicies: [{name: p, dimensions: [user], limit: 10, window: 1h, burst: 20}]\n", 16)
	f("a smaller one", "dimensions: [{name: user, from: 'header:x-user'}]\npolicies: [{name: p, dimensions: [user], limit: 5, window: 1h}]\n", 1)
	f("another source", "dimensions: [{name: user, from: 'header:x-other'}]\npolicies: [{name: p, dimensions: [user], limit: 10, window: 1h}]\n", 10)
	f("a default", "dimensions: [{name: user, from: 'header:x-user', default: nobody}]\npolicies: [{name: p, dimensions: [user], limit: 10, window: 1h}]\n", 10)
	f("other dimensions", "policies: [{name: p, dimensions: [ip], limit: 10, window: 1h}]\n", 10)
}

// Counts on disk and at other gateways are found by identities and key hashes, so no release may change them.
func TestIdentitiesArePinned(t *testing.T) {
	s, err := compile(t, newRegistry(t, oneRoute), `routes: [{name: all, respond: {body: ok}}]
redis: {addresses: ['127.0.0.1:1']}
dimensions: [{name: user, from: 'header:X-User', default: nobody}, {name: net, from: 'client_ip'}, {name: e, from: 'expr:request.method'}]
policies:
  - {name: plan, scope: strict, dimensions: [user, ip], limit: 1000, window: 100ms, overrides: [{when: user == 'a', limit: 500}, {when: user == 'a', limit: 600}]}
  - {name: share, parent: plan, dimensions: [net, key], limit: 10%, overrides: [{when: user == 'b', limit: 5}, {when: user == 'c', limit: 50%}]}
  - {name: month, algorithm: quota, dimensions: [e, path], limit: 10, window: month, timezone: Europe/Berlin}
  - {name: seats, algorithm: concurrency, scope: strict, on_outage: local, limit: 3}
`)
	mustDo(t, err)
	h := sha256.New()
	for _, p := range s.policies {
		for _, v := range p.table {
			hasher := p.hasher
			if p.Scope == "local" {
				hasher = s.rules.Hasher // of the records that older versions saved
			}
			fmt.Fprintln(h, v.identity, v.field, v.text.Allows, hasher.Sum(nil))
		}
	}
	expect(t, "digest", fmt.Sprintf("%x", h.Sum(nil)), "03477bb90bb6cb4f9f94ce83db1cc1c097ad05502509c1b7074a85d5c034836a")
	month := s.byName["month"]
	expect(t, "count", fmt.Sprintf("%x %x", month.table[0].counter.ID(), month.hasher.Sum(nil)), "b52a335a9c92992f {71cce2073272cfca a324c51b6e0cd5cc}")
}

func TestWantsToken(t *testing.T) {
	s := newRegistry(t, `routes: [{name: a, match: {path: /a}, respond: {body: x}}, {name: b, respond: {body: x}}]
jwt: {secret: 0123456789abcdef0123456789abcdef}
dimensions: [{name: sub, from: 'jwt:sub'}]
policies:
  - {name: child, parent: root, mode: enforce, limit: 1, routes: [a]}
  - {name: root, mode: off, limit: 9, overrides: [{when: sub == 'x', limit: 5}]}
`).current.Load()
	expect(t, "through a parent's override", s.ForRoute("a").WantsToken, true)
	expect(t, "another route", s.ForRoute("b").WantsToken, false)
}
