package security

import (
	"compress/gzip"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"weir/tests/harness"
)

// Every secret of this configuration, and of the requests that it gets, has PLANT in it. The dimension tenant is none.
const plantedConfig = `
node: {name: gw, data_dir: data}
admin:
  address: "@admin"
  tokens:
    - {name: ops, role: admin, token: PLANT-admin-0123456789}
    - {name: eyes, token: PLANT-viewer-0123456789}
    - {name: prometheus, role: metrics, token: PLANT-scraper-0123456789}
listeners: [{name: web, address: "@web"}]
telemetry:
  log: {level: debug}
  influx: {url: "http://@sink/write?db=weir&org=PLANT-influx-1", interval: 1s, password: PLANT-influx-2, username: weir}
  tracing: {otlp: "http://@sink", sample: 100%, headers: [{name: Authorization, value: PLANT-otlp-1}]}
events:
  webhooks: [{name: hook, url: "http://@sink/PLANT-hook-1", secret: PLANThook0123456789012345678}]
alerts:
  receivers:
    - {name: chat, type: slack, url: "http://@sink/PLANT-slack-1"}
    - {name: gone, type: slack, url: "http://@nobody/PLANT-slack-2"}
    - {name: script, type: command, command: [sh, -c, "exit 1", PLANT-argument-1]}
jwt: {any_audience: true, jwks_url: "http://@nobody/keys?key=PLANT-jwks-1", secret: PLANT-jwt-0123456789-0123456789-0123456789}
dimensions:
  - {name: tenant, from: "header:x-tenant"}
  - {name: api_key, from: "header:x-api-key"}
  - {name: visitor, from: "cookie:v"}
  - {name: marked, from: "query:m", secret: true}
  - {name: email, from: "header:x-email"}
  - {name: plan, from: 'expr: api_key == "PLANT-key-gold-1" ? "gold" : "free"'}
  - {name: subject, from: "jwt:sub"}
usage: {by: [email], hash: [email]}
pools:
  - name: up
    endpoints: [{address: "@sink"}]
  - name: down
    endpoints: [{address: "@nobody"}]
    health: {active: {path: "/health?t=PLANT-probe-1", interval: 100ms, timeout: 100ms, headers: [{name: x-probe, value: PLANT-probe-2}]}}
routes:
  - {name: partner, match: {headers: [{name: x-api-key, value: PLANT-route-1}]}, pool: down}
  - {name: vip, match: {when: 'visitor == "PLANT-route-2"'}, pool: down}
  - {name: callback, match: {path: "/callback/${CALLBACK}"}, respond: {body: "${BODY}"}}
  - {name: moved, match: {path: /moved}, redirect: {to: "https://new.test/?token=PLANT-redirect-1"}}
  - name: api
    pool: up
    rewrite: {query: {set: [{name: code, value: "${UPSTREAM_CODE}"}]}}
    request: {set: [{name: authorization, value: Bearer PLANT-upstream-1}, {name: x-origin, value: "${ORIGIN}"}]}
backpressure: {queue: {by: api_key, weights: [{value: PLANT-weight-1, weight: 2}]}}
shaping: [{name: slow, by: api_key, download: 1MiB}]
policies:
  - {name: per-tenant, dimensions: [tenant], limit: 2, window: 1h, mode: shadow}
  - {name: per-visitor, dimensions: [visitor, marked], limit: 2, window: 1h, mode: shadow}
  - {name: per-email, dimensions: [email], algorithm: quota, limit: 100, window: month}
  - name: monthly
    dimensions: [api_key]
    algorithm: quota
    limit: 2
    window: month
    overrides: [{when: 'api_key == "${ACME_KEY}"', limit: 3}, {when: 'api_key in ["PLANT-key-other-1"]', limit: 4}]
prices: [{name: calls, currency: EUR, price: 1, overrides: [{when: 'email == "PLANT-1+mail.test"', price: 0.5}]}]
`

const (
	asAdmin   = "Authorization: Bearer PLANT-admin-0123456789"
	asViewer  = "Authorization: Bearer PLANT-viewer-0123456789"
	asScraper = "Authorization: Bearer PLANT-scraper-0123456789"
	asJSON    = "Content-Type: application/json"

	plantedKey = "PLANT-key-acme-1"
	reordering = "\u202e"
)

var (
	plantedEnv = []string{"ACME_KEY=" + plantedKey, "CALLBACK=PLANT-path-1", "BODY=PLANT-body-1", "UPSTREAM_CODE=PLANT-query-1", "ORIGIN=PLANT-header-1"}
	plantFound = regexp.MustCompile(`.{0,60}(PLANT|` + reordering + `).{0,30}`)
)

// planted is a gateway with plantedConfig, and what its receivers got.
type planted struct {
	*harness.Weir
	received harness.LockedBuffer
}

