package policy

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
)

const callersYAML = `pools: [{name: api, endpoints: [{address: '127.0.0.1:1'}]}]
routes: [{name: all, pool: api}]
dimensions: [{name: tenant, from: 'header:x-tenant'}, {name: user, from: 'header:x-user'}, {name: token, from: 'header:x-token', secret: true}]
policies:
  - {name: plan, dimensions: [tenant], when: tenant != "", limit: 100, window: 1h}
  - {name: user, dimensions: [tenant, user], when: user != "", limit: 10, window: 1h}
  - {name: token, dimensions: [token], when: token != "", limit: 5, window: 1h}
  - {name: by-key, dimensions: [key], limit: 3, window: 1h}
  - {name: seats, algorithm: concurrency, dimensions: [tenant], when: tenant != "", limit: 2}
  - {name: all, limit: 1000, window: 1h}
`

func TestUsage(t *testing.T) {
	g := newRegistry(t, callersYAML)
	s := g.current.Load()
	spend(g, 12, map[string]string{"x-tenant": "a", "x-user": "u"})
	f := func(key string, want ...string) {
		t.Helper()
		u, err := s.UsageAmong(nil, key)
		if err != nil {
			t.Errorf("%s: %v", key, err)
			return
		}
		var got []string
		for _, p := range u.Policies {
			got = append(got, fmt.Sprintf("%s %d of %d, %d+%d", p.Policy, p.Remaining, p.Limit, p.Allowed, p.Refused))
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", key, got, want)
		}
		for _, p := range u.Policies {
			if len(p.Nodes) != 1 || p.Nodes[0].Allowed != p.Allowed || p.Nodes[0].Refused != p.Refused {
				t.Errorf("%+v", p)
			}
		}
	}
	f("a", "plan 90 of 100, 10+0", "seats 2 of 2, 10+0")
	f("a:u", "user 0 of 10, 10+2")
	for _, key := range []string{"b", "a:v", "u", "a:u:x", ""} {
		if u, err := s.UsageAmong(nil, key); !errors.Is(err, ErrUnknown) {
			t.Errorf("%q: %+v %v", key, u, err)
		}
	}
	ask := func(tokens int64) CheckAnswer {
		return s.Check(CheckQuestion{Key: "who", Tokens: tokens, Metadata: map[string]string{"tenant": "a", "token": "s3cret", "endpoint": "/"}}, toAll)
	}
	if a := ask(2); !a.Allowed || a.Policy != "by-key" || a.Limit != 3 || a.Decision.Left != 1 || len(a.Decisions) != 5 {
		t.Errorf("%+v", a)
	}
	if a := ask(0); !a.Allowed || a.Decision.Left != 1 {
		t.Errorf("a look: %+v", a)
	}
	if a := ask(2); a.Allowed || a.Policy != "by-key" || a.Decision.Retry <= 0 {
		t.Errorf("%+v", a)
	}
	f("who", "plan 88 of 100, 11+0", "token 3 of 5, 1+0", "by-key 1 of 3, 1+1", "seats 2 of 2, 10+0")
	if r, err := (Reset{Key: "who"}).Apply(s, nil); err != nil || r.Buckets != 3 || r.Key != "who" { // seats have nothing to forget
		t.Errorf("%d buckets, %v", r.Buckets, err)
	}
	f("a", "plan 100 of 100, 11+0", "seats 2 of 2, 10+0")
	if r, err := (Reset{Key: "nobody"}).Apply(s, nil); !errors.Is(err, ErrUnknown) || r.Key != "" {
		t.Errorf("%q: %d buckets, %v", r.Key, r.Buckets, err)
	}
	spend(g, 2, map[string]string{"x-tenant": "2001:db8::1", "x-user": "u:1"}) // values may hold colons
	f("2001:db8::1:u:1", "user 8 of 10, 2+0")
	if a := s.Check(CheckQuestion{Key: "k", Metadata: map[string]string{"usr": "x", "tenant": "a", "endpoint": "/", "a": ""}}, toAll); fmt.Sprint(a.Unknown) != "[a usr]" {
		t.Errorf("unknown: %v", a.Unknown)
	}
}

