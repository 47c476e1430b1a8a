package tests

import (
	"bufio"
	"crypto/sha256"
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
)

const (
	acmeKey    = "acme-key-0123456789-abcdefghij"
	otherKey   = "other-key-0123456789-abcdefghij"
	frozenKey  = "frozen-key-0123456789-abcdefghij"
	expiredKey = "expired-key-0123456789-abcdefghij"
	shortKey   = "short"
)

func sha256Of(key string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(key))) }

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
      - {sha256: "` + sha256Of(acmeKey) + `", scopes: [read, write]}
      - {sha256: "` + sha256Of(expiredKey) + `", expires: 2020-01-01}
  - {name: other, plan: free, keys: [{sha256: "` + sha256Of(otherKey) + `"}, {sha256: "` + sha256Of(shortKey) + `"}]}
  - {name: frozen, suspended: true, keys: [{sha256: "` + sha256Of(frozenKey) + `"}]}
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

// seen is a response's status, fields and body as one text.
type seen struct {
	t    *testing.T
	text string
}

// send makes a request that follows no redirect.
func (w *weir) send(t *testing.T, method, path string, fields ...string) seen {
	t.Helper()
	client := *plainClient
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return see(t, &client, method, w.url(path), fields...)
}

func see(t *testing.T, client *http.Client, method, url string, fields ...string) seen {
	t.Helper()
	resp, body, err := tryFetch(client, method, url, "", fields...)
	noError(t, err)
	var head strings.Builder
	noError(t, resp.Header.Write(&head))
	return seen{t, fmt.Sprintf("status %d\n%s\n%s", resp.StatusCode, head.String(), body)}
}

func (s seen) has(parts ...string) seen {
	s.t.Helper()
	for _, part := range parts {
		if !strings.Contains(s.text, part) {
			s.t.Errorf("%q is missing in:\n%s", part, s.text)
		}
	}
	return s
}

func (s seen) lacks(parts ...string) seen {
	s.t.Helper()
	for _, part := range parts {
		if strings.Contains(s.text, part) {
			s.t.Errorf("%q must not be in:\n%s", part, s.text)
		}
	}
	return s
}

