package reloader

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"weir/internal/api"
)

const (
	sharedParts = "pools: [{name: app, endpoints: [{address: '127.0.0.1:9'}]}]\nroute_settings: {staff: {auth: {require: [key]}}}\n"
	teamsMain   = sharedParts + "include: [team-*.yaml]\n"
	staffRoute  = "routes: [{name: law, use: [staff], match: {path: /law}, pool: app, deny: ['file:deny.txt']}]\n"
	lastTeam    = "routes: [{name: rest, pool: app}]\ncustomers:\n- name: bad\n"
	suspension  = "  suspended: true\n"
)

func startTeams(t *testing.T, main string) *fixture {
	f := start(t, openStore(t, nil), t.TempDir(), routes("a"))
	must(t, os.WriteFile(f.path("team-law.yaml"), []byte(staffRoute), 0o600))
	must(t, os.WriteFile(f.path("team-z.yaml"), []byte(lastTeam+suspension), 0o600))
	must(t, os.WriteFile(f.path("deny.txt"), []byte("192.0.2.66\n"), 0o600))
	must(t, f.reload(main))
	return f
}

func (f *fixture) path(name string) string {
	return filepath.Join(filepath.Dir(f.options.Source.Name), name)
}

func (f *fixture) replaceIn(name, from, to string) {
	text, err := os.ReadFile(f.path(name))
	must(f.t, err)
	must(f.t, os.WriteFile(f.path(name), []byte(strings.ReplaceAll(string(text), from, to)), 0o600))
}

func (f *fixture) restart() error {
	f.included.saved.flush()
	return f.boot(f.options.Source, f.options.Store)
}

// expectLastingWarning checks that a warning survives restarts and automatic reloads, and ends with a requested reload.
func (f *fixture) expectLastingWarning(want string) {
	f.t.Helper()
	for _, from := range []string{byWatcher, "SIGHUP", "api"} {
		must(f.t, f.restart())
		reload := f.Reload
		if from == "api" {
			reload = f.reloadAndConfirm
		}
		_, err := reload(&api.Write{From: from})
		must(f.t, err)
		if got := f.Active().AccessWarnings().Error(); strings.Contains(got, want) != (from != "api") {
			f.t.Fatalf("looking for %q after a reload by %s, the warnings are %q", want, from, got)
		}
	}
	must(f.t, f.restart())
	if got := f.Active().AccessWarnings().Error(); strings.Contains(got, "weir reload") {
		f.t.Errorf("a cleared warning is back: %s", got)
	}
}

func TestLostGuardsSurviveRestarts(t *testing.T) {
	const onlyDeny = "routes: [{name: a, respond: {}, deny: ['file:deny.txt']}]"
	for name, c := range map[string]struct{ main, file, remove, want string }{
		"use":                  {main: teamsMain, file: "team-law.yaml", remove: "use: [staff], ", want: "lost its auth"},
		"use in the main file": {main: sharedParts + staffRoute, file: "weir.yaml", remove: "use: [staff], ", want: "lost its auth"},
		"suspension":           {main: teamsMain, file: "team-z.yaml", remove: suspension, want: "no longer suspended"},
		"only a deny file":     {main: onlyDeny, file: "deny.txt", remove: "6\n", want: "no longer denied"},
	} {
		t.Run(name, func(t *testing.T) {
			for _, isRunning := range []bool{true, false} {
				f := startTeams(t, c.main)
				f.replaceIn(c.file, c.remove, "")
				if isRunning {
					_, err := f.Reload(&api.Write{From: byWatcher})
					must(t, err)
				}
				f.expectLastingWarning(c.want)
			}
		})
	}
}

func TestRetiredPoolIsRememberedAcrossReloadsAndRestarts(t *testing.T) {
	const site = "routes:\n- {name: law, use: [staff], match: {hosts: [a.test], path: /law}, pool: app}\n" +
		"- {name: site, match: {hosts: [a.test]}, pool: app}\n"
	f := start(t, openStore(t, nil), t.TempDir(), routes("a"))
	must(t, os.WriteFile(f.path("team-law.yaml"), []byte(site), 0o600))
	must(t, f.reload(strings.Replace(teamsMain, "pools: [", "pools: [{name: next, endpoints: [{address: '127.0.0.1:10'}]}, ", 1)))
	f.replaceIn("team-law.yaml", "pool: app", "pool: next")
	for range 2 {
		_, err := f.reloadAndConfirm(&api.Write{From: "api"})
		must(t, err)
		must(t, f.restart())
	}
	must(t, os.WriteFile(f.path("team-z.yaml"), []byte("routes: [{name: old, match: {hosts: [b.test]}, pool: app}]"), 0o600))
	f.expectLastingWarning("where the route law used to protect it")
}

