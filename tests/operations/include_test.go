package operations

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
)

const includingConfig = harness.Base + `
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
route_settings: {keyed: {auth: {require: [key]}}}
include: ["@teams/*.yaml"]
alerts: {after: 0s}
`

// frontDoor is a gateway that includes the files of a directory.
type frontDoor struct {
	*harness.Weir
	teams string
}

func startFrontDoor(t *testing.T, nodeKeys ...string) frontDoor {
	d := frontDoor{teams: t.TempDir()}
	harness.NoError(t, os.WriteFile(filepath.Join(d.teams, "z.yaml"), []byte("routes: [{name: rest, pool: up}]"), 0o644))
	config := strings.Replace(includingConfig, `data_dir: ""`, strings.Join(append(nodeKeys, "data_dir: data"), ", "), 1)
	d.Weir = harness.Start(t, config, map[string]string{"up": harness.Serve(t, harness.Say("ok")).Addr, "teams": d.teams})
	return d
}

func (d frontDoor) put(name, text string) {
	path := filepath.Join(d.teams, name)
	harness.NoError(d.T, os.MkdirAll(filepath.Dir(path), 0o755))
	harness.NoError(d.T, os.WriteFile(path+".new", []byte(text), 0o644))
	harness.NoError(d.T, os.Rename(path+".new", path))
}

func (d frontDoor) link(name, target string) {
	harness.NoError(d.T, os.Symlink(target, filepath.Join(d.teams, "..tmp")))
	harness.NoError(d.T, os.Rename(filepath.Join(d.teams, "..tmp"), filepath.Join(d.teams, name)))
}

func (d frontDoor) awaitStatus(path string, want int) {
	d.T.Helper()
	harness.Eventually(d.T, time.Minute, fmt.Sprint(path, " gets ", want), func() bool {
		response, _ := harness.Fetch(d.T, "GET", d.URL(path), "")
		return response.StatusCode == want
	})
}

func (d frontDoor) awaitLog(text string) {
	d.T.Helper()
	harness.Eventually(d.T, time.Minute, "the log has "+text, func() bool { return strings.Contains(d.Log.String(), text) })
}

func TestIncludedFilesAreFollowed(t *testing.T) {
	t.Parallel()
	d := startFrontDoor(t)
	d.put("a.yaml", "routes: [{name: a, match: {path: /a}, respond: {status: 201}, deny: ['file:"+d.teams+"/lists/bad.txt']}]")
	d.awaitLog("does not exist")
	d.put("lists/bad.txt", "192.0.2.1\n")
	d.awaitStatus("/a", 201)
	d.put("lists/bad.txt", "127.0.0.0/8\n")
	d.awaitStatus("/a", 403)
	d.put("a.yaml", "routes: []")
	d.awaitStatus("/a", 200)
	d.put("b.yaml", "routes: [{name: b, match: {path: /b}, respond: {status: 202}}]")
	d.awaitStatus("/b", 202)
	harness.NoError(t, os.Remove(filepath.Join(d.teams, "b.yaml")))
	d.awaitStatus("/b", 200)
}

// awaitAlert waits until an alert fires whose summary has text.
func (d frontDoor) awaitAlert(kind, text string) {
	d.T.Helper()
	harness.Eventually(d.T, time.Minute, kind+" fires with "+text, func() bool {
		_, alerts := d.Admin("GET", "/api/v1/alerts", "")
		return strings.Contains(alerts, `"firing"`) && strings.Contains(alerts, kind) && strings.Contains(alerts, text)
	})
}

const openRoute = "routes:\n- name: a\n  match: {path: /a}\n  pool: up\n"

