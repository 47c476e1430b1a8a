package operations

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"weir/internal/admin/api"
	"weir/internal/monitor/overview"
	"weir/tests/fixtures"
	"weir/tests/harness"
)

const previewingGateway = `
node: {data_dir: data}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
dimensions: [{name: user, from: "header:x-user"}, {name: token, from: "header:x-token", secret: true}]
pools: [{name: app, endpoints: [{address: "127.0.0.1:1"}]}]
routes: [{name: paid, match: {path: /paid}, respond: {body: ok}, auth: {require: [key]}}, {name: all, respond: {body: ok}}]
policies: [{name: daily, dimensions: [customer], algorithm: quota, limit: 1, window: month, routes: [paid]}]
plans: [{name: free}, {name: gold}]
switches: [{name: beta, share: 10%, by: user}]
`

// previewOf returns the revision of a dry run, and its diff with one line for each difference.
func previewOf(w *harness.Weir, call, body string) (revision uint64, diff string) {
	w.T.Helper()
	var p api.Preview
	harness.NoError(w.T, json.Unmarshal([]byte(w.ExpectCall(200, call+"?dry_run=true", body)), &p))
	for _, d := range p.Diff {
		diff += fmt.Sprintln(d.Path, d.Old, d.New)
	}
	return p.Revision, diff
}

func TestPreviewThenChangeThenUndo(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, previewingGateway, nil)
	w.ExpectCall(201, "POST customers", `{"name": "acme", "plan": "free"}`)
	w.ExpectCall(201, "POST policies", `{"name": "rate", "dimensions": ["user"], "limit": 5}`)
	for _, c := range []struct {
		call, body string
		status     int
		diff       string
	}{
		{"PATCH customers/acme", `{"plan": "gold"}`, 200, "customers.acme.plan free gold\n"},
		{"POST customers", `{"name": "globex"}`, 201, "customers.globex.name <nil> globex\n"},
		{"POST api-keys", `{"customer": "acme"}`, 201, ".customer <nil> acme\n"},
		{"POST blocks", `{"dimension": "token", "value": "hunter2-hunter2"}`, 201, " <nil> token=#"},
		{"POST silences", `{"match": {"pool": "app"}, "for": "1h"}`, 201, ".pool <nil> app\n"},
		{"POST pools/app/endpoints/127.0.0.1:1/drain", "", 200, ".drained <nil> true\n"},
		{"PATCH policies/rate", `{"limit": 7}`, 200, "policies.rate.limit 5 7\n"},
		{"PATCH policies/rate", `{"set": {"limit": 8}}`, 200, "policies.rate.limit 5 8\n"},
		{"DELETE policies/rate", "", 204, "policies.rate.limit 5 <nil>\n"},
		{"PATCH backpressure", `{"queue": {"max_wait": "2s"}}`, 200, " 2s\n"},
		{"PATCH switches/beta", `{"state": "off"}`, 200, "switches.beta.state on off\n"},
	} {
		revision, diff := previewOf(w, c.call, c.body)
		if !strings.Contains(diff, c.diff) || strings.Contains(diff, "hunter2") {
			t.Errorf("%s: the diff is %q, want %q", c.call, diff, c.diff)
		}
		if again, _ := previewOf(w, c.call, c.body); again != revision {
			t.Fatalf("%s: the dry run made change %d", c.call, again)
		}
		w.ExpectCall(c.status, fmt.Sprint(c.call, "?unchanged_since=", revision), c.body)
		undo := fmt.Sprintf("POST changes/%d/revert?annotations=true", revision+1)
		w.ExpectCall(200, undo, "", fmt.Sprintf(`"id": %d`, revision+2))
		if _, again := previewOf(w, c.call, c.body); !strings.Contains(again, c.diff) {
			t.Errorf("%s: after the undo, the diff is %q", c.call, again)
		}
	}
	w.ExpectCall(200, "GET silences", "", "[]")
	w.ExpectCall(400, "PATCH customers/acme?unchanged_since=soon", "{}", "whole number")
	w.ExpectCall(400, "DELETE customers/acme?dry_run=true", "", "does not support dry_run")
}

func TestAChangeSinceThePreviewIsKept(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, previewingGateway, nil)
	w.ExpectCall(201, "POST customers", `{"name": "acme", "plan": "free"}`)
	w.ExpectCall(201, "POST policies", `{"name": "rate", "limit": 5}`)
	for i, c := range [][4]string{
		{"PATCH customers/acme", `{"limits": {"daily": {"limit": 7}}}`, `{"limits": {"daily": {"limit": 9}}}`, "GET customers/acme"},
		{"PATCH policies/rate", `{"limit": 7}`, `{"limit": 9}`, "GET policies/rate"},
	} {
		call, mine, theirs, read := c[0], c[1], c[2], c[3]
		revision, _ := previewOf(w, call, mine)
		w.ExpectCall(200, call, theirs)
		w.ExpectCall(412, fmt.Sprint(call, "?unchanged_since=", revision), mine, fmt.Sprint("change ", revision+1))
		w.ExpectCall(200, read, "", `"limit": 9`)

		revision, _ = previewOf(w, call, mine)
		w.ExpectCall(201, "POST customers", fmt.Sprintf(`{"name": "newcomer-%d"}`, i))
		w.ExpectCall(201, "POST blocks", fmt.Sprintf(`{"dimension": "user", "value": "%d"}`, i))
		w.ExpectCall(200, fmt.Sprint(call, "?unchanged_since=", revision), mine)
		w.ExpectCall(412, call+"?unchanged_since=1000", theirs, "repeat the dry run")

		revision, _ = previewOf(w, call, theirs)
		w.ExpectCall(200, call, theirs)
		w.ExpectCall(412, fmt.Sprint(call, "?unchanged_since=", revision), theirs) // its Undo would take back the other's change
	}
}

