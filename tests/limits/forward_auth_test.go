package limits

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"weir/tests/fixtures"
	"weir/tests/harness"
)

// decidingConfig has no pool. Only 127.0.0.1 is a trusted proxy.
var decidingConfig = harness.Base + `
listeners: [{name: web, address: "@web", decide: @proxy, refuse_preflights: false}]
trusted_proxies: [127.0.0.1/32]
dimensions: [{name: user, from: "header:x-user"}]
routes:
  - {name: login, match: {path: /login, methods: [POST], hosts: [shop.test]}}
  - {name: paid, match: {path: "/paid/*"}, auth: {require: [key]}}
  - {name: gold, match: {path: /gold}, auth: {require: [key]}}
  - {name: closed, match: {path: /closed}, respond: {status: 403}}
  - {name: moved, match: {path: /moved}, redirect: {to: "https://new.test/", status: 302}}
  - {name: inside, match: {path: /inside}, deny: [127.0.0.2]}
  - {name: browser, match: {path: /browser}, auth: {require: [key]}, cors: {origins: ["https://app.test"]}}
  - name: staff
    match: {path: /staff}
    auth: {require: [forward], forward: {url: "http://@service/", response_headers: [X-Groups]}, default_plan: staff}
  - {name: open, match: {path: "/open/*"}}
policies:
  - {name: logins, routes: [login], dimensions: [ip], limit: 2, window: 1h}
  - {name: monthly, routes: [paid], dimensions: [customer], algorithm: quota, window: month, limit: 1}
  - {name: browsers, routes: [browser], dimensions: [customer], limit: 2, window: 1h}
  - {name: users, routes: [open], dimensions: [user], when: user != "", limit: 1000}
switches: [{name: beta}]
plans: [{name: pro, routes: [paid, browser], limits: {monthly: {limit: 2}}}, {name: staff}]
customers: [{name: acme, plan: pro, keys: [{sha256: "` + fixtures.SHA256Of(fixtures.DecidedKey) + `", scopes: [read]}]}]
`

// recipes are the files of deploy/proxies, with the language of their blocks in the manual. It links to those without one.
var recipes = map[string]struct{ file, language string }{
	"nginx":   {"nginx.conf", ""},
	"traefik": {"traefik.yaml", "yaml traefik"},
	"caddy":   {"Caddyfile", ""},

	"ingress-nginx": {"ingress-nginx.yaml", ""},
}

func TestRecipesInTheManualAreTheFiles(t *testing.T) {
	t.Parallel()
	page := harness.ReadPage(t, "../docs/forward-auth.md")
	for _, r := range recipes {
		if r.language == "" {
			if !strings.Contains(page, "(../deploy/proxies/"+r.file+")") {
				t.Errorf("docs/forward-auth.md has no link to %s", r.file)
			}
			continue
		}
		if got, want := harness.CodeBlocks(page, r.language), harness.ReadPage(t, "../deploy/proxies/"+r.file); got != want {
			t.Errorf("docs/forward-auth.md has\n%s\nbut %s has\n%s", got, r.file, want)
		}
	}
}

