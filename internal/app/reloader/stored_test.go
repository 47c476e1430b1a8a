package reloader

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/control"
)

func TestChangesOfOtherGatewaysAreFollowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := newSharedLog()
		writer := start(t, openStore(t, log), "", routes("a", "b"))
		f := start(t, openStore(t, log), "", routes("a"))
		f.options.Store.Start()
		go f.followStore(t.Context())
		go f.resealWhenDue(t.Context())

		writer.put("", "p", "{limit: 5}", 200)
		writer.put("", "q", "{limit: 1, routes: [b]}", 200)
		time.Sleep(time.Minute)
		synctest.Wait()
		f.expect("a p=5")
		if revision, rejected := f.Applied(); revision != 2 || len(rejected) != 1 || rejected[0].Revision != 2 {
			t.Errorf("revision %d is applied without %+v", revision, rejected)
		}
		if f.reported != nil {
			t.Errorf("%q was reported, which is the writer's task", f.reported)
		}

		must(t, f.reload(routes("a", "b")))
		f.expect("a b p=5 q=1")
	})
}

func TestFileMustKeepWhatAStoredPolicyNeeds(t *testing.T) {
	f := newFixture(t)
	f.put("", "p", "{limit: 5, routes: [a]}", 200)
	if f.reload(routes("b")) == nil {
		t.Error("a file without the policy's route was accepted")
	}
	f.expect("a p=5")
}

func TestStoredQuotaWithoutADisk(t *testing.T) {
	const quota = "{limit: 5, algorithm: quota, window: month}"
	log := newSharedLog()
	writer := start(t, openStore(t, log), "", routes("a"))
	dataDir := t.TempDir()
	must(t, os.Mkdir(filepath.Join(dataDir, "quota.db"), 0o700))
	f := start(t, openStore(t, log), dataDir, routes("a"))
	f.put("", "q", quota, 503)
	f.expectRevision(0)

	// Another gateway's quota is rejected here, and holds up no other change.
	writer.put("", "q", quota, 200)
	f.put("", "p", "{limit: 1}", 200)
	f.expect("a p=1")
	must(t, f.reload(routes("b")))
	f.expect("b p=1")
}

func TestUnreadableStoreMakesTheGatewayUnready(t *testing.T) {
	if why := newFixture(t).Unready(); why != "" {
		t.Errorf("with an empty store: %s", why)
	}
	path := filepath.Join(t.TempDir(), "control.db")
	must(t, os.WriteFile(path, []byte(strings.Repeat("damaged", 4096)), 0o600))
	store := control.Open(control.Options{Path: path, GuardFile: true, Log: slog.New(slog.DiscardHandler)})
	defer store.Close()
	f := start(t, store, "", routes("a"))
	if why := f.Unready(); !strings.Contains(why, "weir control restore") {
		t.Errorf("with a damaged store: %q", why)
	}
	f.put("", "p", "{limit: 5}", 503)
}
