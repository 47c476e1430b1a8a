package limits

import (
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"weir/tests/fixtures"
	"weir/tests/harness"
)

const formHeader = "Content-Type: application/x-www-form-urlencoded"

const formsConfig = harness.Base + `
trusted_proxies: [127.0.0.1/32]
listeners: [{name: web, address: "@web"}, {name: ask, address: "@ask", decide: traefik}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes: [{name: all, pool: up}]
dimensions:
  - {name: email, from: ["form:user[email]", "json:user.email"], normalize: true}
  - {name: guess, from: "form:user[password]"}
  - {name: id, from: "query:id"}
  - {name: tag, from: "header:x-tag"}
policies:
  - {name: logins, when: 'request.path == "/login" && email != ""', dimensions: [email], limit: 2, window: 1h}
  - {name: trial, mode: shadow, dimensions: [guess], limit: 1, window: 1h}
  - {name: prices, when: 'request.path == "/price"', dimensions: [id, tag], limit: 99}
`

func TestLoginForm(t *testing.T) {
	t.Parallel()
	g := fixtures.StartBodyGateway(t, formsConfig)
	post := func(status int, path, body string, headers ...string) {
		t.Helper()
		g.Post(path, body, status, headers...).Body.Close()
	}
	const fromBrowser = "utf8=%E2%9C%93&authenticity_token=a%2Bb%3D%3D&user%5Bemail%5D=J%C3%B6rg%40a.org&user%5Bpassword%5D=hunter2&keep=0&keep=1"
	post(200, "/login", fromBrowser, formHeader)
	post(200, "/login", `{"user":{"email":" JÖRG@a.org"}}`, harness.JSONHeader)
	post(429, "/login", fromBrowser, formHeader)
	post(429, "/Login/", fromBrowser, formHeader)
	post(200, "/login", "user[email]=ann@a.org", formHeader)
	post(400, "/login", "user[email]=bob&"+fromBrowser, formHeader)
	post(200, "/comment", "user[password]=1&user[password]=2&"+fromBrowser, formHeader)
	post(200, "/upload", strings.Repeat("x", 2<<20), "Content-Type: image/png")

	const chunked = "POST /login HTTP/1.1\r\nHost: a\r\n" + formHeader + "\r\nTransfer-Encoding: chunked\r\n\r\n" +
		"7\r\nuser[em\r\n14\r\nail]=j%C3%B6rg@a.org\r\n0\r\n\r\n"
	if resp := harness.Dial(t, g.Addr("web")).Ask(chunked); resp.Status != 429 {
		t.Errorf("a chunked form got %+v", resp)
	}
	if resp, _ := harness.Fetch(t, "GET", g.URL("/login"), ""); resp.StatusCode != 200 {
		t.Errorf("the login page got %d", resp.StatusCode)
	}

	out, _ := exec.Command(harness.Bin, "explain", "--admin", g.AdminURL(""), "-d", fromBrowser, "POST", "/login").CombinedOutput()
	if text := string(out); !fixtures.HasMembers(text, "email = jörg@a.org", "guess = [redacted]", "429") || strings.Contains(text, "hunter2") {
		t.Errorf("explain says:\n%s", text)
	}
	if _, got := g.Admin("GET", "/api/v1/metrics?key=J%C3%96RG@a.org", ""); !fixtures.HasMembers(got, `"policy":"logins"`, `"remaining":0`) {
		t.Errorf("a lookup in another spelling finds %s", got)
	}
	const allowed = `weir_limiter_decisions_total{decision="allowed",mode="shadow",policy="trial"} 1`
	if _, got := g.Admin("GET", "/metrics", ""); !strings.Contains(got, allowed) {
		t.Errorf("the shadow policy has not counted the form: %s is missing", allowed)
	}
}

func TestLimitsTouchOnlyTheirRequestsAtEveryEntrance(t *testing.T) {
	t.Parallel()
	g := fixtures.StartBodyGateway(t, formsConfig)
	forwardAuth := func(status int, target, fields string) {
		t.Helper()
		const head = "GET / HTTP/1.1\r\nHost: a\r\nX-Forwarded-Method: POST\r\nX-Forwarded-Host: a\r\nX-Forwarded-For: 127.0.0.2\r\n"
		if resp := harness.Dial(t, g.Addr("ask")).Ask(head + "X-Forwarded-Uri: " + target + "\r\n" + fields + "\r\n"); resp.Status != status {
			t.Errorf("forward auth for %s %q: got %+v, want %d", target, fields, resp, status)
		}
	}
	forwardAuth(200, "/other?id=1&id=2", "X-Tag: 1\r\nX-Tag: 2\r\n")
	forwardAuth(400, "/price?id=1&id=2", "X-Tag: 1\r\n")
	forwardAuth(400, "/Price?id=1", "X-Tag: 1\r\nX-Tag: 2\r\n")
	forwardAuth(500, "/login", "")

	for target, isRefused := range map[string]bool{"/other?id=1&id=2": false, "/price?id=1&id=2": true, "/login": true} {
		for call, fields := range map[string]string{"check": `"metadata":{"endpoint":%q}`, "explain": `"url":%q`} {
			question := fmt.Sprintf(`{`+fields+`,"headers":{"x-tag":"1"},"body":"user[email]=a&user[email]=b"}`, target)
			status, got := g.Admin("POST", "/api/v1/"+call, question)
			if fixtures.HasMembers(got, `"status":400`) != isRefused || !isRefused && status != 200 || !fixtures.HasMembers(got, `"allowed"`) && !fixtures.HasMembers(got, `"verdict"`) {
				t.Errorf("%s of %s: %d %s", call, target, status, got)
			}
		}
	}
}

func TestHonestBodiesPass(t *testing.T) {
	t.Parallel()
	up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		size, _ := io.Copy(io.Discard, r.Body)
		fmt.Fprint(w, size)
	})
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
dimensions: [{name: account, from: ["form:username", "json:username"]}]
routes: [{name: small, match: {path: /small}, pool: up, request: {json: {max: 1KiB}}}, {name: all, pool: up}]
policies: [{name: tries, dimensions: [account], limit: 2, window: 1h}]
`, map[string]string{"up": up.Addr})
	f := func(path, contentType, body string, want int) {
		t.Helper()
		resp, size := harness.Fetch(t, "POST", w.URL(path), body, "Content-Type: "+contentType)
		if resp.StatusCode != want || (want == 200 && size != fmt.Sprint(len(body))) {
			t.Errorf("%s with %s: got %d %s, want %d", path, contentType, resp.StatusCode, size, want)
		}
	}
	withPhoto := func(size int) string {
		const part = "--B\r\nContent-Disposition: form-data; name="
		return part + "photo; filename=a.jpg\r\n\r\n" + strings.Repeat("\xff", size) + "\r\n" + part + "username\r\n\r\nann\r\n--B--\r\n"
	}
	const multipart, latin = "multipart/form-data; boundary=B", "application/json; charset=ISO-8859-1"
	f("/small", multipart, withPhoto(2<<10), 413)
	f("/", latin, `{"username": "änn"}`, 415)
	f("/", multipart, withPhoto(8<<20), 200)
	f("/", latin, `{"username": "ann"}`, 200)
	f("/", multipart, withPhoto(8<<20), 429)
}
