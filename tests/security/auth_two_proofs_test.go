package security

import (
	"net/http"
	"strings"
	"testing"

	"weir/tests/fixtures"
	"weir/tests/harness"
)

// keysAndTokens is an application that sends its own key beside each user's JWT.
var keysAndTokens = authBase + `
jwt: {secret: "` + fixtures.TokenSecret + `"}
routes: [{name: api, pool: up, cache: {enabled: true}, auth: {require: [key, jwt]}}]
`

func tokenOfUser(t *testing.T, name string) string {
	return "Authorization: Bearer " + fixtures.SignerHS(fixtures.TokenSecret).Token(t, map[string]any{"sub": name})
}

func TestUsersOfOneKeyShareNoCachedResponse(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, keysAndTokens, map[string]string{"up": harness.Serve(t, showRequest).Addr})
	for _, field := range []string{tokenOfUser(t, "ann"), tokenOfUser(t, "bob"), "Accept: */*"} {
		w.Send(t, "GET", "/?cacheable", "X-Api-Key: "+fixtures.AcmeKey, field).Has("Weir-Customer: acme").Lacks("; hit")
		w.Send(t, "GET", "/?cacheable", "X-Api-Key: "+fixtures.AcmeKey, field).Has("; hit")
	}
}

func TestAKeyDoesNotCarryAUserWhoIsShutOut(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, strings.Replace(keysAndTokens, "cache: {enabled: true}, ", "", 1), map[string]string{"up": harness.Serve(t, harness.Endless(nil)).Addr})
	open := func(user string) []harness.OpenStream {
		return w.OpenStreams(t, "X-Api-Key: "+fixtures.AcmeKey, tokenOfUser(t, user))
	}
	w.Ctl(t, "customers create bob", 0)
	ending, staying := append(open("ann"), open("bob")...), open("joe")
	w.Ctl(t, "block customer=ann", 0)
	w.Ctl(t, "customers suspend bob", 0)
	harness.ExpectEnds(t, ending, staying)
	for _, user := range []string{"ann", "bob"} {
		if resp, _ := harness.Fetch(t, "GET", w.URL("/"), "", "X-Api-Key: "+fixtures.AcmeKey, tokenOfUser(t, user)); resp.StatusCode != http.StatusForbidden {
			t.Errorf("%s gets %d", user, resp.StatusCode)
		}
	}
}

func TestClaimsBesideAKeyCountAtLimits(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
auth: {issuers: [{name: login, issuer: login, audience: api, secret: "`+fixtures.TokenSecret+`"}]}
customers: [{name: acme, keys: [{sha256: "`+fixtures.SHA256Of(fixtures.AcmeKey)+`"}]}]
dimensions: [{name: user, from: "jwt:sub"}]
routes: [{name: api, respond: {body: ok}, auth: {require: [key, jwt]}}]
policies: [{name: users, dimensions: [user], limit: 1, window: 1h}]
`, nil)
	for _, c := range []struct {
		user string
		want int
	}{{"ann", 200}, {"ann", 429}, {"bob", 200}} {
		token := fixtures.SignerHS(fixtures.TokenSecret).Token(t, map[string]any{"iss": "login", "aud": "api", "sub": c.user})
		if resp, _ := harness.Fetch(t, "GET", w.URL("/"), "", "X-Api-Key: "+fixtures.AcmeKey, "Authorization: Bearer "+token); resp.StatusCode != c.want {
			t.Errorf("%+v: got %d", c, resp.StatusCode)
		}
	}
}
