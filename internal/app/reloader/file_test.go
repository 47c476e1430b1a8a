package reloader

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"weir/internal/admin/api"
)

func TestReload(t *testing.T) {
	f := newFixture(t)
	before := f.LastReload()
	must(t, f.reload(routes("a", "b")))
	f.expect("a b")
	if last := f.LastReload(); !last.ReloadOK || last.Hash == before.Hash || !slices.Equal(f.steps, []string{"commit"}) {
		t.Errorf("%+v after the steps %q", last, f.steps)
	}
	if c := f.Changes(1, 0)[0]; c.Who != "ann" || c.Result != "done" || len(c.Diff) == 0 {
		t.Errorf("the history has %+v", c)
	}
	must(t, f.reload(routes("a", "b")))
	if !slices.Equal(f.reported, []string{"file"}) {
		t.Errorf("%q was reported, want only the reload that changed something", f.reported)
	}
}

func TestFailedReloadChangesNothing(t *testing.T) {
	for name, c := range map[string]struct {
		cause func(*fixture)
		want  string
	}{
		"malformed file": {func(f *fixture) { f.save("routes: [") }, "weir.yaml"},
		"invalid file":   {func(f *fixture) { f.save("routes: [{name: b, pool: absent}]") }, "absent"},
		"missing file":   {func(f *fixture) { os.Remove(f.options.Source.Name) }, "weir.yaml"},
		"key that needs a restart": {
			func(f *fixture) { f.save(routes("b") + "usage: {timezone: Europe/Berlin}") },
			"usage.timezone cannot change while the gateway is running",
		},
		"later component refuses": {
			func(f *fixture) { f.onPrepare = func() error { return errors.New("the port is taken") } },
			"the port is taken",
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			active := f.Active()
			f.save(routes("b"))
			c.cause(f)
			if _, err := f.Reload(new(api.Write)); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Fatalf("the error is %v, want %q", err, c.want)
			}
			f.expect("a")
			if f.Active() != active || f.steps != nil || f.reported != nil {
				t.Errorf("something changed: steps %q, reports %q", f.steps, f.reported)
			}
			if last := f.LastReload(); last.ReloadOK || last.Hash != active.Hash() || f.Changes(1, 0)[0].Result != "failed" {
				t.Errorf("the failure is not recorded: %+v, %+v", last, f.Changes(1, 0))
			}

			f.onPrepare = func() error { return nil }
			must(t, f.reload(routes("c")))
			f.expect("c")
		})
	}
}

func TestShutdownUndoesAPreparedReload(t *testing.T) {
	f := newFixture(t)
	f.onPrepare = func() error {
		f.stop()
		return nil
	}
	for range 2 { // the second reload does not even prepare
		if err := f.reload(routes("b")); !errors.Is(err, api.ErrUnavailable) || !slices.Equal(f.steps, []string{"undo"}) {
			t.Errorf("%v after the steps %q", err, f.steps)
		}
	}
	f.expect("a")
}

func TestWatcherSkipsAFileThatWasJustReloaded(t *testing.T) {
	f := newFixture(t)
	must(t, f.reload(routes("b")))
	f.fileChanged()
	if len(f.steps) != 1 {
		t.Errorf("the steps are %q, want one commit", f.steps)
	}
	f.save(routes("c"))
	f.fileChanged()
	f.expect("c")
}

func TestNextReloadGetsTheWatchersWarnings(t *testing.T) {
	const policy = "policies: [{name: p, limit: 5, window: 1h, algorithm: fixed_window, dimensions: [%s]}]"
	f := start(t, openStore(t, nil), "", routes("a")+fmt.Sprintf(policy, "ip"))
	f.save(routes("a") + fmt.Sprintf(policy, "path"))
	f.fileChanged()
	first, err := f.Reload(new(api.Write))
	must(t, err)
	second, err := f.Reload(new(api.Write))
	must(t, err)
	if len(first.Warnings) != len(second.Warnings)+1 {
		t.Errorf("only the first reload must warn of the reset counts: %v, then %v", first.Warnings, second.Warnings)
	}
}

func TestRenewedSecretLeavesAFailedReloadFailed(t *testing.T) {
	path := filepath.Join(t.TempDir(), "token")
	must(t, os.WriteFile(path, []byte("first-0123456789abcdef"), 0o600))
	file := routes("a") + fmt.Sprintf(`admin: {tokens: [{name: ops, role: admin, token: "file:%s"}]}`, path)
	f := start(t, openStore(t, nil), "", file)
	must(t, os.WriteFile(path, []byte("other-0123456789abcdef"), 0o600))
	next, err := f.options.Source.Load()
	must(t, err)
	if f.reload("routes: [") == nil {
		t.Fatal("a malformed file was accepted")
	}

	f.Locker().Lock()
	must(t, f.RenewSecretsLocked(next))
	f.Locker().Unlock()
	if f.Conf().Admin.Tokens[0].Token != "other-0123456789abcdef" || f.LastReload().ReloadOK {
		t.Errorf("the new token must be active, and the last reload failed: %+v", f.LastReload())
	}
	if got := f.Changes(1, 0)[0].Detail; got != "secret file: admin.tokens[0].token" {
		t.Errorf("the history says %q", got)
	}
}

func TestReloadErrorHidesVariables(t *testing.T) {
	f := newFixture(t)
	for _, value := range []string{"Zebra", "http://zebra.test:1/x", "a\nzebra", strings.Repeat("zebra", 40)} {
		t.Setenv("TARGET", value)
		for _, file := range []string{"routes: [{name: a, pool: '${TARGET}'}]", "include: ['${TARGET}.yaml']", "shutdown_timeout: ${TARGET}"} {
			if f.reload(file) == nil {
				t.Fatalf("%s was accepted", file)
			}
			for _, shown := range []string{f.LastReload().ReloadError, f.Changes(1, 0)[0].Detail} {
				if strings.Contains(shown, "ebra") || !strings.Contains(shown, "weir.yaml:3") {
					t.Errorf("a viewer sees %q", shown)
				}
			}
		}
	}
}

func TestWatcherWaitsForARemovedFile(t *testing.T) {
	f := newFixture(t)
	must(t, os.Remove(f.options.Source.Name))
	f.fileChanged()
	if !f.LastReload().ReloadOK {
		t.Errorf("the watcher has tried to reload: %+v", f.LastReload())
	}
	f.save(routes("b"))
	f.fileChanged()
	f.expect("b")
}

func TestWatcherReloadsAFileThatReturnsUnchanged(t *testing.T) {
	f := newFixture(t)
	name := f.options.Source.Name
	must(t, os.Rename(name, name+".old"))
	if _, err := f.reloadLocked(&api.Write{}, true); err == nil {
		t.Fatal("a reload without the file has succeeded")
	}
	must(t, os.Rename(name+".old", name))
	f.fileChanged()
	if !f.LastReload().ReloadOK {
		t.Errorf("the reload still counts as failed: %+v", f.LastReload())
	}
}
