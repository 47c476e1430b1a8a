package operations

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"weir/tests/harness"
)

const storedLimitsConfig = `
node: {name: solo, data_dir: "@dir/data"}
admin: {address: "@admin"}
telemetry: {access_log: {output: "off"}}
usage: {enabled: false}
listeners: [{name: web, address: "@web"}]
dimensions: [{name: api_key, from: "header:x-api-key", secret: true}]
routes: [{name: all, respond: {body: ok}}]
`

func answers(w *harness.Weir, statuses ...int) {
	w.T.Helper()
	for i, want := range statuses {
		if resp, _ := harness.Fetch(w.T, "GET", w.URL("/"), "", "x-api-key: k"); resp.StatusCode != want {
			w.T.Errorf("request %d: %d, want %d", i+1, resp.StatusCode, want)
		}
	}
}

func TestDamagedControlFile(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, storedLimitsConfig, nil)
	w.API("PUT", "/api/v1/policies/plan", `{"limit": 1, "window": "1h"}`, 201)
	w.Ctl(t, "control backup nightly.json", 0)
	good := harness.ReadPage(t, w.Dir+"/nightly.json")
	w.Stop()

	harness.NoError(t, os.Truncate(w.DataFile("control.db"), 10_000))
	w = w.AgainUnready("control.db is damaged", "weir control restore FILE")
	w.Ctl(t, "status", 1, "control.db is damaged")
	w.Ctl(t, "control backup nightly.json", 1, "control.db is damaged")
	w.API("PUT", "/api/v1/policies/other", `{"limit": 1}`, 503)
	w.Ctl(t, "control restore nightly.json", 0, "entries: 1")
	w.WaitReady()
	answers(w, 200, 429)
	w.Stop()

	harness.NoError(t, os.Truncate(w.DataFile("control.db"), 0))
	w = w.AgainUnready("control.db", "emptied", "weir control accept")
	w.Ctl(t, "control accept", 0, "entries: 0")
	w.WaitReady()
	w.Ctl(t, "control backup nightly.json", 1, "was not replaced")
	w.Stop()

	harness.NoError(t, os.Remove(w.DataFile("control.db")))
	w = w.Again()
	w.Ctl(t, "control backup nightly.json", 1, "was not replaced")
	if harness.ReadPage(t, w.Dir+"/nightly.json") != good {
		t.Error("the good backup was overwritten")
	}
	w.Ctl(t, "control backup nightly.json --force", 0, "saved revision 0")
}

func TestReadOnlyControlFile(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, storedLimitsConfig, nil)
	w.API("PUT", "/api/v1/policies/plan", `{"limit": 1, "window": "1h"}`, 201)
	w.Stop()
	harness.NoError(t, os.Chmod(w.DataFile("control.db"), 0o400))
	argv := []string{harness.Bin}
	if os.Getuid() == 0 { // root would write it all the same
		argv = []string{"setpriv", "--bounding-set=-dac_override", harness.Bin}
	}
	w = &harness.Weir{T: t, Dir: w.Dir, Config: w.Config, Vars: w.Vars, Exited: make(chan struct{})}
	w.Launch(argv...)
	w.WaitReady()
	answers(w, 200, 429)
	harness.NoError(t, os.WriteFile(w.Dir+"/p.yaml", []byte("{name: p, limit: 9}"), 0o600))
	for _, command := range []string{"policies apply -f p.yaml", "policies delete p", "changes revert 3"} {
		w.Ctl(t, command, 0, "warning:", "will be lost on restart", "control.db")
	}
}

func TestFullDiskUnderControlFile(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, storedLimitsConfig, nil)
	w.API("PUT", "/api/v1/policies/first", `{"limit": 1}`, 201)
	limitFiles := func(size uint64) {
		harness.NoError(t, unix.Prlimit(w.Cmd.Process.Pid, unix.RLIMIT_FSIZE, &unix.Rlimit{Cur: size, Max: unix.RLIM_INFINITY}, nil))
	}
	limitFiles(0)
	w.API("PUT", "/api/v1/policies/second", `{"limit": 1}`, 503)
	w.Ctl(t, "control status", 1, "refusing", "control.db")
	if up := w.Metric("weir_control_up"); up != 0 {
		t.Errorf("weir_control_up is %v", up)
	}
	limitFiles(unix.RLIM_INFINITY)
	harness.Eventually(t, 10*time.Second, "the store is up again", func() bool { return w.Metric("weir_control_up") == 1 })
	w.API("PUT", "/api/v1/policies/second", `{"limit": 1}`, 201)
}

const monthlyQuota = `{"name": "plan", "algorithm": "quota", "window": "month", "limit": 1, "dimensions": ["api_key"], "scope": "%s"}`

