package operations

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"weir/tests/fixtures"
	"weir/tests/harness"
)

// TestReload changes the file under load, in each way there is; a bad file changes nothing and says why.
func TestReload(t *testing.T) {
	t.Parallel()
	up := harness.Serve(t, harness.Say("ok"))
	w := harness.Start(t, fixtures.Answering("one"), map[string]string{"up": up.Addr})
	l := harness.StartLoad(w.URL("/"), 4, 300)
	says := func(want string) func() bool {
		return func() bool { _, text := harness.Fetch(t, "GET", w.URL("/text"), ""); return text == want }
	}
	harness.Eventually(t, 10*time.Second, "one", says("one"))

	w.WriteConfig(fixtures.Answering("two"))
	harness.Eventually(t, 5*time.Second, "a changed file is picked up", says("two"))

	if err := os.WriteFile(w.Config, []byte(w.Expand(fixtures.Answering("three"))), 0o644); err != nil { // in place, no rename
		t.Fatal(err)
	}
	harness.Eventually(t, 5*time.Second, "a file changed in place is picked up", says("three"))

	w.WriteConfig(fixtures.Answering("four"))
	w.Signal(syscall.SIGHUP)
	harness.Eventually(t, 2*time.Second, "SIGHUP reloads", says("four"))

	w.WriteConfig(fixtures.Answering("five"))
	if status, body := w.Admin("POST", "/api/v1/config/reload", ""); status != 200 {
		t.Errorf("reload: %d %s", status, body)
	}
	if !says("five")() {
		t.Error("a reload by API has taken effect when it answers")
	}

	w.WriteConfig(strings.Replace(fixtures.Answering("six"), "pool: up", "pool: upp", 1))
	status, body := w.Admin("POST", "/api/v1/config/reload", "")
	if status < 400 || status >= 500 || !strings.Contains(body, "upp") || !strings.Contains(body, "config.yaml") {
		t.Errorf("a bad file by API: %d %s", status, body)
	}
	harness.Eventually(t, 5*time.Second, "the metric says so", func() bool { return w.Metric("weir_config_reload_success") == 0 })
	if !says("five")() {
		t.Error("a bad file has changed something")
	}
	if !strings.Contains(w.Log.String(), "upp") {
		t.Error("the log does not say what is wrong")
	}
	w.WriteConfig("listeners: [")
	w.Signal(syscall.SIGHUP)
	time.Sleep(300 * time.Millisecond)
	if !says("five")() {
		t.Error("a file that is no YAML has changed something")
	}
	w.WriteConfig(fixtures.Answering("seven"))
	harness.Eventually(t, 5*time.Second, "a good file after a bad one", says("seven"))
	harness.Eventually(t, 5*time.Second, "the metric says so too", func() bool { return w.Metric("weir_config_reload_success") == 1 })
	if total, failed, seen := l.Stop(); failed > 0 || total < 100 {
		t.Errorf("%d of %d requests failed: %s", failed, total, seen)
	}
}

// TestReloadUnderLoad reloads again and again, a big file in between and bad ones, while requests go on.
func TestReloadUnderLoad(t *testing.T) { // not parallel: compiling 10,000 routes would stall the other tests
	up := harness.Serve(t, harness.Say("ok"))
	w := harness.Start(t, fixtures.Answering("x"), map[string]string{"up": up.Addr})
	l := harness.StartLoad(w.URL("/"), 8, 300)
	big := new(strings.Builder)
	big.WriteString(strings.TrimSuffix(fixtures.Answering("big"), "  - {name: all, pool: up}\n"))
	routes := 10000
	if harness.Raced {
		routes = 1000
	}
	for i := range routes {
		fmt.Fprintf(big, "  - {name: r%d, match: {path: \"/r%d/*\"}, pool: up}\n", i, i)
	}
	big.WriteString("  - {name: all, pool: up}\n")
	reload := func(text string, good bool) {
		t.Helper()
		w.WriteConfig(text)
		start := time.Now()
		req, _ := http.NewRequest("POST", w.AdminURL("/api/v1/config/reload"), nil)
		resp, err := (&http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}).Do(req)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if (resp.StatusCode == 200) != good {
			t.Errorf("reload: %d, good %v", resp.StatusCode, good)
		}
		if took := time.Since(start); took > 10*time.Second {
			t.Errorf("a reload took %v", took)
		}
	}
	for i := 0; ; i++ { // 20 times at least, and until there were requests meanwhile
		reload(fixtures.Answering(fmt.Sprint(i)), true)
		reload(strings.Replace(fixtures.Answering("x"), "respond", "respnd", 1), false)
		if total, _, _ := l.Sofar(); i >= 19 && total >= 50 {
			break
		}
	}
	start := time.Now()
	reload(big.String(), true)
	t.Logf("a reload of %d routes took %v", routes, time.Since(start))
	if _, text := harness.Fetch(t, "GET", w.URL("/text"), ""); text != "big" {
		t.Errorf("the big file says %q", text)
	}
	if resp, text := harness.Fetch(t, "GET", w.URL(fmt.Sprintf("/r%d/x", routes-1)), ""); resp.StatusCode != 200 || text != "ok" {
		t.Errorf("its last route: %d %q", resp.StatusCode, text)
	}
	reload(fixtures.Answering("end"), true)
	if total, failed, seen := l.Stop(); failed > 0 || total < 50 {
		t.Errorf("%d of %d requests failed: %s", failed, total, seen)
	}
}

