package limits

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"weir/tests/fixtures"
	"weir/tests/harness"
)

var bodiesConfig = fmt.Sprintf(`
node: {name: test, data_dir: data, json_memory: 8MiB}
admin: {address: "@admin"}
telemetry: {access_log: {output: "off"}}
trusted_proxies: [127.0.0.1/32]
listeners: [{name: web, address: "@web"}, {name: ask, address: "@ask", decide: traefik}]
dimensions: [{name: model, from: "json:model", values: [small, large, rare], default: other}]
pools: [{name: a, endpoints: [{address: "@first"}]}, {name: b, endpoints: [{address: "@second"}]}]
usage: {by: [customer, model]}
routes:
  - {name: usage, match: {path: /usage}, usage: true, auth: &key {require: [key]}}
  - {name: files, match: {path: /files}, auth: *key, ignore_body: true, pool_by: plan, split: [{pool: a}, {pool: b, for: [pro]}]}
  - name: chat
    auth: *key
    priority: {from: "json:tier"}
    pool_by: model
    split: [{pool: a, for: [small, other]}, {pool: b, for: [large]}]
policies:
  - {name: tokens, routes: [chat], dimensions: [customer, model], algorithm: quota, limit: 100, window: never, cost: "request.json.?n.orValue(1)"}
  - {name: trial, routes: [chat], mode: shadow, limit: 1, when: "request.json.trial > 1"}
plans:
  - name: pro
    prices:
      - {name: small, when: 'model == "small"', currency: EUR, price: 1}
      - {name: large, when: 'model == "large"', currency: EUR, price: 100}
customers: [{name: acme, plan: pro, keys: [{sha256: %x}]}]
`, sha256.Sum256([]byte(fixtures.BodiesKey)))

func TestBodyLimits(t *testing.T) {
	t.Parallel()
	g := fixtures.StartBodyGateway(t, bodiesConfig)
	g.Leaves(`{"model":"large","n":10}`, "b", 90, harness.JSONHeader)
	g.Leaves(` {"mod\u0065l": "l\u0061rge", "trial": "text"} `, "b", 89, "Content-Type: text/plain; charset=UTF-8")
	g.Leaves(`{"text":"`+strings.Repeat("x", 900_000)+`","model":"large"}`, "b", 88)
	g.Leaves(`{"model":"made-up"}`, "a", 99)
	g.Leaves(``, "a", 98)

	for _, members := range []string{
		`"model":"small"`, `"Model":"small"`, `"n":-1`, `"n":"5"`, `"n":1e18`, `"n":1,"n":99`, `"N":99`, `"tier":"low","tier":"high"`, ``,
	} {
		g.Gets(400, `{"model":"large",`+members+`}`)
	}
	g.Gets(400, "\uFEFF{}")
	g.Gets(404, `{"model":"rare"}`)
	g.Gets(429, `{"model":"large","n":89}`)
	g.Gets(413, `{"a":"`+strings.Repeat("x", 1<<20)+`"}`)
	g.Gets(415, `{}`, "Content-Encoding: gzip")
	g.Gets(415, `{}`, harness.JSONHeader+"; charset=utf-7")
	g.Gets(415, `{}`, "Content-Type: multipart/form-data; boundary=json")
	g.Gets(415, `{"a":"&model=large&"}`, "Content-Type: application/x-www-form-urlencoded")

	// A batch pays for all its calls, or for none.
	g.Leaves(`[{"model":"small","n":20},{"n":8},{"model":"small","n":30}]`, "a", 50)
	g.Gets(429, `[{"n":1},{"model":"small","n":30},{"model":"small","n":30}]`)
	g.Gets(400, `[{"model":"small"},{"model":"large"}]`)
	g.Gets(400, `[]`)
	g.Gets(400, `[{},[{}]]`)
	g.Gets(400, `[{},{"n":-1}]`)
	g.Gets(400, "["+strings.Repeat("{},", 1000)+"{}]")
	g.Leaves(`{}`, "a", 89)

	raw := func(listener, request string, status int) {
		t.Helper()
		request = strings.Replace(request, "\n", " HTTP/1.1\nHost: a\n", 1)
		request = strings.NewReplacer("\n", "\r\n", "KEY", "X-Api-Key: "+fixtures.BodiesKey).Replace(request)
		if resp := harness.Dial(t, g.Addr(listener)).Ask(request); resp.Status != status {
			t.Errorf("%q: %+v, want %d", request, resp, status)
		}
	}
	raw("web", "POST /\nContent-Length: 100000\nExpect: 100-continue\n\n", 401)
	raw("web", "POST /\nKEY\nTransfer-Encoding: chunked\n\n4\n{\"mo\nd\ndel\":\"large\"}\n0\n\n", 200)
	raw("web", "GET /\nKEY\nConnection: upgrade\nUpgrade: websocket\n\n", 400)
	const described = "GET /\nKEY\nX-Forwarded-Method: POST\nX-Forwarded-Host: a\nX-Forwarded-For: 127.0.0.2\nX-Forwarded-Uri: "
	raw("ask", described+"/\n\n", 500)
	raw("ask", described+"/files\n\n", 200)
	g.Leaves(`{"model":"large"}`, "b", 86)
	if resp, _ := harness.Fetch(t, "POST", g.URL("/files"), "not JSON", "X-Api-Key: "+fixtures.BodiesKey); resp.Header.Get("Pool") != "b" {
		t.Errorf("the plan's pool: %v", resp)
	}

	// A block of the default value spares the listed ones.
	if status, body := g.Admin("POST", "/api/v1/blocks", `{"dimension":"model","value":"other"}`); status >= 300 {
		t.Fatal(body)
	}
	g.Gets(403, `[{"model":"small"},{"model":"made-up"}]`)
	g.Leaves(`{"model":"small"}`, "a", 49)
}