func TestLostProtectionIsAppliedAndReported(t *testing.T) {
	t.Parallel()
	const loss = "the route a has lost its auth"
	d := startFrontDoor(t)
	d.put("a.yaml", openRoute+"  use: [keyed]\n")
	d.awaitStatus("/a", 401)
	harness.Terminal{T: t, Dir: d.Dir}.Run("weir explain -c config.yaml GET http://localhost/a", 0, "a.yaml:2", "keyed: auth")

	d.put("a.yaml", openRoute)
	d.awaitStatus("/a", 200)
	d.awaitLog(loss)
	d.awaitAlert("protection_lost", loss)
	d.Ctl(t, "changes", 0, "protection lost (route a)")
	d.Ctl(t, "changes --json", 0, loss)
	d.Ctl(t, "status --fail-on notice", 0)
	d.Ctl(t, "reload", 0, loss)
}

const (
	keyedRoute  = openRoute + "  use: [keyed]\n"
	keptFinding = "is still using a deleted or empty file"
)

// expectKept waits until the status reports a kept file. Another file's edit must then apply, and /a must stay closed.
func (d frontDoor) expectKept() {
	d.T.Helper()
	d.Weir.AwaitStatus(keptFinding, true)
	d.put("b.yaml", "routes: [{name: b, match: {path: /b}, respond: {status: 202}}]")
	d.awaitStatus("/b", 202)
	if response, _ := harness.Fetch(d.T, "GET", d.URL("/a"), ""); response.StatusCode != 401 {
		d.T.Errorf("/a gets %d while its file is kept, want 401", response.StatusCode)
	}
}

func TestLostFileIsKeptUntilTheOperatorActs(t *testing.T) {
	t.Parallel()
	for loss, lose := range map[string]func(path string) error{
		"deleted": os.Remove,
		"empty":   func(path string) error { return os.Truncate(path, 0) },
	} {
		for action, act := range map[string]func(t *testing.T, d *frontDoor){
			"weir reload": func(t *testing.T, d *frontDoor) { d.Ctl(t, "reload", 0, "the removed route a") },
			"SIGHUP":      func(_ *testing.T, d *frontDoor) { d.Signal(syscall.SIGHUP) },
			"restart": func(_ *testing.T, d *frontDoor) {
				d.Stop()
				d.Weir = d.Again()
			},
		} {
			t.Run(loss+" "+action, func(t *testing.T) {
				t.Parallel()
				d := startFrontDoor(t)
				d.put("a.yaml", keyedRoute)
				d.awaitStatus("/a", 401)
				harness.NoError(t, lose(filepath.Join(d.teams, "a.yaml")))
				d.awaitAlert("reload_failed", "a.yaml is deleted or empty")
				d.API("PUT", "/api/v1/policies/added", `{"limit": 1000}`, 201)
				d.expectKept()

				act(t, &d)
				d.awaitStatus("/a", 200)
				d.Weir.AwaitStatus(keptFinding, false)
			})
		}
	}
}

func TestLostFileSurvivesSIGHUPOnRequest(t *testing.T) {
	t.Parallel()
	d := startFrontDoor(t, "refuse_vanished_files: true")
	d.put("a.yaml", keyedRoute)
	d.awaitStatus("/a", 401)
	harness.NoError(t, os.Remove(filepath.Join(d.teams, "a.yaml")))
	d.Signal(syscall.SIGHUP)
	d.awaitLog("by=SIGHUP")
	d.expectKept()
}

// TestLostFileOfAVolume removes a key from a ConfigMap and puts it back, in the steps that Kubernetes takes.
func TestLostFileOfAVolume(t *testing.T) {
	t.Parallel()
	d := startFrontDoor(t)
	d.put("..1/a.yaml", keyedRoute)
	d.link("..data", "..1")
	d.link("a.yaml", "..data/a.yaml")
	d.awaitStatus("/a", 401)

	d.put("..2/other", "")
	d.link("..data", "..2")
	d.Weir.AwaitStatus(keptFinding, true) // The link is dangling.
	harness.NoError(t, os.Remove(filepath.Join(d.teams, "a.yaml")))
	d.expectKept()

	d.link("..data", "..1")
	d.link("a.yaml", "..data/a.yaml")
	d.Weir.AwaitStatus(keptFinding, false)
	d.awaitStatus("/a", 401)
}

