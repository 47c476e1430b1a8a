package billing

import (
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"weir/tests/fixtures"
	"weir/tests/harness"
)

// awaitTerms waits until every gateway gives acme that limit.
func awaitTerms(t *testing.T, path string, limit int, gateways ...*harness.Weir) {
	t.Helper()
	for _, w := range gateways {
		harness.Eventually(t, 10*time.Second, fmt.Sprint("a limit of ", limit), func() bool {
			_, body := w.Admin("POST", "/api/v1/explain", fmt.Sprintf(`{"url": %q, "customer": "acme"}`, path))
			return strings.Contains(body, fmt.Sprintf(`"burst": %d,`, limit))
		})
	}
}

// storeAcme creates the customer acme on the plan free, and returns its key.
func storeAcme(t *testing.T, w *harness.Weir) string {
	t.Helper()
	w.Ctl(t, "customers create acme --plan free", 0)
	answer, _, text := w.API("POST", "/api/v1/api-keys", `{"customer": "acme"}`, http.StatusCreated)
	key, _ := answer["key"].(string)
	if key == "" {
		t.Fatal(text)
	}
	return key
}

// plansOfEveryKind has a route, a policy and a limit in each plan for each kind of policy. The plans allow 50 and 100.
func plansOfEveryKind(kinds []string) string {
	var routes, policies, gold []string
	for i, kind := range kinds {
		routes = append(routes, fmt.Sprintf("{name: r%d, match: {path: /%[1]d}, respond: {body: ok}, auth: {require: [key]}}", i))
		policies = append(policies, fmt.Sprintf("{name: p%d, routes: [r%[1]d], dimensions: [customer], limit: 50, %s}", i, kind))
		gold = append(gold, fmt.Sprintf("p%d: {limit: 100}", i))
	}
	return fmt.Sprintf("routes: [%s]\npolicies: [%s]\nplans: [{name: free}, {name: gold, limits: {%s}}]\n",
		strings.Join(routes, ", "), strings.Join(policies, ", "), strings.Join(gold, ", "))
}

func TestChangeOfPlanKeepsWhatWasSpentInAFleet(t *testing.T) {
	t.Parallel()
	kinds := []string{
		"scope: cluster, window: 240h", // a rate, so within its bound
		"scope: cluster, algorithm: quota, window: month",
		"scope: cluster, algorithm: sliding_window, window: 1h",
		"scope: strict, window: 240h",
		"scope: strict, algorithm: quota, window: month",
		"scope: strict, algorithm: sliding_window, window: 1h",
	}
	config := strings.Replace(harness.FleetConfig, "routes: [{name: all, respond: {body: ok}}]\n", plansOfEveryKind(kinds), 1)
	f := harness.StartFleetWithKeys(t, config+fmt.Sprintf("redis: {addresses: [%q], timeout: 5s}\n", harness.StartRedis(t).Addr))
	all, busy, idle := f.Nodes, f.Nodes[:2], f.Nodes[2]
	key := storeAcme(t, all[0])
	harness.Eventually(t, 10*time.Second, "the key works everywhere", func() bool {
		_, body := all[1].Admin("POST", "/api/v1/explain", fmt.Sprintf(`{"url": "/0", "api_key": %q}`, key))
		return strings.Contains(body, `"verdict": "pass"`)
	})

	spent := make([]int, len(kinds))
	for _, step := range []struct {
		command      string
		limit, total int
	}{{"--plan free", 50, 50}, {"--plan gold", 100, 100}, {"--plan free", 50, 100}, {"--plan gold", 100, 100}} {
		idle.Ctl(t, "customers set acme "+step.command, 0)
		awaitTerms(t, "/0", step.limit, all...)
		for i, kind := range kinds {
			spent[i] += harness.PassesWithKey(t, key, fmt.Sprint("/", i), 70, busy...)
			if off := spent[i] - step.total; off != 0 && (i > 0 || off < -8 || off > 8) {
				t.Errorf("%s, %s: %d have passed in all, want %d", kind, step.command, spent[i], step.total)
			}
		}
	}

	// The third gateway has had no request of acme.
	idle.Ctl(t, "customers set acme --limit p1=130 --limit p3=130", 0)
	awaitTerms(t, "/1", 130, all...)
	for _, path := range []string{"/api/v1/customers/acme", "/api/v1/metrics?key=acme"} {
		harness.Eventually(t, 10*time.Second, path+" has 30 left of 130, twice", func() bool {
			_, body := idle.Admin("GET", path, "")
			return strings.Count(body, `"remaining": 30,`) == 2
		})
	}
	for _, path := range []string{"/1", "/3"} {
		if n := harness.PassesWithKey(t, key, path, 40, idle); n != 30 {
			t.Errorf("%s: %d of the last 30 pass", path, n)
		}
	}
}

