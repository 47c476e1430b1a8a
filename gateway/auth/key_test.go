package auth

import (
	"slices"
	"testing"
	"time"

	"weir/internal/customer"
)

// storeKeys adds keys that are named after their state, and their customers.
func (f *fixture) storeKeys() {
	f.customers.PutCustomer(&customer.Customer{Name: "planless"})
	f.customers.PutCustomer(&customer.Customer{Name: "paused", Suspended: true})
	for secret, spec := range map[string]customer.KeySpec{
		"expired":   {Customer: "acme", Expires: time.Now().Add(-time.Hour)},
		"expiring":  {Customer: "acme", Expires: time.Now().Add(time.Hour)},
		"revoked":   {Customer: "acme", Revoked: true},
		"reader":    {Customer: "acme", Scopes: []string{"read"}},
		"writer":    {Customer: "acme", Scopes: []string{"read", "write"}},
		"planless":  {Customer: "planless"},
		"suspended": {Customer: "paused"},
	} {
		spec.Hash = customer.HashOf(secret)
		f.customers.PutKey(spec)
	}
}

func TestKeys(t *testing.T) {
	const optional = ", optional: true, anonymous_plan: free"
	for _, c := range []struct{ name, settings, field, want string }{
		{"valid", "", "X-Api-Key: used", "pass acme/pro"},
		{"as a bearer value", "", "Authorization: bearer used", "pass acme/pro"},
		{"missing", "", "", "401 the request requires an API key (the header X-Api-Key, or Authorization: Bearer)"},
		{"empty", "", "X-Api-Key: ", "401 the request requires"},
		{"wrong", "", "X-Api-Key: Used", "401 the API key is not recognized"},
		{"wrong bearer value", "", "Authorization: Bearer other", "401 the API key is not recognized"},
		{"not yet expired", "", "X-Api-Key: expiring", "pass acme/pro"},
		{"expired", "", "X-Api-Key: expired", "401 the API key has expired"},
		{"revoked", "", "X-Api-Key: revoked", "401 the API key has been revoked"},
		{"suspended", "", "X-Api-Key: suspended", "403 the customer is suspended"},
		{"default plan", ", default_plan: free", "X-Api-Key: planless", "pass planless/free"},
		{"own plan before the default", ", default_plan: free", "X-Api-Key: used", "pass acme/pro"},
		{"all scopes", ", scopes: [read, write]", "X-Api-Key: writer", "pass acme/pro"},
		{"one scope of two", ", scopes: [read, write]", "X-Api-Key: reader", "403 the route requires the scope write"},
		{"optional and missing", optional, "", "pass /free"},
		{"optional and wrong", optional, "Authorization: Bearer other", "401"},
		{"optional and revoked", optional, "X-Api-Key: revoked", "401"},
		{"own header", ", key: {header: X-Token}", "X-Token: used", "pass acme/pro"},
		{"own header replaces the default", ", key: {header: X-Token}", "X-Api-Key: used", "401 the request requires"},
		{"cookie", ", key: {cookie: k}", "Cookie: a=b; k=used", "pass acme/pro"},
		{"any scheme", ", key: {header: Authorization}", "Authorization: Token used", "pass acme/pro"},
		{"no scheme", ", key: {header: Authorization}", "Authorization: used", "pass acme/pro"},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := fixtureWith(t, "require: [key]"+c.settings)
			f.storeKeys()
			f.expect(f.get(c.field), c.want)
		})
	}
}

func TestKeysAreWithheldFromTheEndpoint(t *testing.T) {
	for settings, kept := range map[string]bool{"": false, ", keep_credentials: true": true} {
		f := fixtureWith(t, "require: [key], key: {header: X-Token, query: k}"+settings)
		r := f.request("192.0.2.1", "GET /?a=1&k=used", "Authorization: Bearer used")
		f.expect(r, "pass acme/pro")
		withheld := f.set.Withheld(f.conf, &f.conf.Routes[1])
		if (r.RawQuery != "a=1") != kept || r.Caller.UsedAuthorization == kept || slices.Contains(withheld, "x-token") == kept {
			t.Errorf("%q: query %q, caller %+v, withheld %q", settings, r.RawQuery, r.Caller, withheld)
		}
	}
}