func TestLostDirectoryIsKeptUntilItReturns(t *testing.T) {
	t.Parallel()
	d := startFrontDoor(t)
	d.put("a.yaml", keyedRoute)
	d.awaitStatus("/a", 401)
	away := filepath.Join(t.TempDir(), "away")
	harness.NoError(t, os.Rename(d.teams, away))
	d.Weir.AwaitStatus(keptFinding, true)
	d.Weir.AwaitStatus("a restart would fail", true)
	d.Ctl(t, "reload", 1, "does not exist")
	d.awaitStatus("/a", 401)
	d.awaitStatus("/", 200)

	harness.NoError(t, os.Rename(away, d.teams))
	d.Weir.AwaitStatus(keptFinding, false)
	d.Ctl(t, "reload", 0)
}

// TestIncludedVolumeReloadsUnderLoad swaps 1,000 files with 10,000 routes as Kubernetes does.
func TestIncludedVolumeReloadsUnderLoad(t *testing.T) { // not parallel: compiling 10,000 routes would stall the other tests
	files := 1000
	if harness.Raced {
		files = 100
	}
	d := startFrontDoor(t)
	publish := func(status int) {
		for f := range files {
			text := "routes:\n"
			for i := f * 10; i < f*10+10; i++ {
				text += fmt.Sprintf("- {name: r%d, match: {path: /r/%d}, respond: {status: %d}}\n", i, i, status)
			}
			d.put(fmt.Sprintf("..%d/%04d.yaml", status, f), text)
		}
		d.link("..data", fmt.Sprint("..", status))
	}
	last := fmt.Sprint("/r/", files*10-1)
	l := harness.StartLoad(d.URL("/"), 4, 300)
	publish(201)
	for f := range files {
		d.link(fmt.Sprintf("%04d.yaml", f), fmt.Sprintf("..data/%04d.yaml", f))
	}
	d.awaitStatus(last, 201)
	publish(202)
	d.awaitStatus(last, 202)
	d.awaitStatus("/r/0", 202)
	if total, failed, seen := l.Stop(); failed > 0 || total == 0 {
		t.Errorf("%d of %d requests failed: %s", failed, total, seen)
	}
}

func TestStatusNamesTheFileOfAWarning(t *testing.T) {
	t.Parallel()
	d := startFrontDoor(t)
	d.put("b.yaml", "routes: [{name: b, match: {path: '/b/*'}, pool: up, use: [keyed]}]")
	d.put("a.yaml", "routes:\n- {name: a, match: {methods: [GET]}, pool: up}")
	d.Weir.AwaitStatus("a.yaml:2:3: routes[0]: requests can skip the auth of the route b through the route a", true)
}

func TestLongGatewayWithoutAProtectedFileFiresAnAlert(t *testing.T) {
	need.Long(t)
	t.Parallel()
	f := harness.StartFleet(t, 2, nil, "include: ['team-*.yaml']\nalerts: {resolve_after: 1s}")
	give := func(w *harness.Weir) {
		const staff = "routes: [{name: staff, match: {path: '/staff/*'}, respond: {body: ok}, allow: [10.0.0.1]}]"
		frontDoor{Weir: w, teams: w.Dir}.put("team-staff.yaml", staff)
	}
	isFiring := func() bool {
		_, alerts := f.Nodes[1].Admin("GET", "/api/v1/alerts", "")
		return strings.Contains(alerts, `"firing"`) && strings.Contains(alerts, "gateway node-1 lacks team-staff.yaml")
	}
	give(f.Nodes[0])
	harness.Eventually(t, 3*time.Minute, "the alert fires", isFiring)
	give(f.Nodes[1])
	harness.Eventually(t, time.Minute, "the alert resolves", func() bool { return !isFiring() })
}
