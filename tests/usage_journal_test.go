package tests

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/usage"
	"weir/usage/books"
	"weir/usage/filebooks"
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

func startMetered(t *testing.T, dir string, requests int) *weir {
	t.Helper()
	w := startWeir(t, meteredConfig, map[string]string{"data": dir})
	if got := spendAt(t, requests, "ann", w); got != requests {
		t.Fatalf("%d of %d requests passed", got, requests)
	}
	return w
}

func stopMetered(w *weir) {
	w.t.Helper()
	w.signal(syscall.SIGTERM)
	if code := w.wait(10 * time.Second); code != 0 {
		w.t.Fatalf("exit code %d\n%s", code, w.log.String())
	}
}

// expectMetered lets a new gateway deliver the journal. The books must then have all requests under one hashed payer.
func expectMetered(t *testing.T, dir string, requests int64) {
	t.Helper()
	w := startMetered(t, dir, 0)
	eventually(t, 10*time.Second, "an empty journal", func() bool { return len(journalFiles(dir)) == 0 })
	stopMetered(w)
	b, err := filebooks.Open(dir, books.Options{})
	noError(t, err)
	defer b.Close()
	hour := time.Now().Truncate(time.Hour)
	sums, err := b.Query(t.Context(), usage.Query{From: hour.Add(-time.Hour), To: hour.Add(time.Hour), By: []string{"user"}})
	if len(sums) == 1 && sums[0].Requests > requests { // A stall before a kill can lose requests, but it can't add any.
		wrongCount(t, "%d requests are recorded, want %d", sums[0].Requests, requests)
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
	time.Sleep(patience(time.Second) + leeway(t))
	killed.kill()
	old, next := startMetered(t, dir, 7), startMetered(t, dir, 11)
	old.writeConfig(strings.Replace(meteredConfig, "[user]}", "[user], timezone: Asia/Kolkata}", 1))
	if _, answer := old.admin("POST", "/api/v1/config/reload", ""); !strings.Contains(answer, "usage.timezone cannot change") {
		t.Errorf("reload: %s", answer)
	}
	stopMetered(next) // the other gateway still has the books open
	stopMetered(old)
	expectMetered(t, dir, 23)
}

func TestLongUsageOnABadDisk(t *testing.T) {
	need.Long(t)
	t.Parallel()
	remount := func(d *disk, mode string) { noError(d.t, exec.Command("mount", "-o", "remount,"+mode, d.dir).Run()) }
	for name, c := range map[string]struct{ spoil, mend func(*disk) }{
		"frozen":    {(*disk).freeze, (*disk).thaw},
		"read-only": {func(d *disk) { remount(d, "ro") }, func(d *disk) { remount(d, "rw") }},
		"full": {func(d *disk) {
			exec.Command("dd", "if=/dev/zero", "of="+d.dir+"/filler", "bs=1k", "count=40000", "conv=fsync").Run()
		},
			func(d *disk) { os.Remove(d.dir + "/filler") }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newDisk(t)
			stopMetered(startMetered(t, d.dir, 1))
			c.spoil(d)
			defer d.thaw()
			w := startMetered(t, d.dir, 5)
			eventually(t, 10*time.Second, "a warning in weir status", func() bool {
				time.Sleep(250 * time.Millisecond)
				out, _ := exec.Command(weirBin, "status", "--admin", w.adminURL("")).Output()
				return strings.Contains(string(out), "the usage journal cannot be written") && strings.Contains(string(out), "the usage store: lag")
			})
			stopped := startMetered(t, d.dir, 3)
			stopped.signal(syscall.SIGTERM)
			stopped.endsWithin(5 * time.Second)
			c.mend(d)
			if code := stopped.wait(10 * time.Second); code != 1 || !strings.Contains(stopped.log.String(), "usage was lost") {
				t.Errorf("exit code %d\n%s", code, stopped.log.String())
			}
			stopMetered(w)
			expectMetered(t, d.dir, 6)
		})
	}
}
