package tests

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const includingConfig = base + `
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
route_settings: {keyed: {auth: {require: [key]}}}
include: ["@teams/*.yaml"]
`

// frontDoor is a gateway that includes the files of a directory.
type frontDoor struct {
	*weir
	teams string
}

func startFrontDoor(t *testing.T) frontDoor {
	d := frontDoor{teams: t.TempDir()}
	noError(t, os.WriteFile(filepath.Join(d.teams, "z.yaml"), []byte("routes: [{name: rest, pool: up}]"), 0o644))
	config := strings.Replace(includingConfig, `data_dir: ""`, "data_dir: data", 1)
	d.weir = startWeir(t, config, map[string]string{"up": serve(t, say("ok")).addr, "teams": d.teams})
	return d
}

func (d frontDoor) put(name, text string) {
	path := filepath.Join(d.teams, name)
	noError(d.t, os.MkdirAll(filepath.Dir(path), 0o755))
	noError(d.t, os.WriteFile(path+".new", []byte(text), 0o644))
	noError(d.t, os.Rename(path+".new", path))
}

func (d frontDoor) link(name, target string) {
	noError(d.t, os.Symlink(target, filepath.Join(d.teams, "..tmp")))
	noError(d.t, os.Rename(filepath.Join(d.teams, "..tmp"), filepath.Join(d.teams, name)))
}

func (d frontDoor) awaitStatus(path string, want int) {
	d.t.Helper()
	eventually(d.t, time.Minute, fmt.Sprint(path, " gets ", want), func() bool {
		response, _ := fetch(d.t, "GET", d.url(path), "")
		return response.StatusCode == want
	})
}

func (d frontDoor) awaitLog(text string) {
	d.t.Helper()
	eventually(d.t, time.Minute, "the log has "+text, func() bool { return strings.Contains(d.log.String(), text) })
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
	noError(t, os.Remove(filepath.Join(d.teams, "a.yaml")))
	d.awaitStatus("/a", 200)
}

func TestIncludedGuardIsNotLostInSilence(t *testing.T) {
	t.Parallel()
	const open = "routes:\n- name: a\n  match: {path: /a}\n  pool: up\n"
	d := startFrontDoor(t)
	statusWarns := func(want bool) {
		eventually(t, time.Minute, fmt.Sprint("the status warns: ", want), func() bool {
			_, status := d.admin("GET", "/api/v1/status", "")
			return strings.Contains(status, "to clear this warning") == want
		})
	}
	d.put("a.yaml", open+"  use: [keyed]\n")
	d.awaitStatus("/a", 401)
	terminal{t: t, dir: d.dir}.run("weir explain -c config.yaml GET http://localhost/a", 0, "a.yaml:2", "keyed: auth")

	d.put("a.yaml", open)
	d.awaitLog("is truncated")
	d.awaitStatus("/a", 401)

	d.put("a.yaml", "# This route is public now.\n"+open)
	d.awaitStatus("/a", 200)
	statusWarns(true)
	d.put("a.yaml", open+"  use: [keyed]\n")
	d.awaitStatus("/a", 401)
	statusWarns(false)

	noError(t, os.Remove(filepath.Join(d.teams, "a.yaml")))
	d.awaitLog("is no longer included")
	d.awaitStatus("/a", 401)
	for range 2 {
		d.kill()
		d.weir = d.again()
		d.awaitStatus("/a", 401)
	}
	d.weir.awaitStatus("a.yaml is no longer included", true)
	if status, body := d.admin("POST", "/api/v1/config/reload", ""); status != 200 || !strings.Contains(body, "without the original access controls") {
		t.Errorf("a requested reload must apply the change and warn: %d %s", status, body)
	}
	d.awaitStatus("/a", 200)
	d.kill()
	d.weir = d.again()
	d.awaitStatus("/a", 200)
}

