package explain

import (
	"strings"
	"testing"

	"weir/internal/config"
)

func TestGuardsOfARoute(t *testing.T) {
	f := func(c config.Route, want string) {
		t.Helper()
		if got := strings.Join(guardsOf(&c), "; "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	f(config.Route{}, "")
	f(config.Route{Auth: &config.RouteAuth{Require: []string{"key"}}}, "")
	f(config.Route{Allow: &[]string{"10.0.0.0/8"}, Deny: &[]string{"10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4", "10.0.0.5"}},
		"allows only 10.0.0.0/8; denies 10.0.0.1, 10.0.0.2, 10.0.0.3 and 2 more")
	f(config.Route{Match: config.Match{Listeners: []string{"office"}}, Auth: &config.RouteAuth{Optional: true, Scopes: []string{"read"}}},
		"only on listener office; admits anonymous clients; requires scope read")
	tokens := config.TokenAuth{Issuers: []string{"okta"}, Claims: []config.Claim{{Name: "role"}}}
	f(config.Route{Auth: &config.RouteAuth{UnknownCustomer: "deny", JWT: tokens}}, "admits only known customers; accepts issuer okta; requires claim role")
}
