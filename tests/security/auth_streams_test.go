package security

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/bcrypt"

	"weir/tests/fixtures"
	"weir/tests/harness"
)

// userLine returns a line of a password file.
func userLine(t *testing.T, user, password string) string {
	t.Helper()
	hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.MinCost)
	harness.NoError(t, err)
	return user + ":" + string(hash) + "\n"
}

// TestStreamsEndWithTheirRight opens a response and a tunnel for each way to lose a right, and for callers that keep theirs.
// The field X-Route selects the route.
func TestStreamsEndWithTheirRight(t *testing.T) {
	t.Parallel()
	users := filepath.Join(t.TempDir(), "users")
	ann := userLine(t, "ann", "hers")
	harness.NoError(t, os.WriteFile(users, []byte(ann+userLine(t, "bob", "his")+userLine(t, "cleo", "old")), 0o600))
	config := strings.Replace(authBase, "plans: [", "plans: [{name: trial}, ", 1) + `
trusted_proxies: [127.0.0.0/8]
jwt: {secret: "` + fixtures.TokenSecret + `"}
dimensions: [{name: subject, from: "jwt:sub"}]
policies: [{name: rate, dimensions: [subject], routes: [claims], limit: 100, window: 1s}]
routes:
  - {name: closing, match: {when: 'request.headers["x-route"] == "closing"'}, pool: up}
  - {name: claims, match: {when: 'request.headers["x-route"] == "claims"'}, pool: up}
  - {name: feed, match: {when: 'request.headers["x-route"] == "feed"'}, pool: up, auth: {require: [key]}}
  - {name: api, pool: up, auth: {require: [key, jwt, basic], basic: {file: "@users"}}}
`
	w := harness.Start(t, config, map[string]string{"up": harness.Serve(t, harness.Endless(nil)).Addr, "users": users})
	const trialKey = "trial-key-0123456789-abcdefghij"
	harness.NoError(t, os.WriteFile(filepath.Join(w.Dir, "keys.csv"), []byte("customer,key\nnewcomer,"+trialKey+"\n"), 0o600))
	w.Ctl(t, "api-keys import keys.csv --plan trial", 0)
	token := func(left time.Duration) string {
		const leeway = 30 * time.Second
		claims := map[string]any{"sub": "dana", "exp": time.Now().Add(left - leeway).Unix()}
		return "Authorization: Bearer " + fixtures.SignerHS(fixtures.TokenSecret).Token(t, claims)
	}
	open := func(requests ...[]string) (streams []harness.OpenStream) {
		for _, fields := range requests {
			streams = append(streams, w.OpenStreams(t, fields...)...)
		}
		for i, s := range streams {
			if s.Header.Get("Weir-Reason") != "" {
				t.Fatalf("%q is refused: %v", requests[i/2], s.Header)
			}
		}
		return streams
	}
	ending := open(
		[]string{token(harness.Patience(3 * time.Second))},
		[]string{token(harness.Patience(3 * time.Second)), "X-Route: claims"},
		[]string{basicField("bob", "his")},
		[]string{basicField("cleo", "old")},
		[]string{"X-Api-Key: " + fixtures.OtherKey, "X-Route: feed"},
		[]string{"X-Route: closing"},
		[]string{"X-Api-Key: " + trialKey},
		[]string{"X-Api-Key: " + fixtures.AcmeKey, "X-Route: refused"},
		[]string{"X-Api-Key: " + fixtures.AcmeKey, "X-Forwarded-For: 192.0.2.1"},
		[]string{"X-Api-Key: " + fixtures.AcmeKey, "X-Forwarded-For: 192.0.2.2"},
	)
	staying := open(
		[]string{token(time.Hour)},
		[]string{token(time.Hour), "X-Route: claims"},
		[]string{basicField("ann", "hers")},
		[]string{"X-Api-Key: " + fixtures.AcmeKey, "X-Route: feed"},
		[]string{"X-Api-Key: " + fixtures.OtherKey},
	)

	w.WriteConfig(strings.NewReplacer(
		"{name: trial}, ", "",
		"{name: free}", "{name: free, routes: [api]}",
		`"closing"'}, pool: up`, `"closing"'}, pool: up, auth: {require: [key]}`,
		"routes:\n", "routes:\n  - {name: refused, match: {headers: [{name: x-route, value: refused}]}, respond: {status: 403}}\n",
		"{name: api, pool: up", "{name: api, deny: [192.0.2.1], pool: up",
		`address: "@web"`, `address: "@web", deny: [192.0.2.2]`,
	).Replace(config))
	harness.Eventually(t, 10*time.Second, "the reload", func() bool {
		resp, _ := harness.Fetch(t, "GET", w.URL("/"), "", "X-Route: refused")
		return resp.StatusCode == http.StatusForbidden
	})
	harness.NoError(t, os.WriteFile(users, []byte(ann+userLine(t, "cleo", "new")+"a bad line\n"), 0o600))
	harness.ExpectEnds(t, ending, staying)
}