func TestBodyInChecks(t *testing.T) {
	t.Parallel()
	g := fixtures.StartBodyGateway(t, bodiesConfig)
	f := func(call, fields, body string, want ...string) {
		t.Helper()
		if _, got := g.Admin("POST", "/api/v1/"+call, fmt.Sprintf(`{"customer":"acme",%s,"body":%q}`, fields, body)); !fixtures.HasMembers(got, want...) {
			t.Errorf("%s of %s: %s, want %s", call, body, got, want)
		}
	}
	const routed = `"metadata":{"endpoint":"/"}`
	f("check", routed, `{"model":"large","n":10}`, `"remaining":90`)
	f("check", `"policies":["tokens"]`, `[{"model":"large","n":2},{"model":"large","n":3}]`, `"remaining":85`)
	f("check", `"metadata":{"endpoint":"/","model":"large"}`, ``, `"remaining":84`)
	f("check", routed, `{"n":-1}`, `"allowed":false`, `"status":400`)
	f("explain", `"url":"/"`, `{"model":"large","n":7,"tier":"low"}`, `"cost":7`, `"remaining":84`, `"pool":"b"`, `"priority":"low"`)
	f("explain", `"url":"/"`, `[{"model":"small"},{"n":60},{"n":60}]`, `"cost":120`, `"status":429`)
	f("explain", `"url":"/"`, `{"model":"rare"}`, `"status":404`)

	file := filepath.Join(t.TempDir(), "body.json")
	harness.NoError(t, os.WriteFile(file, []byte(`{"model":"large"}`), 0o600))
	out, err := exec.Command(harness.Bin, "explain", "--admin", g.AdminURL(""), "--customer", "acme", "-d", "@"+file, "POST", "/").CombinedOutput()
	if err != nil || !fixtures.HasMembers(string(out), "model = large", "b (100%)") {
		t.Errorf("%v: %s", err, out)
	}
}

