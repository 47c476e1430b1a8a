package policy

import (
	"fmt"
	"testing"

	"weir/gateway/request"
	"weir/gateway/request/servicecall"
	"weir/internal/base/mono"
)

func namesOf(uses []use) (names string) {
	for _, u := range uses {
		names += u.p.Name + " "
	}
	return names
}

func TestWhichPoliciesCountByAddress(t *testing.T) {
	g := newRegistry(t, oneRoute+`
trusted_proxies: [10.0.0.1]
dimensions:
  - {name: user, from: ["header:x-user", "query:user", "cookie:user"]}
  - {name: tier, from: "header:x-tier", values: [gold]}
  - {name: team, from: "header:x-team", default: none}
  - {name: org, from: "header:x-org", trusted: true}
policies:
  - {name: user, dimensions: [user], limit: 9}
  - {name: tier, dimensions: [tier], limit: 9}
  - {name: team, dimensions: [team], limit: 9}
  - {name: org, dimensions: [org], limit: 9}
  - {name: meant, dimensions: [user], when: 'request.method == "GET" && user != ""', limit: 9}
  - {name: child, parent: meant, dimensions: [ip], when: 'request.method == "GET"', limit: 9}
  - {name: either, dimensions: [user], when: 'request.method == "GET" || user != ""', limit: 9}
  - {name: values, dimensions: [ip], distinct: user, limit: 9, window: 1h}
`)
	s := g.current.Load()
	expect(t, "listed", fmt.Sprint(s.conf.CountedByAddress()), "[user tier either]")
	planned := func(r *request.Request) string { return namesOf(s.ForRoute("all").plan(nil, r)) }
	unlisted := &call{method: "GET", path: "/", fields: map[string]string{"x-tier": "made-up"}}
	expect(t, "a request", planned(unlisted.request(g)), "child user tier team either ")

	service := plain.request(g)
	service.Chain.Source = servicecall.Missing
	expect(t, "a service call", planned(service), "child team ")

	check := request.Blank(s.rules, "GET", mono.Now())
	check.Assume(request.IPDimension, "192.0.2.1")
	expect(t, "a check", planned(check), "child team ")

	options := &call{method: "OPTIONS", path: "/", fields: map[string]string{"origin": "x", "access-control-request-method": "GET"}}
	r := options.request(g)
	expect(t, "a preflight", planned(r), "team ")
	r.Bodiless = false
	expect(t, "a preflight with a body", planned(r), "user tier team ")
}

func TestAddressKeyIsApartAndCanBeFound(t *testing.T) {
	for _, secret := range []string{"false", "true"} {
		g := newRegistry(t, oneRoute+`
dimensions: [{name: user, from: "query:user", secret: `+secret+`}]
policies: [{name: daily, dimensions: [user], algorithm: quota, window: year, limit: 3, overrides: [{when: user == "", limit: 2}]}]
`)
		s := g.current.Load()
		spend(g, 3, nil)
		expect(t, "left for the address", left(t, g, "daily", plain), 0)
		expect(t, "notice", fmt.Sprint(s.Tallies()[0].Omitted), "[user]")
		for _, value := range []string{"192.0.2.1", "ip%3D192.0.2.1", "%00ip%3D192.0.2.1", "%00%09192.0.2.1"} {
			expect(t, "left for "+value, left(t, g, "daily", newCall("GET", "/?user="+value)), 3)
		}
		name := s.spenderName(plain.request(g), s.policies[0])
		expect(t, "name", name, "ip=192.0.2.1")
		expect(t, "shows a secret", s.showsSecret(s.policies[0], name), false)

		s.Serve(KeyCall{Reset: s.Serve(KeyCall{Find: name, Local: true}).Found})
		expect(t, "left after a reset", left(t, g, "daily", plain), 2)
	}
}

func TestKeysDoNotAllocate(t *testing.T) {
	g := newRegistry(t, oneRoute+`
dimensions: [{name: user, from: "header:x-user"}, {name: token, from: "header:authorization"}]
policies: [{name: each, dimensions: [user, token], limit: 9}]
`)
	r := keyed(g, map[string]string{"x-api-key": "k1"})
	route, uses := g.current.Load().ForRoute("all"), make([]use, 0, 4)
	allocations := testing.AllocsPerRun(10, func() {
		r.SetCaller(r.Caller)
		uses = route.plan(uses[:0], r)
	})
	expect(t, "policies", namesOf(uses), "each ")
	expect(t, "allocations", allocations, 0)
}

