package config

import "testing"

func TestRefusalOfAnIssuerWithoutAudience(t *testing.T) {
	const (
		want   = "tokens that were issued for other APIs are accepted"
		secret = "secret: 0123456789abcdef0123456789abcdef"
	)
	issuer := func(keys string) string {
		return openRoute + "auth: {issuers: [{name: a, issuer: 'https://a.test', " + keys + "}]}"
	}
	refusesUntil(t, issuer("@"), want, "any_audience: true")
	refusesUntil(t, issuer("audience: '', @"), want, "any_audience: true")
	refusesUntil(t, issuer(secret+", jwks_url: 'https://a.test/keys'"), want)
	refusesUntil(t, openRoute+"jwt: {jwks_url: 'https://a.test/keys', @}", want, "any_audience: true")
	refusesUntil(t, issuer("audience: api, any_audience: true"), "contradicts")
	warnsNot(t, issuer(secret))
	warnsNot(t, openRoute+"jwt: {"+secret+"}")
}

func TestRefusalOfCredentialsWithoutScopes(t *testing.T) {
	const certificates = "tls: {client_auth: {mode: request, ca: testdata/pki/a.pem}}\n"
	remedies := []string{"without_scopes: deny", "without_scopes: allow"}
	refusesUntil(t, routeWith("require: [key, forward], scopes: [a], "+service+", @"), "clients using forward bypass", remedies...)
	refusesUntil(t, certificates+routeWith("require: [key, mtls], scopes: [a], @"), "clients using mtls bypass", remedies...)
	warnsNot(t, routeWith("require: [key], scopes: [a], optional: true"))
	warnsNot(t, routeWith("require: [key, forward], "+service))
}

func TestRefusalOfIssuers(t *testing.T) {
	anyToken := routeWith("require: [jwt]")
	refusesUntil(t, anyToken+loginIssuer+partner+"@}", "partner can impersonate a customer of the issuer login", `prefix: "partner/"`, "shares_customers: true")
	refusesUntil(t, anyToken+topLevel+"auth:\n issuers:\n"+partner+"@}", "of the issuer jwt", `prefix: "partner/"`)
	refusesUntil(t, anyToken+loginIssuer+partner+"prefix: p}\n  - {name: c, issuer: 'https://c.test', audience: api, prefix: p2}", "c can impersonate")
	warnsNot(t, anyToken+loginIssuer+"  - {name: mobile, issuer: 'https://login.test', audience: app}")
	warnsNot(t, routeWith("require: [jwt], jwt: {issuers: [login]}")+topLevel+loginIssuer+partner+"}")

	two := loginIssuer + partner + "prefix: p/}"
	const claims = "(login, partner) can grant the claims"
	refusesUntil(t, routeWith("require: [jwt], jwt: {claims: [{name: role, values: [ops]}], @}")+two, claims, "issuers: [login]")
	warnsUntil(t, routeWith("require: [jwt], jwt: {claims: [{name: role}], @}")+two, claims, "issuers: [login]")
	refusesUntil(t, routeWith("require: [jwt], scopes: [a], @")+two, "can grant the scopes", "jwt: {issuers: [login]}")
	warnsNot(t, routeWith("require: [jwt], scopes: [a], jwt: {issuers: [jwt, partner]}")+topLevel+two)
	warnsNot(t, routeWith("require: [jwt], scopes: [a]")+loginIssuer)
}

func TestRefusalOfCallersWithoutPlan(t *testing.T) {
	file := func(auth string) string {
		return "plans: [{name: gold}, {name: free, routes: [other]}]\nroutes:\n" +
			"- {name: other, match: {path: /other}, respond: {}, auth: {require: [forward], " + service + "}}\n" +
			"- {name: api, respond: {}, auth: {" + auth + "}}\n"
	}
	const ann = "customers: [{name: ann}]"
	refusesUntil(t, file("require: [forward], "+service+", @"), "the route api, which the plan free excludes",
		"default_plan: free", "unknown_customer: deny")
	refusesUntil(t, file("require: [forward], default_plan: free, forward: {url: 'http://127.0.0.1:1', on_outage: open}, @"),
		"anonymous clients have no plan", "anonymous_plan: free")
	warnsUntil(t, file("require: [key], optional: true, @"), "anonymous clients have no plan", "anonymous_plan: free")
	warnsNot(t, file("require: [key]")+"customers: [{name: ann, suspended: true}]")
	refusesUntil(t, file("require: [key]")+ann, "customers without a plan may use routes that plans exclude (api)")
	warnsNot(t, file("require: [key], unknown_customer: deny, default_plan: free")+ann)
	warnsNot(t, file("require: [key]"))
}

func TestRefusalOfKeysThatSkipClaims(t *testing.T) {
	const role = ", jwt: {claims: [{name: role, values: [ops]}]}"
	const declared = "without_claims: allow"
	refusesUntil(t, loginIssuer+routeWith("require: [jwt, key]"+role+", @"), "clients using key bypass the claims of the route api", declared)
	refusesUntil(t, loginIssuer+routeWith("require: [jwt, forward], "+service+role+", @"), "clients using forward bypass", declared)
	warnsUntil(t, loginIssuer+routeWith("require: [jwt, key], optional: true"+role+", @"), "clients using key bypass", declared)
	warnsNot(t, loginIssuer+routeWith("require: [jwt, key], scopes: [admin]"+role))
	warnsNot(t, loginIssuer+routeWith("require: [jwt]"+role))
	warnsNot(t, loginIssuer+routeWith("require: [jwt, key], jwt: {claims: [{name: exp}]}"))
}
