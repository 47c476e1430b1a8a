package billing

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/internal/usage"
	"weir/internal/usage/books"
	"weir/internal/usage/filebooks"
	"weir/tests/harness"
)

const meteredConfig = `
node: {name: test, data_dir: "@data"}
admin: {address: "@admin"}
telemetry: {access_log: {output: "off"}}
listeners: [{name: web, address: "@web"}]
dimensions: [{name: user, from: "header:x-user", secret: true}]
routes: [{name: all, respond: {status: 200}}]
shutdown_timeout: 2s
usage: {by: [user]}
`

func startMetered(t *testing.T, dir string, requests int) *harness.Weir {
	t.Helper()
	w := harness.Start(t, meteredConfig, map[string]string{"data": dir})
	if got := harness.SpendAt(t, requests, "ann", w); got != requests {
		t.Fatalf("%d of %d requests passed", got, requests)
	}
	return w
}

func stopMetered(w *harness.Weir) {
	w.T.Helper()
	w.Signal(syscall.SIGTERM)
	if code := w.Wait(10 * time.Second); code != 0 {
		w.T.Fatalf("exit code %d\n%s", code, w.Log.String())
	}
}

// expectMetered lets a new gateway deliver the journal. The books must then have all requests under one hashed payer.
func expectMetered(t *testing.T, dir string, requests int64) {
	t.Helper()
	w := startMetered(t, dir, 0)
	harness.Eventually(t, 10*time.Second, "an empty journal", func() bool { return len(journalFiles(dir)) == 0 })
	stopMetered(w)
	b, err := filebooks.Open(dir, books.Options{})
	harness.NoError(t, err)
	defer b.Close()
	hour := time.Now().Truncate(time.Hour)
	sums, err := b.Query(t.Context(), usage.Query{From: hour.Add(-time.Hour), To: hour.Add(time.Hour), By: []string{"user"}})
	if len(sums) == 1 && sums[0].Requests > requests { // A stall before a kill can lose requests, but it can't add any.
		harness.WrongCount(t, "%d requests are recorded, want %d", sums[0].Requests, requests)
	} else if err != nil || len(sums) != 1 || sums[0].Requests != requests || !strings.HasPrefix(sums[0].Payer.Get("user"), "#") {
		t.Errorf("got %+v, %v; want %d requests", sums, err, requests)
	}
}

func journalFiles(dir string) []string {
	files, _ := filepath.Glob(filepath.Join(dir, "usage-journal", "*", "*.log"))
	return files
}

func TestUsageSurvivesKillAndOverlap(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	killed := startMetered(t, dir, 5)
	time.Sleep(harness.Patience(time.Second) + harness.Leeway(t))
	killed.Kill()
	old, next := startMetered(t, dir, 7), startMetered(t, dir, 11)
	old.WriteConfig(strings.Replace(meteredConfig, "[user]}", "[user], timezone: Asia/Kolkata}", 1))
	if _, answer := old.Admin("POST", "/api/v1/config/reload", ""); !strings.Contains(answer, "usage.timezone cannot change") {
		t.Errorf("reload: %s", answer)
	}
	stopMetered(next) // the other gateway still has the books open
	stopMetered(old)
	expectMetered(t, dir, 23)
}

func TestLongUsageOnABadDisk(t *testing.T) {
	need.Long(t)
	t.Parallel()
	remount := func(d *harness.Disk, mode string) {
		harness.NoError(d.T, exec.Command("mount", "-o", "remount,"+mode, d.Dir).Run())
	}
	for name, c := range map[string]struct{ spoil, mend func(*harness.Disk) }{
		"frozen":    {(*harness.Disk).Freeze, (*harness.Disk).Thaw},
		"read-only": {func(d *harness.Disk) { remount(d, "ro") }, func(d *harness.Disk) { remount(d, "rw") }},
		"full": {func(d *harness.Disk) {
			exec.Command("dd", "if=/dev/zero", "of="+d.Dir+"/filler", "bs=1k", "count=40000", "conv=fsync").Run()
		},
			func(d *harness.Disk) { os.Remove(d.Dir + "/filler") }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := harness.NewDisk(t)
			stopMetered(startMetered(t, d.Dir, 1))
			c.spoil(d)
			defer d.Thaw()
			w := startMetered(t, d.Dir, 5)
			harness.Eventually(t, 10*time.Second, "a warning in weir status", func() bool {
				time.Sleep(250 * time.Millisecond)
				out, _ := exec.Command(harness.Bin, "status", "--admin", w.AdminURL("")).Output()
				return strings.Contains(string(out), "the usage journal cannot be written") && strings.Contains(string(out), "the usage store: lag")
			})
			stopped := startMetered(t, d.Dir, 3)
			stopped.Signal(syscall.SIGTERM)
			stopped.EndsWithin(5 * time.Second)
			c.mend(d)
			if code := stopped.Wait(10 * time.Second); code != 1 || !strings.Contains(stopped.Log.String(), "usage was lost") {
				t.Errorf("exit code %d\n%s", code, stopped.Log.String())
			}
			stopMetered(w)
			expectMetered(t, d.Dir, 6)
		})
	}
}
