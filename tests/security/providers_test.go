package security

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"weir/tests/fixtures"
	"weir/tests/harness"
)

// TestProviderRecipes runs the manual's issuers against a mock that serves each provider's discovery below its host name.
func TestProviderRecipes(t *testing.T) {
	t.Parallel()
	const tenant = "aaaabbbb-0000-cccc-1111-dddd2222eeee"
	key := signerRS(t, "k")
	keys := fixtures.KeySet(t, key)
	base := "http://" + harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		path, isDiscovery := strings.CutSuffix(r.URL.Path, "/.well-known/openid-configuration")
		if !isDiscovery {
			fmt.Fprint(w, keys)
			return
		}
		path = strings.NewReplacer("/common/", "/{tenantid}/", "auth0.com", "auth0.com/").Replace(path)
		fmt.Fprintf(w, `{"issuer": "http://%s%s", "jwks_uri": "http://%[1]s/keys"}`, r.Host, path)
	}).Addr + "/"
	section := regexp.MustCompile(`(?s)## Identity providers.*?\n## `).FindString(harness.ReadPage(t, "../docs/authentication.md"))
	recipes := strings.ReplaceAll(harness.CodeBlocks(section, "yaml"), "issuer: https://", "shares_customers: true\n      issuer: "+base)
	w := harness.Start(t, authBase+strings.Replace(recipes, "pool: api", "pool: up", 1)+`
  - {name: api, pool: up, auth: {require: [jwt]}}
`, map[string]string{"up": harness.Serve(t, showRequest).Addr})

	type claims = map[string]any
	path := "/"
	f := func(issuer string, c claims, want string) {
		t.Helper()
		c["iss"] = base + issuer
		c["sub"] = "ann"
		token := key.Token(t, c)
		w.Send(t, "GET", path, "Authorization: Bearer "+token).Has(want)
		check := fmt.Sprintf(`{"metadata": {"endpoint": %q}, "headers": {"Authorization": "Bearer %s"}}`, path, token)
		if status, body := w.Admin("POST", "/api/v1/check", check); (status == http.StatusOK) == strings.HasPrefix(want, "status 4") {
			t.Errorf("%s: a check gets %d %s, and a request %s", issuer, status, body, want)
		}
	}
	var groups []string
	for i := range 200 {
		groups = append(groups, fmt.Sprintf("%036d", i))
	}
	const realm, pool = "login.example.com/realms/shop", "cognito-idp.eu-west-1.amazonaws.com/POOL_ID"
	entra := func(id string) string { return "login.microsoftonline.com/" + id + "/v2.0" }
	stranger := strings.ReplaceAll(tenant, "a", "f")
	f(realm, claims{"aud": []string{"api", "account"}, "organization": []string{"acme"}}, "Weir-Customer: acme")
	f(realm, claims{"aud": "api", "organization": []string{"acme", "globex"}}, "status 403")
	object := claims{"aud": "api", "organization": claims{"acme": claims{"id": "1"}}}
	f(realm, object, "status 403")
	w.Send(t, "GET", path, "Authorization: Bearer "+key.Token(t, object)).Has("a one-item list, not an object")
	f("shop.eu.auth0.com/", claims{"aud": []string{"https://api.example.com"}, "org_id": "org_9yb"}, "Weir-Customer: org_9yb")
	f(entra(tenant), claims{"aud": "API_CLIENT_ID", "tid": tenant, "groups": groups}, "Weir-Customer: "+tenant)
	f(entra(stranger), claims{"aud": "API_CLIENT_ID", "tid": stranger}, "status 401")
	f(pool, claims{"client_id": "APP_CLIENT_ID", "token_use": "access"}, "Weir-Customer: ann")
	f(pool, claims{"client_id": "another", "token_use": "access"}, "status 401")
	f("shop.okta.com/oauth2/default", claims{"aud": "api://default", "uid": "00u1", "scp": []string{"read"}}, "Weir-Customer: 00u1")
	f("shop.okta.com/oauth2/default", claims{"aud": "api://default", "uid": "00u1", "cid": "0oa1"}, "Weir-Customer: 00u1")
	f("shop.okta.com/oauth2/default", claims{"aud": "api://default", "cid": "0oa1"}, "Weir-Customer: 0oa1")

	path = "/app/orders" // Cognito's route
	f(pool, claims{"client_id": "APP_CLIENT_ID", "token_use": "access"}, "Weir-Customer: ann")
	f(pool, claims{"client_id": "APP_CLIENT_ID", "aud": "https://api.example.com", "token_use": "access"}, "Weir-Customer: ann")
	f(pool, claims{"client_id": "APP_CLIENT_ID", "aud": "https://other.example.com", "token_use": "access"}, "status 401")
	f(pool, claims{"aud": "APP_CLIENT_ID", "token_use": "id"}, "status 403")
}

