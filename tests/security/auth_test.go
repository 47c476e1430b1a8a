package security

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"weir/tests/fixtures"
	"weir/tests/harness"
)

// authBase is a configuration that lacks routes. Its access log goes to the process's output.
var authBase = `
node: {name: test, data_dir: ""}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
plans: [{name: free}, {name: gold}]
customers:
  - name: acme
    plan: gold
    keys:
      - {sha256: "` + fixtures.SHA256Of(fixtures.AcmeKey) + `", scopes: [read, write]}
      - {sha256: "` + fixtures.SHA256Of(fixtures.ExpiredKey) + `", expires: 2020-01-01}
  - {name: other, plan: free, keys: [{sha256: "` + fixtures.SHA256Of(fixtures.OtherKey) + `"}, {sha256: "` + fixtures.SHA256Of(fixtures.ShortKey) + `"}]}
  - {name: frozen, suspended: true, keys: [{sha256: "` + fixtures.SHA256Of(fixtures.FrozenKey) + `"}]}
`

// showRequest answers with the request's target, fields and trailers.
func showRequest(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	if r.URL.Query().Has("cacheable") {
		w.Header().Set("Cache-Control", "public, max-age=600")
	}
	w.Header().Set("Access-Control-Allow-Origin", "https://endpoint.example")
	fmt.Fprintf(w, "target %s\n", r.RequestURI)
	_ = r.Header.Write(w)
	_ = r.Trailer.Write(w)
}

