package limits

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"weir/tests/harness"
)

func TestEditsThatStartCountsAnewSaySo(t *testing.T) {
	t.Parallel()
	const config = `
node: {data_dir: ""}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
routes: [{name: all, respond: {body: ok}}]
policies: [{name: file, algorithm: quota, limit: 10, window: %s}]
`
	w := harness.Start(t, fmt.Sprintf(config, "month"), nil)
	apply := func(query, policy string) string {
		t.Helper()
		text := `{name: stored, algorithm: quota, ` + policy + `}`
		status, body := w.Admin("POST", "/api/v1/changes"+query, fmt.Sprintf(`{"policies": [{"file": "p.yaml", "text": %q}]}`, text))
		if status/100 != 2 {
			t.Fatalf("%s: %d %s", policy, status, body)
		}
		return body
	}
	apply("", "limit: 10, window: month")
	if body := apply("", "limit: 20, window: month"); strings.Contains(body, "counters are reset") {
		t.Errorf("a higher limit: %s", body)
	}
	for _, query := range []string{"?dry_run=true", ""} {
		if body := apply(query, "limit: 20, window: day"); !strings.Contains(body, "policy stored: counters are reset") {
			t.Errorf("another period%s: %s", query, body)
		}
	}

	// An editor's save reloads the file before weir reload does, which must still warn.
	w.WriteConfig(fmt.Sprintf(config, "week"))
	harness.Eventually(t, 10*time.Second, "the log warns", func() bool { return strings.Contains(w.Log.String(), "policy file: counters are reset") })
	if _, body := w.Admin("POST", "/api/v1/config/reload", ""); !strings.Contains(body, "policy file: counters are reset") {
		t.Errorf("reload: %s", body)
	}
	if _, body := w.Admin("POST", "/api/v1/config/reload", ""); strings.Contains(body, "counters are reset") {
		t.Errorf("a second reload: %s", body)
	}
}

func TestSilentGatewayHoldsItsPartAndShows(t *testing.T) {
	t.Parallel()
	f := harness.StartFleet(t, 2, nil, "policies: [{name: plan, dimensions: [user], algorithm: quota, window: month, limit: 8, scope: cluster}]\n")
	survivor, paused := f.Nodes[0], f.Nodes[1]
	if n := passes(survivor, "", "other", 9); n != 8 {
		t.Fatalf("%d of 8 pass", n)
	}
	paused.Signal(syscall.SIGSTOP)
	defer paused.Signal(syscall.SIGCONT)
	harness.Eventually(t, 10*time.Second, "the status names the gateway", func() bool {
		_, body := survivor.Admin("GET", "/api/v1/status", "")
		return strings.Contains(body, "node-1 is not sharing limits")
	})
	passed := 0
	harness.Eventually(t, 30*time.Second, "the quota is used up", func() bool {
		resp, _ := harness.Fetch(t, "GET", survivor.URL("/"), "", "X-User: acme")
		if resp.StatusCode == 200 {
			passed++
		}
		return resp.StatusCode == 429 && resp.Header.Get("Retry-After") != "1"
	})
	if passed > 8 {
		harness.WrongCount(t, "%d passed a limit of 8", passed)
	} else if passed < 8 {
		t.Errorf("%d of 8 passed before a final refusal", passed)
	}
}