// TestIncludedVolumeReloadsUnderLoad swaps 1,000 files with 10,000 routes as Kubernetes does.
func TestIncludedVolumeReloadsUnderLoad(t *testing.T) { // not parallel: compiling 10,000 routes would stall the other tests
	files := 1000
	if raced {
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
	l := startLoad(d.url("/"), 4, 300)
	publish(201)
	for f := range files {
		d.link(fmt.Sprintf("%04d.yaml", f), fmt.Sprintf("..data/%04d.yaml", f))
	}
	d.awaitStatus(last, 201)
	publish(202)
	d.awaitStatus(last, 202)
	d.awaitStatus("/r/0", 202)
	if total, failed, seen := l.stop(); failed > 0 || total == 0 {
		t.Errorf("%d of %d requests failed: %s", failed, total, seen)
	}
}

func TestStatusNamesTheFileOfAWarning(t *testing.T) {
	t.Parallel()
	d := startFrontDoor(t)
	d.put("b.yaml", "routes: [{name: b, match: {path: '/b/*'}, pool: up, use: [keyed]}]")
	d.put("a.yaml", "routes:\n- {name: a, match: {path: /b/a}, pool: up}")
	d.weir.awaitStatus("a.yaml:2:20: routes[0].match: the route a", true)
}

func TestLongGatewayWithoutAProtectedFileFiresAnAlert(t *testing.T) {
	t.Parallel()
	f := startFleet(t, 2, nil, "include: ['team-*.yaml']\nalerts: {resolve_after: 1s}")
	give := func(w *weir) {
		const staff = "routes: [{name: staff, match: {path: '/staff/*'}, respond: {body: ok}, allow: [10.0.0.1]}]"
		frontDoor{weir: w, teams: w.dir}.put("team-staff.yaml", staff)
	}
	isFiring := func() bool {
		_, alerts := f.nodes[1].admin("GET", "/api/v1/alerts", "")
		return strings.Contains(alerts, `"firing"`) && strings.Contains(alerts, "gateway node-1 lacks team-staff.yaml")
	}
	give(f.nodes[0])
	eventually(t, 3*time.Minute, "the alert fires", isFiring)
	give(f.nodes[1])
	eventually(t, time.Minute, "the alert resolves", func() bool { return !isFiring() })
}

func TestRoutesThatAMaintenancePageReplacesAreRemembered(t *testing.T) {
	t.Parallel()
	const (
		staff = "{name: staff, match: {path: '/staff/*'}, pool: up, allow: [10.0.0.1]}"
		page  = "{name: down, respond: {status: 503}}"
	)
	d := startFrontDoor(t)
	d.put("a.yaml", "routes: ["+staff+"]")
	d.awaitStatus("/staff/x", 403)
	d.put("a.yaml", "routes: ["+page+"]")
	d.awaitStatus("/staff/x", 503)
	d.put("a.yaml", "routes: [{name: health, match: {path: /health}, respond: {}}, "+page+"]")
	d.awaitStatus("/health", 200)
	d.put("a.yaml", "routes: []")
	d.awaitStatus("/staff/x", 200)
	eventually(t, time.Minute, "the status names the lost route", func() bool {
		_, status := d.admin("GET", "/api/v1/status", "")
		return strings.Contains(status, "requests for the removed route staff can pass through the route rest")
	})
}

// TestRollingUpdateReportsAnExposedPath replaces each gateway by one with a new name, an empty disk and edited files.
func TestRollingUpdateReportsAnExposedPath(t *testing.T) {
	t.Parallel()
	const (
		warning = "requests for the route staff can pass through the route rest"
		main    = `
node: {name: "@node", data_dir: data}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
include: ["@teams/*.yaml"]
alerts: {after: 0s, resolve_after: 1s}
cluster: {enabled: true, bind: "@cluster", join: [@seeds], key: "` + fleetKey + `"}
`
	)
	up := serve(t, say("ok")).addr
	releases := map[string]string{"/staff/*": t.TempDir(), "/staff/new/*": t.TempDir()}
	for path, dir := range releases {
		routes := "routes: [{name: staff, match: {path: '" + path + "'}, pool: up, allow: [10.0.0.1]}, {name: rest, pool: up}]"
		noError(t, os.WriteFile(filepath.Join(dir, "a.yaml"), []byte(routes), 0o644))
	}
	join := func(name, release, seed string) *weir {
		return startWeir(t, main, map[string]string{"node": name, "up": up, "teams": releases[release], "seeds": seed})
	}
	seedOf := func(w *weir) string { return "'" + w.addr("cluster") + "'" }
	awaitAlert := func(w *weir, want bool) {
		eventually(t, time.Minute, fmt.Sprint("the alert fires: ", want), func() bool {
			_, alerts := w.admin("GET", "/api/v1/alerts", "")
			return (strings.Contains(alerts, `"firing"`) && strings.Contains(alerts, "protection_lost")) == want
		})
	}

	old := join("old", "/staff/*", "")
	first := join("first", "/staff/new/*", seedOf(old))
	old.stop()
	second := join("second", "/staff/new/*", seedOf(first))
	first.stop()
	third := join("third", "/staff/new/*", seedOf(second))
	third.awaitStatus(warning, true)
	third.awaitStatus("The same warning is reported by third", true)
	awaitAlert(third, true)

	third.ctl(t, "reload", 0, warning)
	second.awaitStatus(warning, false)
	awaitAlert(second, false)
}