func (p *planted) search(where, text string) {
	p.T.Helper()
	for _, found := range plantFound.FindAllString(text, 3) {
		p.T.Errorf("%s shows %q", where, found)
	}
}

func (p *planted) must(method, path, body string, fields ...string) string {
	p.T.Helper()
	resp, answer := harness.Fetch(p.T, method, p.AdminURL("/api/v1/"+path), body, append(fields, asJSON)...)
	if resp.StatusCode >= 300 {
		p.T.Fatalf("%s %s: %d %s", method, path, resp.StatusCode, answer)
	}
	return answer
}

func (p *planted) await(path, text string) {
	p.T.Helper()
	harness.Eventually(p.T, 45*time.Second, text+" in "+path, func() bool { return strings.Contains(p.must("GET", path, "", asViewer), text) })
}

func startPlanted(t *testing.T) *planted {
	p := new(planted)
	sink := harness.Serve(t, func(_ http.ResponseWriter, r *http.Request) {
		var content io.Reader = r.Body
		if r.Header.Get("Content-Encoding") == "gzip" {
			unpacked, err := gzip.NewReader(r.Body)
			if err != nil {
				return // the sender has gone
			}
			content = unpacked
		}
		body, _ := io.ReadAll(content)
		if !strings.Contains(r.URL.Path, "traces") { // spans are data for a program, and hold what clients chose
			p.received.Write(body)
		} else {
			p.received.Write([]byte(strings.ReplaceAll(string(body), reordering, "")))
		}
	})
	argv := append(append([]string{"env"}, plantedEnv...), harness.Bin)
	p.Weir = harness.StartAs(t, plantedConfig, map[string]string{"sink": sink.Addr}, argv...)
	p.must("PUT", "policies/stored", `{"dimensions":["api_key"],"limit":9,"window":"1h","when":"api_key != \"PLANT-stored-1\""}`, asAdmin)
	for range 5 {
		harness.Fetch(t, "GET", p.URL("/items?m=PLANT-marked-1&access_token=PLANT-parameter-1"), "",
			"X-Api-Key: "+plantedKey, "Cookie: v=PLANT-cookie-1", "X-Email: PLANT-1+mail.test", "X-Tenant: acme"+reordering+"gro",
			"Referer: https://app.test/?session=PLANT-referer-1")
	}
	p.await("alerts", "quota_running_out")
	return p
}

func TestNoOutputHasASecret(t *testing.T) {
	t.Parallel()
	p := startPlanted(t)

	// A call that takes a key takes its value, the hash that views show, and the longer one of the access log.
	long := regexp.MustCompile(`"api_key":"#(\w{24})"`).FindStringSubmatch(p.Log.String())
	if long == nil {
		t.Fatal("the access log has no hash of the key")
	}
	hash := "#" + long[1][:12]
	for _, key := range []string{plantedKey, "%23" + long[1][:12], "%23" + long[1]} {
		for _, path := range []string{"metrics?key=", "forecast?key="} {
			if answer := p.must("GET", path+key, "", asViewer); !strings.Contains(answer, `"`+hash) {
				t.Errorf("%s%s: %s", path, key, answer)
			}
		}
	}
	silence := p.must("POST", "silences", fmt.Sprintf(`{"match":{"key":%q},"for":"1h"}`, plantedKey), asAdmin)
	if !strings.Contains(silence, hash) {
		t.Errorf("the silence does not match the alert's hash: %s", silence)
	}
	p.must("POST", "silences", `{"match":{"key":"PLANT-not-seen-yet"},"for":"1h"}`, asAdmin)
	if resp, answer := p.Call("POST", "/api/v1/silences", `{"match":{"key":"PLANT*"},"for":"1h"}`, asAdmin, asJSON); resp.StatusCode != 400 {
		t.Errorf("a silence for the start of a secret: %d %s", resp.StatusCode, answer)
	}
	p.must("PUT", "planned-events/sale", `{"until":"2100-01-01T00:00:00Z","tenant":"PLANT-1+mail.test"}`, asAdmin)
	p.search("a test alert", p.must("POST", "alerts/test", "", asAdmin))

	// Only an admin gets what it may send back, and a text with a gap is refused.
	if own := p.must("GET", "policies/stored", "", asAdmin); !strings.Contains(own, "PLANT-stored-1") {
		t.Errorf("an admin can't edit %s", own)
	}
	gapped := `{"dimensions":["api_key"],"limit":9,"window":"1h","when":"api_key != \"[redacted]\""}`
	if resp, answer := p.Call("PUT", "/api/v1/policies/stored", gapped, asAdmin, asJSON); resp.StatusCode != 422 {
		t.Errorf("a redacted policy: %d %s", resp.StatusCode, answer)
	}

	// An edit and a mistake leave their traces.
	p.WriteConfig(strings.Replace(plantedConfig, "PLANT-key-other-1", "PLANT-key-other-2", 1))
	p.search("a reload", p.must("POST", "config/reload", "", asAdmin))
	p.await("changes", "policies.monthly.overrides[1].when")
	p.searchCommands()
	p.WriteConfig(strings.Replace(plantedConfig, `["PLANT-key-other-1"]`, "[PLANT_key_other_3]", 1))
	_, refusal := p.Call("POST", "/api/v1/config/reload", "", asAdmin)
	p.search("a failed reload", refusal)

	p.searchRoutes()
	p.search("a reset", p.must("DELETE", "keys/"+plantedKey, "", asAdmin))
	harness.Eventually(t, 30*time.Second, "an alert, an event and a span", func() bool {
		got := p.received.String()
		return strings.Contains(got, "FIRING") && strings.Contains(got, "limit.reached") && strings.Contains(got, "weir.dimension.api_key")
	})
	p.search("a receiver", p.received.String())
	p.search("the log", p.Log.String())
}

