package config

import "testing"

func TestWarningOfAnotherRoutersSyntax(t *testing.T) {
	file := func(match string) string {
		return "routes: [{name: staff, match: {" + match + "}, respond: {}, allow: [10.0.0.1]}, {name: rest, respond: {}}]\n"
	}
	for _, method := range []string{"*", "ANY", "all", "GET|POST"} {
		warnsUntil(t, file("path: /a, methods: ['"+method+"']"), "literally named "+method)
	}
	for _, path := range []string{"/[id]", "/users/[id]/keys", "/x(.:format)", "/x$", "~^admin"} {
		warnsUntil(t, file("path: '"+path+"'"), "probably protects nothing")
	}
	for _, path := range []string{"/$batch", "/Users(1)", "~^/x$", "~^/[a-z]+$", "~^x?/a", "~^ab|/c"} {
		warnsNot(t, file("path: '"+path+"'"))
	}
	warnsNot(t, file("path: /a, methods: [PROPFIND]"))
}

func TestWarningOfTheUnspecifiedAddress(t *testing.T) {
	warnsUntil(t, "routes: [{name: a, respond: {}, allow: [0.0.0.0]}]", "no client has the address")
	warnsUntil(t, "routes: [{name: a, respond: {}, deny: ['::']}]", "no client has the address")
	warnsNot(t, "routes: [{name: a, respond: {}, deny: [0.0.0.0/0]}]")
}

func TestWarningOfAnIssuersEmptySecret(t *testing.T) {
	const file = "routes: [{name: a, respond: {}, auth: {require: [jwt]}}]\n" +
		"auth: {issuers: [{name: a, issuer: 'https://a.test', audience: api, secret: ''"
	warnsUntil(t, file+"}]}", "the signing keys are fetched from the issuer's URL")
	warnsNot(t, file+", jwks_url: 'https://a.test/keys'}]}")
}