func TestEmptiedQuotaFile(t *testing.T) {
	t.Parallel()
	quota := fmt.Sprintf(monthlyQuota, "local")
	w := harness.Start(t, storedLimitsConfig+"policies: ["+quota+"]", nil)
	answers(w, 200, 429)
	w.Stop()

	harness.NoError(t, os.Remove(w.DataFile("secret"))) // counts don't depend on it
	w = w.Again()
	answers(w, 429)
	w.Stop()

	harness.NoError(t, os.Truncate(w.DataFile("quota.db"), 0))
	for range 2 {
		if out := harness.StartFails(t, w.Config); !strings.Contains(out, "quota.db has been emptied") {
			t.Errorf("an emptied file: %s", out)
		}
	}
	harness.NoError(t, os.Remove(w.DataFile("quota.db")))
	w.WriteConfig(storedLimitsConfig)
	w = w.Again()
	w.API("POST", "/api/v1/policies", quota, 201)
	answers(w, 200, 429)
	w.Stop()

	harness.NoError(t, os.Truncate(w.DataFile("quota.db"), 0))
	w.AgainUnready("stored quotas are not active", "quota.db has been emptied")
}

func TestEmptiedQuotaFileInACluster(t *testing.T) {
	t.Parallel()
	config := strings.Replace(storedLimitsConfig, "solo", "@node", 1) + `cluster: {enabled: true, bind: "@bind", join: ["@one", "@two"]}
policies: [` + fmt.Sprintf(monthlyQuota, "cluster") + "]"
	one, two := harness.FreeAddr(t), harness.FreeAddr(t)
	a := harness.Start(t, config, map[string]string{"node": "a", "bind": one, "one": one, "two": two})
	b := harness.Start(t, config, map[string]string{"node": "b", "bind": two, "one": one, "two": two})
	answers(b, 200, 429)
	a.Stop()
	b.Stop()

	harness.NoError(t, os.Truncate(a.DataFile("quota.db"), 0))
	for range 2 { // a restart is no reset
		a = a.AgainUnready("quota.db was emptied")
		a.Stop()
	}
	b.Again()
	answers(a.Again(), 429)
}

func TestLostSecret(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, storedLimitsConfig, nil)
	const vip = `{"limit": 1, "window": "1h", "when": "api_key == 'k'"}`
	w.API("PUT", "/api/v1/policies/vip", vip, 201)
	w.Stop()
	harness.NoError(t, os.Remove(w.DataFile("secret")))
	w = w.AgainUnready("policy/vip", w.DataFile("secret"))
	if status, answer := w.Admin("PUT", "/api/v1/policies/vip", vip); status >= 300 {
		t.Fatalf("writing the entry again: %d %s", status, answer)
	}
	w.WaitReady()
	answers(w, 200, 429)
	w.Stop()

	// The quota usage of older versions is hashed with the secret.
	harness.NoError(t, os.RemoveAll(w.DataFile("")))
	harness.NoError(t, os.CopyFS(w.DataFile(""), os.DirFS(filepath.Join("testdata", "released", releases[0], "g1"))))
	harness.NoError(t, os.Remove(w.DataFile("secret")))
	w.WriteConfig(storedLimitsConfig + "policies: [" + fmt.Sprintf(monthlyQuota, "local") + "]")
	for range 2 {
		if out := harness.StartFails(t, w.Config); !strings.Contains(out, w.DataFile("secret")+" is missing") {
			t.Errorf("a lost secret: %s", out)
		}
	}
}

func TestFilesRemovedWhileRunning(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, storedLimitsConfig, nil)
	w.API("PUT", "/api/v1/policies/plan", fmt.Sprintf(monthlyQuota, "local"), 201)
	answers(w, 200)
	harness.NoError(t, os.Remove(w.DataFile("quota.db")))
	harness.NoError(t, os.Remove(w.DataFile("control.db")))
	w.Stop()
	answers(w.Again(), 429)
}

func TestMissingControlFile(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, storedLimitsConfig, nil)
	w.API("PUT", "/api/v1/policies/plan", `{"limit": 1, "window": "1h"}`, 201)
	w.Stop()
	harness.NoError(t, os.Remove(w.DataFile("control.db")))
	w = w.Again()
	w.Ctl(t, "status", 0, "control.db is missing", "weir control restore FILE")
	w.Ctl(t, "control accept", 0, "entries: 0")
	harness.Eventually(t, 10*time.Second, "the warning ends", func() bool { return !w.StatusShows("control.db is missing")() })
}

func TestLostSecretOfHashedPayers(t *testing.T) {
	t.Parallel()
	withUsage := func(keys string) string { return strings.Replace(storedLimitsConfig, "enabled: false", keys, 1) }
	w := harness.Start(t, withUsage("by: [api_key]"), nil)
	answers(w, 200)
	harness.Eventually(t, 10*time.Second, "the secret is saved", func() bool {
		_, err := os.Stat(w.DataFile("usage-key.sha256"))
		return err == nil
	})
	w.Stop()
	harness.NoError(t, os.Rename(w.DataFile("secret"), w.DataFile("copy")))
	w = w.AgainUnready(w.DataFile("secret"), "usage.hash_key")
	w.Stop()
	harness.NoError(t, os.Rename(w.DataFile("copy"), w.DataFile("secret")))
	w = w.Again()
	w.Stop()
	harness.NoError(t, os.Remove(w.DataFile("secret")))
	w.WriteConfig(withUsage("by: [api_key], hash_key: 0123456789abcdef"))
	answers(w.Again(), 200)
}