func TestAuthKeys(t *testing.T) {
	t.Parallel()
	up, copies := harness.Serve(t, showRequest), new(harness.LockedBuffer)
	mirror := harness.Serve(t, func(_ http.ResponseWriter, r *http.Request) { fmt.Fprintln(copies, r.RequestURI, r.Header) })
	config := strings.Replace(authBase, "pools: [", `pools: [{name: copy, endpoints: [{address: "@copy"}]}, `, 1)
	w := harness.Start(t, config+`
routes:
  - {name: open, match: {path: /open}, pool: up}
  - {name: scoped, match: {path: /scoped}, pool: up, auth: {require: [key], scopes: [write]}}
  - {name: bare, match: {path: /bare}, pool: up, auth: {require: [key], key: {header: Authorization}}}
  - {name: kept, match: {path: /kept}, pool: up, auth: {require: [key], keep_credentials: true}}
  - {name: cors, match: {path: /cors}, pool: up, auth: {require: [key]}, cors: {origins: ["https://app.example"]}}
  - name: placed
    match: {path: /placed}
    pool: up
    mirror: {pool: copy, percent: 100%}
    auth: {require: [key], key: {header: X-Access, query: k, cookie: c}}
  - {name: api, pool: up, auth: {require: [key]}}
`, map[string]string{"up": up.Addr, "copy": mirror.Addr})
	get := func(path string, fields ...string) harness.Seen { t.Helper(); return w.Send(t, "GET", path, fields...) }
	keyID := fixtures.SHA256Of(fixtures.AcmeKey)[:12]

	// The endpoint learns who called, and never gets the key.
	for _, field := range []string{"X-Api-Key: " + fixtures.AcmeKey, "Authorization: bearer " + fixtures.AcmeKey} {
		get("/", field).Has("status 200", "Weir-Customer: acme", "Weir-Plan: gold", "Weir-Key-Id: "+keyID, "Weir-Auth: key",
			"Weir-Scopes: read write").Lacks(fixtures.AcmeKey)
	}
	get("/", "X-Api-Key: "+fixtures.AcmeKey, "Authorization: Bearer "+fixtures.AcmeKey).Has("status 200").Lacks(fixtures.AcmeKey)
	get("/", "X-Api-Key: "+fixtures.AcmeKey, "Authorization: Bearer its-own").Has("Authorization: Bearer its-own")
	get("/bare", "Authorization: "+fixtures.AcmeKey).Has("status 200").Lacks(fixtures.AcmeKey)
	get("/bare", "Authorization: Token "+fixtures.AcmeKey).Has("status 200").Lacks(fixtures.AcmeKey)
	get("/kept", "X-Api-Key: "+fixtures.AcmeKey).Has("X-Api-Key: " + fixtures.AcmeKey)
	get("/kept", "X-Api-Key: "+fixtures.AcmeKey, "X-Api-Key: unchecked").Has("status 200").Lacks("unchecked")
	get("/placed", "X-Access: "+fixtures.AcmeKey).Has("Weir-Customer: acme").Lacks(fixtures.AcmeKey)
	get("/placed?a=1&k=" + fixtures.AcmeKey + "&b=2").Has("target /placed?a=1&b=2\n").Lacks(fixtures.AcmeKey)
	get("/placed?%6b=" + fixtures.AcmeKey).Has("target /placed\n")
	get("/placed", "Cookie: a=1; c="+fixtures.AcmeKey+"; b=2").Has("Cookie: a=1; b=2\r\n").Lacks(fixtures.AcmeKey)
	get("/placed", "X-Api-Key: "+fixtures.AcmeKey).Has("status 401", `Www-Authenticate: ApiKey realm="weir"`, "the parameter k")
	get("/open?k=" + fixtures.AcmeKey).Has("status 200")
	harness.Eventually(t, 5*time.Second, "four copies", func() bool { return strings.Count(copies.String(), "Weir-Customer:[acme]") == 4 })
	harness.Seen{T: t, Text: copies.String()}.Lacks(fixtures.AcmeKey)

	// Nobody can claim to be another.
	forged := []string{"Weir-Customer: forged", "weir_customer: forged", "Weir.Plan: forged", "Weir-Key-Id: forged", "Weir-Auth: forged",
		"Weir-Scopes: forged"}
	get("/open", forged...).Has("status 200").Lacks("forged")
	get("/", append(forged, "X-Api-Key: "+fixtures.OtherKey, "Connection: Weir-Customer")...).Has("Weir-Customer: other").Lacks("forged")
	chunked := harness.Dial(t, w.Addr("web")).Ask("POST / HTTP/1.1\r\nHost: a\r\nX-Api-Key: " + fixtures.OtherKey + "\r\nTransfer-Encoding: chunked\r\n" +
		"Trailer: Sum\r\n\r\n1\r\nx\r\n0\r\nWeir-Customer: forged\r\nX-Api-Key: forged\r\nSum: 1\r\n\r\n")
	harness.Seen{T: t, Text: string(chunked.Body)}.Has("Sum: 1").Lacks("forged")

	// Refusals.
	get("/").Has("status 401", "Www-Authenticate: Bearer realm=\"weir\"\r\n", "X-Api-Key")
	get("/", "X-Api-Key: wrong").Has("status 401", `error="invalid_token"`, "not recognized")
	get("/", "X-Api-Key: "+fixtures.ExpiredKey).Has("status 401", "expired")
	get("/", "X-Api-Key: "+fixtures.FrozenKey).Has("status 403", "Weir-Reason: forbidden", "suspended")
	get("/scoped", "X-Api-Key: "+fixtures.AcmeKey).Has("status 200")
	get("/scoped", "X-Api-Key: "+fixtures.OtherKey).Has("status 403", `error="insufficient_scope", scope="write"`)
	w.Send(t, "POST", "/", "Content-Type: application/grpc-web").Has("Grpc-Status: 16")
	w.Send(t, "POST", "/", "Content-Type: application/grpc-web", "X-Api-Key: "+fixtures.FrozenKey).Has("Grpc-Status: 7")

	// Browsers. A preflight that the endpoint answers shows nothing of its content.
	preflight := []string{"Origin: https://app.example", "Access-Control-Request-Method: GET", "Access-Control-Request-Headers: x-api-key"}
	w.Send(t, "OPTIONS", "/cors", preflight...).Has("status 204", "Access-Control-Allow-Headers: x-api-key")
	w.Send(t, "OPTIONS", "/", preflight...).Has("status 200", "Access-Control-Allow-Origin: https://endpoint.example").Lacks("target")
	w.Send(t, "OPTIONS", "/").Has("status 401")
	w.Send(t, "OPTIONS", "/", append(preflight, "X-HTTP-Method-Override: DELETE")...).Has("status 401")
	get("/cors", preflight[0]).Has("status 401", "Access-Control-Allow-Origin: https://app.example", ", WWW-Authenticate")
	get("/cors", preflight[0], "X-Api-Key: "+fixtures.FrozenKey).Has("status 403", "Access-Control-Allow-Origin: https://app.example")

	harness.Eventually(t, 5*time.Second, "the last line of the log", func() bool { return strings.Contains(w.Log.String(), `"route":"cors","auth":"key"`) })
	harness.Seen{T: t, Text: w.Log.String()}.Has(`"auth":"key","customer":"acme","plan":"gold","key_id":"`+keyID).Lacks(fixtures.AcmeKey, fixtures.OtherKey, fixtures.FrozenKey, fixtures.ExpiredKey)
}