// searchRoutes reads every route of the OpenAPI document as a viewer, and checks that a scraper gets only metrics.
func (p *planted) searchRoutes() {
	contract, err := harness.ParseContract(p.must("GET", "openapi.json", "", asViewer))
	if err != nil {
		p.T.Fatal(err)
	}
	for pattern, operations := range contract.Paths {
		if _, ok := operations["get"]; !ok {
			continue
		}
		for _, values := range [][2]string{{"stored", "1"}, {"monthly", "2"}} {
			path := strings.NewReplacer("{name}", values[0], "{id}", values[1]).Replace(pattern)
			_, answer := p.Call("GET", path, "", asViewer)
			p.search(path, answer)
		}
		open := regexp.MustCompile(`^/(metrics|livez|readyz|(api/v1/)?whoami)$`).MatchString(pattern)
		if resp, _ := harness.Fetch(p.T, "GET", p.AdminURL(pattern), "", asScraper); (resp.StatusCode != 403) != open {
			p.T.Errorf("a scraper gets %d for %s", resp.StatusCode, pattern)
		}
	}
	for _, url := range []string{"/items", "/moved"} {
		question := fmt.Sprintf(`{"url":%q,"headers":{"x-api-key":%q,"cookie":"v=PLANT-cookie-1"}}`, url, plantedKey)
		p.search("explain "+url, p.must("POST", "explain", question, asViewer))
	}
	p.search("check", p.must("POST", "check", `{"key":"a","tokens":0,"metadata":{"api_key":"`+plantedKey+`"}}`, asViewer))
	p.search("simulate", p.must("POST", "policies/monthly/simulate", `{"limit":1}`, asViewer))
}

func (p *planted) searchCommands() {
	admin := " --admin " + p.AdminURL("")
	request := " -H X-Api-Key:" + plantedKey + " GET /items"
	lines := []string{"validate -c config.yaml", "config -c config.yaml", "explain -c config.yaml" + request, "explain" + admin + request}
	for _, command := range []string{"status", "status --json", "alerts", "anomalies", "changes", "changes show 1", "config", "control status", "events",
		"forecast", "invoice", "policies ls", "policies get monthly", "policies get stored", "switches list", "usage", "usage gaps",
		"check --key a --tokens 0 -m api_key=" + plantedKey} {
		lines = append(lines, command+admin)
	}
	for _, line := range lines {
		cmd := exec.Command(harness.Bin, strings.Fields(line)...)
		cmd.Dir = p.Dir
		cmd.Env = append(append(os.Environ(), plantedEnv...), "WEIR_TOKEN=PLANT-viewer-0123456789")
		out, _ := cmd.CombinedOutput() // some exit with 1 for what they find
		if len(out) == 0 || strings.Contains(string(out), "--help") {
			p.T.Errorf("weir %s: %s", line, out)
		}
		p.search("weir "+line, string(out))
	}
}

func TestConsoleOpensFromALink(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, harness.Base+`listeners: [{name: web, address: "@web"}]`, nil)
	for _, c := range []struct {
		path, destination string
		want              int
	}{
		{"/console/", "document", 200},
		{"/", "document", 200},
		{"/console/", "iframe", 403},
		{"/api/v1/status", "document", 403},
	} {
		resp, _ := harness.Fetch(t, "GET", w.AdminURL(c.path), "",
			"Accept: text/html", "Sec-Fetch-Site: cross-site", "Sec-Fetch-Mode: navigate", "Sec-Fetch-Dest: "+c.destination)
		if resp.StatusCode != c.want {
			t.Errorf("%s as %s: %d", c.path, c.destination, resp.StatusCode)
		}
	}
}
