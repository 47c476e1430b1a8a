package billing

import (
	"bytes"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"weir/tests/harness"
)

const behindAProxy = `
node: {name: test, data_dir: data}
admin: {address: "@admin"}
telemetry: {access_log: {output: "@dir/access.log"}}
trusted_proxies: [127.0.0.1]
listeners:
  - {name: web, address: "@web"}
  - {name: ask, address: "@ask", decide: traefik}
  - {name: envoy, address: "@envoy", decide: rls}
rls: [{domain: shop, rules: [{match: [customer], policy: credit}]}]
dimensions: [{name: customer, from: "header:x-tenant", trusted: true}]
pools: [{name: api, demo: {}}]
routes:
  - {name: usage, match: {path: /usage}, usage: true}
  - {name: keyed, match: {path: /keyed}, pool: api, auth: {require: [key]}}
  - {name: api, pool: api}
policies: [{name: credit, dimensions: [customer], algorithm: quota, limit: 2, window: never}]
plans: [{name: free}, {name: gold, limits: {credit: {limit: 4}}}]
`

// envoyAdmits asks the rate limit service about a customer.
func envoyAdmits(t *testing.T, w *harness.Weir, name string) bool {
	t.Helper()
	field := func(number protowire.Number, parts ...[]byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), bytes.Join(parts, nil))
	}
	entry := field(1, field(1, []byte("customer")), field(2, []byte(name)))
	message := append(field(1, []byte("shop")), field(2, entry)...)
	body := append([]byte{0, 0, 0, 0, byte(len(message))}, message...)
	url := "http://" + w.Addr("envoy") + "/envoy.service.ratelimit.v3.RateLimitService/ShouldRateLimit"
	_, answer, err := harness.TryFetch(harness.H2(t), "POST", url, string(body), "Content-Type: application/grpc")
	harness.NoError(t, err)
	const codeAt, ok = 6, 1 // after the frame's head and the tag of overall_code
	return len(answer) > codeAt && answer[codeAt] == ok
}

func TestPlansBehindAnotherProxy(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, behindAProxy, nil)
	proxied := func(name string) bool {
		resp, _ := harness.Fetch(t, "GET", w.URL("/"), "", "X-Tenant: "+name)
		return resp.StatusCode == http.StatusOK
	}
	entrances := map[string]func(name string) bool{
		"proxy": proxied,
		"envoy": func(name string) bool { return envoyAdmits(t, w, name) },
		"forward": func(name string) bool {
			resp, _ := harness.Fetch(t, "GET", "http://"+w.Addr("ask"), "", "X-Tenant: "+name, "X-Forwarded-Method: GET",
				"X-Forwarded-Uri: /", "X-Forwarded-Host: a.test", "X-Forwarded-For: 192.0.2.7")
			return resp.StatusCode == http.StatusOK
		},
		"check": func(name string) bool {
			resp, _ := w.Call("POST", "/api/v1/check", `{"key": "k", "metadata": {"customer": "`+name+`"}}`, "Content-Type: application/json")
			return resp.StatusCode == http.StatusOK
		},
	}
	expect := func(admits func(string) bool, name, when string, want int) {
		t.Helper()
		got := 0
		for range 10 {
			if admits(name) {
				got++
			}
		}
		if got != want {
			t.Errorf("wrong count: %s got %d of 10 requests %s, want %d", name, got, when, want)
		}
	}
	for name, admits := range entrances {
		expect(admits, name+"-unknown", "without a plan", 2)
		w.Ctl(t, "customers create "+name+" --plan gold", 0)
		expect(admits, name, "with its plan", 4)
		w.Ctl(t, "customers set "+name+" --limit credit=7", 0)
		expect(admits, name, "with a custom limit", 3)
		w.Ctl(t, "customers set "+name+" --limit credit=+5 --id first", 0)
		expect(admits, name, "after a top-up", 5)
		w.Ctl(t, "customers set "+name+" --limit credit=+5 --id second", 0)
		w.Ctl(t, "customers suspend "+name, 0)
		expect(admits, name, "while suspended", 0)
	}

	// The name is no credential, and a key spends only its owner's units.
	key := storeAcme(t, w)
	w.Ctl(t, "customers create big --plan gold", 0)
	w.Send(t, "GET", "/keyed", "X-Tenant: big").Has("status 401")
	w.Send(t, "GET", "/keyed", "X-Tenant: big", "X-Api-Key: "+key).Has("status 200", `"credit";r=1`)
	w.Send(t, "GET", "/", "X-Tenant: big").Has("status 200", `"credit";r=3`).Lacks("Weir-Customer")
	w.Send(t, "GET", "/usage", "X-Tenant: big").Has("status 200").Lacks("acme")
	w.Send(t, "GET", "/usage").Has("status 401")

	w.APIShows("GET", "customers/big", "", http.StatusOK, `"remaining": 3`, `"from": "plan"`)
	w.Ctl(t, "explain GET /x -H X-Tenant:big", 0, "named by a trusted proxy", "gold")
	w.Ctl(t, "explain GET /x --customer big --remote 192.0.2.7", 0, "gold")
	if out := w.Output(t, "explain GET /x -H X-Tenant:big --remote 192.0.2.7"); strings.Contains(out, "gold") {
		t.Errorf("a direct client selects a customer:\n%s", out)
	}
	w.APIShows("GET", "keys?sort=used", "", http.StatusOK, `"limit": 17,`) // the custom limit and both top-ups
	w.Ctl(t, "customers delete big", 0)
	w.Send(t, "GET", "/", "X-Tenant: big").Has("status 403")

	// weir simulate reads the plan from the log.
	harness.Eventually(t, 10*time.Second, "the log names the plan", func() bool {
		log, _ := os.ReadFile(filepath.Join(w.Dir, "access.log"))
		return bytes.Contains(log, []byte(`"customer":"big","plan":"gold"`))
	})
}
