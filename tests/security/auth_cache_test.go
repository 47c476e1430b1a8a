package security

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"weir/tests/fixtures"
	"weir/tests/harness"
)

// TestCacheVariesByRemovedCredentials has two callers ask a shared cache for a response with Vary.
func TestCacheVariesByRemovedCredentials(t *testing.T) {
	t.Parallel()
	users := filepath.Join(t.TempDir(), "users")
	harness.NoError(t, os.WriteFile(users, []byte(userLine(t, "ann", "hers")+userLine(t, "bob", "his")), 0o600))
	var responses atomic.Int64
	up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "public, max-age=600")
		w.Header().Set("Vary", r.URL.Query().Get("vary"))
		fmt.Fprintf(w, "response %d.", responses.Add(1))
	})
	w := harness.Start(t, authBase+`
jwt: {secret: "`+fixtures.TokenSecret+`"}
dimensions: [{name: user, from: "jwt:sub"}]
routes:
  - name: placed
    match: {path: /placed}
    pool: up
    auth: {require: [key], key: {header: X-Access, query: key, cookie: key}}
    cache: {enabled: true, shared: true}
  - name: open
    match: {path: /open}
    pool: up
    request: {remove: [cookie, authorization], set: [{name: x-user, value: "${user}"}]}
    cache: {enabled: true}
  - name: api
    pool: up
    auth: {require: [key, jwt, basic], basic: {file: "@users"}}
    request: {remove: [authorization]}
    cache: {enabled: true, shared: true}
`, map[string]string{"up": up.Addr, "users": users})

	type caller struct{ field, query string }
	keysIn := func(prefix string) [2]caller {
		return [2]caller{{field: prefix + fixtures.AcmeKey}, {field: prefix + fixtures.OtherKey}}
	}
	token := func(sub string) caller {
		return caller{field: "Authorization: Bearer " + fixtures.SignerHS(fixtures.TokenSecret).Token(t, map[string]any{"sub": sub})}
	}
	inQuery := [2]caller{{"Accept: */*", "&key=" + fixtures.AcmeKey}, {"Accept: */*", "&key=" + fixtures.OtherKey}}
	for i, c := range []struct {
		path, vary string
		callers    [2]caller
		shared     bool
	}{
		{"/", "Authorization", keysIn("Authorization: Bearer "), false},
		{"/", "accept,+AUTHORIZATION", keysIn("X-Api-Key: "), false},
		{"/", "X-Api-Key", keysIn("X-Api-Key: "), false},
		{"/", "X-Api-Key", keysIn("Authorization: Bearer "), false},
		{"/", "Authorization", [2]caller{{field: basicField("ann", "hers")}, {field: basicField("bob", "his")}}, false},
		{"/", "Authorization", [2]caller{token("ann"), token("bob")}, false},
		{"/", "Accept,+Cookie", keysIn("X-Api-Key: "), true},
		{"/placed", "X-Access", keysIn("X-Access: "), false},
		{"/placed", "Cookie", keysIn("Cookie: key="), false},
		{"/placed", "Authorization", inQuery, false},
		{"/placed", "Accept", inQuery, true},
		{"/open", "Authorization", [2]caller{token("ann"), token("bob")}, false},
		{"/open", "Cookie", keysIn("Cookie: visitor="), true},
	} {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			get := func(who caller) harness.Seen {
				return w.Send(t, "GET", fmt.Sprint(c.path, "?case=", i, "&vary=", c.vary, who.query), who.field)
			}
			first := responses.Load() + 1
			second := first + 1
			if c.shared {
				second = first
			}
			for range 2 {
				get(c.callers[0]).Has(fmt.Sprintf("response %d.", first))
				get(c.callers[1]).Has(fmt.Sprintf("response %d.", second))
			}
		})
	}
}