func TestAuthFailuresAreLimited(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, authBase+`
auth: {failures: 3, failure_window: 24h}
trusted_proxies: [127.0.0.1/32]
routes: [{name: api, respond: {body: ok}, auth: {require: [key]}}]
`, nil)
	for i := range 3 {
		w.Send(t, "GET", "/", fmt.Sprint("X-Api-Key: guess-", i)).Has("status 401")
	}
	w.Send(t, "GET", "/", "Authorization: Bearer guess").Has("status 429", "Retry-After", "auth.failures")
	w.Send(t, "GET", "/", "X-Api-Key: guess", "X-Forwarded-For: 192.0.2.1").Has("status 401")
	w.Send(t, "GET", "/", "X-Api-Key: "+fixtures.AcmeKey).Has("status 200")
	w.Send(t, "GET", "/", "X-Api-Key: "+fixtures.ShortKey).Has("status 200")
	w.Send(t, "GET", "/", "X-Api-Key: "+fixtures.ExpiredKey).Has("status 401", "expired")
	w.Send(t, "GET", "/").Has("status 401")
}

func TestAuthAnonymous(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, strings.Replace(authBase, `, data_dir: ""`, "", 1)+`
trusted_proxies: [127.0.0.1/32]
usage: {by: [customer]}
routes:
  - {name: usage, match: {path: /usage}, usage: true, auth: {require: [key], optional: true}}
  - {name: api, pool: up, auth: {require: [key], optional: true, anonymous_plan: free}}
policies: [{name: daily, dimensions: [customer], limit: 2, window: 8760h, algorithm: fixed_window}]
`, map[string]string{"up": harness.Serve(t, showRequest).Addr})
	for _, address := range []string{"X-Forwarded-For: 192.0.2.1", "X-Forwarded-For: 192.0.2.2"} {
		for range 2 {
			w.Send(t, "GET", "/", address).Has("status 200", "Weir-Auth: anonymous", "Weir-Plan: free").Lacks("Weir-Customer")
		}
		w.Send(t, "GET", "/", address).Has("status 429")
	}
	w.Send(t, "GET", "/", "X-Api-Key: wrong").Has("status 401")
	w.Send(t, "GET", "/", "X-Api-Key: "+fixtures.AcmeKey, "X-Forwarded-For: 192.0.2.1").Has("status 200")
	w.Send(t, "GET", "/usage").Has("status 401")
	w.Send(t, "GET", "/usage", "X-Api-Key: "+fixtures.AcmeKey).Has("status 200", `"policy":"daily"`, `"remaining":1`)

	var report string
	harness.Eventually(t, 15*time.Second, "the usage of acme", func() bool {
		_, report = w.Admin("GET", "/api/v1/usage?by=customer", "")
		return strings.Contains(report, "acme")
	})
	harness.Seen{T: t, Text: report}.Lacks("anonymous", "192.0.2")
}

func TestAuthCache(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, authBase+`
routes:
  - {name: shared, match: {path: /shared}, pool: up, auth: {require: [key]}, cache: {enabled: true, shared: true}}
  - {name: by-customer, match: {path: /customer}, pool: up, auth: {require: [key]}, cache: {enabled: true, key: [customer]}}
  - {name: own, pool: up, auth: {require: [key], optional: true}, cache: {enabled: true}}
`, map[string]string{"up": harness.Serve(t, showRequest).Addr})
	get := func(path, key string) harness.Seen {
		t.Helper()
		return w.Send(t, "GET", path+"?cacheable", "X-Api-Key: "+key)
	}
	get("/", fixtures.AcmeKey).Has("Weir-Customer: acme").Lacks("; hit")
	get("/", fixtures.AcmeKey).Has("Weir-Customer: acme", "; hit")
	get("/", fixtures.OtherKey).Has("Weir-Customer: other")
	w.Send(t, "GET", "/?cacheable").Has("Weir-Auth: anonymous")

	get("/customer", fixtures.OtherKey).Lacks("; hit")
	get("/customer", fixtures.ShortKey).Has("; hit")
	get("/customer", fixtures.AcmeKey).Has("Weir-Customer: acme")

	get("/shared", fixtures.AcmeKey).Lacks("; hit")
	get("/shared", fixtures.OtherKey).Has("; hit")
	get("/shared", "wrong").Has("status 401")
}