// keyed returns a request that the API key k1 has authenticated.
func keyed(g *Registry, fields map[string]string) *request.Request {
	places := &request.KeyPlaces{Headers: []string{"x-api-key", "authorization"}}
	r := (&call{method: "GET", path: "/", fields: fields}).request(g)
	r.Rules.NoteKeyPlaces(places)
	r.Credentials = request.Credentials{Key: "k1", KeyPlaces: places}
	r.SetCaller(request.Caller{Proof: request.ByKey})
	return r
}

func TestOneKeyHasOneCount(t *testing.T) {
	for from, usual := range map[string]map[string]string{
		`"header:x-api-key"`:                           {"x-api-key": "k1"},
		`"header:authorization"`:                       {"authorization": "Bearer k1"},
		`["header:x-api-key", "header:authorization"]`: {"x-api-key": "k1"},
	} {
		g := newRegistry(t, oneRoute+"dimensions: [{name: api_key, from: "+from+`}]
policies: [{name: monthly, dimensions: [api_key], when: api_key != "", algorithm: quota, window: year, limit: 9}]`)
		want := (&call{method: "GET", path: "/", fields: usual}).plan(g)[0].key
		for _, fields := range []map[string]string{{"x-api-key": "k1"}, {"authorization": "Bearer k1"}, {"authorization": "bEARER  k1"}} {
			uses := g.current.Load().ForRoute("all").plan(nil, keyed(g, fields))
			if len(uses) != 1 || uses[0].key != want {
				t.Errorf("from %s, sent as %v: got %d uses, want one with the key's usual count", from, fields, len(uses))
			}
		}
	}
}

func TestSpellingOfAKeyKeepsItsCount(t *testing.T) {
	// Where a request without a key can count too, a client could start a count for each spelling.
	for auth, want := range map[string]int64{"{require: [key]}": 5, "{require: [key], optional: true}": 9} {
		g := newRegistry(t, "routes: [{name: all, respond: {}, auth: "+auth+`}]
dimensions: [{name: api_key, from: "header:authorization"}]
policies: [{name: monthly, dimensions: [api_key], algorithm: quota, window: year, limit: 9}]`)
		fields := map[string]string{"authorization": "Token k1"}
		spend(g, 4, fields) // as an older release counted it
		s := g.current.Load()
		expect(t, "left with "+auth, s.peek(s.ForRoute("all").plan(nil, keyed(g, fields))[0], 0, mono.Now()).Left, want)
	}
}

func TestDimensionHasTheUsualSpellingOfAKey(t *testing.T) {
	g := newRegistry(t, oneRoute+`dimensions: [{name: api_key, from: "header:authorization"}, {name: copy, from: "expr: api_key"}]`)
	r := keyed(g, map[string]string{"authorization": "bEARER  k1"})
	for _, name := range []string{"api_key", "copy"} {
		value, _ := r.Dimension(r.Rules.Index(name))
		sent, _ := r.SentDimension(r.Rules.Index(name))
		expect(t, name, value, "Bearer k1")
		expect(t, name+" as sent", sent, "bEARER  k1")
	}
}

func TestNamesAddress(t *testing.T) {
	for part, want := range map[string]bool{"ip=192.0.2.1": true, "ip=2001:db8::/64": true, "ip=secret": false, "192.0.2.1": false} {
		expect(t, part, namesAddress(part), want)
	}
}

func TestQuotaJoinsPathsFromItsNextPeriod(t *testing.T) {
	const file = oneRoute + "policies: [{name: each, dimensions: [path], algorithm: quota, window: year, limit: 5, path_spellings: %s}]"
	g := newRegistry(t, fmt.Sprintf(file, "apart")) // as older releases counted
	upper, lower := newCall("GET", "/A"), newCall("GET", "/a")
	upper.serve(g)
	upper.serve(g)
	lower.serve(g)

	reload(t, g, fmt.Sprintf(file, "auto"))
	expect(t, "a spelling with a count", left(t, g, "each", upper), 3)
	expect(t, "a new spelling", left(t, g, "each", newCall("GET", "/a/")), 4)

	s := g.current.Load()
	later := upper.request(g)
	_, end := s.policies[0].table[0].spec.Calendar.Around(later.Start.Wall())
	later.Start = later.Start.Add(end.Sub(later.Start.Wall()) + 1e9)
	joined := lower.plan(g)[0].key
	expect(t, "the key in the next period", s.ForRoute("all").plan(nil, later)[0].key, joined)
}