func TestBodyUsageAndPrices(t *testing.T) {
	t.Parallel()
	zone := "Etc/GMT-6" // a zone in which no month is about to end
	if time.Now().UTC().Hour() >= 12 {
		zone = "Etc/GMT+6"
	}
	g := fixtures.StartBodyGateway(t, strings.Replace(bodiesConfig, "usage: {", "usage: {timezone: "+zone+", ", 1))
	g.Gets(200, `{"model":"large","n":3}`)
	g.Gets(200, `[{"model":"small","n":20},{"n":7},{"model":"small","n":5}]`)
	var got string
	defer func() { t.Log(got) }()
	harness.Eventually(t, 20*time.Second, "the invoice", func() bool {
		_, got = g.Admin("GET", "/api/v1/invoice", "")
		return fixtures.HasMembers(got, `"total":"325.00"`, `"units":7`, "no price for this route and model")
	})
	harness.Eventually(t, 20*time.Second, "the customer's own report", func() bool {
		_, got = harness.Fetch(t, "GET", g.URL("/usage"), "", "X-Api-Key: "+fixtures.BodiesKey)
		return fixtures.HasMembers(got, `"model":"small","requests":2,"refused":0,"units":25`, `"model":"large","requests":1`,
			`"for":"model=small","limit":100,"window":"never","remaining":75`)
	})
}

// TestBodyOwnUsage: a caller that is not a customer also sees all its models, and nobody else's.
func TestBodyOwnUsage(t *testing.T) {
	t.Parallel()
	g := fixtures.StartBodyGateway(t, strings.Replace(harness.Base, `data_dir: ""`, "data_dir: data", 1)+`
listeners: [{name: web, address: "@web"}]
dimensions: [{name: model, from: "json:model", values: [one, two, theirs], default: other}, {name: tenant, from: "header:x-tenant", trusted: false}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
usage: {by: [tenant, model]}
routes: [{name: usage, match: {path: /usage}, usage: true}, {name: all, pool: up}]
`)
	harness.Eventually(t, 20*time.Second, "the report", func() bool {
		g.Gets(200, `{"model":"theirs"}`, "X-Tenant: b")
		g.Gets(200, `[{"model":"one"},{"model":"two"}]`, "X-Tenant: a")
		_, got := harness.Fetch(t, "GET", g.URL("/usage"), "", "X-Tenant: a")
		if strings.Contains(got, "theirs") {
			t.Fatal(got)
		}
		return fixtures.HasMembers(got, `"model":"one"`, `"model":"two"`)
	})
}

func TestBodyInShadowMode(t *testing.T) {
	t.Parallel()
	g := fixtures.StartBodyGateway(t, harness.OnePool+`policies: [{name: trial, mode: shadow, limit: 1, cost: request.json.n}]`)
	for _, body := range []string{`{"n":5}`, `{"n":1,"n":2}`, `[1]`, `text`, strings.Repeat("x", 2<<20)} {
		g.Gets(200, body)
	}
}

// TestBodyStalledUploads offers twice the memory in uploads that never end.
func TestBodyStalledUploads(t *testing.T) {
	t.Parallel()
	g := fixtures.StartBodyGateway(t, bodiesConfig)
	body := `{"n":0,"text":"` + strings.Repeat("x", 1_000_000) + `"}`
	for range 16 {
		const head = "POST / HTTP/1.1\r\nHost: a\r\nX-Api-Key: %s\r\nContent-Length: %d\r\n\r\n"
		harness.Dial(t, g.Addr("web")).Send(fmt.Sprintf(head, fixtures.BodiesKey, len(body)+1) + body)
	}
	g.Gets(200, `{}`)
	for range 10 { // more than would fit if memory leaked
		harness.Eventually(t, 10*time.Second, "a large body passes", func() bool {
			_, got, _ := harness.TryFetch(harness.PlainClient, "POST", g.URL("/"), body, "X-Api-Key: "+fixtures.BodiesKey)
			return got == body
		})
	}
}