// TestAuthCacheKeepsUsersApart has two users of one customer, whose endpoint reads their token, certificate or cookie.
func TestAuthCacheKeepsUsersApart(t *testing.T) {
	t.Parallel()
	ca := harness.NewAuthority(t)
	cert, key := ca.Issue("server", "127.0.0.1")
	service := harness.Serve(t, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("X-Org", "acme") })
	w := harness.Start(t, strings.Replace(authBase, `"@web"`, `"@web", tls: true`, 1)+`
tls: {certificates: [{cert: "@cert", key: "@key"}], client_auth: {mode: request, ca: "@ca"}}
jwt: {secret: "`+fixtures.TokenSecret+`"}
routes:
  - name: api
    pool: up
    cache: {enabled: true}
    auth: {require: [jwt, mtls, forward], jwt: {customer: org}, forward: {url: "http://@service/", customer: X-Org}}
`, map[string]string{"up": harness.Serve(t, showRequest).Addr, "service": service.Addr, "cert": cert, "key": key, "ca": ca.File})
	user := func(field string, pairs ...tls.Certificate) func() harness.Seen {
		transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: ca.Pool, Certificates: pairs}}
		t.Cleanup(transport.CloseIdleConnections)
		return func() harness.Seen {
			return harness.See(t, &http.Client{Transport: transport}, "GET", "https://"+w.Addr("web")+"/?cacheable", field)
		}
	}
	token := func(sub string) string {
		return "Authorization: Bearer " + fixtures.SignerHS(fixtures.TokenSecret).Token(t, map[string]any{"sub": sub, "org": "acme"})
	}
	for _, get := range []func() harness.Seen{
		user(token("ann")), user(token("bob")),
		user("Accept: */*", ca.Pair("ann", "acme")), user("Accept: */*", ca.Pair("bob", "acme")),
		user("Cookie: session=ann"), user("Cookie: session=bob"),
	} {
		get().Has("Weir-Customer: acme").Lacks("; hit")
		get().Has("; hit")
	}
}

func TestAuthIssuers(t *testing.T) {
	t.Parallel()
	corp, partner, legacy := fixtures.SignerES(t, "a"), fixtures.SignerES(t, "a"), fixtures.SignerHS(fixtures.TokenSecret)
	w := harness.Start(t, authBase+`
jwt: {secret: "`+fixtures.TokenSecret+`", issuer: legacy}
auth:
  issuers:
    - {name: corp, issuer: corp, audience: api, jwks_url: "http://@corp/", customer: org.id, shares_customers: true}
    - {name: partner, issuer: partner, audience: api, jwks_url: "http://@partner/", prefix: "partner-"}
dimensions: [{name: subject, from: "jwt:sub"}]
routes:
  - {name: known, match: {path: /known}, pool: up, auth: {require: [jwt], unknown_customer: deny}}
  - name: admin
    match: {path: /admin}
    pool: up
    auth: {require: [jwt], scopes: [write], jwt: {issuers: [corp], claims: [{name: groups, values: [ops, admins]}]}}
  - name: api
    pool: up
    auth: {require: [key, jwt], default_plan: free}
    request: {set: [{name: X-Subject, value: "${subject}"}]}
`, map[string]string{
		"up":      harness.Serve(t, showRequest).Addr,
		"corp":    harness.Serve(t, harness.Say(fixtures.KeySet(t, corp))).Addr,
		"partner": harness.Serve(t, harness.Say(fixtures.KeySet(t, partner))).Addr,
	})
	get := func(path string, by *fixtures.Signer, iss, customer string, more ...any) harness.Seen {
		t.Helper()
		claims := map[string]any{"iss": iss, "aud": "api", "sub": customer, "org": map[string]any{"id": customer}}
		for i := 0; i < len(more); i += 2 {
			claims[more[i].(string)] = more[i+1]
		}
		return w.Send(t, "GET", path, "Authorization: Bearer "+by.Token(t, claims))
	}
	get("/", corp, "corp", "acme", "sub", "ann").Has("Weir-Customer: acme", "Weir-Plan: gold", "Weir-Auth: jwt", "X-Subject: ann", "Bearer ey")
	get("/", partner, "partner", "acme").Has("Weir-Customer: partner-acme", "Weir-Plan: free")
	get("/", legacy, "legacy", "acme").Has("Weir-Customer: acme")
	w.Send(t, "GET", "/", "Authorization: Bearer "+fixtures.AcmeKey).Has("Weir-Auth: key")
	get("/", partner, "corp", "acme").Has("status 401", "signature")
	get("/", corp, "nobody", "acme").Has("status 401", "a different issuer")
	get("/", corp, "corp", "acme", "aud", "another").Has("status 401", "audience")
	get("/", corp, "corp", "acme", "exp", 1).Has("status 401", "expired")
	get("/", corp, "corp", "frozen").Has("status 403", "suspended")
	get("/", corp, "corp", "").Has("status 403", "org.id")
	get("/", corp, "corp", "a\r\nWeir-Plan: gold").Has("status 403")
	get("/", corp, "corp", "anonymous:192.0.2.1").Has("status 403")
	get("/known", corp, "corp", "stranger").Has("status 403", "not a known customer")

	groups := []string{"staff", "admins"}
	get("/admin", corp, "corp", "acme", "scope", "read write", "groups", groups).Has("status 200", "Weir-Scopes: read write")
	get("/admin", corp, "corp", "acme", "scp", []string{"write"}, "groups", "ops").Has("status 200")
	get("/admin", corp, "corp", "acme", "scope", "read", "groups", groups).Has("status 403", "insufficient_scope")
	get("/admin", corp, "corp", "acme", "scope", "write", "groups", groups[:1]).Has("status 403", "groups")
	get("/admin", legacy, "legacy", "acme", "scope", "write", "groups", groups).Has("status 401")
}