// TestReloadKeepsState checks that what a client has spent and a connection in use outlive a reload, and what is in flight
// ends under the config it began with.
func TestReloadKeepsState(t *testing.T) {
	t.Parallel()
	release := make(chan struct{})
	up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/wait" {
			<-release
		}
		harness.Say("ok")(w, r)
	})
	config := func(more string) string {
		return harness.Base + `
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes: [{name: all, pool: up}` + more + `]
policies: [{name: few, limit: 3, window: 1h, routes: [all]}]
`
	}
	w := harness.Start(t, config(""), map[string]string{"up": up.Addr})
	c := harness.Dial(t, w.Addr("web"))
	c.Ask("GET / HTTP/1.1\r\nHost: a.test\r\n\r\n")
	waiting := harness.Dial(t, w.Addr("web"))
	waiting.Send("GET /wait HTTP/1.1\r\nHost: a.test\r\n\r\n")
	harness.Eventually(t, 10*time.Second, "it waits", func() bool { return up.Hits.Load() == 2 })
	w.WriteConfig(config(", {name: more, pool: up}"))
	if status, body := w.Admin("POST", "/api/v1/config/reload", ""); status != 200 {
		t.Fatalf("%d %s", status, body)
	}
	if r := c.Ask("GET / HTTP/1.1\r\nHost: a.test\r\n\r\n"); r.Status != 200 {
		t.Errorf("the third: %s", r.Line)
	}
	if r := c.Ask("GET / HTTP/1.1\r\nHost: a.test\r\n\r\n"); r.Status != 429 {
		t.Errorf("the fourth: %s: a reload gave the bucket back", r.Line)
	}
	close(release)
	if r := waiting.Read(3*time.Second, false); r.Status != 200 {
		t.Errorf("in flight: %s, %v", r.Line, r.Err)
	}
}

// TestReloadListeners adds and removes a listener.
func TestReloadListeners(t *testing.T) {
	t.Parallel()
	config := func(listeners string) string {
		return harness.Base + "listeners: [" + listeners + "]" + fixtures.FixedRoute
	}
	w := harness.Start(t, config(`{name: web, address: "@web"}`), nil)
	w.WriteConfig(config(`{name: web, address: "@web"}, {name: two, address: "@two"}`))
	status, body := w.Admin("POST", "/api/v1/config/reload", "")
	if status == 409 || status == 422 || status == 400 { // refusing is fine if it says so
		if !strings.Contains(body, "listener") {
			t.Errorf("%d %s", status, body)
		}
		return
	}
	if resp, text := harness.Fetch(t, "GET", "http://"+w.Addr("two")+"/", ""); resp.StatusCode != 200 || text != "fixed" {
		t.Errorf("the new listener: %d %q", resp.StatusCode, text)
	}
	w.WriteConfig(config(`{name: web, address: "@web"}`))
	w.Admin("POST", "/api/v1/config/reload", "")
	harness.Eventually(t, 3*time.Second, "the removed listener is closed", func() bool {
		_, _, err := harness.TryFetch(harness.PlainClient, "GET", "http://"+w.Addr("two")+"/", "")
		return err != nil
	})
	if resp, _ := harness.Fetch(t, "GET", w.URL("/"), ""); resp.StatusCode != 200 {
		t.Errorf("the one that stays: %d", resp.StatusCode)
	}
}
