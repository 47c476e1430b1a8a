package limits

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
)

// startSharingFleet starts three gateways that share their control store.
func startSharingFleet(t *testing.T, policies string) *harness.ControlFleet {
	t.Helper()
	config := strings.Replace(harness.FleetConfig, `data_dir: ""`, "data_dir: data", 1) + "control: " + harness.RaftMembers + "\n" + policies
	f := &harness.ControlFleet{Fleet: harness.StartFleetOf(t, nil, config, harness.Bin, harness.Bin, harness.Bin), T: t}
	f.Await("ok", 0, 1, 2)
	return f
}

func TestNewPolicyIsKnownAtEveryGateway(t *testing.T) {
	t.Parallel()
	f := startSharingFleet(t, "")
	for i := range 30 {
		name := fmt.Sprint("p", i)
		f.Nodes[i%3].ExpectCall(201, "POST policies", fmt.Sprintf(`{"name": %q, "limit": 5, "dimensions": ["key"], "when": "key == 'a'"}`, name))
		f.Nodes[(i+1)%3].ExpectCall(200, "POST check", fmt.Sprintf(`{"key": "a", "policies": [%q]}`, name))
		f.Nodes[(i+2)%3].ExpectCall(200, "GET policies/"+name, "")
	}
	f.Nodes[0].ExpectCall(404, "GET policies/other", "")
}

func TestPolicyThatWasReadCanBeSentBack(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, apiConfig, nil)
	w.ExpectCall(201, "POST policies", `{"name": "p", "limit": 100, "dimensions": ["user_id"]}`)
	read := w.ExpectCall(200, "GET policies/p", "", `"burst": 100`)
	for range 2 {
		w.ExpectCall(200, "PUT policies/p", strings.Replace(read, `"limit": 100`, `"limit": 5`, 1), `"burst": 5`)
	}
}

func TestCheckRefusesADryRun(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, apiConfig, nil)
	const check = `{"key": "k", "metadata": {"tenant": "acme"}}`
	w.ExpectCall(400, "POST check?dry_run=true", check, "/api/v1/explain")
	w.ExpectCall(200, "POST check?dry_run=false", check, `"remaining": 49`)
}

// This test isn't parallel, because its call needs a second of CPU, and can time out among busy gateways.
func TestPoliciesThatDoNotFitChangeNothing(t *testing.T) {
	w := harness.Start(t, strings.Replace(apiConfig, "name: gw-1", "name: gw-1, limiter_memory: 16MiB", 1), nil)
	var items []string
	for i := range 1500 {
		items = append(items, fmt.Sprintf(`{"text": "{name: p%d, limit: 1, dimensions: [key], when: key == 'c%[1]d'}"}`, i))
	}
	w.ExpectCall(409, "POST changes", `{"policies": [`+strings.Join(items, ",")+`]}`, "node.limiter_memory")
	w.ExpectCall(404, "GET policies/p0", "")
}

func TestMetricsFindAUserOfTheProxyInTheFleet(t *testing.T) {
	t.Parallel()
	config := strings.Replace(harness.FleetConfig, "dimensions:\n", "dimensions:\n  - {name: api_key, from: \"header:x-api-key\", secret: true}\n", 1)
	f := harness.StartFleetOf(t, nil, config+`policies:
  - {name: pair, dimensions: [user, api_key], limit: 100, window: 1h, scope: local}
  - {name: single, dimensions: [user], limit: 100, window: 1h, scope: cluster}
`, harness.Bin, harness.Bin, harness.Bin)
	for _, w := range []*harness.Weir{f.Nodes[1], f.Nodes[1], f.Nodes[2]} {
		harness.Fetch(t, "GET", w.URL("/"), "", "X-User: 12345", "X-Api-Key: hunter2")
		harness.Fetch(t, "GET", w.URL("/"), "", "X-User: 123456", "X-Api-Key: 12345")
	}
	text := f.Nodes[0].ExpectCall(200, "GET metrics?key=user:12345", "")
	var usage struct {
		Policies []struct {
			Policy  string
			Allowed int
		}
	}
	harness.NoError(t, json.Unmarshal([]byte(text), &usage))
	if got := fmt.Sprint(usage.Policies); got != "[{pair 3} {single 3}]" || strings.Contains(text, "hunter2") {
		t.Errorf("got %s, want three requests under each policy, and no secret:\n%s", got, text)
	}
	f.Nodes[0].ExpectCall(404, "GET metrics?key=user:777", "", "key=777:API_KEY")

	f.Nodes[1].Admin("DELETE", "/api/v1/keys/user:12345", "")
	f.Nodes[1].ExpectCall(200, "GET metrics?key=12345:hunter2", "", `"remaining": 98`)
}

func TestLongLimitsStayExactWhilePoliciesArePosted(t *testing.T) {
	need.Long(t)
	const workers, posts = 9, 2000
	f := startSharingFleet(t, `policies:
  - {name: quota, when: "counted == 'quota'", dimensions: [user], algorithm: quota, window: month, limit: 100000, scope: cluster}
  - {name: bucket, when: "counted == 'bucket'", dimensions: [user], limit: 1, burst: 30, window: 24h, scope: cluster}
`)
	var posting sync.WaitGroup
	for worker := range workers {
		posting.Go(func() {
			for n := worker; n < posts; n += workers {
				body := fmt.Sprintf(`{"name": "p%d", "when": "key == 'c%[1]d'", "dimensions": ["key"], "limit": 5, "scope": "cluster"}`, n)
				f.Until(harness.ControlPatience, "a policy is created", func() bool {
					status, _ := f.Nodes[worker%3].Admin("POST", "/api/v1/policies", body)
					return status == 201 || status == 409
				})
			}
		})
	}
	done := make(chan struct{})
	go func() {
		posting.Wait()
		close(done)
	}()

	// Each round overdraws one user's bucket, and goes on with one quota.
	spent, rounds := 0, 0
	for isPosting := true; isPosting; rounds++ {
		passed := 0
		for i := range 45 {
			passed += passes(f.Nodes[i%3], "bucket", fmt.Sprint("user-", rounds), 1)
			spent += passes(f.Nodes[i%3], "quota", "acme", 1)
		}
		if passed != 30 {
			t.Errorf("round %d: the bucket of 30 passed %d requests", rounds, passed)
		}
		select {
		case <-done:
			isPosting = false
		case <-time.After(100 * time.Millisecond):
		}
	}
	t.Logf("%d rounds, %d units of the quota", rounds, spent)
	if spent != 45*rounds {
		t.Errorf("the quota passed %d of %d requests", spent, 45*rounds)
	}
	for i, w := range f.Nodes {
		const question = `{"url": "/", "headers": {"x-user": "acme", "x-counted": "quota"}}`
		harness.Eventually(t, 10*time.Second, fmt.Sprintf("node-%d has counted %d units", i, spent), func() bool {
			return w.ExplainedRemaining(question, "quota") == 100000-spent
		})
	}
}