func TestAuthCertificates(t *testing.T) {
	t.Parallel()
	ca := harness.NewAuthority(t)
	cert, key := ca.Issue("server", "127.0.0.1")
	w := harness.Start(t, strings.Replace(authBase, `"@web"`, `"@web", tls: true`, 1)+`
tls: {certificates: [{cert: "@cert", key: "@key"}], client_auth: {mode: request, ca: "@ca"}}
routes:
  - {name: email, match: {path: /email}, pool: up, auth: {require: [mtls], mtls: {customer: email}}}
  - {name: api, pool: up, auth: {require: [mtls]}}
`, map[string]string{"up": harness.Serve(t, showRequest).Addr, "cert": cert, "key": key, "ca": ca.File})
	get := func(path string, pairs ...tls.Certificate) harness.Seen {
		t.Helper()
		transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: ca.Pool, Certificates: pairs}}
		defer transport.CloseIdleConnections()
		return harness.See(t, &http.Client{Transport: transport}, "GET", "https://"+w.Addr("web")+path)
	}
	get("/", ca.Pair("a", "acme")).Has("Weir-Customer: acme", "Weir-Plan: gold", "Weir-Auth: mtls")
	get("/", ca.Pair("f", "frozen")).Has("status 403")
	get("/email", ca.Pair("a", "acme")).Has("status 403", "is missing the field email")
	get("/").Has("status 401", "Www-Authenticate: Certificate", "a client certificate")
}

// TestAuthEndsStreams takes away one customer's key and suspends another. Their tunnel and streams end, and a third one's go on.
func TestAuthEndsStreams(t *testing.T) {
	t.Parallel()
	uploading := make(chan struct{})
	config := authBase + "routes: [{name: api, pool: up, auth: {require: [key]}}]\n"
	w := harness.Start(t, config, map[string]string{"up": harness.Serve(t, harness.Endless(uploading)).Addr})
	ending := append(w.OpenStreams(t, "X-Api-Key: "+fixtures.AcmeKey, "Weir-Plan: forged"), w.OpenStreams(t, "X-Api-Key: "+fixtures.ShortKey)...)
	harness.Seen{T: t, Text: ending[1].Header.Get("Seen")}.Has("Weir-Customer").Lacks(fixtures.AcmeKey, "forged")
	staying := w.OpenStreams(t, "X-Api-Key: "+fixtures.OtherKey)
	upload := harness.Dial(t, w.Addr("web"))
	harness.NoError(t, upload.Send("POST / HTTP/1.1\r\nHost: a\r\nX-Api-Key: "+fixtures.AcmeKey+"\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nx\r\n"))
	<-uploading

	config = strings.Replace(config, "plan: gold\n", "plan: gold\n    suspended: true\n", 1)
	w.WriteConfig(strings.Replace(config, fixtures.SHA256Of(fixtures.ShortKey), fixtures.SHA256Of("another"), 1))
	if got := upload.Read(harness.Patience(10*time.Second), false); got.Status != http.StatusForbidden {
		t.Errorf("the upload got %d, %v", got.Status, got.Err)
	}
	harness.Eventually(t, 5*time.Second, "the log says why", func() bool { return strings.Count(w.Log.String(), `"ended":"revoked"`) == len(ending)+1 })
	harness.ExpectEnds(t, ending, staying)
}

