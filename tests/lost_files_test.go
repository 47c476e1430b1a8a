package tests

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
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

// againUnready starts the gateway once more, and expects /readyz to refuse with these texts.
func (w *weir) againUnready(texts ...string) *weir {
	w.t.Helper()
	n := &weir{t: w.t, dir: w.dir, config: w.config, vars: w.vars, exited: make(chan struct{})}
	n.launch(weirBin)
	eventually(w.t, 15*time.Second, "the gateway listens", func() bool { return strings.Contains(n.log.String(), "msg=listening") })
	status, why := n.admin("GET", "/readyz", "")
	for _, text := range texts {
		if status != 503 || !strings.Contains(why, text) {
			w.t.Fatalf("/readyz: %d %s, want %q", status, why, text)
		}
	}
	return n
}

func (w *weir) dataFile(name string) string { return filepath.Join(w.dir, "data", name) }

func (w *weir) answers(statuses ...int) {
	w.t.Helper()
	for i, want := range statuses {
		if resp, _ := fetch(w.t, "GET", w.url("/"), "", "x-api-key: k"); resp.StatusCode != want {
			w.t.Errorf("request %d: %d, want %d", i+1, resp.StatusCode, want)
		}
	}
}

func TestDamagedControlFile(t *testing.T) {
	t.Parallel()
	w := startWeir(t, storedLimitsConfig, nil)
	w.api("PUT", "/api/v1/policies/plan", `{"limit": 1, "window": "1h"}`, 201)
	w.ctl(t, "control backup nightly.json", 0)
	good := readPage(t, w.dir+"/nightly.json")
	w.stop()

	noError(t, os.Truncate(w.dataFile("control.db"), 10_000))
	w = w.againUnready("control.db is damaged", "weir control restore FILE")
	w.ctl(t, "status", 1, "control.db is damaged")
	w.ctl(t, "control backup nightly.json", 1, "control.db is damaged")
	w.api("PUT", "/api/v1/policies/other", `{"limit": 1}`, 503)
	w.ctl(t, "control restore nightly.json", 0, "entries: 1")
	w.waitReady()
	w.answers(200, 429)
	w.stop()

	noError(t, os.Truncate(w.dataFile("control.db"), 0))
	w = w.againUnready("control.db", "emptied", "weir control accept")
	w.ctl(t, "control accept", 0, "entries: 0")
	w.waitReady()
	w.ctl(t, "control backup nightly.json", 1, "was not replaced")
	w.stop()

	noError(t, os.Remove(w.dataFile("control.db")))
	w = w.again()
	w.ctl(t, "control backup nightly.json", 1, "was not replaced")
	if readPage(t, w.dir+"/nightly.json") != good {
		t.Error("the good backup was overwritten")
	}
	w.ctl(t, "control backup nightly.json --force", 0, "saved revision 0")
}

func TestReadOnlyControlFile(t *testing.T) {
	t.Parallel()
	w := startWeir(t, storedLimitsConfig, nil)
	w.api("PUT", "/api/v1/policies/plan", `{"limit": 1, "window": "1h"}`, 201)
	w.stop()
	noError(t, os.Chmod(w.dataFile("control.db"), 0o400))
	argv := []string{weirBin}
	if os.Getuid() == 0 { // root would write it all the same
		argv = []string{"setpriv", "--bounding-set=-dac_override", weirBin}
	}
	w = &weir{t: t, dir: w.dir, config: w.config, vars: w.vars, exited: make(chan struct{})}
	w.launch(argv...)
	w.waitReady()
	w.answers(200, 429)
	noError(t, os.WriteFile(w.dir+"/p.yaml", []byte("{name: p, limit: 9}"), 0o600))
	for _, command := range []string{"policies apply -f p.yaml", "policies delete p", "changes revert 3"} {
		w.ctl(t, command, 0, "warning:", "will be lost on restart", "control.db")
	}
}

func TestFullDiskUnderControlFile(t *testing.T) {
	t.Parallel()
	w := startWeir(t, storedLimitsConfig, nil)
	w.api("PUT", "/api/v1/policies/first", `{"limit": 1}`, 201)
	limitFiles := func(size uint64) {
		noError(t, unix.Prlimit(w.cmd.Process.Pid, unix.RLIMIT_FSIZE, &unix.Rlimit{Cur: size, Max: unix.RLIM_INFINITY}, nil))
	}
	limitFiles(0)
	w.api("PUT", "/api/v1/policies/second", `{"limit": 1}`, 503)
	w.ctl(t, "control status", 1, "refusing", "control.db")
	if up := w.metric("weir_control_up"); up != 0 {
		t.Errorf("weir_control_up is %v", up)
	}
	limitFiles(unix.RLIM_INFINITY)
	eventually(t, 10*time.Second, "the store is up again", func() bool { return w.metric("weir_control_up") == 1 })
	w.api("PUT", "/api/v1/policies/second", `{"limit": 1}`, 201)
}

const monthlyQuota = `{"name": "plan", "algorithm": "quota", "window": "month", "limit": 1, "dimensions": ["api_key"], "scope": "%s"}`