func TestListClaimSkipsNoLimit(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, authBase+`
jwt: {secret: "`+fixtures.TokenSecret+`"}
dimensions:
  - {name: org, from: "jwt:org"}
  - {name: derived, from: 'expr: org + "!"'}
  - {name: copy, from: 'expr: org'}
  - {name: team, from: "header:X-Team"}
  - {name: org_or_other, from: "jwt:org", default: other}
policies:
  - {name: direct, routes: [direct], dimensions: [org], limit: 1, window: 1h}
  - {name: derived, routes: [derived], dimensions: [derived], limit: 1, window: 1h}
  - {name: default, routes: [default], dimensions: [org_or_other], limit: 1, window: 1h}
  - {name: shadow, routes: [shadow], dimensions: [org], limit: 1, window: 1h, mode: shadow}
  - {name: copy, routes: [copy], dimensions: [copy], limit: 1, window: 1h}
  - {name: override, routes: [other], dimensions: [ip], limit: 1, window: 1h, overrides: [{when: 'org == "acme"', limit: 9}]}
  - {name: posts, routes: [other], dimensions: [org], when: 'request.method == "POST"', limit: 1, window: 1h}
  - {name: teams, routes: [other], dimensions: [org, team], when: team != "", limit: 1, window: 1h}
  - {name: any-team, routes: [teams], dimensions: [org, team], limit: 1, window: 1h}
  - {name: globex, routes: [when], dimensions: [ip], when: 'org == "globex"', limit: 1, window: 1h}
  - {name: parent, dimensions: [org], routes: [direct], limit: 9, window: 1h}
  - {name: child, parent: parent, routes: [child], dimensions: [org, ip], limit: 1, window: 1h}
routes:
  - {name: direct, match: {path: /direct}, pool: up, auth: {require: [jwt]}}
  - {name: derived, match: {path: /derived}, pool: up}
  - {name: default, match: {path: /default}, pool: up}
  - {name: shadow, match: {path: /shadow}, pool: up}
  - {name: copy, match: {path: /copy}, pool: up}
  - {name: other, match: {path: /other}, pool: up}
  - {name: when, match: {path: /when}, pool: up}
  - {name: teams, match: {path: /teams}, pool: up}
  - {name: child, match: {path: /child}, pool: up}
`, map[string]string{"up": harness.Serve(t, showRequest).Addr})
	f := func(path string, org any, want string) {
		t.Helper()
		token := fixtures.SignerHS(fixtures.TokenSecret).Token(t, map[string]any{"sub": "ann", "org": org})
		w.Send(t, "GET", path, "Authorization: Bearer "+token).Has(want)
	}
	two := []string{"acme", "globex"}
	f("/direct", "acme", "status 200")
	f("/direct", []string{"acme"}, "status 429")
	f("/direct", two, "a limit uses the claim org")
	f("/direct", map[string]any{"acme": map[string]any{}}, "status 403")
	f("/copy", two, "status 403")
	f("/child", two, "status 403")
	f("/teams", two, "status 403")
	f("/when", two, "status 403")
	f("/when", []string{"acme", "initech"}, "status 200")

	// These limits apply to the token, or would not apply to any of its values.
	f("/other", two, "status 200")
	f("/other", two, "status 429")
	f("/derived", two, "status 200")
	f("/derived", two, "status 429")
	f("/default", two, "status 200")
	f("/default", two, "status 429")
	f("/shadow", two, "status 200")
}
