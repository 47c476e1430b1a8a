package operations

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"weir/tests/harness"
)

const storedConfig = `
node: {name: gw-1, data_dir: data}
admin: {address: "@admin"}
telemetry: {access_log: {output: "off"}}
listeners: [{name: web, address: "@web"}]
pools: [{name: api, endpoints: [{address: "localhost:1"}]}]
routes: [{name: all, respond: {body: ok}}]
`

func TestStoredChangesSurviveRestarts(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, storedConfig, nil)
	w.APIShows("POST", "config/reload", "", 200)
	w.APIShows("POST", "changes?dry_run=true", `{"switches":{"s":{}}}`, 200, `"created"`, `"id": 0`)
	w.APIShows("PUT", "policies/p", `{"limit":0}`, 422)
	w.APIShows("GET", "changes", "", 200, `"reload"`)
	if _, err := os.Stat(filepath.Join(w.Dir, "data")); err == nil {
		t.Error("data_dir exists before the first change")
	}
	w.APIShows("PUT", "policies/p?note=abuse", `{"limit":5,"window":"24h","when":"request.headers['x-api-key'] == 'hunter2'"}`, 201, `"durable": true`)
	w.APIShows("PUT", "switches/s", `{}`, 201, `"on": true`)
	w.APIShows("POST", "backpressure", `{"circuit_breaker":{"failure_threshold":77}}`, 200)
	drained := func() bool {
		_, text := w.Admin("GET", "/api/v1/pools", "")
		return strings.Contains(text, `"draining"`)
	}
	w.APIShows("POST", "pools/api/endpoints/localhost:1/drain", "", 200)
	w.Kill()
	if db, err := os.ReadFile(filepath.Join(w.Dir, "data", "control.db")); err != nil || strings.Contains(string(db), "hunter2") {
		t.Errorf("control.db is missing or has the secret: %v", err)
	}

	w = w.Again()
	if resp, _ := harness.Fetch(t, "GET", w.URL("/"), "", "X-Api-Key: hunter2"); harness.Left(resp, "p") != 4 {
		t.Errorf("after kill -9: %v", resp.Header)
	}
	harness.Eventually(t, 5*time.Second, "the resolved endpoint is drained", drained)
	w.APIShows("GET", "config", "", 200, `"failure_threshold": 77`)
	w.APIShows("GET", "changes/1", "", 200, `"note": "abuse"`, `"who": "local"`, "[redacted]")
	for _, path := range []string{"/api/v1/policies/p", "/api/v1/switches/s", "/api/v1/backpressure"} {
		_, resp, _ := w.API("GET", path, "", 200)
		if a, _, text := w.API("DELETE", path, "", 412, `If-Match: "old"`); a["etag"] != resp.Header.Get("ETag") || a["current"] == nil || a["change"] == nil {
			t.Errorf("%s: %s", path, text)
		}
	}
	if w.APIShows("POST", "changes/1/restore", "", 200, `"id": 5`); drained() {
		t.Error("the drain outlived the restore")
	}
	w.Stop()

	w.WriteConfig(storedConfig + "policies: [{name: p, limit: 9}]")
	w = w.Again()
	w.APIShows("GET", "policies/p", "", 200, `"limit": 9`, `"misfit"`)
	w.APIShows("POST", "config/reload", "", 200)
	w.APIShows("DELETE", "policies/p", "", 204)
	w.APIShows("DELETE", "policies/p", "", 409)
	if w.Stop(); strings.Count(w.Log.String(), "a stored change conflicts") != 1 {
		t.Errorf("the misfit is not logged once:\n%s", w.Log.String())
	}
}

func TestStoredChangesInASharedDirectory(t *testing.T) {
	t.Parallel()
	conf := strings.Replace(storedConfig, "data_dir: data", "data_dir: "+t.TempDir(), 1)
	a, b := harness.Start(t, conf, nil), harness.Start(t, conf, nil)
	a.APIShows("PUT", "policies/p", `{"limit":1}`, 201, `"durable": true`)
	b.APIShows("PUT", "policies/p", `{"limit":2}`, 201, `"durable": false`)
	b.APIShows("GET", "policies/p", "", 200, `"limit": 2`)
	a.Stop()
	a.Again().APIShows("GET", "policies/p", "", 200, `"limit": 1`, `"durable": true`)
}

func TestStoredQuotaWithoutItsFile(t *testing.T) {
	t.Parallel()
	const quota = `{"algorithm":"quota","limit":5,"window":"month"}`
	w := harness.Start(t, storedConfig, nil)
	w.APIShows("PUT", "policies/q", quota, 201)
	harness.Fetch(t, "GET", w.URL("/"), "")
	w.Stop()
	db := filepath.Join(w.Dir, "data", "quota.db")
	harness.NoError(t, os.Rename(db, db+".away"))
	harness.NoError(t, os.Mkdir(db, 0o700))

	w = w.Again()
	w.APIShows("GET", "policies/q", "", 200, "quotas cannot be stored", `"in_force": false`)
	w.APIShows("PUT", "policies/r", quota, 503)
	w.APIShows("PUT", "policies/r", `{"limit":5}`, 201)
	harness.NoError(t, os.Remove(db))
	harness.NoError(t, os.Rename(db+".away", db))
	w.APIShows("POST", "config/reload", "", 200)
	if resp, _ := harness.Fetch(t, "GET", w.URL("/"), ""); harness.Left(resp, "q") != 3 {
		t.Errorf("after the repair: %v", resp.Header)
	}
}
