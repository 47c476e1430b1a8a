package lint

import (
	"strings"
	"testing"
	"time"

	"weir/internal/config"
)

// warnsUntil checks that a file has one warning, which is about access, and that each remedy at the @ ends it.
func warnsUntil(t *testing.T, text, want string, remedies ...string) {
	t.Helper()
	c := mustParse(t, strings.Replace(text, "@", "", 1))
	got := Warnings(c, time.Now())
	if len(got) != 1 || !strings.Contains(got.Error(), want) || AccessWarnings(c).Error() != got.Error() {
		t.Errorf("%s\n got %v\nwant %s", text, got, want)
	}
	for _, remedy := range remedies {
		if !strings.Contains(got.Error(), remedy) {
			t.Errorf("%v does not advise %s", got, remedy)
		}
		warnsNot(t, strings.Replace(text, "@", remedy, 1))
	}
}

func warnsNot(t *testing.T, text string) {
	t.Helper()
	if got := Warnings(mustParse(t, text), time.Now()); len(got) > 0 {
		t.Errorf("%s\n got %v", text, got)
	}
}

// routeWith returns the routes of a file that has only the route api.
func routeWith(auth string) string {
	return "routes: [{name: api, respond: {}, auth: {" + auth + "}}]\n"
}

const (
	openRoute   = "routes: [{name: api, respond: {}}]\n"
	service     = "forward: {url: 'http://127.0.0.1:1'}"
	loginIssuer = "auth:\n issuers:\n  - {name: login, issuer: 'https://login.test', audience: api}\n"
	partner     = "  - {name: partner, issuer: 'https://partner.test', audience: api, "
	topLevel    = "jwt: {jwks_url: 'https://old.test', issuer: old, audience: api}\n"
)

func TestAcceptsIssuer(t *testing.T) {
	f := func(issuers, name string, want bool) {
		t.Helper()
		c := mustParse(t, routeWith("require: [jwt], jwt: {issuers: [jwt]}")+topLevel+issuers)
		if got := c.AcceptsIssuer(c.Routes[0].Auth, name); got != want {
			t.Errorf("%q beside %s: got %v", name, issuers, got)
		}
	}
	f(loginIssuer, "", true)
	f(loginIssuer, "login", false)
	named := strings.Replace(loginIssuer, "name: login", "name: jwt", 1)
	f(named, "jwt", true)
	f(named, "", false)
}

func TestWarningsOfChosenDimensions(t *testing.T) {
	const (
		proxies = "trusted_proxies: [10.0.0.0/8]\n"
		billed  = proxies + "usage: {by: [tenant]}\nprices: [{name: p, currency: EUR, price: 1}]\n"
		mixed   = "routes: [{name: keyed, match: {path: /a}, respond: {}, auth: {require: [key], default_plan: free}}, {name: api, respond: {}}]\nplans: [{name: free}]\n"
	)
	for _, from := range []string{"header:x-name", "query:name", "cookie:name", `expr: request.headers["x-name"]`} {
		dimension := func(name string) string { return "dimensions: [{name: " + name + ", from: '" + from + "', @}]\n" }
		for _, name := range config.CallerDimensions {
			open := "keyed, api"
			if name == "customer" {
				open = "api"
			}
			priced := proxies + "prices: [{name: p, currency: EUR, price: 1}]\nusage: {by: [host]}\n" + mixed + dimension(name)
			warnsUntil(t, priced, "choose its own "+name+" on routes where no API key determines the value ("+open+")", "trusted: true")
			warnsNot(t, openRoute+"usage: {by: [host]}\n"+strings.Replace(dimension(name), "@", "", 1))
			own := "plans: [{name: free}]\nusage: {enabled: false}\n" + strings.Replace(dimension(name), "@", "", 1)
			if name == "customer" {
				warnsNot(t, routeWith("require: [key], default_plan: free")+own)
			}
			warnsUntil(t, routeWith("require: [forward], "+service)+own, "choose its own "+name)
		}
		if !strings.HasPrefix(from, "cookie") { // that also looks like a credential
			warnsUntil(t, billed+routeWith("require: [key]")+dimension("tenant"), "a client can choose which account is billed", "trusted: true")
		}
	}
	warnsNot(t, billed+openRoute+"dimensions: [{name: tenant, from: 'header:x-tenant'}]")
	warnsUntil(t, billed+routeWith("require: [key]")+"dimensions: [{name: a, from: 'header:a', @}, {name: tenant, from: 'expr: a'}]", "which account is billed", "trusted: true")
	warnsNot(t, billed+routeWith("require: [key]")+"dimensions: [{name: tenant, from: host}]")
	warnsNot(t, billed+routeWith("require: [key]")+"dimensions: [{name: tenant, from: 'header:x-api-key', secret: true}]")
	warnsNot(t, openRoute+"usage: {by: [tenant]}\ndimensions: [{name: tenant, from: 'header:x-tenant'}]")

	const want = "add `trusted_proxies"
	if got := faultsIn(oneListener + "dimensions: [{name: a, from: 'header:a', trusted: true}]"); !strings.Contains(got.Error(), want) {
		t.Errorf("got %v, want %s", got, want)
	}
}