// startRecipe runs a proxy with its recipe, in which only the addresses are changed, and returns where it listens.
// nginx and Caddy also get a gateway that is stopped.
// The changes are pairs of a text in the recipe and its replacement, and args are Traefik's.
func startRecipe(t *testing.T, program proxyProgram, weir, endpoint string, changes []string, args ...string) (address string) {
	proxy := program.proxy
	address = harness.FreeAddr(t)
	_, port, _ := net.SplitHostPort(address)
	stopped := harness.FreeAddr(t)
	text := harness.ReadPage(t, "../deploy/proxies/"+recipes[proxy].file)
	if proxy == "ingress-nginx" {
		text = ingressNginxConfig(t, text, !program.noSnippets)
	}
	text = strings.NewReplacer(changes...).Replace(text)
	text = strings.NewReplacer(
		"server 127.0.0.1:8081", "server "+stopped+" max_fails=0; server "+weir,
		"reverse_proxy 127.0.0.1:8081", "reverse_proxy "+stopped+" "+weir,
		"127.0.0.1:8081", weir,
		"127.0.0.1:3000", endpoint,
		"listen 8000", "listen "+address,
		":8000 {", ":"+port+" {\n\tbind 127.0.0.1",
	).Replace(text)
	if program.isNginx() {
		harness.StartNginx(t, address, text)
		return address
	}

	dir := t.TempDir()
	file := filepath.Join(dir, recipes[proxy].file)
	args = append(args, "--entrypoints.web.address="+address, "--providers.file.filename="+file, "--global.checknewversion=false")
	if proxy == "caddy" {
		text = "{\n\tadmin off\n}\n" + text
		args = []string{"run", "--config", file}
	}
	harness.NoError(t, os.WriteFile(file, []byte(text), 0o600))
	var log harness.LockedBuffer
	cmd := exec.Command(program.path, args...)
	cmd.Env = []string{"HOME=" + dir}
	cmd.Stdout, cmd.Stderr = &log, &log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	harness.NoError(t, cmd.Start())
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
		if t.Failed() {
			t.Logf("%s's output:\n%s", proxy, log.String())
		}
	})
	harness.Eventually(t, 30*time.Second, proxy+" serves its recipe", func() bool {
		resp, _, err := harness.TryFetch(harness.PlainClient, "GET", "http://"+address+"/open/ready", "")
		return err == nil && resp.StatusCode == http.StatusOK
	})
	return address
}

// clientAt sends its requests from a loopback address.
func clientAt(ip string) *http.Client {
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(ip)}}
	client := *harness.PlainClient
	client.Transport = &http.Transport{DialContext: dialer.DialContext, DisableKeepAlives: true}
	return &client
}

func TestForwardAuthRecipes(t *testing.T) {
	t.Parallel()
	withEachProxy(t, testRecipe)
}