// A gateway that does not answer keeps its allowance of each count. That must leave room in a plan far below the policy's limit.
func TestSmallPlanBesideASilentGateway(t *testing.T) {
	t.Parallel()
	const key = "a-customer-on-trial-0123456789"
	routes := `routes: [{name: api, respond: {body: ok}, auth: {require: [key]}}]
policies: [{name: monthly, dimensions: [customer], algorithm: quota, window: month, limit: 1000000, scope: cluster}]
plans: [{name: trial, limits: {monthly: {limit: 600}}}]
customers:
` + fixtures.PlannedCustomer(key, "plan: trial") + fixtures.PlannedCustomer("a-customer-without-a-plan", "suspended: false")
	f := harness.StartFleetOf(t, nil, strings.Replace(harness.FleetConfig, "routes: [{name: all, respond: {body: ok}}]\n", routes, 1), harness.Bin, harness.Bin, harness.Bin)
	harness.PassesWithKey(t, "a-customer-without-a-plan", "/", 6, f.Nodes...) // the gateways have met by then
	f.Nodes[2].Signal(syscall.SIGSTOP)
	defer f.Nodes[2].Signal(syscall.SIGCONT)
	if n := harness.PassesWithKey(t, key, "/", 3, f.Nodes[0]); n != 3 {
		t.Errorf("%d of its first 3 requests pass", n)
	}
}

const singlePlanGateway = `
node: {data_dir: data}
admin: {address: "@admin"}
alerts: {after: 0s}
telemetry: {access_log: {output: "off"}}
listeners: [{name: web, address: "@web"}]
usage: {by: [customer]}
routes:
  - {name: usage, match: {path: /usage}, usage: true, auth: {require: [key]}}
  - {name: export, match: {path: /export}, respond: {body: ok}, auth: {require: [key]}}
  - {name: api, respond: {body: ok}, auth: {require: [key]}}
policies: [{name: monthly, dimensions: [customer], algorithm: quota, window: month, limit: 5}]
plans:
  - {name: free, routes: [api]}
  - {name: gold, limits: {monthly: {limit: 10}, stored: {limit: 100}}}
`