// TestAuthCommands asks about customers with explain and check, and replays their log with simulate.
func TestAuthCommands(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, strings.Replace(authBase, "{name: gold}", "{name: gold, limits: {daily: {limit: 5}}}", 1)+`
routes:
  - {name: scoped, match: {path: /scoped}, pool: up, auth: {require: [key], scopes: [write]}}
  - {name: api, pool: up, auth: {require: [key], key: {header: X-Api-Key, query: k}}}
policies: [{name: daily, dimensions: [customer], limit: 2, window: 8760h, algorithm: fixed_window}]
`, map[string]string{"up": harness.Serve(t, showRequest).Addr})
	run := func(input string, args ...string) harness.Seen {
		t.Helper()
		cmd := exec.Command(harness.Bin, args...)
		cmd.Stdin = strings.NewReader(input)
		out, _ := cmd.CombinedOutput()
		return harness.Seen{T: t, Text: fmt.Sprintf("exit %d\n%s", cmd.ProcessState.ExitCode(), out)}.Lacks(fixtures.AcmeKey, fixtures.OtherKey)
	}
	admin, acme := "--admin="+w.AdminURL(""), "acme, plan gold, key "+fixtures.SHA256Of(fixtures.AcmeKey)[:12]

	run("", "explain", admin, "GET", "/?a=1&k="+fixtures.AcmeKey).Has(acme, "5 of 5 left", "GET /?a=1 ")
	run("", "explain", "-c", w.Config, "GET", "/", "-H", "X-Api-Key: "+fixtures.AcmeKey).Has(acme)
	run("", "explain", admin, "GET", "/", "--customer", "other").Has("other, plan free", "2 of 2 left")
	run("", "explain", admin, "GET", "/", "--customer", "frozen").Has("403", "suspended")
	run("", "explain", admin, "GET", "/").Has("401", "the route accepts key")

	run(fixtures.AcmeKey+"\r\n", "check", admin, "--api-key", "-").Has("exit 0", acme, "4 left")
	run("", "check", admin, "--customer", "acme").Has("exit 0", "3 left")
	run("", "check", admin, "--key", "any", "-m", "customer=acme").Has("exit 0", "2 left")
	run("", "check", admin, "--api-key", fixtures.OtherKey, "--endpoint", "/scoped").Has("exit 1", "403", "scope write")
	run("", "check", admin, "--api-key", "wrong").Has("exit 1", "401")
	run("", "check", admin, "--customer", "nobody").Has("exit 1", "no such customer")

	// With what the checks have spent, the gateway allows 2 of acme's 4 requests. In a replay its plan allows all.
	for range 4 {
		w.Send(t, "GET", "/", "X-Api-Key: "+fixtures.AcmeKey)
		w.Send(t, "GET", "/", "X-Api-Key: "+fixtures.OtherKey)
	}
	harness.Eventually(t, 5*time.Second, "the log", func() bool { return strings.Count(w.Log.String(), `"status":429`) == 4 })
	var lines strings.Builder
	for line := range strings.Lines(w.Log.String()) {
		if strings.HasPrefix(line, "{") {
			lines.WriteString(line)
		}
	}
	log := filepath.Join(w.Dir, "access.log")
	harness.NoError(t, os.WriteFile(log, []byte(lines.String()), 0o600))
	run("", "simulate", "--log", log, "-c", w.Config, "--json").Has("exit 0", `"client": "other"`).Lacks("acme")
	config, err := os.ReadFile(w.Config)
	harness.NoError(t, err)
	exempt := strings.Replace(string(config), "{name: free}", "{name: free, limits: {daily: {limit: unlimited}}}", 1)
	run(exempt, "simulate", "--log", log, "--policy", "-", "--json").Has("exit 0", `"clients": []`)
}