func testRecipe(t *testing.T, program proxyProgram) {
	proxy := program.proxy
	endpoint := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) { json.NewEncoder(w).Encode(r.Header) })
	w := harness.Start(t, strings.Replace(decidingConfig, `data_dir: ""`, `data_dir: "@dir/data"`, 1), map[string]string{"proxy": proxy})
	address := startRecipe(t, program, w.Addr("web"), endpoint.Addr, nil)
	client := clientAt("127.0.0.2")
	ask := func(status int, method, path string, fields ...string) (http.Header, string) {
		t.Helper()
		before, body := endpoint.Hits.Load(), ""
		if method == "POST" {
			body = "a=b"
		}
		resp, text, err := harness.TryFetch(client, method, "http://"+address+path, body, append(fields, "Host: shop.test")...)
		harness.NoError(t, err)
		if reached := endpoint.Hits.Load() > before; resp.StatusCode != status || reached != (status == 200) {
			t.Fatalf("%s %s %q: %d, want %d; reached the endpoint: %v\n%s", method, path, fields, resp.StatusCode, status, reached, text)
		}
		return resp.Header, text
	}
	has := func(what, text string, want ...string) {
		t.Helper()
		for _, part := range want {
			if !strings.Contains(text, part) {
				t.Errorf("%s: no %s in %q", what, part, text)
			}
		}
	}

	// A route's policy counts by the client's address, however the client spells the path or describes itself.
	h, _ := ask(200, "POST", "/login")
	if proxy != "traefik" {
		has("a 200", h.Get("RateLimit")+h.Get("RateLimit-Policy"), `"logins";r=1;`, `"logins";q=2;`)
	}
	ask(200, "POST", "/%6cogin?next=/")
	h, body := ask(429, "POST", "/login")
	has("a 429", h.Get("RateLimit")+h.Get("RateLimit-Policy")+h.Get("Content-Type"), `"logins";r=0;`, `"logins";q=2;`, "problem+json")
	has("a 429", body, `"status":429`, "policy logins allows 2 per 1h")
	if h.Get("Retry-After") == "" {
		t.Error("a 429 has no Retry-After")
	}
	ask(429, "POST", "/login", "X-Original-URI: /open/a", "X-Original-Method: GET", "X-Forwarded-Uri: /open/a",
		"X-Forwarded-Method: GET", "X-Forwarded-Host: other.test", "X-Forwarded-For: 192.0.2.1", "Forwarded: for=192.0.2.1",
		"X-Original-URL: http://shop.test/open/a")
	ask(429, "POST", "/login", "Content-Type: application/grpc-web") // weir as a proxy refuses that with a 200
	ask(404, "GET", "/login")
	ask(403, "GET", "/inside")
	ask(403, "GET", "/closed")
	h, _ = ask(302, "GET", "/moved")
	has("a redirect", h.Get("Location"), "https://new.test/")
	if proxy != "traefik" { // which resolves the dots for the endpoint too
		ask(400, "GET", "/paid/../open/a")
	}
	ask(400, "GET", "/open/a", "X-User: a", "X-User: b")

	// API keys and plans. The endpoint learns who called, and nothing that the client claims.
	key := "X-Api-Key: " + fixtures.DecidedKey
	h, body = ask(401, "GET", "/paid/a")
	has("a 401", body, `"status":401`)
	if h.Get("WWW-Authenticate") == "" {
		t.Error("a 401 has no WWW-Authenticate")
	}
	ask(403, "GET", "/gold", key)
	ask(404, "GET", "/Gold/", key)
	forged := []string{"Weir-Customer: forged", "Weir-Plan: forged", "Weir-Auth: forged", "Weir-Key-Id: forged", "Weir-Scopes: forged",
		"Weir-Switches: forged", "Weir-Limited: forged", "Weir-Degraded: forged", "X-Forwarded-Host: forged"}
	_, paid := ask(200, "GET", "/paid/a", append(forged, key)...)
	has("the endpoint", paid, `"Weir-Customer":["acme"]`, `"Weir-Plan":["pro"]`, `"Weir-Auth":["key"]`, `"Weir-Scopes":["read"]`,
		`"Weir-Switches":["beta"]`)
	h, open := ask(200, "GET", "/open/a", forged...)
	if seen := paid + open; strings.Contains(seen, "forged") || strings.Contains(seen, fixtures.DecidedKey) || h.Get("RateLimit") != "" {
		t.Errorf("the endpoint got %s, and the client %v", seen, h)
	}
	if strings.Contains(open, "Weir-Customer") || strings.Contains(paid+open, "header.") {
		t.Errorf("the endpoint got fields that weir has not set: %s%s", paid, open)
	}
	ask(200, "GET", "/paid/b", key)
	ask(429, "GET", "/paid/c", key)
	ask(400, "GET", "/staff", "X-Groups: admins")
	ask(400, "GET", "/open/a", "X-Groups: admins")

	// nginx and recent versions of Caddy drop such a name. Otherwise weir must refuse it.
	resp, echoed, err := harness.TryFetch(client, "GET", "http://"+address+"/open/a", "", "X_Groups: admins", "Host: shop.test")
	harness.NoError(t, err)
	if wasDropped := resp.StatusCode == 200 && !strings.Contains(echoed, "admins"); !wasDropped {
		ask(400, "GET", "/open/a", "X_Groups: admins")
	}
	h, _ = ask(401, "GET", "/browser", "Origin: https://app.test")
	has("a refusal for a browser", h.Get("Access-Control-Allow-Origin"), "https://app.test")

	// Only a route with cors lets a preflight pass without a key.
	preflight := []string{"Origin: https://app.test", "Access-Control-Request-Method: GET"}
	ask(200, "OPTIONS", "/browser", preflight...)
	ask(401, "OPTIONS", "/paid/a", preflight...)
	ask(401, "OPTIONS", "/browser?_method=GET", preflight...)
	for _, field := range []string{"X-HTTP-Method-Override: GET", "Content-Type: application/json", "Cookie: session=1"} {
		ask(401, "OPTIONS", "/browser", append(preflight, field)...)
	}
	ask(200, "OPTIONS", "/browser", preflight...)
	ask(429, "OPTIONS", "/browser", preflight...)

	// Metrics and usage show what the client got.
	if n := w.Metric("weir_http_requests_total", `route="login"`, `code="4xx"`); n != 3 {
		t.Errorf("%v refusals in the metrics, want 3", n)
	}
	harness.Eventually(t, 30*time.Second, "acme's usage is counted", func() bool {
		_, usage := w.Admin("GET", "/api/v1/usage?customer=acme&route=paid", "")
		return strings.Contains(usage, `"requests": 2`) && strings.Contains(usage, `"refused": 1`)
	})

	if status, answer := w.Admin("POST", "/api/v1/blocks", `{"dimension": "user", "value": "mallory"}`); status >= 300 {
		t.Fatal(answer)
	}
	ask(403, "GET", "/open/a", "X-User: mallory")

	// Nothing passes while weir is away.
	w.Kill()
	ask(map[string]int{"nginx": 500, "ingress-nginx": 500, "traefik": 500, "caddy": 502}[proxy], "GET", "/open/a")
}