func TestChallenges(t *testing.T) {
	const bearer = `Bearer realm="weir"`
	for _, c := range []struct{ auth, field, want string }{
		{"require: [key]", "", bearer},
		{"require: [key]", "X-Api-Key: other", bearer + `, error="invalid_token"`},
		{"require: [key], scopes: [read]", "X-Api-Key: used", bearer + `, error="insufficient_scope", scope="read"`},
		{"require: [key], key: {query: k}", "", `ApiKey realm="weir"`},
		{"require: [basic]", "", `Basic realm="weir", charset="UTF-8"`},
	} {
		f := fixtureWith(t, c.auth)
		r := f.get(c.field)
		f.route.ProveAt(r, Entrance{})
		if got := r.Credentials.Challenge; !slices.Equal(got, []string{c.want}) {
			t.Errorf("%s with %q: %q, want %q", c.auth, c.field, got, c.want)
		}
	}
}

func TestFailureLimit(t *testing.T) {
	f := fixtureWith(t, "require: [key]", "auth: {failures: 2, failure_window: 24h}")
	f.storeKeys()
	for range 3 { // none of these counts as a failure
		f.route.ProveAt(f.get("X-Api-Key: other"), Entrance{Explains: true})
		f.expect(f.get("X-Api-Key: expired"), "401")
		f.expect(f.get(), "401")
	}
	for _, want := range []string{"401", "401", "429"} {
		f.expect(f.get("X-Api-Key: other"), want)
	}
	f.expect(f.get("X-Api-Key: used"), "pass acme/pro")
	f.expect(f.get("X-Api-Key: revoked"), "401 the API key has been revoked")
	f.expect(f.request("192.0.2.2", "GET /", "X-Api-Key: other"), "401")
}

func TestOnlyARealRequestUsesAKey(t *testing.T) {
	f := fixtureWith(t, "require: [key]")
	used := func() bool { return !f.customers.LastUse(customer.HashOf("used").ID()).IsZero() }
	if v := f.route.ProveAt(f.get("X-Api-Key: used"), Entrance{Explains: true}); v.Refuses() || used() {
		t.Errorf("after Explain: %+v, and used is %v", v, used())
	}
	if v := f.route.ProveAt(f.get("X-Api-Key: used"), Entrance{}); v.Refuses() || !used() {
		t.Errorf("after Prove: %+v, and used is %v", v, used())
	}
}

func TestAssume(t *testing.T) {
	f := fixtureWith(t, "require: [key], scopes: [read]")
	f.storeKeys()
	for _, c := range []struct{ name, key, want string }{
		{"acme", "", "pass acme/pro"},
		{"paused", "", "403 the customer is suspended"},
		{"nobody", "", "403 there is no such customer"},
		{"", "reader", "pass acme/pro"},
		{"", "used", "403 the route requires the scope read"},
		{"", "revoked", "401 the API key has been revoked"},
		{"acme", "other", "401 the API key is not recognized"},
	} {
		r := f.get()
		if got := outcome(r, f.route.ProveAt(r, Entrance{APIKey: c.key, Customer: c.name, Looks: true})); got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

func TestOnlyARealPreflightNeedsNoKey(t *testing.T) {
	const origin, method = "Origin: https://app.test", "Access-Control-Request-Method: PUT"
	f := fixtureWith(t, "require: [key]")
	options := func(want string, fields ...string) {
		t.Helper()
		f.expect(f.request("192.0.2.1", "OPTIONS /", fields...), want)
	}
	options("pass /", origin, method)
	options("401", origin)
	options("401", method)
	options("401", origin, method, "X-HTTP-Method-Override: GET")
	options("401", origin, method, "Authorization: Bearer other")
	f.expect(f.get(origin, method), "401")

	withBody := f.request("192.0.2.1", "OPTIONS /", origin, method)
	withBody.Bodiless = false
	f.expect(withBody, "401")
}