func TestRouteThatReturnsFromItsOwnMaintenancePageWithoutItsGuard(t *testing.T) {
	const guarded, page = "use: [staff], pool: app", "respond: {status: 503}"
	for _, confirms := range []bool{false, true} {
		f := start(t, openStore(t, nil), t.TempDir(), routes("a"))
		must(t, os.WriteFile(f.path("team-law.yaml"), []byte("routes: [{name: law, match: {path: /law}, "+guarded+"}]"), 0o600))
		must(t, f.reload(teamsMain))
		f.replaceIn("team-law.yaml", guarded, page)
		_, _, err := f.reloadLocked(&api.Write{From: "api"}, confirms)
		must(t, err)
		f.replaceIn("team-law.yaml", page, "pool: app")
		f.expectLastingWarning("the route law has lost")
	}
}

func TestRefusedReloadNamesTheKeysThatStillWork(t *testing.T) {
	f := startTeams(t, teamsMain)
	customer := "customers: [{name: lab, keys: [{sha256: " + strings.Repeat("ab", 32) + "}]}]\n"
	must(t, os.WriteFile(f.path("team-law.yaml"), []byte(staffRoute+customer), 0o600))
	must(t, f.reload(teamsMain))
	must(t, os.Remove(f.path("team-law.yaml")))
	const want = "removed API keys of lab still work"
	if _, err := f.Reload(&api.Write{From: byWatcher}); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("the reload returned %v", err)
	}
	must(t, f.restart())
	if last := f.LastReload(); !strings.Contains(last.ReloadError, want) || !last.WouldExpose {
		t.Errorf("after a restart, the last reload is %+v", last)
	}
}

func TestReloadSaysWhichWarningsItClears(t *testing.T) {
	f := startTeams(t, teamsMain)
	f.replaceIn("team-law.yaml", "use: [staff], ", "")
	for _, want := range []bool{false, true} {
		done, err := f.reloadAndConfirm(&api.Write{From: "api"})
		must(t, err)
		if got := done.Warnings.Error(); !strings.Contains(got, "lost its auth") || strings.Contains(got, "has cleared") != want {
			t.Errorf("the warnings are %q", got)
		}
	}
}

func TestRenamingAFileAndItsRoutesBlocksNoLaterReload(t *testing.T) {
	f := startTeams(t, teamsMain)
	must(t, os.Rename(f.path("team-law.yaml"), f.path("team-legal.yaml")))
	for _, edit := range [][3]string{{"team-legal.yaml", "name: law", "name: legal"}, {"deny.txt", "66", "67"}} {
		f.replaceIn(edit[0], edit[1], edit[2])
		_, err := f.Reload(&api.Write{From: byWatcher})
		must(t, err)
	}
	f.expect("legal rest")
}

func TestRestartWithAnotherPattern(t *testing.T) {
	f := startTeams(t, teamsMain)
	f.replaceIn("weir.yaml", "team-*", "team-z*")
	f.expectLastingWarning("team-law.yaml is no longer included")

	t.Setenv("TEAMS", "team-")
	f = startTeams(t, sharedParts+"include: ['${TEAMS}*.yaml']")
	t.Setenv("TEAMS", "team-z")
	f.expectLastingWarning(copyProblem)
}

func TestRestartRestoresOnlyDamagedFiles(t *testing.T) {
	f := startTeams(t, teamsMain)
	must(t, os.Remove(f.path("team-law.yaml")))
	f.replaceIn("team-z.yaml", suspension, suspension+"- name: worse\n"+suspension)
	f.replaceIn("deny.txt", "\n", "\n192.0.2.67\n")
	for range 2 {
		must(t, f.restart())
		f.expect("law rest")
		if c := f.Conf(); len(c.Customers) != 2 || len(*c.Routes[0].Deny) != 2 || f.LastReload().ReloadOK {
			t.Errorf("customers %v, deny list %v, last reload %+v", c.Customers, c.Routes[0].Deny, f.LastReload())
		}
	}

	f.onPrepare = func() error { return errors.New("the port is taken") }
	if err := f.restart(); err == nil || !strings.Contains(err.Error(), "or remove "+f.included.saved.path) {
		t.Errorf("the error is %v", err)
	}
}

