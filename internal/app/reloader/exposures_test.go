package reloader

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"weir/internal/admin/api"
	"weir/internal/config"
)

const (
	teamsMain  = "pools: [{name: app, endpoints: [{address: '127.0.0.1:9'}]}]\ninclude: [team-*.yaml]\n"
	staffRoute = "routes: [{name: law, auth: {require: [key]}, match: {path: /law}, pool: app}]\n"
	lostLaw    = "requests for the removed route law can pass through the route rest"
)

// startTeams starts a gateway with a disk. One team has law, and the other a route for all paths.
func startTeams(t *testing.T, law string, refusesVanished bool) *fixture {
	f := start(t, openStore(t, nil), t.TempDir(), routes("a"))
	f.refusesVanished = refusesVanished
	must(t, os.WriteFile(f.path("team-law.yaml"), []byte(law), 0o600))
	must(t, os.WriteFile(f.path("team-z.yaml"), []byte("routes: [{name: rest, pool: app}]"), 0o600))
	must(t, f.reload(teamsMain))
	return f
}

func (f *fixture) path(name string) string {
	return filepath.Join(filepath.Dir(f.options.Source.Name), name)
}

func TestLostProtectionIsAppliedAndReportedOnce(t *testing.T) {
	f := startTeams(t, staffRoute, false)
	must(t, os.WriteFile(f.path("team-law.yaml"), []byte("routes: []"), 0o600))
	f.fileChanged()
	f.expect("rest")
	if got := f.Changes(1, 0)[0]; got.Result != "done" || !strings.Contains(got.Detail, lostLaw) {
		t.Errorf("the history has %+v", got)
	}
	if got := f.Exposures(); len(got) != 1 || got[0].Name != "law" {
		t.Errorf("the alert gets %+v", got)
	}
	if got := f.Active().AccessWarnings(); len(got) > 0 {
		t.Errorf("the status has %v", got)
	}
	for _, want := range []bool{true, false} {
		done, err := f.reloadOnRequest(new(api.Write))
		must(t, err)
		if strings.Contains(done.Warnings.Error(), lostLaw) != want {
			t.Errorf("only the first requested reload must warn: %v", done.Warnings)
		}
	}
}

func TestStartRunsWhatTheFilesSay(t *testing.T) {
	f := startTeams(t, staffRoute, true)
	must(t, os.Remove(f.path("team-law.yaml")))
	must(t, f.boot(f.options.Source, f.options.Store))
	f.expect("rest")
	if !f.LastReload().ReloadOK || f.Exposures() != nil {
		t.Errorf("the start has reported %+v and %+v", f.LastReload(), f.Exposures())
	}
}

func TestOnlyARequestDropsALostFile(t *testing.T) {
	onRequest := func(f *fixture) {
		_, err := f.reloadOnRequest(new(api.Write))
		must(t, err)
	}
	onHangup := func(f *fixture) { f.ReloadOnHangup() }
	afterAPIChange := func(f *fixture) {
		_, err := f.Reload(new(api.Write))
		must(t, err)
	}
	for name, c := range map[string]struct {
		reload          func(*fixture)
		refusesVanished bool
		drops           bool
	}{
		"weir reload":                 {reload: onRequest, drops: true},
		"weir reload with the option": {reload: onRequest, refusesVanished: true, drops: true},
		"SIGHUP":                      {reload: onHangup, drops: true},
		"SIGHUP with the option":      {reload: onHangup, refusesVanished: true},
		"a change by API":             {reload: afterAPIChange},
	} {
		for _, lose := range []func(string) error{os.Remove, func(path string) error { return os.Truncate(path, 0) }} {
			f := startTeams(t, staffRoute, c.refusesVanished)
			must(t, lose(f.path("team-law.yaml")))
			for range 2 { // The first call may only learn of the new set of files.
				f.fileChanged()
			}
			f.expect("law rest")
			if !strings.Contains(f.KeptFiles(), "team-law.yaml") || !f.LastReload().ReloadOK || f.Exposures() != nil {
				t.Errorf("%s: the watcher has reported %q, %+v and %+v", name, f.KeptFiles(), f.LastReload(), f.Exposures())
			}
			c.reload(f)
			isDropped := len(f.Conf().Routes) == 1
			if isDropped != c.drops || (f.KeptFiles() == "") != c.drops || (f.Exposures() != nil) != c.drops {
				t.Errorf("%s: got %d routes, %q and %+v, want a drop: %t", name, len(f.Conf().Routes), f.KeptFiles(), f.Exposures(), c.drops)
			}
		}
	}
}

func TestExampleRequestHidesASecretPath(t *testing.T) {
	t.Setenv("HOOK_SECRET", "zebra-0123456789")
	f := startTeams(t, strings.Replace(staffRoute, "path: /law", "path: '/law/${HOOK_SECRET}'", 1), false)
	must(t, os.WriteFile(f.path("team-law.yaml"), []byte("routes: []"), 0o600))
	must(t, f.reload(teamsMain))
	if got := f.Changes(1, 0)[0].Detail; !strings.Contains(got, "GET /law/") || strings.Contains(got, "zebra") {
		t.Errorf("the history says %q", got)
	}
}

func TestEachExposureEndsByItself(t *testing.T) {
	first := config.Exposure{Kind: "route", Name: "a", ID: "1"}
	second := config.Exposure{Kind: "route", Name: "b", ID: "2"}
	remark := config.Exposure{Message: "there are too many routes to check them all"}
	var recent recentExposures
	var start time.Time
	recent.add([]config.Exposure{first, second, remark}, start)
	recent.add([]config.Exposure{second}, start.Add(5*time.Minute))
	for _, c := range []struct {
		after time.Duration
		want  []config.Exposure
	}{
		{9 * time.Minute, []config.Exposure{first, second}},
		{10 * time.Minute, []config.Exposure{second}},
		{15 * time.Minute, nil},
	} {
		if got := recent.at(start.Add(c.after)); !slices.Equal(got, c.want) {
			t.Errorf("after %v: got %v, want %v", c.after, got, c.want)
		}
	}
}

func TestSecondLossOfARouteGetsItsOwnAlert(t *testing.T) {
	f := startTeams(t, staffRoute, false)
	withException := strings.Replace(staffRoute, "routes: [", "routes: [{name: read, match: {path: /law, methods: [GET]}, pool: app}, ", 1)
	must(t, os.WriteFile(f.path("team-law.yaml"), []byte(withException), 0o600))
	must(t, f.reload(teamsMain))
	must(t, os.Remove(f.path("team-law.yaml")))
	must(t, f.reload(teamsMain))
	if got := f.Exposures(); len(got) != 2 || got[0].Name != "law" || got[1].Name != "law" || got[0].ID == got[1].ID {
		t.Errorf("the alert gets %+v", got)
	}
}
