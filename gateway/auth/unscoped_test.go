package auth

import "testing"

func TestWithoutScopes(t *testing.T) {
	const password = "Authorization: Basic YW5uOnJpZ2h0" // ann:right
	for settings, want := range map[string]string{
		"scopes: [write]":                        "pass ann/",
		"scopes: [write], without_scopes: allow": "pass ann/",
		"scopes: [write], without_scopes: deny":  "403 the route requires the scope write",
		"without_scopes: deny":                   "pass ann/",
	} {
		f := fixtureWith(t, "require: [key, basic], optional: true, "+settings)
		f.expect(f.get(password), want)
		f.expect(f.get(), "pass /")
	}
}