func TestAuthKeys(t *testing.T) {
	t.Parallel()
	up, copies := serve(t, showRequest), new(lockedBuffer)
	mirror := serve(t, func(_ http.ResponseWriter, r *http.Request) { fmt.Fprintln(copies, r.RequestURI, r.Header) })
	config := strings.Replace(authBase, "pools: [", `pools: [{name: copy, endpoints: [{address: "@copy"}]}, `, 1)
	w := startWeir(t, config+`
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
`, map[string]string{"up": up.addr, "copy": mirror.addr})
	get := func(path string, fields ...string) seen { t.Helper(); return w.send(t, "GET", path, fields...) }
	keyID := sha256Of(acmeKey)[:12]

	// The endpoint learns who called, and never gets the key.
	for _, field := range []string{"X-Api-Key: " + acmeKey, "Authorization: bearer " + acmeKey} {
		get("/", field).has("status 200", "Weir-Customer: acme", "Weir-Plan: gold", "Weir-Key-Id: "+keyID, "Weir-Auth: key",
			"Weir-Scopes: read write").lacks(acmeKey)
	}
	get("/", "X-Api-Key: "+acmeKey, "Authorization: Bearer "+acmeKey).has("status 200").lacks(acmeKey)
	get("/", "X-Api-Key: "+acmeKey, "Authorization: Bearer its-own").has("Authorization: Bearer its-own")
	get("/bare", "Authorization: "+acmeKey).has("status 200").lacks(acmeKey)
	get("/bare", "Authorization: Token "+acmeKey).has("status 200").lacks(acmeKey)
	get("/kept", "X-Api-Key: "+acmeKey).has("X-Api-Key: " + acmeKey)
	get("/kept", "X-Api-Key: "+acmeKey, "X-Api-Key: unchecked").has("status 200").lacks("unchecked")
	get("/placed", "X-Access: "+acmeKey).has("Weir-Customer: acme").lacks(acmeKey)
	get("/placed?a=1&k=" + acmeKey + "&b=2").has("target /placed?a=1&b=2\n").lacks(acmeKey)
	get("/placed?%6b=" + acmeKey).has("target /placed\n")
	get("/placed", "Cookie: a=1; c="+acmeKey+"; b=2").has("Cookie: a=1; b=2\r\n").lacks(acmeKey)
	get("/placed", "X-Api-Key: "+acmeKey).has("status 401", `Www-Authenticate: ApiKey realm="weir"`, "the parameter k")
	get("/open?k=" + acmeKey).has("status 200")
	eventually(t, 5*time.Second, "four copies", func() bool { return strings.Count(copies.String(), "Weir-Customer:[acme]") == 4 })
	seen{t, copies.String()}.lacks(acmeKey)

	// Nobody can claim to be another.
	forged := []string{"Weir-Customer: forged", "weir_customer: forged", "Weir.Plan: forged", "Weir-Key-Id: forged", "Weir-Auth: forged",
		"Weir-Scopes: forged"}
	get("/open", forged...).has("status 200").lacks("forged")
	get("/", append(forged, "X-Api-Key: "+otherKey, "Connection: Weir-Customer")...).has("Weir-Customer: other").lacks("forged")
	chunked := dial(t, w.addr("web")).ask("POST / HTTP/1.1\r\nHost: a\r\nX-Api-Key: " + otherKey + "\r\nTransfer-Encoding: chunked\r\n" +
		"Trailer: Sum\r\n\r\n1\r\nx\r\n0\r\nWeir-Customer: forged\r\nX-Api-Key: forged\r\nSum: 1\r\n\r\n")
	seen{t, string(chunked.body)}.has("Sum: 1").lacks("forged")

	// Refusals.
	get("/").has("status 401", "Www-Authenticate: Bearer realm=\"weir\"\r\n", "X-Api-Key")
	get("/", "X-Api-Key: wrong").has("status 401", `error="invalid_token"`, "not recognized")
	get("/", "X-Api-Key: "+expiredKey).has("status 401", "expired")
	get("/", "X-Api-Key: "+frozenKey).has("status 403", "Weir-Reason: forbidden", "suspended")
	get("/scoped", "X-Api-Key: "+acmeKey).has("status 200")
	get("/scoped", "X-Api-Key: "+otherKey).has("status 403", `error="insufficient_scope", scope="write"`)
	w.send(t, "POST", "/", "Content-Type: application/grpc-web").has("Grpc-Status: 16")
	w.send(t, "POST", "/", "Content-Type: application/grpc-web", "X-Api-Key: "+frozenKey).has("Grpc-Status: 7")

	// Browsers. A preflight that the endpoint answers shows nothing of its content.
	preflight := []string{"Origin: https://app.example", "Access-Control-Request-Method: GET", "Access-Control-Request-Headers: x-api-key"}
	w.send(t, "OPTIONS", "/cors", preflight...).has("status 204", "Access-Control-Allow-Headers: x-api-key")
	w.send(t, "OPTIONS", "/", preflight...).has("status 200", "Access-Control-Allow-Origin: https://endpoint.example").lacks("target")
	w.send(t, "OPTIONS", "/").has("status 401")
	w.send(t, "OPTIONS", "/", append(preflight, "X-HTTP-Method-Override: DELETE")...).has("status 401")
	get("/cors", preflight[0]).has("status 401", "Access-Control-Allow-Origin: https://app.example", ", WWW-Authenticate")
	get("/cors", preflight[0], "X-Api-Key: "+frozenKey).has("status 403", "Access-Control-Allow-Origin: https://app.example")

	eventually(t, 5*time.Second, "the last line of the log", func() bool { return strings.Contains(w.log.String(), `"route":"cors","auth":"key"`) })
	seen{t, w.log.String()}.has(`"auth":"key","customer":"acme","plan":"gold","key_id":"`+keyID).lacks(acmeKey, otherKey, frozenKey, expiredKey)
}

