package tests

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"weir/internal/base/need"
)

// startSharingFleet starts three gateways that share their control store.
func startSharingFleet(t *testing.T, policies string) *controlFleet {
	t.Helper()
	config := strings.Replace(fleetConfig, `data_dir: ""`, "data_dir: data", 1) + "control: " + raftMembers + "\n" + policies
	f := &controlFleet{fleet: startFleetOf(t, nil, config, weirBin, weirBin, weirBin), t: t}
	f.await("ok", 0, 1, 2)
	return f
}

func TestNewPolicyIsKnownAtEveryGateway(t *testing.T) {
	t.Parallel()
	f := startSharingFleet(t, "")
	for i := range 30 {
		name := fmt.Sprint("p", i)
		f.nodes[i%3].expectCall(201, "POST policies", fmt.Sprintf(`{"name": %q, "limit": 5, "dimensions": ["key"], "when": "key == 'a'"}`, name))
		f.nodes[(i+1)%3].expectCall(200, "POST check", fmt.Sprintf(`{"key": "a", "policies": [%q]}`, name))
		f.nodes[(i+2)%3].expectCall(200, "GET policies/"+name, "")
	}
	f.nodes[0].expectCall(404, "GET policies/other", "")
}

func TestPolicyThatWasReadCanBeSentBack(t *testing.T) {
	t.Parallel()
	w := startWeir(t, apiConfig, nil)
	w.expectCall(201, "POST policies", `{"name": "p", "limit": 100, "dimensions": ["user_id"]}`)
	read := w.expectCall(200, "GET policies/p", "", `"burst": 100`)
	for range 2 {
		w.expectCall(200, "PUT policies/p", strings.Replace(read, `"limit": 100`, `"limit": 5`, 1), `"burst": 5`)
	}
}

func TestCheckRefusesADryRun(t *testing.T) {
	t.Parallel()
	w := startWeir(t, apiConfig, nil)
	const check = `{"key": "k", "metadata": {"tenant": "acme"}}`
	w.expectCall(400, "POST check?dry_run=true", check, "/api/v1/explain")
	w.expectCall(200, "POST check?dry_run=false", check, `"remaining": 49`)
}

func TestPoliciesThatDoNotFitChangeNothing(t *testing.T) {
	t.Parallel()
	w := startWeir(t, strings.Replace(apiConfig, "name: gw-1", "name: gw-1, limiter_memory: 16MiB", 1), nil)
	var items []string
	for i := range 1500 {
		items = append(items, fmt.Sprintf(`{"text": "{name: p%d, limit: 1, dimensions: [key], when: key == 'c%[1]d'}"}`, i))
	}
	w.expectCall(409, "POST changes", `{"policies": [`+strings.Join(items, ",")+`]}`, "node.limiter_memory")
	w.expectCall(404, "GET policies/p0", "")
}

func TestMetricsFindAUserOfTheProxyInTheFleet(t *testing.T) {
	t.Parallel()
	config := strings.Replace(fleetConfig, "dimensions:\n", "dimensions:\n  - {name: api_key, from: \"header:x-api-key\", secret: true}\n", 1)
	f := startFleetOf(t, nil, config+`policies:
  - {name: pair, dimensions: [user, api_key], limit: 100, window: 1h, scope: local}
  - {name: single, dimensions: [user], limit: 100, window: 1h, scope: cluster}
`, weirBin, weirBin, weirBin)
	for _, w := range []*weir{f.nodes[1], f.nodes[1], f.nodes[2]} {
		fetch(t, "GET", w.url("/"), "", "X-User: 12345", "X-Api-Key: hunter2")
		fetch(t, "GET", w.url("/"), "", "X-User: 123456", "X-Api-Key: 12345")
	}
	text := f.nodes[0].expectCall(200, "GET metrics?key=user:12345", "")
	var usage struct {
		Policies []struct {
			Policy  string
			Allowed int
		}
	}
	noError(t, json.Unmarshal([]byte(text), &usage))
	if got := fmt.Sprint(usage.Policies); got != "[{pair 3} {single 3}]" || strings.Contains(text, "hunter2") {
		t.Errorf("got %s, want three requests under each policy, and no secret:\n%s", got, text)
	}
	f.nodes[0].expectCall(404, "GET metrics?key=user:777", "", "key=777:API_KEY")

	f.nodes[1].admin("DELETE", "/api/v1/keys/user:12345", "")
	f.nodes[1].expectCall(200, "GET metrics?key=12345:hunter2", "", `"remaining": 98`)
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
				f.until(controlPatience, "a policy is created", func() bool {
					status, _ := f.nodes[worker%3].admin("POST", "/api/v1/policies", body)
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
			passed += f.nodes[i%3].passes("bucket", fmt.Sprint("user-", rounds), 1)
			spent += f.nodes[i%3].passes("quota", "acme", 1)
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
	for i, w := range f.nodes {
		const question = `{"url": "/", "headers": {"x-user": "acme", "x-counted": "quota"}}`
		eventually(t, 10*time.Second, fmt.Sprintf("node-%d has counted %d units", i, spent), func() bool {
			return w.explainedRemaining(question, "quota") == 100000-spent
		})
	}
}