func TestSplits(t *testing.T) {
	f := func(key string, n int, want string) {
		t.Helper()
		if got := fmt.Sprintf("%q", splits(key, n)); got != want {
			t.Errorf("%s in %d: %s", key, n, got)
		}
	}
	f("a", 0, "[]")
	f("a:b", 1, `[["a:b"]]`)
	f("a", 2, "[]")
	f("a:b:", 2, `[["a" "b:"] ["a:b" ""]]`)
	f("a:b:c", 3, `[["a" "b" "c"]]`)
	if n := len(splits(strings.Repeat(":", 200), 5)); n != maxSplits {
		t.Errorf("%d ways", n)
	}
}

// A check takes no seats, but is refused if there are none; and takes nothing then.
func TestCheckLooksAtSeats(t *testing.T) {
	g := newRegistry(t, callersYAML)
	s := g.current.Load()
	ask := func() CheckAnswer {
		return s.Check(CheckQuestion{Tokens: 1, Metadata: map[string]string{"tenant": "a", "endpoint": "/"}}, toAll)
	}
	for range 5 {
		if a := ask(); !a.Allowed {
			t.Fatalf("%+v", a)
		}
	}
	c := newCall("GET", "/")
	c.fields = map[string]string{"x-tenant": "a"}
	var held []*Bill
	for range 2 {
		x, v := c.charge(g)
		if v.Reason != verdict.Pass {
			t.Fatal(v)
		}
		held = append(held, x)
	}
	before := left(t, g, "plan", c)
	if a := ask(); a.Allowed || a.Policy != "seats" || left(t, g, "plan", c) != before {
		t.Errorf("%+v, plan has %d of %d", a, left(t, g, "plan", c), before)
	}
	held[0].Settle(mono.Now())
	if a := ask(); !a.Allowed {
		t.Errorf("%+v", a)
	}
	held[1].Settle(mono.Now())
}

// Secret values are never shown, and nobody is found by what is shown of another.
func TestSecretKeysAreHashed(t *testing.T) {
	g := newRegistry(t, callersYAML)
	spend(g, 1, map[string]string{"x-token": "s3cret"})
	sum := g.current.Load().Summary()
	if len(sum.Busiest) != 1 || !strings.HasPrefix(sum.Busiest[0].Key, "#") || strings.Contains(fmt.Sprint(sum), "s3cret") {
		t.Errorf("%+v", sum.Busiest)
	}
	alias := sum.Busiest[0].Key
	for _, key := range []string{alias, "s3cret"} {
		u, err := g.current.Load().UsageAmong(nil, key)
		if err != nil || len(u.Policies) != 1 || u.Policies[0].Policy != "token" || u.Key != alias {
			t.Errorf("%+v %v", u, err)
		}
	}
	if sum := g.current.Load().Summary(); strings.Contains(fmt.Sprint(sum), "s3cret") || len(g.callers.Named("s3cret", mono.Now())) > 0 {
		t.Errorf("%+v", sum)
	}
	if r, err := (Reset{Key: "s3cret"}).Apply(g.current.Load(), nil); r.Key != alias || r.Buckets != 1 || err != nil {
		t.Errorf("%q, %d buckets, %v", r.Key, r.Buckets, err)
	}
}

func TestRates(t *testing.T) {
	g := newRegistry(t, callersYAML)
	f := map[string]string{"x-tenant": "a"}
	spend(g, 1, f)
	usage := func() PolicyUsage {
		u, err := g.current.Load().UsageAmong(nil, "a")
		if err != nil {
			t.Fatal(err)
		}
		return u.Policies[0]
	}
	if u := usage(); u.Rate1s != nil || u.Rate1m != nil {
		t.Errorf("%+v", u)
	}
	at := mono.Now()
	for i := range 100 {
		spend(g, min(2, 90-i), f)
		at = at.Add(time.Second)
		g.callers.Tick(at)
	}
	if u := usage(); u.Rate1s == nil || u.Rate1s.Allowed != 0 || u.Rate1m == nil || u.Rate1m.Allowed > 2 || u.Allowed != 100 {
		t.Errorf("%+v %+v %+v", u, u.Rate1s, u.Rate1m)
	}
	Reset{Key: "a"}.Apply(g.current.Load(), nil)
	reload(t, g, strings.Replace(callersYAML, "name: plan,", "name: other,", 1))
	if len(g.callers.Named("a", at)) == 0 { // seats are still there
		t.Error("forgotten at a reload")
	}
	reload(t, g, "routes: [{name: all, respond: {body: ok}}]\n")
	if n := len(g.callers.Named("a", at)); n != 0 {
		t.Errorf("%d buckets without a policy", n)
	}
}

