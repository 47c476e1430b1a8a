package security

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"weir/tests/fixtures"
	"weir/tests/harness"
)

// TestCacheSharesOnlyWhatIsMeantForAll has ann ask for a page twice, and then bob.
func TestCacheSharesOnlyWhatIsMeantForAll(t *testing.T) {
	t.Parallel()
	var responses atomic.Int64
	up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", r.URL.Query().Get("control"))
		fmt.Fprint(w, responses.Add(1))
	})
	service := harness.Serve(t, func(http.ResponseWriter, *http.Request) {})
	users := filepath.Join(t.TempDir(), "users")
	harness.NoError(t, os.WriteFile(users, []byte(userLine(t, "ann", "hers")+userLine(t, "bob", "his")), 0o600))
	w := harness.Start(t, authBase+`
jwt: {secret: "`+fixtures.TokenSecret+`"}
trusted_proxies: [127.0.0.1]
dimensions: [{name: tenant, from: "header:x-tenant", trusted: true}, {name: org, from: "header:x-org"}]
routes:
  - {name: shared, match: {path: /shared}, pool: up, cache: {enabled: true, shared: true}}
  - {name: org, match: {path: /org}, pool: up, cache: {enabled: true}, request: {add: [{name: X-For, value: "${org}"}]}}
  - name: auth
    match: {path: /auth}
    pool: up
    auth: {require: [key, jwt, basic], basic: {file: "@users"}, keep_credentials: true}
    cache: {enabled: true}
  - name: auth-shared
    match: {path: /auth-shared}
    pool: up
    auth: {require: [key, jwt], keep_credentials: true}
    cache: {enabled: true, shared: true}
  - name: placed
    match: {path: /placed}
    pool: up
    auth: {require: [key], key: {header: X-Access, cookie: access}}
    cache: {enabled: true}
  - name: named
    match: {path: /named}
    pool: up
    auth: {require: [key]}
    request: {set: [{name: X-For, value: "${customer}"}]}
    cache: {enabled: true, shared: true}
  - name: service
    match: {path: /service}
    pool: up
    auth: {require: [forward], forward: {url: "http://@service/"}}
    cache: {enabled: true}
  - {name: open, match: {path: /open}, pool: up, cache: {enabled: true, ttl: 1m}}
`, map[string]string{"up": up.Addr, "service": service.Addr, "users": users})

	in := func(prefix string) [2]string { return [2]string{prefix + fixtures.AcmeKey, prefix + fixtures.OtherKey} }
	token := func(sub string) string {
		return "Authorization: Bearer " + fixtures.SignerHS(fixtures.TokenSecret).Token(t, map[string]any{"sub": sub})
	}
	tokens := [2]string{token("ann"), token("bob")}
	const nobody, ann, both, minute = "nobody", "only ann", "ann and bob", "max-age=60"
	for i, c := range []struct {
		path, control string
		fields        [2]string
		want          string
	}{
		{"/open", "", in("X-Api-Key: "), nobody},
		{"/open", minute, in("X-Access: "), nobody},
		{"/open", minute, in("Cookie: a="), nobody},
		{"/open", "max-age=60, must-revalidate", in("Authorization: "), nobody},
		{"/open", "public, max-age=60", in("X-Api-Key: "), both},
		{"/open", "s-maxage=60", in("Cookie: a="), both},
		{"/open", minute, in("Idempotency-Key: "), both},
		{"/open", "public, max-age=60", in("X-Tenant: "), ann},
		{"/org", "public, max-age=60", in("X-Org: "), ann},
		{"/shared", minute, in("X-Api-Key: "), both},
		{"/auth", minute, in("X-Api-Key: "), ann},
		{"/auth", minute, in("Authorization: Bearer "), ann},
		{"/auth", minute, tokens, ann},
		{"/auth", minute, [2]string{basicField("ann", "hers"), basicField("bob", "his")}, ann},
		{"/auth-shared", minute, in("X-Api-Key: "), both},
		{"/auth-shared", minute, in("Authorization: Bearer "), nobody},
		{"/auth-shared", "max-age=60, must-revalidate", tokens, nobody},
		{"/placed", minute, in("Cookie: access="), ann},
		{"/placed", minute, in("Cookie: session=1; access="), nobody},
		{"/named", minute, in("X-Api-Key: "), ann},
		{"/service", minute, in("Cookie: session="), ann},
		{"/service", minute, in("X-Unchecked-Token: "), nobody},
	} {
		get := func(field string) string {
			resp, body := harness.Fetch(t, "GET", w.URL(fmt.Sprint(c.path, "?case=", i, "&control=", url.QueryEscape(c.control))), "", field)
			if resp.StatusCode != http.StatusOK {
				t.Fatalf("%s with %q: %s, want 200", c.path, field, resp.Status)
			}
			return body
		}
		first, again, bobs := get(c.fields[0]), get(c.fields[0]), get(c.fields[1])
		got := nobody
		if bobs == first || bobs == again {
			got = both
		} else if again == first {
			got = ann
		}
		if got != c.want {
			t.Errorf("%s, %q, %.30q: the cache serves ann's response to %s, want %s", c.path, c.control, c.fields[0], got, c.want)
		}
	}
}

