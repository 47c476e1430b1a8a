package lint

import (
	"strings"
	"testing"
)

func TestWarningOfAnotherRoutersSyntax(t *testing.T) {
	file := func(match string) string {
		return "routes: [{name: staff, match: {" + match + "}, respond: {}, allow: [10.0.0.1]}, {name: rest, respond: {}}]\n"
	}
	closed := strings.NewReplacer("rest, respond: {}", "rest, respond: {status: 404}").Replace
	for _, method := range []string{"*", "ANY", "all", "GET|POST"} {
		text := file("path: /a, methods: ['" + method + "']")
		refusesUntil(t, text, "literally named "+method+", so other methods go to the route rest")
		warnsUntil(t, closed(text), "literally named "+method)
	}
	for _, path := range []string{"/[id]", "/users/[id]/keys", "/x(.:format)", "/x$", "~^admin"} {
		refusesUntil(t, file("path: '"+path+"'"), "the requests for the route staff go to the route rest")
		warnsUntil(t, closed(file("path: '"+path+"'")), "probably protects nothing")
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