func TestBusiestFollowTheTraffic(t *testing.T) {
	g := newRegistry(t, callersYAML)
	at := mono.Now()
	pass := func(seconds int) {
		for range seconds {
			at = at.Add(time.Second)
			g.callers.Tick(at)
		}
	}
	expect := func(want string) {
		t.Helper()
		var got []string
		for _, b := range g.current.Load().Summary().Busiest {
			got = append(got, fmt.Sprint(b.Key, "=", b.Requests))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	spend(g, 200, map[string]string{"x-tenant": "early"}) // two policies apply, and half are refused
	spend(g, 1, map[string]string{"x-tenant": "once"})
	expect("early=200 once=1")
	pass(15)
	spend(g, 100, map[string]string{"x-tenant": "late"})
	expect("late=100 early=200 once=1")
	pass(50)
	expect("late=100")
	pass(15)
	expect("")
}

func TestExplain(t *testing.T) {
	g := newRegistry(t, oneRoute+`policies:
  - {name: root, limit: 1, window: 1h, priority: high}
  - {name: child, parent: root, limit: 9, window: 1m, overrides: [{when: request.method == 'GET', limit: 1}]}
  - {name: keyed, dimensions: [key], limit: 1}
  - {name: posts, when: request.method == 'POST', limit: 1}
`)
	expect(t, "before", g.current.Load().Explain(plain.request(g)).Verdict.Reason, verdict.Pass)
	expect(t, "served", plain.serve(g), true)
	r := plain.request(g)
	e := g.current.Load().Explain(r)
	expect(t, "refused by", e.Verdict.Limit.Policy, "child")
	expect(t, "retry", e.Verdict.Retry.Round(time.Hour), time.Hour)
	expect(t, "priority", r.Priority, request.High)
	expect(t, "override", e.Policies[1].Override, "request.method == 'GET'")
	expect(t, "keyed", e.Policies[2].Why, "the request has no key")
	expect(t, "posts", e.Policies[3].Why, "the policy's condition is false")
}

// A check that a queueing policy admits ahead of time says how long the caller must wait.
func TestCheckSaysHowLongToWait(t *testing.T) {
	s := newRegistry(t, oneRoute+"policies: [{name: p, limit: 1, burst: 1, window: 10s, action: queue, max_wait: 25s}]").current.Load()
	for i, want := range []time.Duration{0, 10 * time.Second, 20 * time.Second, 0} {
		if a := s.Check(CheckQuestion{Tokens: 1}, toAll); a.Allowed != (i < 3) || a.Wait > want || a.Wait < want/2 {
			t.Errorf("check %d: %+v, want a wait of %v", i, a, want)
		}
	}
}

func TestNamesAreForgottenWhenTheyBecomeSecret(t *testing.T) {
	g := newRegistry(t, strings.Replace(callersYAML, "secret: true", "public: true", 1))
	spend(g, 1, map[string]string{"x-token": "s3cret"})
	expect(t, "callers before", len(g.current.Load().Summary().Busiest), 1)
	reload(t, g, callersYAML)
	expect(t, "callers after", len(g.current.Load().Summary().Busiest), 0)
}

func TestQuotaNamesAreHashedWhenTheyBecomeSecret(t *testing.T) {
	const yaml = `
dimensions: [{name: token, from: "header:x-token", %s: true}, {name: user, from: "header:x-user", default: ann}]
usage: {by: [user], hash: [user], hash_key: sixteen-characters}
policies: [{name: monthly, dimensions: [user, token], algorithm: quota, limit: 10, window: month}]
`
	g := newRegistry(t, fmt.Sprintf(yaml, "public"))
	spend(g, 1, map[string]string{"x-token": "s3cret"})
	known := g.current.Load().ReadQuotas(t.Context(), nil)
	before := known[0].Key
	reload(t, g, fmt.Sprintf(yaml, "secret"))
	after := min(before, g.current.Load().ReadQuotas(t.Context(), known)[0].Key) // as forecasts choose
	if !strings.HasSuffix(before, ":s3cret") || strings.Contains(after, "s3cret") {
		t.Errorf("%q became %q", before, after)
	}
}
