package tests

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"
)

// plannedCustomer is a customer of the file whose API key is its name.
func plannedCustomer(name, terms string) string {
	return fmt.Sprintf("  - {name: %s, keys: [{sha256: %x}], %s}\n", name, sha256.Sum256([]byte(name)), terms)
}

// passesWithKey returns how many of n requests pass, when they go to the gateways in turn.
func passesWithKey(t *testing.T, key, path string, n int, gateways ...*weir) (passed int) {
	t.Helper()
	for i := range n {
		resp, body := fetch(t, "GET", gateways[i%len(gateways)].url(path), "", "X-Api-Key: "+key)
		if resp.StatusCode == http.StatusOK {
			passed++
		} else if resp.StatusCode != http.StatusTooManyRequests {
			t.Fatalf("%d %s", resp.StatusCode, body)
		}
	}
	return passed
}

// awaitTerms waits until every gateway gives acme that limit.
func awaitTerms(t *testing.T, path string, limit int, gateways ...*weir) {
	t.Helper()
	for _, w := range gateways {
		eventually(t, 10*time.Second, fmt.Sprint("a limit of ", limit), func() bool {
			_, body := w.admin("POST", "/api/v1/explain", fmt.Sprintf(`{"url": %q, "customer": "acme"}`, path))
			return strings.Contains(body, fmt.Sprintf(`"burst": %d,`, limit))
		})
	}
}

