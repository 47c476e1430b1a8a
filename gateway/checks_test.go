package gateway

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"weir/gateway/policy"
	"weir/gateway/request/blocklist"
	"weir/internal/base/mono"
	"weir/internal/customer"
)

const acmesKey = "the-key-of-acme-for-checks"

var withAcme = fmt.Sprintf("customers: [{name: acme, keys: [{sha256: '%x'}]}]\n", customer.HashOf(acmesKey))

type fields = map[string]string

// checked describes the answer to a check as the status of a refusal, or as "allowed" and the customer.
func checked(g *Gateway, q policy.CheckQuestion) string {
	q.Key, q.ByCost = "k", true
	switch a := g.Snapshot().Check(q); {
	case a.Refusal.Refuses():
		return fmt.Sprint(a.Refusal.HTTPStatus())
	case !a.Allowed:
		return "429"
	default:
		return "allowed " + a.Caller.Name
	}
}

func TestChecksWithoutAnEndpoint(t *testing.T) {
	const (
		guarded  = "routes: [{name: api, respond: {}, auth: {require: [key]}}]\n"
		optional = "routes: [{name: api, respond: {}, auth: {require: [key], optional: true}}]\n"
		mixed    = `routes:
  - {name: health, match: {path: /health}, respond: {}}
  - {name: write, match: {path: /write}, respond: {}, auth: {require: [key], scopes: [write]}}
  - {name: api, respond: {}, auth: {require: [key]}}
`
		byUser = "dimensions: [{name: user, from: 'header:x-user'}]\n"
		strict = "auth: {strict_checks: true}\n"
	)
	headers := func(name, value string) policy.CheckQuestion {
		return policy.CheckQuestion{Headers: fields{name: value}}
	}
	empty := policy.CheckQuestion{EmptyCredential: true}
	for _, c := range []struct {
		name, yaml string
		question   policy.CheckQuestion
		want       string
	}{
		{"a key that some route takes", withAcme + mixed, headers("X-Api-Key", acmesKey), "allowed acme"},
		{"a wrong key", withAcme + mixed, headers("X-Api-Key", "wrong"), "401"},
		{"a wrong bearer value", withAcme + mixed, headers("Authorization", "Bearer wrong"), "401"},
		{"an empty header", withAcme + mixed, headers("X-Api-Key", ""), "401"},
		{"an empty field", withAcme + mixed, empty, "401"},
		{"an empty customer in the metadata", withAcme + mixed, policy.CheckQuestion{Metadata: fields{"customer": ""}}, "401"},
		{"an empty field where only checks prove keys", withAcme, empty, "401"},
		{"an empty field where nobody has a key", "", empty, "allowed "},
		{"an empty field where keys are optional", withAcme + optional, empty, "allowed "},
		{"a wrong key where keys are optional", withAcme + optional, headers("X-Api-Key", "wrong"), "401"},
		{"other headers where every route needs a key", withAcme + guarded, headers("Accept", "*/*"), "401"},
		{"headers for a dimension", withAcme + guarded + byUser, headers("X-User", "ann"), "allowed "},
		{"no field", withAcme + guarded, policy.CheckQuestion{}, "allowed "},
		{"no field, strictly", withAcme + guarded + strict, policy.CheckQuestion{}, "401"},
		{"headers for a dimension, strictly", withAcme + guarded + byUser + strict, headers("X-User", "ann"), "401"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := checked(newGateway(t, c.yaml), c.question); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestChecksOfAnEndpoint(t *testing.T) {
	g := newGateway(t, withAcme+`routes:
  - {name: health, match: {path: "/health/*"}, respond: {}}
  - {name: moved, match: {path: /moved}, redirect: {to: "https://new.test/", status: 301}}
  - {name: office, match: {path: /office}, respond: {}, allow: [192.0.2.0/24]}
  - {name: api, match: {path: "/api/*"}, respond: {}, auth: {require: [key]}}
`)
	f := func(key, endpoint, ip, want string) {
		t.Helper()
		q := policy.CheckQuestion{APIKey: key, EmptyCredential: key == "", Metadata: fields{"endpoint": endpoint, "ip": ip}}
		if got := checked(g, q); got != want {
			t.Errorf("%q for %s: got %q, want %q", key, endpoint, got, want)
		}
		if got := checked(g, policy.CheckQuestion{Metadata: q.Metadata}); got != "allowed " {
			t.Errorf("%s without a credential field: %s", endpoint, got)
		}
	}
	f(acmesKey, "/api/a?b=c", "", "allowed acme")
	f("", "/api/a", "", "401")
	f("", "/health", "", "allowed ")
	f("wrong", "/health", "", "401")
	f("", "/api/../health", "", "400")
	f("", "/API/a", "", "404")
	f(acmesKey, "/moved", "", "301")
	f(acmesKey, "/office", "", "403")
	f(acmesKey, "/office", "192.0.2.7", "allowed acme")
}

func TestCheckOfAnotherSpellingCountsAtTheRoutesLimit(t *testing.T) {
	g := newGateway(t, `
routes: [{name: login, match: {path: /login}, respond: {}}]
policies: [{name: logins, routes: [login], dimensions: [key, path], limit: 2, window: 1h}]
`)
	for _, c := range [][2]string{{"/login", "allowed "}, {"/Login/", "allowed "}, {"/login;1", "429"}, {"/other", "allowed "}} {
		if got := checked(g, policy.CheckQuestion{Metadata: fields{"endpoint": c[0]}, Headers: fields{}}); got != c[1] {
			t.Errorf("%s: got %q, want %q", c[0], got, c[1])
		}
	}
}

func TestNeitherHeadersNorMetadataOverruleAKey(t *testing.T) {
	g := newGateway(t, withAcme+`
dimensions: [{name: customer, from: "header:x-customer"}]
routes: [{name: api, respond: {}, auth: {require: [key]}}]
policies: [{name: once, dimensions: [customer], limit: 1, window: 1h}]
`)
	for _, c := range []struct{ header, metadata, want string }{{"other", "", "403"}, {"acme", "a", "allowed acme"}, {"", "b", "429"}} {
		q := policy.CheckQuestion{APIKey: acmesKey, Metadata: fields{"endpoint": "/", "customer": c.metadata}, Headers: fields{"X-Customer": c.header}}
		if got := checked(g, q); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestWrongKeysInChecksCountByAddress(t *testing.T) {
	g := newGateway(t, withAcme+"auth: {failures: 1}\nroutes: [{name: api, respond: {}, auth: {require: [key]}}]")
	for _, c := range []struct{ key, ip, want string }{
		{"wrong", "192.0.2.1", "401"},
		{"wrong", "192.0.2.1", "429"},
		{"wrong", "192.0.2.2", "401"},
		{acmesKey, "192.0.2.1", "allowed acme"},
		{"wrong", "", "401"},
		{"wrong", "", "401"},
	} {
		if got := checked(g, policy.CheckQuestion{APIKey: c.key, Metadata: fields{"ip": c.ip}}); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestRespelledRequests(t *testing.T) {
	g := newGateway(t, withAcme+poolYAML("", "127.0.0.1:1")+`
routes:
  - {name: docs-root, match: {path: /docs}, redirect: {to: /docs/}}
  - {name: docs, match: {path: "/docs/*"}, respond: {}}
  - {name: v1, match: {path: "/v1/*"}, pool: api, auth: {require: [key]}, rewrite: {strip_prefix: /v1, judge: client_path}}
  - {name: inner, match: {path: "/app/*", when: 'request.path != "/app/login/"'}, pool: api, allow: [192.0.2.1]}
  - {name: site, pool: api, rewrite: {judge: client_path}}
policies: [{name: each, dimensions: [route], limit: 100}]
`)
	for _, endpoint := range []string{"/docs/", "/V1/users", "/app/login/"} {
		if got := checked(g, policy.CheckQuestion{APIKey: acmesKey, Metadata: fields{"endpoint": endpoint}}); got != "allowed acme" {
			t.Errorf("%s: %s", endpoint, got)
		}
	}
	if got := checked(g, policy.CheckQuestion{APIKey: acmesKey, Metadata: fields{"endpoint": "/App/users"}}); got != "403" {
		t.Errorf("/App/users: %s", got)
	}
}

func TestNewPathIsJudged(t *testing.T) {
	g := newGateway(t, withAcme+poolYAML("", "127.0.0.1:1")+`
routes:
  - {name: login, match: {path: /staff/login}, pool: api}
  - {name: staff, match: {path: "/staff/*"}, pool: api, allow: [192.0.2.1]}
  - {name: ops, match: {path: "/ops/*"}, pool: api, allow: [192.0.2.1], rewrite: {strip_prefix: /ops, prefix: /internal}}
  - {name: metrics, match: {path: /metrics}, respond: {status: 404}}
  - {name: files, match: {path: "/files/*"}, pool: api, auth: {require: [key]}}
  - {name: old, pool: api, auth: {require: [key], unknown_customer: deny}, rewrite: {regex: '^/v[0-9]+', to: /, judge: new_path}}
policies: [{name: each, routes: [files, old], dimensions: [path], algorithm: quota, window: never, limit: 2}]
`)
	for _, step := range []struct {
		endpoint string
		allowed  bool
	}{
		{"/v1/staff/a", false}, {"/v7staff/a", false}, {"/v1/STAFF;x/a", false}, {"/v1/internal/a", false}, {"/v1/metrics/", false},
		{"/v1/staff/login", true}, {"/v1/other", true},
		{"/files/a", true}, {"/v1/files/a", true}, {"/v2/files/a", false},
	} {
		got := checked(g, policy.CheckQuestion{APIKey: acmesKey, Metadata: fields{"endpoint": step.endpoint}})
		if (got == "allowed acme") != step.allowed {
			t.Errorf("%s: %s", step.endpoint, got)
		}
	}
}

func TestOmittedMethodOrHostRefusesOnlyWhereItMatters(t *testing.T) {
	const routes = `pools: [{name: api, endpoints: [{address: "127.0.0.1:3"}]}, {name: tools, endpoints: [{address: "127.0.0.1:4"}]}]
routes:
  - {name: admin, match: {hosts: [admin.test]}, pool: api, allow: [10.0.0.1]}
  - {name: tools, match: {hosts: [tools.test], listeners: [web]}, pool: tools}
  - {name: ops, match: {path: /ops/restart, methods: [POST], listeners: [web]}, pool: api}
  - {name: status, match: {path: "/ops/*"}, pool: api}
  - {name: edit, match: {path: /wiki, when: 'request.method == "PUT"'}, pool: api, allow: [10.0.0.1]}
  - {name: read, match: {methods: [GET]}, pool: api, auth: {require: [key]}}
  - {name: rest, respond: {status: 404}}
`
	lenient := newGateway(t, withAcme+routes)
	for endpoint, want := range map[string]string{"/a": "allowed acme", "/ops/up": "allowed acme", "/ops/restart": "403", "/wiki": "403"} {
		if got := checked(lenient, policy.CheckQuestion{APIKey: acmesKey, Metadata: fields{"endpoint": endpoint}}); got != want {
			t.Errorf("%s: got %q, want %q", endpoint, got, want)
		}
	}
}

func TestChecksThatOmitWhatChoosesTheRoute(t *testing.T) {
	const routes = `routes:
  - {name: write, match: {path: "/catalog/*", methods: [POST]}, respond: {}, auth: {require: [key]}}
  - {name: read, match: {path: "/docs/*", methods: [GET]}, respond: {}}
  - {name: edit, match: {path: "/docs/*"}, respond: {}, auth: {require: [key], scopes: [edit]}}
  - {name: staff, match: {path: "/staff/*", hosts: ["*.corp.test"]}, respond: {}, auth: {require: [key]}}
  - {name: both, match: {path: /both, hosts: [a.test], methods: [PUT]}, respond: {status: 403}}
  - {name: site, respond: {}}
`
	lenient := newGateway(t, withAcme+routes)
	strict := newGateway(t, withAcme+routes+"auth: {strict_checks: true}\n")
	for _, c := range []struct {
		key      string
		metadata fields
		want     string
	}{
		{"", fields{"endpoint": "/catalog/1"}, "403"},
		{"", fields{"endpoint": "/Catalog/1", "method": ""}, "403"},
		{"", fields{"endpoint": "/catalog/1", "method": "post"}, "401"},
		{"", fields{"endpoint": "/catalog/1", "method": "get"}, "allowed "},
		{acmesKey, fields{"endpoint": "/catalog/1"}, "allowed acme"},
		{acmesKey, fields{"endpoint": "/docs/1"}, "403"},
		{"", fields{"endpoint": "/staff/1"}, "403"},
		{"", fields{"endpoint": "/staff/1", "host": "not a host"}, "403"},
		{"", fields{"endpoint": "/staff/1", "host": "A.corp.test:443"}, "401"},
		{"", fields{"endpoint": "/staff/1", "host": "www.test"}, "allowed "},
		{"", fields{"endpoint": "/both"}, "403"},
		{"", fields{"endpoint": "/both", "method": "GET"}, "allowed "},
		{"", fields{"endpoint": "/other"}, "allowed "},
		{acmesKey, fields{"endpoint": ""}, "400"},
		{acmesKey, fields{"path": "docs"}, "400"},
		{acmesKey, fields{"path": "/docs/1", "method": "PUT"}, "403"},
		{acmesKey, fields{"path": "/other"}, "allowed acme"},
		{acmesKey, nil, "allowed acme"},
	} {
		q := policy.CheckQuestion{APIKey: c.key, EmptyCredential: c.key == "", Metadata: c.metadata}
		if got := checked(lenient, q); got != c.want {
			t.Errorf("%q with %v: got %q, want %q", c.key, c.metadata, got, c.want)
		}
		if got := checked(strict, q); strings.HasPrefix(got, "allowed") {
			t.Errorf("%q with %v, strictly: got %q, want a refusal", c.key, c.metadata, got)
		}
		if got := checked(lenient, policy.CheckQuestion{Metadata: c.metadata}); got != "allowed " {
			t.Errorf("%v without a credential field: got %q", c.metadata, got)
		}
	}
}

func TestCheckWithAnInvalidAddress(t *testing.T) {
	const routes = "routes: [{name: a, match: {path: /a}, respond: {}, deny: [192.0.2.0/24]}, {name: b, respond: {}}]\n"
	lenient := newGateway(t, withAcme+routes)
	strict := newGateway(t, withAcme+routes+"auth: {strict_checks: true}\n")
	for _, c := range []struct {
		metadata     fields
		want, strict string
	}{
		{fields{"endpoint": "/a", "ip": "198.51.100.1", "method": "GET", "host": "a.test"}, "allowed acme", "allowed acme"},
		{fields{"endpoint": "/a", "ip": "192.0.2.1, 10.0.0.1"}, "403", "400"},
		{fields{"endpoint": "/a", "ip": ""}, "403", "400"},
		{fields{"endpoint": "/a"}, "allowed acme", "400"},
		{fields{"endpoint": "/b", "ip": "unknown"}, "allowed acme", "400"},
		{fields{"endpoint": "/b"}, "allowed acme", "400"},
	} {
		q := policy.CheckQuestion{APIKey: acmesKey, Metadata: c.metadata}
		if got, strictly := checked(lenient, q), checked(strict, q); got != c.want || strictly != c.strict {
			t.Errorf("%v: got %q, and strictly %q; want %q and %q", c.metadata, got, strictly, c.want, c.strict)
		}
	}
}

func TestKnownKeyInHeadersOverrulesACheckedCustomer(t *testing.T) {
	g := newGateway(t, withAcme+"routes: [{name: api, respond: {}, auth: {require: [key]}}]")
	const revoked = "a-key-that-has-been-revoked"
	g.Customers.PutCustomer(&customer.Customer{Name: "other"})
	g.Customers.PutKey(customer.KeySpec{Customer: "other", Hash: customer.HashOf(revoked), Revoked: true})
	for key, want := range map[string]string{revoked: "401", acmesKey: "allowed acme", "the-application's-own": "allowed other"} {
		q := policy.CheckQuestion{Customer: "other", Metadata: fields{"endpoint": "/"}, Headers: fields{"X-Api-Key": key}}
		if got := checked(g, q); got != want {
			t.Errorf("%s: got %q, want %q", key, got, want)
		}
	}
}

func TestPathInMetadataHidesNoBlockedEndpoint(t *testing.T) {
	g := newGateway(t, withAcme+"routes: [{name: api, respond: {}, auth: {require: [key]}}]")
	block, err := blocklist.New(g.Snapshot().Rules, "path", "/v1/secret")
	if err != nil {
		t.Fatal(err)
	}
	g.Blocks.Set([]*blocklist.Block{block})
	for endpoint, want := range map[string]string{"/v1/secret": "403", "/v1/open": "allowed acme"} {
		if got := checked(g, policy.CheckQuestion{APIKey: acmesKey, Metadata: fields{"endpoint": endpoint, "path": "/:name"}}); got != want {
			t.Errorf("%s: got %q, want %q", endpoint, got, want)
		}
	}
}

func TestBlockOfAMissingRouteOrPlanIsReported(t *testing.T) {
	g := newGateway(t, "routes: [{name: writes, respond: {}, auth: {require: [key]}}]\nplans: [{name: basic}]")
	g.Blocks.Set([]*blocklist.Block{
		{Dimension: "route", Value: "writes"}, {Dimension: "route", Value: "write"},
		{Dimension: "plan", Value: "basic"}, {Dimension: "plan", Value: "free"},
	})
	got := g.Blocks.Problems(g.Snapshot().Rules, time.Now())
	if len(got) != 2 || got["the configuration has no route write"] != 1 || got["the configuration has no plan free"] != 1 {
		t.Errorf("the problems are %v", got)
	}
}

func TestStrictCheckTakesNoCustomerInPlaceOfABadKey(t *testing.T) {
	const routes = "routes: [{name: api, respond: {}, auth: {require: [key]}}]\n"
	lenient := newGateway(t, withAcme+routes)
	strict := newGateway(t, withAcme+routes+"auth: {strict_checks: true}\n")
	for _, q := range []policy.CheckQuestion{
		{EmptyCredential: true},
		{Headers: fields{"X-Api-Key": ""}},
		{Headers: fields{"X-Api-Key": "made-up"}},
		{Headers: fields{"Authorization": "Bearer made-up"}},
	} {
		q.Customer = "acme"
		q.Metadata = fields{"endpoint": "/"}
		if got, strictly := checked(lenient, q), checked(strict, q); got != "allowed acme" || strictly != "401" {
			t.Errorf("%+v: got %q, and strictly %q", q, got, strictly)
		}
	}
}

func TestStrictCheckCannotOmitWhatABlockNeeds(t *testing.T) {
	g := newGateway(t, withAcme+`auth: {strict_checks: true}
routes: [{name: api, respond: {}}]
policies: [{name: sms, dimensions: [customer], limit: 100}]
`)
	whole := fields{"endpoint": "/a", "method": "GET", "host": "a.test", "ip": "192.0.2.1"}
	if got := checked(g, policy.CheckQuestion{APIKey: acmesKey, Metadata: whole}); got != "allowed acme" {
		t.Errorf("a whole request: got %q", got)
	}
	for field := range whole {
		partial := maps.Clone(whole)
		delete(partial, field)
		refusal := g.Snapshot().Check(policy.CheckQuestion{APIKey: acmesKey, Metadata: partial}).Refusal
		if !strings.HasSuffix(refusal.Detail, ": `"+field+"`") || refusal.HTTPStatus() != 400 {
			t.Errorf("without %s: got %+v", field, refusal)
		}
	}
	if got := checked(g, policy.CheckQuestion{APIKey: acmesKey, Policies: []string{"sms"}}); got != "allowed acme" {
		t.Errorf("a named policy without a request: got %q", got)
	}
}

func TestCheckWithoutAnAddressIsNoted(t *testing.T) {
	g := newGateway(t, "routes: [{name: api, respond: {}}]")
	checked(g, policy.CheckQuestion{Metadata: fields{"endpoint": "/", "ip": "192.0.2.1"}})
	if g.Blocks.MissesAddresses(mono.Now()) {
		t.Error("a check with an address was noted")
	}
	checked(g, policy.CheckQuestion{Metadata: fields{"endpoint": "/"}})
	if !g.Blocks.MissesAddresses(mono.Now()) {
		t.Error("a check without an address was not noted")
	}
	if g.Blocks.MissesAddresses(mono.Now().Add(2 * time.Hour)) {
		t.Error("the check is never forgotten")
	}
}