func TestCacheCountsACertificateAsACredential(t *testing.T) {
	t.Parallel()
	ca := harness.NewAuthority(t)
	cert, key := ca.Issue("server", "127.0.0.1")
	up := harness.Serve(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Cache-Control", "max-age=60, must-revalidate")
	})
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web", tls: true}]
tls: {certificates: [{cert: "@cert", key: "@key"}], client_auth: {mode: request, ca: "@ca"}}
dimensions: [{name: device, from: "cert:cn"}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes:
  - {name: keyed, match: {path: /keyed}, pool: up, cache: {enabled: true, key: [device]}}
  - {name: shared, pool: up, cache: {enabled: true, shared: true}}
`, map[string]string{"up": up.Addr, "cert": cert, "key": key, "ca": ca.File})
	for _, user := range []string{"ann", "bob"} {
		transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: ca.Pool, Certificates: []tls.Certificate{ca.Pair(user, user)}}}
		t.Cleanup(transport.CloseIdleConnections)
		get := func(path string) harness.Seen {
			return harness.See(t, &http.Client{Transport: transport}, "GET", "https://"+w.Addr("web")+path)
		}
		get("/keyed").Has("; stored")
		get("/keyed").Has("; hit")
		get("/shared").Has("status 200").Lacks("; stored", "; hit")
	}
}

// TestCacheServesStaticFilesToBrowsersWithCookies has a file server whose session middleware gives each new visitor a cookie.
func TestCacheServesStaticFilesToBrowsersWithCookies(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for name, text := range map[string]string{"a.css": "a", "a.js": "a", "a.png": "a", "a.svg": "a", "a.woff2": "wOF2", "a.html": "a"} {
		harness.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Cookie") == "" {
			w.Header().Set("Set-Cookie", "session=new")
		}
		w.Header().Set("Cache-Control", "max-age=600")
		http.ServeFile(w, r, filepath.Join(dir, filepath.Base(r.URL.Path)))
	})
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes:
  - {name: ignoring, match: {path: "/ignoring/*"}, pool: up, cache: {enabled: true, ignore_cookies: true}}
  - {name: site, pool: up, cache: {enabled: true}}
`, map[string]string{"up": up.Addr})
	for path, wantsHit := range map[string]bool{
		"/a.css": true, "/a.js": true, "/a.png": true, "/a.svg": true, "/a.woff2": true, "/a.html": false, "/ignoring/a.html": true,
	} {
		harness.Fetch(t, "GET", w.URL(path), "", "Cookie: _ga=1")
		resp, _ := harness.Fetch(t, "GET", w.URL(path), "", "Cookie: _ga=2")
		if status := resp.Header.Get("Cache-Status"); strings.Contains(status, "; hit") != wantsHit {
			t.Errorf("%s: the second browser gets %q, want a hit: %t", path, status, wantsHit)
		}
	}
	w.Send(t, "GET", "/ignoring/a.css").Has("Set-Cookie: session=new")
	w.Send(t, "GET", "/ignoring/a.css").Has("; hit").Lacks("Set-Cookie")
}