func TestRestartWithoutRepair(t *testing.T) {
	const (
		open    = "routes:\n- name: law\n  match: {path: /law}\n  pool: app\n"
		guarded = open + "  use: [staff]\n"
		extra   = "- {name: extra, match: {path: /extra}, timeout: '${EXTRA}', pool: app, use: [slow]}\n"
	)
	for name, c := range map[string]struct{ text, movedText, want string }{
		"deleted":            {want: "team-law.yaml is no longer included"},
		"truncated":          {text: open, want: "team-law.yaml is truncated"},
		"edited":             {text: "# This is public now.\n" + open},
		"open route removed": {text: guarded},
		"moved":              {movedText: guarded},
	} {
		for _, copyLoads := range []bool{true, false} {
			t.Run(fmt.Sprint(name, "/", copyLoads), func(t *testing.T) {
				t.Setenv("EXTRA", "5s")
				f := startTeams(t, teamsMain)
				must(t, os.WriteFile(f.path("team-law.yaml"), []byte(guarded+extra), 0o600))
				must(t, f.reload(strings.Replace(teamsMain, "{staff:", "{slow: {timeout: 1m}, staff:", 1)))
				f.save(teamsMain)
				if !copyLoads {
					must(t, os.Unsetenv("EXTRA"))
				}
				must(t, os.Remove(f.path("team-law.yaml")))
				for file, text := range map[string]string{"team-law.yaml": c.text, "team-new.yaml": c.movedText} {
					if text != "" {
						must(t, os.WriteFile(f.path(file), []byte(text), 0o600))
					}
				}
				if c.want != "" {
					for range 2 {
						if got := fmt.Sprint(f.restart()); !strings.Contains(got, c.want) || !strings.Contains(got, "remove "+f.included.saved.path) {
							t.Fatalf("the error is %s", got)
						}
					}
					must(t, os.Remove(f.included.saved.path))
				}
				must(t, f.restart())
			})
		}
	}
}

func TestOnlyTheAPIConfirmsDamage(t *testing.T) {
	f := startTeams(t, teamsMain)
	must(t, os.Remove(f.path("team-law.yaml")))
	if _, err := f.Reload(&api.Write{From: "SIGHUP"}); err == nil || !f.LastReload().WouldExpose {
		t.Errorf("SIGHUP must refuse the deletion, but got %+v", f.LastReload())
	}
	f.expect("law rest")
	done, err := f.reloadAndConfirm(new(api.Write))
	must(t, err)
	if got := done.Warnings.Error(); strings.Count(got, "removed route law") != 1 || !strings.Contains(got, exposedAdvice) {
		t.Errorf("the warnings are %q", got)
	}
	f.expectLastingWarning("removed route law")
	f.expect("rest")
}

func TestUnusableCopyIsKept(t *testing.T) {
	f := startTeams(t, teamsMain)
	f.included.saved.flush()
	must(t, os.WriteFile(f.included.saved.path, []byte("[{"), 0o600))
	f.expectLastingWarning(copyProblem + ", because included.json")
}

func TestLaterFilesAreSavedBesideAVersionThatNoLongerLoads(t *testing.T) {
	t.Setenv("WAIT", "5s")
	f := startTeams(t, teamsMain+"routes: [{name: news, match: {path: /news}, timeout: '${WAIT}', pool: app}]\n")
	must(t, os.Unsetenv("WAIT"))
	f.save(teamsMain)
	must(t, f.restart())
	must(t, os.WriteFile(f.path("team-pay.yaml"), []byte(strings.ReplaceAll(staffRoute, "law", "pay")), 0o600))
	_, err := f.Reload(&api.Write{From: byWatcher})
	must(t, err)
	must(t, os.Remove(f.path("team-pay.yaml")))
	must(t, f.restart())
	f.expect("law pay rest")
	if got := f.Active().AccessWarnings().Error(); !strings.Contains(got, copyProblem) || !f.LastReload().IsRepaired {
		t.Errorf("the warnings are %q, and the last reload is %+v", got, f.LastReload())
	}
}