func TestAuthFailuresAreLimited(t *testing.T) {
	t.Parallel()
	w := startWeir(t, authBase+`
auth: {failures: 3, failure_window: 24h}
trusted_proxies: [127.0.0.1/32]
routes: [{name: api, respond: {body: ok}, auth: {require: [key]}}]
`, nil)
	for i := range 3 {
		w.send(t, "GET", "/", fmt.Sprint("X-Api-Key: guess-", i)).has("status 401")
	}
	w.send(t, "GET", "/", "Authorization: Bearer guess").has("status 429", "Retry-After", "auth.failures")
	w.send(t, "GET", "/", "X-Api-Key: guess", "X-Forwarded-For: 192.0.2.1").has("status 401")
	w.send(t, "GET", "/", "X-Api-Key: "+acmeKey).has("status 200")
	w.send(t, "GET", "/", "X-Api-Key: "+shortKey).has("status 200")
	w.send(t, "GET", "/", "X-Api-Key: "+expiredKey).has("status 401", "expired")
	w.send(t, "GET", "/").has("status 401")
}

func TestAuthAnonymous(t *testing.T) {
	t.Parallel()
	w := startWeir(t, strings.Replace(authBase, `, data_dir: ""`, "", 1)+`
trusted_proxies: [127.0.0.1/32]
usage: {by: [customer]}
routes:
  - {name: usage, match: {path: /usage}, usage: true, auth: {require: [key], optional: true}}
  - {name: api, pool: up, auth: {require: [key], optional: true, anonymous_plan: free}}
policies: [{name: daily, dimensions: [customer], limit: 2, window: 8760h, algorithm: fixed_window}]
`, map[string]string{"up": serve(t, showRequest).addr})
	for _, address := range []string{"X-Forwarded-For: 192.0.2.1", "X-Forwarded-For: 192.0.2.2"} {
		for range 2 {
			w.send(t, "GET", "/", address).has("status 200", "Weir-Auth: anonymous", "Weir-Plan: free").lacks("Weir-Customer")
		}
		w.send(t, "GET", "/", address).has("status 429")
	}
	w.send(t, "GET", "/", "X-Api-Key: wrong").has("status 401")
	w.send(t, "GET", "/", "X-Api-Key: "+acmeKey, "X-Forwarded-For: 192.0.2.1").has("status 200")
	w.send(t, "GET", "/usage").has("status 401")
	w.send(t, "GET", "/usage", "X-Api-Key: "+acmeKey).has("status 200", `"policy":"daily"`, `"remaining":1`)

	var report string
	eventually(t, 15*time.Second, "the usage of acme", func() bool {
		_, report = w.admin("GET", "/api/v1/usage?by=customer", "")
		return strings.Contains(report, "acme")
	})
	seen{t, report}.lacks("anonymous", "192.0.2")
}

func TestAuthCache(t *testing.T) {
	t.Parallel()
	w := startWeir(t, authBase+`
routes:
  - {name: shared, match: {path: /shared}, pool: up, auth: {require: [key]}, cache: {enabled: true, shared: true}}
  - {name: by-customer, match: {path: /customer}, pool: up, auth: {require: [key]}, cache: {enabled: true, key: [customer]}}
  - {name: own, pool: up, auth: {require: [key], optional: true}, cache: {enabled: true}}
`, map[string]string{"up": serve(t, showRequest).addr})
	get := func(path, key string) seen { t.Helper(); return w.send(t, "GET", path+"?cacheable", "X-Api-Key: "+key) }
	get("/", acmeKey).has("Weir-Customer: acme").lacks("; hit")
	get("/", acmeKey).has("Weir-Customer: acme", "; hit")
	get("/", otherKey).has("Weir-Customer: other")
	w.send(t, "GET", "/?cacheable").has("Weir-Auth: anonymous")

	get("/customer", otherKey).lacks("; hit")
	get("/customer", shortKey).has("; hit")
	get("/customer", acmeKey).has("Weir-Customer: acme")

	get("/shared", acmeKey).lacks("; hit")
	get("/shared", otherKey).has("; hit")
	get("/shared", "wrong").has("status 401")
}

