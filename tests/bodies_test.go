package tests

import (
	"crypto/sha256"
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

const jsonHeader = "Content-Type: application/json"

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
`, sha256.Sum256([]byte(bodiesKey)))

const bodiesKey = "the-key-of-acme-0123456789"

// bodyGateway runs bodiesConfig before endpoints that echo the body.
type bodyGateway struct {
	*weir
	t *testing.T
}

func startBodyGateway(t *testing.T, config string) bodyGateway {
	echo := func(pool string) string {
		return serve(t, func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			w.Header().Set("Pool", pool)
			w.Write(body)
		}).addr
	}
	config = strings.Replace(config, "data_dir: data", "data_dir: "+t.TempDir(), 1)
	return bodyGateway{startWeir(t, config, map[string]string{"first": echo("a"), "second": echo("b"), "up": echo("a")}), t}
}

// post checks the status, and that the endpoint has got the same bytes.
func (g bodyGateway) post(path, body string, status int, headers ...string) *http.Response {
	g.t.Helper()
	resp, got := fetch(g.t, "POST", g.url(path), body, append(headers, "X-Api-Key: "+bodiesKey)...)
	if resp.StatusCode != status || status == 200 && got != body {
		g.t.Errorf("%.99s %v: %d %.300s, want %d", body, headers, resp.StatusCode, got, status)
	}
	return resp
}

func (g bodyGateway) leaves(body, pool string, units int, headers ...string) {
	g.t.Helper()
	resp := g.post("/", body, 200, headers...) //nolint:bodyclose // fetch has closed it
	if resp.Header.Get("Pool") != pool || left(resp, "tokens") != units {
		wrongCount(g.t, "%.99s: %v, want pool %s and %d left", body, resp.Header, pool, units)
	}
}

func (g bodyGateway) gets(status int, body string, headers ...string) {
	g.t.Helper()
	g.post("/", body, status, headers...).Body.Close()
}

func hasMembers(body string, members ...string) bool {
	body = strings.Join(strings.Fields(body), "")
	for _, member := range members {
		if !strings.Contains(body, strings.ReplaceAll(member, " ", "")) {
			return false
		}
	}
	return true
}

func TestBodyLimits(t *testing.T) {
	t.Parallel()
	g := startBodyGateway(t, bodiesConfig)
	g.leaves(`{"model":"large","n":10}`, "b", 90, jsonHeader)
	g.leaves(` {"mod\u0065l": "l\u0061rge", "trial": "text"} `, "b", 89, "Content-Type: text/plain; charset=UTF-8")
	g.leaves(`{"text":"`+strings.Repeat("x", 900_000)+`","model":"large"}`, "b", 88)
	g.leaves(`{"model":"made-up"}`, "a", 99)
	g.leaves(``, "a", 98)

	for _, members := range []string{
		`"model":"small"`, `"Model":"small"`, `"n":-1`, `"n":"5"`, `"n":1e18`, `"n":1,"n":99`, `"N":99`, `"tier":"low","tier":"high"`, ``,
	} {
		g.gets(400, `{"model":"large",`+members+`}`)
	}
	g.gets(400, "\uFEFF{}")
	g.gets(404, `{"model":"rare"}`)
	g.gets(429, `{"model":"large","n":89}`)
	g.gets(413, `{"a":"`+strings.Repeat("x", 1<<20)+`"}`)
	g.gets(415, `{}`, "Content-Encoding: gzip")
	g.gets(415, `{}`, jsonHeader+"; charset=utf-7")
	g.gets(415, `{}`, "Content-Type: multipart/form-data; boundary=json")
	g.gets(415, `{"a":"&model=large&"}`, "Content-Type: application/x-www-form-urlencoded")

	// A batch pays for all its calls, or for none.
	g.leaves(`[{"model":"small","n":20},{"n":8},{"model":"small","n":30}]`, "a", 50)
	g.gets(429, `[{"n":1},{"model":"small","n":30},{"model":"small","n":30}]`)
	g.gets(400, `[{"model":"small"},{"model":"large"}]`)
	g.gets(400, `[]`)
	g.gets(400, `[{},[{}]]`)
	g.gets(400, `[{},{"n":-1}]`)
	g.gets(400, "["+strings.Repeat("{},", 1000)+"{}]")
	g.leaves(`{}`, "a", 89)

	raw := func(listener, request string, status int) {
		t.Helper()
		request = strings.Replace(request, "\n", " HTTP/1.1\nHost: a\n", 1)
		request = strings.NewReplacer("\n", "\r\n", "KEY", "X-Api-Key: "+bodiesKey).Replace(request)
		if resp := dial(t, g.addr(listener)).ask(request); resp.status != status {
			t.Errorf("%q: %+v, want %d", request, resp, status)
		}
	}
	raw("web", "POST /\nContent-Length: 100000\nExpect: 100-continue\n\n", 401)
	raw("web", "POST /\nKEY\nTransfer-Encoding: chunked\n\n4\n{\"mo\nd\ndel\":\"large\"}\n0\n\n", 200)
	raw("web", "GET /\nKEY\nConnection: upgrade\nUpgrade: websocket\n\n", 400)
	const described = "GET /\nKEY\nX-Forwarded-Method: POST\nX-Forwarded-Host: a\nX-Forwarded-For: 127.0.0.2\nX-Forwarded-Uri: "
	raw("ask", described+"/\n\n", 500)
	raw("ask", described+"/files\n\n", 200)
	g.leaves(`{"model":"large"}`, "b", 86)
	if resp, _ := fetch(t, "POST", g.url("/files"), "not JSON", "X-Api-Key: "+bodiesKey); resp.Header.Get("Pool") != "b" {
		t.Errorf("the plan's pool: %v", resp)
	}

	// A block of the default value spares the listed ones.
	if status, body := g.admin("POST", "/api/v1/blocks", `{"dimension":"model","value":"other"}`); status >= 300 {
		t.Fatal(body)
	}
	g.gets(403, `[{"model":"small"},{"model":"made-up"}]`)
	g.leaves(`{"model":"small"}`, "a", 49)
}

func TestBodyInChecks(t *testing.T) {
	t.Parallel()
	g := startBodyGateway(t, bodiesConfig)
	f := func(call, fields, body string, want ...string) {
		t.Helper()
		if _, got := g.admin("POST", "/api/v1/"+call, fmt.Sprintf(`{"customer":"acme",%s,"body":%q}`, fields, body)); !hasMembers(got, want...) {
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
	noError(t, os.WriteFile(file, []byte(`{"model":"large"}`), 0o600))
	out, err := exec.Command(weirBin, "explain", "--admin", g.adminURL(""), "--customer", "acme", "-d", "@"+file, "POST", "/").CombinedOutput()
	if err != nil || !hasMembers(string(out), "model = large", "b (100%)") {
		t.Errorf("%v: %s", err, out)
	}
}

func TestBodyUsageAndPrices(t *testing.T) {
	t.Parallel()
	zone := "Etc/GMT-6" // a zone in which no month is about to end
	if time.Now().UTC().Hour() >= 12 {
		zone = "Etc/GMT+6"
	}
	g := startBodyGateway(t, strings.Replace(bodiesConfig, "usage: {", "usage: {timezone: "+zone+", ", 1))
	g.gets(200, `{"model":"large","n":3}`)
	g.gets(200, `[{"model":"small","n":20},{"n":7},{"model":"small","n":5}]`)
	var got string
	defer func() { t.Log(got) }()
	eventually(t, 20*time.Second, "the invoice", func() bool {
		_, got = g.admin("GET", "/api/v1/invoice", "")
		return hasMembers(got, `"total":"325.00"`, `"units":7`, "no price for this route and model")
	})
	eventually(t, 20*time.Second, "the customer's own report", func() bool {
		_, got = fetch(t, "GET", g.url("/usage"), "", "X-Api-Key: "+bodiesKey)
		return hasMembers(got, `"model":"small","requests":2,"refused":0,"units":25`, `"model":"large","requests":1`,
			`"for":"model=small","limit":100,"window":"never","remaining":75`)
	})
}

// TestBodyOwnUsage: a caller that is not a customer also sees all its models, and nobody else's.
func TestBodyOwnUsage(t *testing.T) {
	t.Parallel()
	g := startBodyGateway(t, strings.Replace(base, `data_dir: ""`, "data_dir: data", 1)+`
listeners: [{name: web, address: "@web"}]
dimensions: [{name: model, from: "json:model", values: [one, two, theirs], default: other}, {name: tenant, from: "header:x-tenant", trusted: false}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
usage: {by: [tenant, model]}
routes: [{name: usage, match: {path: /usage}, usage: true}, {name: all, pool: up}]
`)
	eventually(t, 20*time.Second, "the report", func() bool {
		g.gets(200, `{"model":"theirs"}`, "X-Tenant: b")
		g.gets(200, `[{"model":"one"},{"model":"two"}]`, "X-Tenant: a")
		_, got := fetch(t, "GET", g.url("/usage"), "", "X-Tenant: a")
		if strings.Contains(got, "theirs") {
			t.Fatal(got)
		}
		return hasMembers(got, `"model":"one"`, `"model":"two"`)
	})
}

func TestBodyInShadowMode(t *testing.T) {
	t.Parallel()
	g := startBodyGateway(t, onePool+`policies: [{name: trial, mode: shadow, limit: 1, cost: request.json.n}]`)
	for _, body := range []string{`{"n":5}`, `{"n":1,"n":2}`, `[1]`, `text`, strings.Repeat("x", 2<<20)} {
		g.gets(200, body)
	}
}

// TestBodyStalledUploads offers twice the memory in uploads that never end.
func TestBodyStalledUploads(t *testing.T) {
	t.Parallel()
	g := startBodyGateway(t, bodiesConfig)
	body := `{"n":0,"text":"` + strings.Repeat("x", 1_000_000) + `"}`
	for range 16 {
		const head = "POST / HTTP/1.1\r\nHost: a\r\nX-Api-Key: %s\r\nContent-Length: %d\r\n\r\n"
		dial(t, g.addr("web")).send(fmt.Sprintf(head, bodiesKey, len(body)+1) + body)
	}
	g.gets(200, `{}`)
	for range 10 { // more than would fit if memory leaked
		eventually(t, 10*time.Second, "a large body passes", func() bool {
			_, got, _ := tryFetch(plainClient, "POST", g.url("/"), body, "X-Api-Key: "+bodiesKey)
			return got == body
		})
	}
}
