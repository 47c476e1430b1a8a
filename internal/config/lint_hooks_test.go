package config

import (
	"strings"
	"testing"
	"time"
)

// Many tests of errors also check a file's warnings. They can't import package lint, which imports this package,
// so lint_link_test.go sets these hooks.

// Lint holds the functions of package lint.
var Lint struct {
	Warnings       func(*Config, time.Time) Faults
	AccessWarnings func(*Config) Faults
}

func (c *Config) Warnings(now time.Time) Faults { return Lint.Warnings(c, now) }

func (c *Config) AccessWarnings() Faults { return Lint.AccessWarnings(c) }

// warnsUntil checks that a file has one warning, which is about access, and that each remedy at the @ ends it.
func warnsUntil(t *testing.T, text, want string, remedies ...string) {
	t.Helper()
	c := mustParse(t, strings.Replace(text, "@", "", 1))
	got := c.Warnings(time.Now())
	if len(got) != 1 || !strings.Contains(got.Error(), want) || c.AccessWarnings().Error() != got.Error() {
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
	if got := mustParse(t, text).Warnings(time.Now()); len(got) > 0 {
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

const demoPool = "pools: [{name: api, demo: {}}]\n"

// warned returns the warnings about a text, one a line, without the file's name.
func warned(t *testing.T, text string, now time.Time) string {
	t.Helper()
	c, err := Parse("gw.yaml", []byte(text), noEnv)
	if err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(strings.TrimSpace(c.Warnings(now).Error()), "gw.yaml:", "")
}
