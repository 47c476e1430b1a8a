package proxy

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"weir/tests/harness"
)

const switchesConfig = `
node: {data_dir: ""}
admin: {address: "@admin"}
telemetry: {access_log: {output: "off"}}
listeners: [{name: web, address: "@web"}]
dimensions: [{name: user, from: "header:x-user"}]
pools:
  - {name: one, endpoints: [{address: "@up"}]}
  - {name: two, endpoints: [{address: "@up"}], protocol: h2c}
  - {name: narrow, endpoints: [{address: "@up"}], connections: {max: 1, queue: 1, queue_timeout: 1m}}
routes:
  - {name: cached, match: {path: /cached}, pool: one, cache: {enabled: true, ttl: 1h}}
  - {name: mirrored, match: {path: /mirrored}, pool: one, mirror: {pool: two, percent: 100%}}
  - {name: hidden, match: {path: /hidden}, pool: one, request: {remove: [Weir-Switches]}}
  - {name: two, match: {path: /two}, pool: two}
  - {name: hold, match: {path: /hold}, pool: narrow}
  - {name: all, pool: one}
switches:
  - {name: search}
  - {name: dark, state: false}
  - {name: half, share: 50%, by: user, routes: [cached]}
`

// startSwitches starts a gateway whose endpoint returns the switches that it gets, under any spelling, in the header Got.
func startSwitches(t *testing.T, more string, also func(*http.Request)) *harness.Weir {
	up := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body) //nolint:errcheck // only to reach the trailers
		also(r)
		w.Header().Set("Got", strings.Join(r.Header.Values("Weir-Switches"), "|")+r.Header.Get("Weir_Switches")+r.Trailer.Get("Weir-Switches"))
	}))
	up.Config.Protocols = new(http.Protocols)
	up.Config.Protocols.SetHTTP1(true)
	up.Config.Protocols.SetUnencryptedHTTP2(true)
	up.Start()
	t.Cleanup(up.Close)
	return harness.Start(t, switchesConfig+more, map[string]string{"up": up.Listener.Addr().String()})
}

func switchesAt(w *harness.Weir, path string, fields ...string) string {
	resp, _ := harness.Fetch(w.T, "GET", w.URL(path), "", fields...)
	return resp.Header.Get("Got")
}

func TestSwitchesReachEndpoints(t *testing.T) {
	t.Parallel()
	var seen harness.LockedBuffer
	w := startSwitches(t, "", func(r *http.Request) { fmt.Fprintln(&seen, r.URL.Path, r.Proto, r.Header["Weir-Switches"]) })
	for _, client := range []*http.Client{w.Client(), harness.H2(t)} {
		for path, want := range map[string]string{"/": "search", "/two": "search", "/mirrored": "search", "/hidden": ""} {
			for _, kind := range []string{"text/plain", "application/grpc"} {
				resp, _, err := harness.TryFetch(client, "POST", w.URL(path), "", "Weir-Switches: dark", "Weir_Switches: dark", "Content-Type: "+kind)
				harness.NoError(t, err)
				if got := resp.Header.Get("Got"); got != want {
					t.Errorf("%s %s %s: %q, want %q", resp.Proto, kind, path, got, want)
				}
			}
		}
	}
	harness.Eventually(t, 5*time.Second, "the mirror's copy", func() bool { return strings.Contains(seen.String(), "/mirrored HTTP/2.0 [search]") })
	for _, rest := range []string{
		"Connection: Weir-Switches\r\nWeir-Switches: dark\r\n\r\n",
		"Transfer-Encoding: chunked\r\n\r\n1\r\nx\r\n0\r\nWeir-Switches: dark\r\n\r\n",
		"Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n",
	} {
		if got := harness.Dial(t, w.Addr("web")).Ask("GET / HTTP/1.1\r\nHost: a\r\n" + rest).Get("Got"); got != "search" {
			t.Errorf("%q: %q", rest, got)
		}
	}

	// The cache gives each caller what another gateway explains for it, and asks the endpoint once for each combination.
	other := startSwitches(t, "", func(*http.Request) {})
	for user := range 20 {
		a, _, text := other.API("POST", "/api/v1/explain", fmt.Sprintf(`{"url":"/cached","headers":{"X-User":["%d"]}}`, user), 200)
		want := "search"
		if strings.Contains(fmt.Sprint(a["switches"]), "half:map[on:true") {
			want = "half,search"
		}
		if got := switchesAt(w, "/cached", fmt.Sprint("X-User: ", user)); got != want {
			t.Errorf("user %d gets %q, but: %s", user, got, text)
		}
	}
	if n, share := strings.Count(seen.String(), "/cached"), w.Metric("weir_switch_share", "half"); n != 2 || share != 0.5 {
		t.Errorf("%d cache misses, a share of %v", n, share)
	}
}

func TestSwitchFollowsLoadWithoutBackpressure(t *testing.T) {
	t.Parallel()
	var held sync.WaitGroup
	release := make(chan struct{})
	w := startSwitches(t, "  - {name: extras, off_above: 0.95}\n", func(r *http.Request) {
		if r.URL.Path == "/hold" {
			<-release
		}
	})
	free := sync.OnceFunc(func() { close(release); held.Wait() })
	defer free()
	for range 2 {
		held.Go(func() { harness.TryFetch(w.Client(), "GET", w.URL("/hold"), "") }) // it only fills the pool
	}
	harness.Eventually(t, 10*time.Second, "the switch to turn off", func() bool { return w.Metric("weir_switch_degraded", "extras") == 1 })
	if got := switchesAt(w, "/"); got != "search" {
		t.Errorf("under load: %q", got)
	}
	free()
	harness.Eventually(t, 20*time.Second, "the switch to return", func() bool { return switchesAt(w, "/") == "extras,search" })
}

func TestSwitchesCommand(t *testing.T) {
	t.Parallel()
	w := startSwitches(t, "", func(*http.Request) {})
	for _, step := range []struct{ command, prints, header string }{
		{"switches set beta --share 10%", "by: is missing", "search"},
		{"switches set beta --share 99% --by user --off-above 1 --routes all --note trial", "created feature flag", "beta,search"},
		{"switches list user=1", "on, this user is in the 99% rollout", "beta,search"},
		{"switches list usr=1", "there is no dimension", "beta,search"},
		{"explain GET / -H X-User:1", "beta: on", "beta,search"},
		{"switches set beta off", "99%", "search"},
		{"switches set search false", "the flag is turned off", ""},
		{"switches delete search", "deleted search", "search"},
		{"switches delete search", "file", "search"},
		{"switches", "dark", "search"},
	} {
		out, _ := exec.Command(harness.Bin, append(strings.Fields(step.command), "--admin", w.AdminURL(""))...).CombinedOutput()
		t.Logf("weir %s\n%s", step.command, out)
		if got := switchesAt(w, "/", "X-User: 1"); got != step.header || !strings.Contains(string(out), step.prints) {
			t.Errorf("the endpoint gets %q; want %q, and the output %q", got, step.header, step.prints)
		}
	}
	if _, history := w.Admin("GET", "/api/v1/changes", ""); !strings.Contains(history, "trial") {
		t.Errorf("the note is missing: %s", history)
	}
}