// TestAuthCacheKeepsUsersApart has two users of one customer, whose endpoint reads their token, certificate or cookie.
func TestAuthCacheKeepsUsersApart(t *testing.T) {
	t.Parallel()
	ca := newAuthority(t)
	cert, key := ca.issue("server", "127.0.0.1")
	service := serve(t, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("X-Org", "acme") })
	w := startWeir(t, strings.Replace(authBase, `"@web"`, `"@web", tls: true`, 1)+`
tls: {certificates: [{cert: "@cert", key: "@key"}], client_auth: {mode: request, ca: "@ca"}}
jwt: {secret: "`+tokenSecret+`"}
routes:
  - name: api
    pool: up
    cache: {enabled: true}
    auth: {require: [jwt, mtls, forward], jwt: {customer: org}, forward: {url: "http://@service/", customer: X-Org}}
`, map[string]string{"up": serve(t, showRequest).addr, "service": service.addr, "cert": cert, "key": key, "ca": ca.file})
	user := func(field string, pairs ...tls.Certificate) func() seen {
		transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: ca.pool, Certificates: pairs}}
		t.Cleanup(transport.CloseIdleConnections)
		return func() seen {
			return see(t, &http.Client{Transport: transport}, "GET", "https://"+w.addr("web")+"/?cacheable", field)
		}
	}
	token := func(sub string) string {
		return "Authorization: Bearer " + signerHS(tokenSecret).token(t, map[string]any{"sub": sub, "org": "acme"})
	}
	for _, get := range []func() seen{
		user(token("ann")), user(token("bob")),
		user("Accept: */*", ca.pair("ann", "acme")), user("Accept: */*", ca.pair("bob", "acme")),
		user("Cookie: session=ann"), user("Cookie: session=bob"),
	} {
		get().has("Weir-Customer: acme").lacks("; hit")
		get().has("; hit")
	}
}