func TestEditThroughAVariable(t *testing.T) {
	const law = "routes: [{name: law, use: [staff], auth: {optional: '${PUBLIC:-false}'}, match: {path: '${AREA}'}, pool: app, " +
		"request: {set: [{name: Authorization, value: '${UPSTREAM}'}]}}, " +
		"{name: hook, match: {path: '/hook/${TOKEN}'}, pool: app}]\n"
	for variable, c := range map[string]struct{ value, want string }{
		"AREA":   {"/law/new/*", "requests for the route law can pass through the route rest"},
		"PUBLIC": {"true", "auth.optional is now true"},
	} {
		t.Run(variable, func(t *testing.T) {
			t.Setenv("AREA", "/law/*")
			t.Setenv("TOKEN", "zebra")
			t.Setenv("UPSTREAM", "zebra")
			f := startTeams(t, teamsMain)
			must(t, os.WriteFile(f.path("team-law.yaml"), []byte(law), 0o600))
			f.confirm()
			f.confirm()
			if saved := string(f.Active().Base.SaveFiles()); strings.Contains(saved, "zebra") {
				t.Errorf("the copy has a credential: %s", saved)
			}
			t.Setenv(variable, c.value)
			f.expectLastingWarning(c.want)
		})
	}
}

func TestFileThatIsRenamedAndTruncated(t *testing.T) {
	const head = "routes:\n- name: law\n  match: {path: /law}\n  pool: app\n  deny:\n  - 192.0.2.1\n"
	const whole = head + "  - 192.0.2.2\n"
	f := startTeams(t, teamsMain)
	must(t, os.WriteFile(f.path("team-law.yaml"), []byte(whole), 0o600))
	_, err := f.reloadAndConfirm(new(api.Write))
	must(t, err)
	must(t, os.Remove(f.path("team-law.yaml")))
	must(t, os.WriteFile(f.path("team-legal.yaml"), []byte(head), 0o600))
	_, err = f.Reload(&api.Write{From: byWatcher})
	for _, err := range []error{err, f.restart()} {
		if !strings.Contains(fmt.Sprint(err), "team-law.yaml was renamed and truncated") {
			t.Errorf("the error is %v", err)
		}
	}
	must(t, os.WriteFile(f.path("team-legal.yaml"), []byte(whole), 0o600))
	must(t, f.restart())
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

func TestRestartWithAnotherSpelling(t *testing.T) {
	f := startTeams(t, teamsMain)
	absolute := f.options.Source.Name
	must(t, os.Remove(f.path("team-law.yaml")))
	t.Chdir(filepath.Dir(absolute))
	for _, name := range []string{"weir.yaml", "./weir.yaml", absolute} {
		f.options.Source.Name = name
		must(t, f.restart())
		f.expect("law rest")
	}
}

func TestInterruptedSync(t *testing.T) {
	for _, then := range []string{"restart", "confirm", "confirm early"} {
		t.Run(then, func(t *testing.T) {
			const main = teamsMain + "routes: [{name: a, match: {path: /a}, respond: {}}]\n"
			f := startTeams(t, main)
			must(t, os.Remove(f.path("team-law.yaml")))
			must(t, os.Remove(f.path("team-z.yaml")))
			for range 2 {
				_, err := f.Reload(&api.Write{From: byWatcher})
				must(t, err)
			}
			if then == "confirm early" {
				_, err := f.reloadAndConfirm(new(api.Write))
				must(t, err)
			}
			must(t, os.WriteFile(f.path("team-z.yaml"), []byte(lastTeam+suspension), 0o600))
			if _, err := f.Reload(&api.Write{From: byWatcher}); (err == nil) != (then == "confirm early") {
				t.Fatalf("when only the catch-all route returns, the error is %v", err)
			}
			switch then {
			case "restart":
				must(t, f.restart())
				f.expect("a law rest")
			case "confirm":
				_, err := f.reloadAndConfirm(new(api.Write))
				must(t, err)
				f.expectLastingWarning("removed route law")
			}
		})
	}
}

func TestReloadDoesNotClearItsOwnWarning(t *testing.T) {
	for _, c := range []struct{ file, from, to, want string }{
		{"team-z.yaml", "pool: app", "pool: green", "no longer use the same pool"},
		{"team-law.yaml", "use: [staff], ", "", "lost its auth"},
	} {
		f := startTeams(t, strings.Replace(teamsMain, "pools: [", "pools: [{name: green, endpoints: [{address: '127.0.0.1:10'}]}, ", 1))
		f.replaceIn(c.file, c.from, c.to)
		done, err := f.reloadAndConfirm(new(api.Write))
		must(t, err)
		if got := done.Warnings.Error(); strings.Count(got, c.want) != 1 {
			t.Errorf("the warnings are %q, want %q", got, c.want)
		}
		f.expectLastingWarning(c.want)
	}
}

func TestReloadConfirmsNothingThatAMaintenancePageHides(t *testing.T) {
	f := startTeams(t, teamsMain)
	confirm := func() string {
		_, err := f.reloadAndConfirm(&api.Write{From: "api"})
		must(t, err)
		return f.Active().AccessWarnings().Error()
	}
	must(t, os.WriteFile(f.path("team-law.yaml"), []byte("routes: [{name: down, respond: {status: 503}}]"), 0o600))
	confirm()
	confirm()
	must(t, f.restart())

	const lost = "requests for the removed route law can pass through the route rest"
	must(t, os.WriteFile(f.path("team-law.yaml"), []byte("routes: [{name: other, use: [staff], match: {path: /other}, pool: app}]"), 0o600))
	if got := confirm(); !strings.Contains(got, lost) {
		t.Errorf("after the maintenance, the warnings are %q", got)
	}
	if got := confirm(); strings.Contains(got, lost) {
		t.Errorf("after another reload, the warnings are %q", got)
	}
}

func TestWarningCanBeClearedDuringMaintenance(t *testing.T) {
	f := startTeams(t, teamsMain)
	f.replaceIn("team-law.yaml", "use: [staff], ", "")
	must(t, os.WriteFile(f.path("team-a.yaml"), []byte("routes: [{name: down, match: {hosts: [a.test]}, respond: {status: 503}}]"), 0o600))
	for _, isShown := range []bool{true, false, false} {
		_, err := f.reloadAndConfirm(&api.Write{From: "api"})
		must(t, err)
		must(t, f.restart())
		if got := f.Active().AccessWarnings().Error(); strings.Contains(got, "lost its auth") != isShown {
			t.Errorf("the warnings are %q", got)
		}
	}
}

func TestInterruptedSyncDuringAnotherTeamsMaintenance(t *testing.T) {
	f := startTeams(t, teamsMain)
	must(t, os.WriteFile(f.path("team-a.yaml"), []byte("routes: [{name: down, match: {hosts: [a.test]}, respond: {status: 503}}]"), 0o600))
	_, err := f.reloadAndConfirm(&api.Write{From: "api"})
	must(t, err)
	must(t, errors.Join(os.Remove(f.path("team-law.yaml")), os.Remove(f.path("team-z.yaml"))))
	_, err = f.Reload(&api.Write{From: byWatcher})
	must(t, err)

	must(t, os.WriteFile(f.path("team-z.yaml"), []byte(lastTeam+suspension), 0o600))
	if _, err := f.Reload(&api.Write{From: byWatcher}); err == nil || !strings.Contains(err.Error(), "removed route law") {
		t.Errorf("got %v", err)
	}
}

func TestPageStaysIfItHidesADeletedFile(t *testing.T) {
	f := startTeams(t, teamsMain)
	page := func(name, match string) {
		text := fmt.Sprintf("routes: [{name: %s, match: {%s}, respond: {status: 503}}]", name, match)
		must(t, os.WriteFile(f.path("team-"+name+".yaml"), []byte(text), 0o600))
	}
	page("a", "hosts: [a.test]")
	page("b", "")
	_, err := f.reloadAndConfirm(&api.Write{From: "api"})
	must(t, err)
	must(t, errors.Join(os.Remove(f.path("team-law.yaml")), os.Remove(f.path("team-a.yaml"))))
	_, err = f.reloadAndConfirm(&api.Write{From: "api"})
	must(t, err)
	_, err = f.reloadAndConfirm(&api.Write{From: "api"})
	must(t, err)

	must(t, os.Remove(f.path("team-b.yaml")))
	if _, err := f.Reload(&api.Write{From: byWatcher}); err == nil || !strings.Contains(err.Error(), "removed route law") {
		t.Errorf("got %v", err)
	}
}

func TestExampleRequestHidesASecretPath(t *testing.T) {
	t.Setenv("HOOK_SECRET", "zebra-0123456789")
	f := startTeams(t, teamsMain)
	f.editLaw(strings.Replace(staffRoute, "path: /law", "path: '/law/${HOOK_SECRET}'", 1))
	f.confirm()
	f.editLaw("routes: []")
	if got := f.Active().AccessWarnings().Error(); !strings.Contains(got, "GET /law/") || strings.Contains(got, "zebra") {
		t.Errorf("the warnings are %q", got)
	}
}
