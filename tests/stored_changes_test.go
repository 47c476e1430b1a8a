package tests

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const storedConfig = `
node: {name: gw-1, data_dir: data}
admin: {address: "@admin"}
telemetry: {access_log: {output: "off"}}
listeners: [{name: web, address: "@web"}]
pools: [{name: api, endpoints: [{address: "localhost:1"}]}]
routes: [{name: all, respond: {body: ok}}]
`

// apiShows checks that the answer to a call has all the parts.
func (w *weir) apiShows(method, path, body string, status int, parts ...string) {
	w.t.Helper()
	_, _, text := w.api(method, "/api/v1/"+path, body, status)
	for _, part := range parts {
		if !strings.Contains(text, part) {
			w.t.Errorf("%s %s lacks %s: %s", method, path, part, text)
		}
	}
}

func TestStoredChangesSurviveRestarts(t *testing.T) {
	t.Parallel()
	w := startWeir(t, storedConfig, nil)
	w.apiShows("POST", "config/reload", "", 200)
	w.apiShows("POST", "changes?dry_run=true", `{"switches":{"s":{}}}`, 200, `"created"`, `"id": 0`)
	w.apiShows("PUT", "policies/p", `{"limit":0}`, 422)
	w.apiShows("GET", "changes", "", 200, `"reload"`)
	if _, err := os.Stat(filepath.Join(w.dir, "data")); err == nil {
		t.Error("data_dir exists before the first change")
	}
	w.apiShows("PUT", "policies/p?note=abuse", `{"limit":5,"window":"24h","when":"request.headers['x-api-key'] == 'hunter2'"}`, 201, `"durable": true`)
	w.apiShows("PUT", "switches/s", `{}`, 201, `"on": true`)
	w.apiShows("POST", "backpressure", `{"circuit_breaker":{"failure_threshold":77}}`, 200)
	drained := func() bool {
		_, text := w.admin("GET", "/api/v1/pools", "")
		return strings.Contains(text, `"draining"`)
	}
	w.apiShows("POST", "pools/api/endpoints/localhost:1/drain", "", 200)
	w.kill()
	if db, err := os.ReadFile(filepath.Join(w.dir, "data", "control.db")); err != nil || strings.Contains(string(db), "hunter2") {
		t.Errorf("control.db is missing or has the secret: %v", err)
	}

	w = w.again()
	if resp, _ := fetch(t, "GET", w.url("/"), "", "X-Api-Key: hunter2"); left(resp, "p") != 4 {
		t.Errorf("after kill -9: %v", resp.Header)
	}
	eventually(t, 5*time.Second, "the resolved endpoint is drained", drained)
	w.apiShows("GET", "config", "", 200, `"failure_threshold": 77`)
	w.apiShows("GET", "changes/1", "", 200, `"note": "abuse"`, `"who": "local"`, "[redacted]")
	for _, path := range []string{"/api/v1/policies/p", "/api/v1/switches/s", "/api/v1/backpressure"} {
		_, resp, _ := w.api("GET", path, "", 200)
		if a, _, text := w.api("DELETE", path, "", 412, `If-Match: "old"`); a["etag"] != resp.Header.Get("ETag") || a["current"] == nil || a["change"] == nil {
			t.Errorf("%s: %s", path, text)
		}
	}
	if w.apiShows("POST", "changes/1/restore", "", 200, `"id": 5`); drained() {
		t.Error("the drain outlived the restore")
	}
	w.stop()

	w.writeConfig(storedConfig + "policies: [{name: p, limit: 9}]")
	w = w.again()
	w.apiShows("GET", "policies/p", "", 200, `"limit": 9`, `"misfit"`)
	w.apiShows("POST", "config/reload", "", 200)
	w.apiShows("DELETE", "policies/p", "", 204)
	w.apiShows("DELETE", "policies/p", "", 409)
	if w.stop(); strings.Count(w.log.String(), "a stored change conflicts") != 1 {
		t.Errorf("the misfit is not logged once:\n%s", w.log.String())
	}
}

func TestStoredChangesInASharedDirectory(t *testing.T) {
	t.Parallel()
	conf := strings.Replace(storedConfig, "data_dir: data", "data_dir: "+t.TempDir(), 1)
	a, b := startWeir(t, conf, nil), startWeir(t, conf, nil)
	a.apiShows("PUT", "policies/p", `{"limit":1}`, 201, `"durable": true`)
	b.apiShows("PUT", "policies/p", `{"limit":2}`, 201, `"durable": false`)
	b.apiShows("GET", "policies/p", "", 200, `"limit": 2`)
	a.stop()
	a.again().apiShows("GET", "policies/p", "", 200, `"limit": 1`, `"durable": true`)
}

func TestStoredQuotaWithoutItsFile(t *testing.T) {
	t.Parallel()
	const quota = `{"algorithm":"quota","limit":5,"window":"month"}`
	w := startWeir(t, storedConfig, nil)
	w.apiShows("PUT", "policies/q", quota, 201)
	fetch(t, "GET", w.url("/"), "")
	w.stop()
	db := filepath.Join(w.dir, "data", "quota.db")
	noError(t, os.Rename(db, db+".away"))
	noError(t, os.Mkdir(db, 0o700))

	w = w.again()
	w.apiShows("GET", "policies/q", "", 200, "quotas cannot be stored", `"in_force": false`)
	w.apiShows("PUT", "policies/r", quota, 503)
	w.apiShows("PUT", "policies/r", `{"limit":5}`, 201)
	noError(t, os.Remove(db))
	noError(t, os.Rename(db+".away", db))
	w.apiShows("POST", "config/reload", "", 200)
	if resp, _ := fetch(t, "GET", w.url("/"), ""); left(resp, "q") != 3 {
		t.Errorf("after the repair: %v", resp.Header)
	}
}