func TestAuthIssuers(t *testing.T) {
	t.Parallel()
	corp, partner, legacy := signerES(t, "a"), signerES(t, "a"), signerHS(tokenSecret)
	w := startWeir(t, authBase+`
jwt: {secret: "`+tokenSecret+`", issuer: legacy}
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
		"up":      serve(t, showRequest).addr,
		"corp":    serve(t, say(keySet(t, corp))).addr,
		"partner": serve(t, say(keySet(t, partner))).addr,
	})
	get := func(path string, by *signer, iss, customer string, more ...any) seen {
		t.Helper()
		claims := map[string]any{"iss": iss, "aud": "api", "sub": customer, "org": map[string]any{"id": customer}}
		for i := 0; i < len(more); i += 2 {
			claims[more[i].(string)] = more[i+1]
		}
		return w.send(t, "GET", path, "Authorization: Bearer "+by.token(t, claims))
	}
	get("/", corp, "corp", "acme", "sub", "ann").has("Weir-Customer: acme", "Weir-Plan: gold", "Weir-Auth: jwt", "X-Subject: ann", "Bearer ey")
	get("/", partner, "partner", "acme").has("Weir-Customer: partner-acme", "Weir-Plan: free")
	get("/", legacy, "legacy", "acme").has("Weir-Customer: acme")
	w.send(t, "GET", "/", "Authorization: Bearer "+acmeKey).has("Weir-Auth: key")
	get("/", partner, "corp", "acme").has("status 401", "signature")
	get("/", corp, "nobody", "acme").has("status 401", "a different issuer")
	get("/", corp, "corp", "acme", "aud", "another").has("status 401", "audience")
	get("/", corp, "corp", "acme", "exp", 1).has("status 401", "expired")
	get("/", corp, "corp", "frozen").has("status 403", "suspended")
	get("/", corp, "corp", "").has("status 403", "org.id")
	get("/", corp, "corp", "a\r\nWeir-Plan: gold").has("status 403")
	get("/", corp, "corp", "anonymous:192.0.2.1").has("status 403")
	get("/known", corp, "corp", "stranger").has("status 403", "not a known customer")

	groups := []string{"staff", "admins"}
	get("/admin", corp, "corp", "acme", "scope", "read write", "groups", groups).has("status 200", "Weir-Scopes: read write")
	get("/admin", corp, "corp", "acme", "scp", []string{"write"}, "groups", "ops").has("status 200")
	get("/admin", corp, "corp", "acme", "scope", "read", "groups", groups).has("status 403", "insufficient_scope")
	get("/admin", corp, "corp", "acme", "scope", "write", "groups", groups[:1]).has("status 403", "groups")
	get("/admin", legacy, "legacy", "acme", "scope", "write", "groups", groups).has("status 401")
}

func TestAuthCertificates(t *testing.T) {
	t.Parallel()
	ca := newAuthority(t)
	cert, key := ca.issue("server", "127.0.0.1")
	w := startWeir(t, strings.Replace(authBase, `"@web"`, `"@web", tls: true`, 1)+`
tls: {certificates: [{cert: "@cert", key: "@key"}], client_auth: {mode: request, ca: "@ca"}}
routes:
  - {name: email, match: {path: /email}, pool: up, auth: {require: [mtls], mtls: {customer: email}}}
  - {name: api, pool: up, auth: {require: [mtls]}}
`, map[string]string{"up": serve(t, showRequest).addr, "cert": cert, "key": key, "ca": ca.file})
	get := func(path string, pairs ...tls.Certificate) seen {
		t.Helper()
		transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: ca.pool, Certificates: pairs}}
		defer transport.CloseIdleConnections()
		return see(t, &http.Client{Transport: transport}, "GET", "https://"+w.addr("web")+path)
	}
	get("/", ca.pair("a", "acme")).has("Weir-Customer: acme", "Weir-Plan: gold", "Weir-Auth: mtls")
	get("/", ca.pair("f", "frozen")).has("status 403")
	get("/email", ca.pair("a", "acme")).has("status 403", "is missing the field email")
	get("/").has("status 401", "Www-Authenticate: Certificate", "a client certificate")
}

// endless is an endpoint that never ends a tunnel, a response or an upload. It closes uploading when the one upload begins.
func endless(uploading chan struct{}) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			close(uploading)
			_, _ = io.Copy(io.Discard, r.Body)
			return
		}
		if r.Header.Get("Upgrade") == "" {
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
			return
		}
		c, _, _ := http.NewResponseController(w).Hijack()
		defer c.Close()
		fmt.Fprintf(c, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: echo\r\nSeen: %q\r\n\r\n", r.Header)
		_, _ = io.Copy(c, c)
	}
}

// openStream is a response or a tunnel of the endpoint endless.
type openStream struct {
	header http.Header
	ended  chan struct{}
}

// openStreams opens a response and a tunnel. Their requests have these fields.
func (w *weir) openStreams(t *testing.T, fields ...string) (streams []openStream) {
	t.Helper()
	for _, upgrade := range []string{"", "Connection: Upgrade\r\nUpgrade: echo\r\n"} {
		c := dial(t, w.addr("web"))
		noError(t, c.send("GET / HTTP/1.1\r\nHost: a\r\n"+upgrade+strings.Join(fields, "\r\n")+"\r\n\r\n"))
		in := bufio.NewReader(c.c)
		resp, err := http.ReadResponse(in, nil) //nolint:bodyclose // dial closes the connection
		noError(t, err)
		streams = append(streams, watchStream(resp.Header, in))
	}
	return streams
}

func watchStream(header http.Header, body io.Reader) openStream {
	s := openStream{header: header, ended: make(chan struct{})}
	go func() {
		_, _ = io.Copy(io.Discard, body)
		close(s.ended)
	}()
	return s
}

// expectEnds waits for the end of some streams. The others must go on.
func expectEnds(t *testing.T, ending, staying []openStream) {
	t.Helper()
	for i, s := range ending {
		select {
		case <-s.ended:
		case <-time.After(patience(10 * time.Second)):
			t.Fatalf("stream %d goes on", i)
		}
	}
	for i, s := range staying {
		select {
		case <-s.ended:
			t.Errorf("stream %d has ended, and should go on", i)
		default:
		}
	}
}

// TestAuthEndsStreams takes away one customer's key and suspends another. Their tunnel and streams end, and a third one's go on.
func TestAuthEndsStreams(t *testing.T) {
	t.Parallel()
	uploading := make(chan struct{})
	config := authBase + "routes: [{name: api, pool: up, auth: {require: [key]}}]\n"
	w := startWeir(t, config, map[string]string{"up": serve(t, endless(uploading)).addr})
	ending := append(w.openStreams(t, "X-Api-Key: "+acmeKey, "Weir-Plan: forged"), w.openStreams(t, "X-Api-Key: "+shortKey)...)
	seen{t, ending[1].header.Get("Seen")}.has("Weir-Customer").lacks(acmeKey, "forged")
	staying := w.openStreams(t, "X-Api-Key: "+otherKey)
	upload := dial(t, w.addr("web"))
	noError(t, upload.send("POST / HTTP/1.1\r\nHost: a\r\nX-Api-Key: "+acmeKey+"\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nx\r\n"))
	<-uploading

	config = strings.Replace(config, "plan: gold\n", "plan: gold\n    suspended: true\n", 1)
	w.writeConfig(strings.Replace(config, sha256Of(shortKey), sha256Of("another"), 1))
	if got := upload.read(patience(10*time.Second), false); got.status != http.StatusForbidden {
		t.Errorf("the upload got %d, %v", got.status, got.err)
	}
	eventually(t, 5*time.Second, "the log says why", func() bool { return strings.Count(w.log.String(), `"ended":"revoked"`) == len(ending)+1 })
	expectEnds(t, ending, staying)
}

// TestAuthCommands asks about customers with explain and check, and replays their log with simulate.
func TestAuthCommands(t *testing.T) {
	t.Parallel()
	w := startWeir(t, strings.Replace(authBase, "{name: gold}", "{name: gold, limits: {daily: {limit: 5}}}", 1)+`
routes:
  - {name: scoped, match: {path: /scoped}, pool: up, auth: {require: [key], scopes: [write]}}
  - {name: api, pool: up, auth: {require: [key], key: {header: X-Api-Key, query: k}}}
policies: [{name: daily, dimensions: [customer], limit: 2, window: 8760h, algorithm: fixed_window}]
`, map[string]string{"up": serve(t, showRequest).addr})
	run := func(input string, args ...string) seen {
		t.Helper()
		cmd := exec.Command(weirBin, args...)
		cmd.Stdin = strings.NewReader(input)
		out, _ := cmd.CombinedOutput()
		return seen{t, fmt.Sprintf("exit %d\n%s", cmd.ProcessState.ExitCode(), out)}.lacks(acmeKey, otherKey)
	}
	admin, acme := "--admin="+w.adminURL(""), "acme, plan gold, key "+sha256Of(acmeKey)[:12]

	run("", "explain", admin, "GET", "/?a=1&k="+acmeKey).has(acme, "5 of 5 left", "GET /?a=1 ")
	run("", "explain", "-c", w.config, "GET", "/", "-H", "X-Api-Key: "+acmeKey).has(acme)
	run("", "explain", admin, "GET", "/", "--customer", "other").has("other, plan free", "2 of 2 left")
	run("", "explain", admin, "GET", "/", "--customer", "frozen").has("403", "suspended")
	run("", "explain", admin, "GET", "/").has("401", "the route accepts key")

	run(acmeKey+"\r\n", "check", admin, "--api-key", "-").has("exit 0", acme, "4 left")
	run("", "check", admin, "--customer", "acme").has("exit 0", "3 left")
	run("", "check", admin, "--key", "any", "-m", "customer=acme").has("exit 0", "2 left")
	run("", "check", admin, "--api-key", otherKey, "--endpoint", "/scoped").has("exit 1", "403", "scope write")
	run("", "check", admin, "--api-key", "wrong").has("exit 1", "401")
	run("", "check", admin, "--customer", "nobody").has("exit 1", "no such customer")

	// With what the checks have spent, the gateway allows 2 of acme's 4 requests. In a replay its plan allows all.
	for range 4 {
		w.send(t, "GET", "/", "X-Api-Key: "+acmeKey)
		w.send(t, "GET", "/", "X-Api-Key: "+otherKey)
	}
	eventually(t, 5*time.Second, "the log", func() bool { return strings.Count(w.log.String(), `"status":429`) == 4 })
	var lines strings.Builder
	for line := range strings.Lines(w.log.String()) {
		if strings.HasPrefix(line, "{") {
			lines.WriteString(line)
		}
	}
	log := filepath.Join(w.dir, "access.log")
	noError(t, os.WriteFile(log, []byte(lines.String()), 0o600))
	run("", "simulate", "--log", log, "-c", w.config, "--json").has("exit 0", `"client": "other"`).lacks("acme")
	config, err := os.ReadFile(w.config)
	noError(t, err)
	exempt := strings.Replace(string(config), "{name: free}", "{name: free, limits: {daily: {limit: unlimited}}}", 1)
	run(exempt, "simulate", "--log", log, "--policy", "-", "--json").has("exit 0", `"clients": []`)
}