// storeAcme creates the customer acme on the plan free, and returns its key.
func storeAcme(t *testing.T, w *weir) string {
	t.Helper()
	w.ctl(t, "customers create acme --plan free", 0)
	answer, _, text := w.api("POST", "/api/v1/api-keys", `{"customer": "acme"}`, http.StatusCreated)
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

// startFleetWithKeys runs three gateways with a Raft store. A gateway with auth is not ready before that has formed, so the routes
// get their auth by a reload.
func startFleetWithKeys(t *testing.T, config string) *controlFleet {
	t.Helper()
	config = strings.Replace(config, `data_dir: ""`, "data_dir: data", 1) + "control: " + raftMembers + "\n"
	open := strings.ReplaceAll(config, ", auth: {require: [key]}", "")
	f := &controlFleet{fleet: startFleetOf(t, nil, open, weirBin, weirBin, weirBin), t: t}
	for i, w := range f.nodes {
		f.await("ok", i)
		w.writeConfig(config)
		w.ctl(t, "reload", 0)
	}
	return f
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
	config := strings.Replace(fleetConfig, "routes: [{name: all, respond: {body: ok}}]\n", plansOfEveryKind(kinds), 1)
	f := startFleetWithKeys(t, config+fmt.Sprintf("redis: {addresses: [%q], timeout: 5s}\n", startRedis(t).addr))
	all, busy, idle := f.nodes, f.nodes[:2], f.nodes[2]
	key := storeAcme(t, all[0])
	eventually(t, 10*time.Second, "the key works everywhere", func() bool {
		_, body := all[1].admin("POST", "/api/v1/explain", fmt.Sprintf(`{"url": "/0", "api_key": %q}`, key))
		return strings.Contains(body, `"verdict": "pass"`)
	})

	spent := make([]int, len(kinds))
	for _, step := range []struct {
		command      string
		limit, total int
	}{{"--plan free", 50, 50}, {"--plan gold", 100, 100}, {"--plan free", 50, 100}, {"--plan gold", 100, 100}} {
		idle.ctl(t, "customers set acme "+step.command, 0)
		awaitTerms(t, "/0", step.limit, all...)
		for i, kind := range kinds {
			spent[i] += passesWithKey(t, key, fmt.Sprint("/", i), 70, busy...)
			if off := spent[i] - step.total; off != 0 && (i > 0 || off < -8 || off > 8) {
				t.Errorf("%s, %s: %d have passed in all, want %d", kind, step.command, spent[i], step.total)
			}
		}
	}

	// The third gateway has had no request of acme.
	idle.ctl(t, "customers set acme --limit p1=130 --limit p3=130", 0)
	awaitTerms(t, "/1", 130, all...)
	for _, path := range []string{"/api/v1/customers/acme", "/api/v1/metrics?key=acme"} {
		eventually(t, 10*time.Second, path+" has 30 left of 130, twice", func() bool {
			_, body := idle.admin("GET", path, "")
			return strings.Count(body, `"remaining": 30,`) == 2
		})
	}
	for _, path := range []string{"/1", "/3"} {
		if n := passesWithKey(t, key, path, 40, idle); n != 30 {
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
` + plannedCustomer(key, "plan: trial") + plannedCustomer("a-customer-without-a-plan", "suspended: false")
	f := startFleetOf(t, nil, strings.Replace(fleetConfig, "routes: [{name: all, respond: {body: ok}}]\n", routes, 1), weirBin, weirBin, weirBin)
	passesWithKey(t, "a-customer-without-a-plan", "/", 6, f.nodes...) // the gateways have met by then
	f.nodes[2].signal(syscall.SIGSTOP)
	defer f.nodes[2].signal(syscall.SIGCONT)
	if n := passesWithKey(t, key, "/", 3, f.nodes[0]); n != 3 {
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
	w := startWeir(t, singlePlanGateway, nil)
	key := storeAcme(t, w)
	expect := func(what string, want int) {
		t.Helper()
		if n := passesWithKey(t, key, "/", 12, w); n != want {
			wrongCount(t, "%s: %d pass, want %d", what, n, want)
		}
	}
	if resp, body := fetch(t, "GET", w.url("/export"), "", "X-Api-Key: "+key); resp.StatusCode != 403 || reasonOf(resp) != "forbidden" {
		t.Errorf("a route outside the plan: %d %s", resp.StatusCode, body)
	}
	expect("free", 5)
	w.ctl(t, "customers set acme --plan gold", 0)
	w.stop()
	w = w.again()
	if _, body := fetch(t, "GET", w.url("/usage"), "", "X-Api-Key: "+key); !strings.Contains(body, `"limit":10,"window":"month","remaining":5`) {
		t.Errorf("its own usage: %s", body)
	}
	expect("gold, after a restart", 5)
	resp, body := fetch(t, "GET", w.url("/"), "", "X-Api-Key: "+key)
	if !strings.Contains(body, "allows 10 per month") || !strings.Contains(resp.Header.Get("RateLimit-Policy"), "q=10;") {
		t.Errorf("the refusal: %v %s", resp.Header, body)
	}

	// A plan may name a policy of the control store.
	eventually(t, 20*time.Second, "the idle limit is reported", w.statusShows("refers to policy stored"))
	w.api("POST", "/api/v1/policies", `{"name": "stored", "dimensions": ["customer"], "limit": 1, "window": "1h"}`, http.StatusCreated)
	w.ctl(t, "customers set acme --limit monthly=13", 0)
	expect("its own limit, and the plan's for the stored policy", 3)
	if n := w.metric("weir_plan_limits_idle"); n != 0 {
		t.Errorf("%v idle limits", n)
	}

	// The file loses the plan.
	w.api("DELETE", "/api/v1/policies/stored", "", http.StatusNoContent)
	w.ctl(t, "customers set acme --limit monthly=plan", 0)
	w.rewrite(t, "name: gold", "name: golden")
	w.rewrite(t, "limit: 5}", "limit: 15}")
	w.ctl(t, "reload", 0)
	if resp, body := fetch(t, "GET", w.url("/"), "", "X-Api-Key: "+key); resp.StatusCode != 403 || !strings.Contains(body, "plan no longer exists") {
		t.Errorf("a plan that has gone: %d %s", resp.StatusCode, body)
	}
	eventually(t, 20*time.Second, "the alert", w.alertsShow("plan_missing"))
	eventually(t, 20*time.Second, "the status", w.statusShows("is missing from the configuration file"))
	if n := w.metric("weir_plan_missing_customers", `plan="gold"`); n != 1 {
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
`, startRedis(t).addr)
	w := startWeir(t, config+plannedCustomer("down", "plan: large")+plannedCustomer("up", "plan: free"), nil)
	if n := passesWithKey(t, "down", "/big", 2, w) + passesWithKey(t, "up", "/", 2, w); n != 2 {
		t.Fatalf("%d pass", n)
	}
	w.writeConfig(config + plannedCustomer("down", "plan: free") + plannedCustomer("up", "plan: fast"))
	w.ctl(t, "reload", 0)
	resp, _ := fetch(t, "GET", w.url("/"), "", "X-Api-Key: down")
	if wait, _ := time.ParseDuration(resp.Header.Get("Retry-After") + "s"); wait < time.Hour || wait > 2*time.Hour {
		t.Errorf("900 units that refill in 54 minutes, and then one in an hour: Retry-After is %v", wait)
	}
	eventually(t, 10*time.Second, "the faster rate pays the debt", func() bool { return passesWithKey(t, "up", "/", 1, w) == 1 })
}