func TestForwardAuthNeedsATrustedProxyAndItsFields(t *testing.T) {
	t.Parallel()
	config := strings.Replace(decidingConfig, "listeners: [", `listeners: [{name: front, address: "@front"}, `, 1)
	w := harness.Start(t, config, map[string]string{"proxy": "caddy"})
	fields := []string{"X-Forwarded-Method: GET", "X-Forwarded-Uri: /open/a", "X-Forwarded-Host: shop.test", "X-Forwarded-For: 192.0.2.1"}
	ask := func(from, url string, status int, want string, fields ...string) {
		t.Helper()
		resp, body, err := harness.TryFetch(clientAt(from), "GET", url, "", fields...)
		harness.NoError(t, err)
		if resp.StatusCode != status || !strings.Contains(body, want) {
			t.Errorf("%q: %d %s, want %d and %q", fields, resp.StatusCode, body, status, want)
		}
	}
	ask("127.0.0.1", w.URL("/"), 200, "", fields...)
	ask("127.0.0.2", w.URL("/"), 403, "only trusted_proxies", fields...)
	for i, field := range fields {
		name, _, _ := strings.Cut(field, ":")
		ask("127.0.0.1", w.URL("/"), 500, strings.ToLower(name), append(fields[:i:i], fields[i+1:]...)...)
	}
	ask("127.0.0.1", w.URL("/"), 500, "one x-forwarded-uri", append(fields, "X-Forwarded-Uri: /open/b")...)
	for _, target := range []string{"/open/a b", "open", "http://shop.test/open/a", "/open/%2e%2e/paid/a", "/open/%zz"} {
		ask("127.0.0.1", w.URL("/"), 400, "bad_request", fields[0], "X-Forwarded-Uri: "+target, fields[2], fields[3])
	}
	ask("127.0.0.1", "http://"+w.Addr("front")+"/open/a", 404, "has no pool")
}

func TestForwardAuthCanRefusePreflights(t *testing.T) {
	t.Parallel()
	config := strings.Replace(decidingConfig, "listeners: [", `listeners: [{name: strict, address: "@strict", decide: caddy, refuse_preflights: true}, `, 1)
	config = strings.Replace(config, "respond: {status: 403}", `respond: {status: 403}, cors: {origins: ["https://app.test"]}`, 1)
	w := harness.Start(t, config, map[string]string{"proxy": "caddy"})
	preflight := func(listener, path string, status int) {
		t.Helper()
		resp, body := harness.Fetch(t, "GET", "http://"+w.Addr(listener)+"/", "", "X-Forwarded-Method: OPTIONS", "X-Forwarded-Uri: "+path,
			"X-Forwarded-Host: shop.test", "X-Forwarded-For: 192.0.2.1", "Origin: https://app.test", "Access-Control-Request-Method: GET")
		if resp.StatusCode != status {
			t.Errorf("%s at %s: %d %s, want %d", path, listener, resp.StatusCode, body, status)
		}
	}
	preflight("web", "/browser", 200)
	preflight("web", "/closed", 403)
	preflight("strict", "/browser", 401)
}