func TestWarningsOfIdlePolicies(t *testing.T) {
	by := func(dimension string) string {
		return "policies: [{name: p, limit: 1, dimensions: [" + dimension + "], @}]\n"
	}
	keys, tokens := routeWith("require: [key]"), routeWith("require: [jwt]")+loginIssuer
	warnsUntil(t, keys+by("key"), "use the `key_id` or `customer` dimension", `when: key != ""`)
	warnsUntil(t, openRoute+by("key"), "use the `ip` dimension")
	warnsUntil(t, tokens+by("key_id"), "never have the dimension key_id: use the `customer` dimension")
	warnsUntil(t, keys+by("plan"), "define plans")
	warnsUntil(t, openRoute+by("customer")+"plans: [{name: free}]", "add `auth` to the policy's routes")
	warnsUntil(t, keys+by("a")+"dimensions: [{name: a, from: 'jwt:sub'}]\n"+loginIssuer, "require: [jwt]")
	warnsUntil(t, keys+by("a")+"dimensions: [{name: a, from: 'cert:cn'}]\ntls: {client_auth: {mode: request, ca: ../testdata/pki/a.pem}}", "tls: true")
	warnsNot(t, keys+"policies: [{name: p, limit: 1, dimensions: [key_id, customer]}, {name: q, limit: 1, dimensions: [key], mode: 'off'}]")
	warnsNot(t, keys+"policies: [{name: p, limit: 1, dimensions: [key]}]\ndimensions: [{name: key, from: 'header:k'}]")

	checks := "listeners: [{name: a, address: ':1'}, {name: b, address: '127.0.0.1:2', decide: check}]\n"
	if got := warned(t, checks+keys+"policies: [{name: p, limit: 1, dimensions: [key]}]", time.Now()); got != "" {
		t.Errorf("beside a listener for checks: %s", got)
	}

	stored, err := mustParse(t, keys).With([]config.Extra{{Name: "p", Text: []byte("{limit: 1, dimensions: [key]}")}})
	if err != nil {
		t.Fatal(err)
	}
	for _, got := range []config.Faults{Warnings(stored, time.Now()), AccessWarnings(stored)} {
		if len(got) != 1 || !strings.HasPrefix(got.Error(), "policy p: the policy p has no effect") {
			t.Errorf("a policy from the API: %v", got)
		}
	}
}

func TestWarningOfTrustingEveryAddress(t *testing.T) {
	warnsUntil(t, openRoute+"trusted_proxies: [10.0.0.0/8, 0.0.0.0/0]", "0.0.0.0/0 trusts every client")
	warnsNot(t, openRoute+"trusted_proxies: [10.0.0.0/8]")
}