func TestPlansThroughRestartsAndEdits(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, singlePlanGateway, nil)
	key := storeAcme(t, w)
	expect := func(what string, want int) {
		t.Helper()
		if n := harness.PassesWithKey(t, key, "/", 12, w); n != want {
			harness.WrongCount(t, "%s: %d pass, want %d", what, n, want)
		}
	}
	if resp, body := harness.Fetch(t, "GET", w.URL("/export"), "", "X-Api-Key: "+key); resp.StatusCode != 403 || harness.ReasonOf(resp) != "forbidden" {
		t.Errorf("a route outside the plan: %d %s", resp.StatusCode, body)
	}
	expect("free", 5)
	w.Ctl(t, "customers set acme --plan gold", 0)
	w.Stop()
	w = w.Again()
	if _, body := harness.Fetch(t, "GET", w.URL("/usage"), "", "X-Api-Key: "+key); !strings.Contains(body, `"limit":10,"window":"month","remaining":5`) {
		t.Errorf("its own usage: %s", body)
	}
	expect("gold, after a restart", 5)
	resp, body := harness.Fetch(t, "GET", w.URL("/"), "", "X-Api-Key: "+key)
	if !strings.Contains(body, "allows 10 per month") || !strings.Contains(resp.Header.Get("RateLimit-Policy"), "q=10;") {
		t.Errorf("the refusal: %v %s", resp.Header, body)
	}

	// A plan may name a policy of the control store.
	harness.Eventually(t, 20*time.Second, "the idle limit is reported", w.StatusShows("refers to policy stored"))
	w.API("POST", "/api/v1/policies", `{"name": "stored", "dimensions": ["customer"], "limit": 1, "window": "1h"}`, http.StatusCreated)
	w.Ctl(t, "customers set acme --limit monthly=13", 0)
	expect("its own limit, and the plan's for the stored policy", 3)
	if n := w.Metric("weir_plan_limits_idle"); n != 0 {
		t.Errorf("%v idle limits", n)
	}

	// The file loses the plan.
	w.API("DELETE", "/api/v1/policies/stored", "", http.StatusNoContent)
	w.Ctl(t, "customers set acme --limit monthly=plan", 0)
	w.Rewrite(t, "name: gold", "name: golden")
	w.Rewrite(t, "limit: 5}", "limit: 15}")
	w.Ctl(t, "reload", 0)
	if resp, body := harness.Fetch(t, "GET", w.URL("/"), "", "X-Api-Key: "+key); resp.StatusCode != 403 || !strings.Contains(body, "plan no longer exists") {
		t.Errorf("a plan that has gone: %d %s", resp.StatusCode, body)
	}
	harness.Eventually(t, 20*time.Second, "the alert", w.AlertsShow("plan_missing"))
	harness.Eventually(t, 20*time.Second, "the status", w.StatusShows("is missing from the configuration file"))
	if n := w.Metric("weir_plan_missing_customers", `plan="gold"`); n != 1 {
		t.Errorf("%v customers lack their plan", n)
	}
}

func TestStrictBucketAfterAChangeOfPlan(t *testing.T) {
	t.Parallel()
	config := fmt.Sprintf(`
node: {data_dir: ""}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
redis: {addresses: [%q], timeout: 5s}
routes: [{name: api, respond: {body: ok}, auth: {require: [key]}}]
policies: [{name: rate, dimensions: [customer], scope: strict, limit: 1, window: 1h, cost: 'request.path == "/big" ? 900 : 1'}]
plans: [{name: free}, {name: large, limits: {rate: {limit: 1000}}}, {name: fast, limits: {rate: {limit: 36000, burst: 1}}}]
customers:
`, harness.StartRedis(t).Addr)
	w := harness.Start(t, config+fixtures.PlannedCustomer("down", "plan: large")+fixtures.PlannedCustomer("up", "plan: free"), nil)
	if n := harness.PassesWithKey(t, "down", "/big", 2, w) + harness.PassesWithKey(t, "up", "/", 2, w); n != 2 {
		t.Fatalf("%d pass", n)
	}
	w.WriteConfig(config + fixtures.PlannedCustomer("down", "plan: free") + fixtures.PlannedCustomer("up", "plan: fast"))
	w.Ctl(t, "reload", 0)
	resp, _ := harness.Fetch(t, "GET", w.URL("/"), "", "X-Api-Key: down")
	if wait, _ := time.ParseDuration(resp.Header.Get("Retry-After") + "s"); wait < time.Hour || wait > 2*time.Hour {
		t.Errorf("900 units that refill in 54 minutes, and then one in an hour: Retry-After is %v", wait)
	}
	harness.Eventually(t, 10*time.Second, "the faster rate pays the debt", func() bool { return harness.PassesWithKey(t, "up", "/", 1, w) == 1 })
}