func TestCheckOnAListener(t *testing.T) {
	t.Parallel()
	const checker, viewer = "token-of-the-checker", "token-of-the-viewer"
	config := strings.Replace(decidingConfig, `admin: {address: "@admin"}`, fmt.Sprintf(
		`admin: {address: "@admin", tokens: [{name: app, token: %s, role: checker}, {name: eye, token: %s}]}`, checker, viewer), 1)
	config = strings.Replace(config, "limit: 1000}", "limit: 10, window: 1h, cost: 4}", 1)
	w := harness.Start(t, config, map[string]string{"proxy": "check"})
	check := func(token, body string, status int, want ...string) {
		t.Helper()
		resp, answer := harness.Fetch(t, "POST", w.URL("/api/v1/check"), body, "Content-Type: application/json", "Authorization: Bearer "+token)
		answer += fmt.Sprint(resp.Header)
		for _, part := range want {
			if !strings.Contains(answer, part) {
				t.Errorf("%s: no %s in %s", body, part, answer)
			}
		}
		if resp.StatusCode != status {
			t.Errorf("%s: %d, want %d\n%s", body, resp.StatusCode, status, answer)
		}
	}
	const ann = `{"metadata": {"endpoint": "/open/a"}, "headers": {"X-User": "ann"}}`
	check("wrong", ann, 401)
	check(viewer, ann, 403)
	check(checker, ann, 200, `"remaining": 6`, `Ratelimit:["users";r=6;`)
	check(checker, `{"key": "k", "metadata": {"endpoint": "/open/a", "user": "ann"}}`, 200, `"remaining": 2`)
	check(checker, ann, 429, "Retry-After:")
	check(checker, `{"metadata": {"endpoint": "/paid/a"}, "headers": {"x-api-key": "`+fixtures.DecidedKey+`"}}`, 200, `"customer": "acme"`, `"limit": 2`)
	check(checker, `{"metadata": {"endpoint": "/paid/a"}, "headers": {"x-api-key": "wrong"}}`, 429, `"status": 401`)
	check(checker, `{"key": "k", "api_key": null, "metadata": {"endpoint": "/paid/a"}}`, 429, `"status": 401`)
	check(checker, `{"api_key": "", "metadata": {"endpoint": "/paid/a"}}`, 429, `"status": 401`)
	check(checker, `{"headers": {}, "metadata": {"endpoint": "/open/a"}}`, 200)
	check(checker, `{"api_key": ""}`, 422, "is missing")
	check(checker, `{"checks": [{"key": "k", "customer": "", "metadata": {"endpoint": "/paid/a"}}]}`, 200, `"status": 401`)
	check(checker, `{"headers": {"x-user": "a\r\nb"}}`, 422, "control character")
	check(checker, `{"key": `, 400)
	check(checker, `{"key": "k"}`+strings.Repeat(" ", 1<<19), 200)
	check(checker, `{"key": "k"}`+strings.Repeat(" ", 1<<20), 413)
	for _, path := range []string{"/", "/metrics", "/api/v1/policies", "/open/a"} {
		if resp, _ := harness.Fetch(t, "GET", w.URL(path), "", "Authorization: Bearer "+checker); resp.StatusCode != 404 {
			t.Errorf("GET %s: %d", path, resp.StatusCode)
		}
	}

	w.WriteConfig(strings.Replace(config, checker, "the-next-token-of-the-checker", 1))
	harness.Eventually(t, 15*time.Second, "a reload replaces the token", func() bool {
		resp, _ := harness.Fetch(t, "POST", w.URL("/api/v1/check"), ann, "Content-Type: application/json", "Authorization: Bearer "+checker)
		return resp.StatusCode == 401
	})
}

func TestTutorialBehindAProxy(t *testing.T) {
	t.Parallel()
	const path = "../docs/tutorials/behind-a-proxy.md"
	harness.FollowTutorial(t, path, func(term harness.Terminal) {
		harness.NoError(t, os.WriteFile(filepath.Join(term.Dir, "nginx.conf"), []byte(harness.CodeBlocks(harness.ReadPage(t, path), "nginx")), 0o600))
		harness.NoError(t, os.WriteFile(filepath.Join(term.Dir, "weir.conf"), []byte(harness.ReadPage(t, "../deploy/proxies/nginx.conf")), 0o600))
		t.Cleanup(func() { // nginx is a daemon, and a failure skips the tutorial's last step
			if t.Failed() {
				term.Run(`[ ! -f nginx.pid ] || kill "$(cat nginx.pid)"`, 0)
			}
		})
	})
}