func TestEmptiedQuotaFile(t *testing.T) {
	t.Parallel()
	quota := fmt.Sprintf(monthlyQuota, "local")
	w := startWeir(t, storedLimitsConfig+"policies: ["+quota+"]", nil)
	w.answers(200, 429)
	w.stop()

	noError(t, os.Remove(w.dataFile("secret"))) // counts don't depend on it
	w = w.again()
	w.answers(429)
	w.stop()

	noError(t, os.Truncate(w.dataFile("quota.db"), 0))
	for range 2 {
		if out := startFails(t, w.config); !strings.Contains(out, "quota.db has been emptied") {
			t.Errorf("an emptied file: %s", out)
		}
	}
	noError(t, os.Remove(w.dataFile("quota.db")))
	w.writeConfig(storedLimitsConfig)
	w = w.again()
	w.api("POST", "/api/v1/policies", quota, 201)
	w.answers(200, 429)
	w.stop()

	noError(t, os.Truncate(w.dataFile("quota.db"), 0))
	w.againUnready("stored quotas are not active", "quota.db has been emptied")
}

func TestEmptiedQuotaFileInACluster(t *testing.T) {
	t.Parallel()
	config := strings.Replace(storedLimitsConfig, "solo", "@node", 1) + `cluster: {enabled: true, bind: "@bind", join: ["@one", "@two"]}
policies: [` + fmt.Sprintf(monthlyQuota, "cluster") + "]"
	one, two := freeAddr(t), freeAddr(t)
	a := startWeir(t, config, map[string]string{"node": "a", "bind": one, "one": one, "two": two})
	b := startWeir(t, config, map[string]string{"node": "b", "bind": two, "one": one, "two": two})
	b.answers(200, 429)
	a.stop()
	b.stop()

	noError(t, os.Truncate(a.dataFile("quota.db"), 0))
	for range 2 { // a restart is no reset
		a = a.againUnready("quota.db was emptied")
		a.stop()
	}
	b.again()
	a.again().answers(429)
}

func TestLostSecret(t *testing.T) {
	t.Parallel()
	w := startWeir(t, storedLimitsConfig, nil)
	const vip = `{"limit": 1, "window": "1h", "when": "api_key == 'k'"}`
	w.api("PUT", "/api/v1/policies/vip", vip, 201)
	w.stop()
	noError(t, os.Remove(w.dataFile("secret")))
	w = w.againUnready("policy/vip", w.dataFile("secret"))
	if status, answer := w.admin("PUT", "/api/v1/policies/vip", vip); status >= 300 {
		t.Fatalf("writing the entry again: %d %s", status, answer)
	}
	w.waitReady()
	w.answers(200, 429)
	w.stop()

	// The quota usage of older versions is hashed with the secret.
	noError(t, os.RemoveAll(w.dataFile("")))
	noError(t, os.CopyFS(w.dataFile(""), os.DirFS(filepath.Join("testdata", "released", releases[0], "g1"))))
	noError(t, os.Remove(w.dataFile("secret")))
	w.writeConfig(storedLimitsConfig + "policies: [" + fmt.Sprintf(monthlyQuota, "local") + "]")
	for range 2 {
		if out := startFails(t, w.config); !strings.Contains(out, w.dataFile("secret")+" is missing") {
			t.Errorf("a lost secret: %s", out)
		}
	}
}

func TestFilesRemovedWhileRunning(t *testing.T) {
	t.Parallel()
	w := startWeir(t, storedLimitsConfig, nil)
	w.api("PUT", "/api/v1/policies/plan", fmt.Sprintf(monthlyQuota, "local"), 201)
	w.answers(200)
	noError(t, os.Remove(w.dataFile("quota.db")))
	noError(t, os.Remove(w.dataFile("control.db")))
	w.stop()
	w.again().answers(429)
}

func TestMissingControlFile(t *testing.T) {
	t.Parallel()
	w := startWeir(t, storedLimitsConfig, nil)
	w.api("PUT", "/api/v1/policies/plan", `{"limit": 1, "window": "1h"}`, 201)
	w.stop()
	noError(t, os.Remove(w.dataFile("control.db")))
	w = w.again()
	w.ctl(t, "status", 0, "control.db is missing", "weir control restore FILE")
	w.ctl(t, "control accept", 0, "entries: 0")
	eventually(t, 10*time.Second, "the warning ends", func() bool { return !w.statusShows("control.db is missing")() })
}

func TestLostSecretOfHashedPayers(t *testing.T) {
	t.Parallel()
	withUsage := func(keys string) string { return strings.Replace(storedLimitsConfig, "enabled: false", keys, 1) }
	w := startWeir(t, withUsage("by: [api_key]"), nil)
	w.answers(200)
	eventually(t, 10*time.Second, "the secret is saved", func() bool {
		_, err := os.Stat(w.dataFile("usage-key.sha256"))
		return err == nil
	})
	w.stop()
	noError(t, os.Rename(w.dataFile("secret"), w.dataFile("copy")))
	w = w.againUnready(w.dataFile("secret"), "usage.hash_key")
	w.stop()
	noError(t, os.Rename(w.dataFile("copy"), w.dataFile("secret")))
	w = w.again()
	w.stop()
	noError(t, os.Remove(w.dataFile("secret")))
	w.writeConfig(withUsage("by: [api_key], hash_key: 0123456789abcdef"))
	w.again().answers(200)
}