func TestADiffHidesASilencedValueThatBecameSecret(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, previewingGateway+"usage: {by: [customer, user]}\n", nil)
	w.ExpectCall(201, "POST silences", `{"match": {"tenant": "acme:lovelace"}, "for": "1h"}`)
	const undo = "POST changes/1/revert?annotations=true&dry_run=true"
	w.ExpectCall(200, undo, "", "acme:lovelace")
	w.Rewrite(t, `x-user"}`, `x-user", secret: true}`)
	w.Ctl(t, "reload", 0)
	if change := w.ExpectCall(200, undo, "", "[redacted]"); strings.Contains(change, "lovelace") {
		t.Errorf("the diff shows a secret value: %s", change)
	}
}

func TestExemptions(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, previewingGateway+"customers:\n"+fixtures.PlannedCustomer("listed", "plan: free"), nil)
	w.ExpectCall(201, "POST policies", `{"name": "rate", "dimensions": ["user"], "limit": 1, "window": "1h", "routes": ["all"],
		"overrides": [{"when": "user.startsWith('a')", "limit": 0}]}`)
	w.ExpectCall(200, "PATCH policies/rate", `{"exempt": "user == 'ada'"}`)
	w.ExpectCall(200, "PATCH policies/rate", `{"exempt": "user == 'ada'"}`, `"unchanged"`)
	for range 3 {
		w.ExpectGets("200", "/", "", "X-User: ada")
	}
	if got := w.Gets("/", "", "X-User: alan"); !strings.HasPrefix(got, "429") {
		t.Errorf("the earlier override gives %s", got)
	}
	w.ExpectCall(422, "PATCH policies/rate", `{"exempt": "user =="}`)
	w.ExpectCall(422, "PATCH policies/rate", `{"limit": -5}`)
	w.ExpectCall(409, "PATCH policies/daily", `{"limit": 5}`, "configuration file")
	w.ExpectCall(404, "PATCH policies/none", `{"limit": 5}`)
	w.ExpectCall(200, "PATCH switches/beta", `{"state": "off"}`)
	w.ExpectCall(200, "GET switches/beta", "", `"share": "10%"`, `"state": "off"`)

	var issued api.IssuedKey
	w.Ctl(t, "customers create acme --plan free --limit daily=unlimited --until 1d", 0)
	w.Ctl(t, "customers show acme", 0, "daily=unlimited until")
	harness.NoError(t, json.Unmarshal([]byte(w.ExpectCall(201, "POST api-keys", `{"customer": "acme"}`)), &issued))
	if passed := harness.PassesWithKey(t, issued.Key, "/paid", 5, w); passed != 5 {
		harness.WrongCount(t, "%d of an exempt customer's 5 requests pass", passed)
	}
	w.ExpectCall(422, "PATCH customers/acme", `{"limits": {"daily": {"limit": -2}}}`)

	harness.PassesWithKey(t, "listed", "/paid", 9, w) // most are refused, and count for the rank
	top := w.ExpectCall(200, "GET usage/top?limit=1&by=customer", "", `"customer": "listed"`, `"total": 3`)
	if strings.Contains(top, "acme") {
		t.Errorf("more than the busiest row: %s", top)
	}
}

func TestALocalKeyIsOneItemForTheFleet(t *testing.T) {
	t.Parallel()
	nodes := harness.StartFleet(t, 3, nil, "policies: [{name: rate, dimensions: [user], limit: 1, window: 1h, scope: local}]\n").Nodes
	for _, w := range nodes[1:] {
		for range 4 {
			harness.Fetch(t, "GET", w.URL("/"), "", "X-User: ada")
		}
	}
	harness.Eventually(t, 20*time.Second, "the gateway that never saw the key has the others' sum", func() bool {
		var keys []overview.Key
		harness.NoError(t, json.Unmarshal([]byte(nodes[0].ExpectCall(200, "GET keys?fleet=true", "")), &keys))
		return len(keys) == 1 && keys[0].Key == "ada" && keys[0].Gateways == 2 && keys[0].Refused == 6
	})
	nodes[0].ExpectCall(200, "GET keys", "", "[]")
}
