package operations

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptrace"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"weir/tests/harness"
)

const probed = `
node: {name: test, data_dir: ""}
admin: {address: "@admin", probe_address: "@probes", tokens: [{name: ops, token: 0123456789abcdef, role: admin}]}
telemetry: {access_log: {output: "off"}}
listeners: [{name: web, address: "@web"}]
routes: [{name: all, respond: {body: ok}}]
`

func statusAt(t *testing.T, address, path string) int {
	t.Helper()
	resp, _, err := harness.TryFetch(harness.PlainClient, "GET", "http://"+address+path, "")
	if err != nil {
		return 0
	}
	return resp.StatusCode
}

// The probe address needs no token, offers nothing else, and follows reloads.
func TestProbeAddress(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, probed, nil)
	for path, want := range map[string]int{
		"/livez": 200, "/readyz": 200, "/metrics": 200,
		"/": 404, "/console/": 404, "/api/v1/config": 404, "/metrics/../api/v1/config": 404,
	} {
		if got := statusAt(t, w.Addr("probes"), path); got != want {
			t.Errorf("%s: %d, want %d", path, got, want)
		}
	}
	if got := statusAt(t, w.Addr("admin"), "/metrics"); got != http.StatusUnauthorized {
		t.Errorf("/metrics at the admin address: %d", got)
	}
	w.WriteConfig(strings.Replace(probed, "@probes", "@moved", 1))
	w.Signal(syscall.SIGHUP)
	harness.Eventually(t, 5*time.Second, "the address has moved", func() bool {
		return statusAt(t, w.Addr("moved"), "/readyz") == 200 && statusAt(t, w.Addr("probes"), "/readyz") == 0
	})
}

// During the delay a gateway is unready, serves old and new connections, and asks each to reconnect. Ctrl-C ends the delay.
func TestShutdownDelay(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, probed+"shutdown_delay: 1h\n", nil)
	const request = "GET / HTTP/1.1\r\nHost: a.test\r\n\r\n"
	old := harness.Dial(t, w.Addr("web"))
	old.Ask(request)
	h2c := &http.Transport{Protocols: new(http.Protocols)}
	h2c.Protocols.SetUnencryptedHTTP2(true)
	defer h2c.CloseIdleConnections()
	reusesHTTP2 := func() (reused bool) {
		trace := &httptrace.ClientTrace{GotConn: func(c httptrace.GotConnInfo) { reused = c.Reused }}
		r, err := http.NewRequestWithContext(httptrace.WithClientTrace(t.Context(), trace), "POST", w.URL("/"), nil)
		harness.NoError(t, err)
		resp, err := h2c.RoundTrip(r)
		harness.NoError(t, err)
		harness.NoError(t, resp.Body.Close())
		return reused
	}
	if reusesHTTP2() || !reusesHTTP2() {
		t.Fatal("the HTTP/2 connection is not kept")
	}

	w.Signal(syscall.SIGTERM)
	harness.Eventually(t, 5*time.Second, "it is unready", func() bool { return statusAt(t, w.Addr("probes"), "/readyz") == 503 })
	harness.Eventually(t, 5*time.Second, "the HTTP/2 client reconnects", func() bool { return !reusesHTTP2() })
	for name, c := range map[string]*harness.Raw{"old": old, "new": harness.Dial(t, w.Addr("web"))} {
		if r := c.Ask(request); r.Status != 200 || r.Get("Connection") != "close" {
			t.Errorf("%s connection: %s, Connection: %s", name, r.Line, r.Get("Connection"))
		}
	}
	if got := statusAt(t, w.Addr("probes"), "/livez"); got != 200 {
		t.Errorf("/livez: %d", got)
	}
	w.Signal(syscall.SIGINT)
	if code := w.Wait(5 * time.Second); code != 0 {
		t.Errorf("exit code %d", code)
	}
}

func TestShutdownDelayInAPod(t *testing.T) {
	t.Parallel()
	w := harness.StartAs(t, probed, nil, "env", "KUBERNETES_SERVICE_HOST=127.0.0.1", harness.Bin)
	w.Signal(syscall.SIGTERM)
	if code := w.Wait(15 * time.Second); code != 0 || !strings.Contains(w.Log.String(), "shutdown_delay=5s") {
		t.Errorf("exit code %d\n%s", code, w.Log.String())
	}
}

// Two gateways on a machine whose only address is IPv6 find each other.
func TestClusterWithOnlyIPv6(t *testing.T) {
	t.Parallel()
	term := harness.IsolatedTerminal(t)
	term.Run("ip -4 addr flush scope global && ip addr add fd00::5/64 dev lo nodad", 0)
	var last *harness.Weir
	for n := 1; n <= 2; n++ {
		last = harness.StartIn(t, term.In, fmt.Sprintf(`
node: {name: pod%d, data_dir: ""}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
routes: [{name: all, respond: {body: ok}}]
cluster: {enabled: true, bind: ":794%[1]d", join: ["[fd00::5]:7941"], key: "%s="}
`, n, strings.Repeat("A", 43)), nil, harness.Bin)
	}
	harness.Eventually(t, 10*time.Second, "they have met", func() bool { return last.Metric("weir_cluster_members", `state="alive"`) == 2 })
}

// memoryGroup makes a cgroup with a memory limit below this process's own, and returns its directory.
func memoryGroup(t *testing.T, bytes int) string {
	groups := harness.ReadPage(t, "/proc/self/cgroup")
	parent, limit := "/sys/fs/cgroup", "memory.max"
	own := regexp.MustCompile(`(?m)^0::(.*)`).FindStringSubmatch(groups)
	if v1 := regexp.MustCompile(`(?m):memory:(.*)`).FindStringSubmatch(groups); v1 != nil {
		parent, limit = "/sys/fs/cgroup/memory", "memory.limit_in_bytes"
		own = v1
	}
	if own == nil {
		t.Skip("this process is in no memory cgroup")
	}
	dir, err := os.MkdirTemp(parent+own[1], "weir-test-")
	if err == nil {
		t.Cleanup(func() { harness.NoError(t, os.Remove(dir)) })
		_, err = os.Stat(filepath.Join(dir, limit))
	}
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, os.ErrPermission) || errors.Is(err, syscall.EROFS) {
		t.Skipf("needs the right to make a cgroup with a memory limit: %v", err)
	}
	harness.NoError(t, err)
	harness.NoError(t, os.WriteFile(filepath.Join(dir, limit), fmt.Append(nil, bytes), 0o600))
	return dir
}

// With default settings, a gateway in 256 MiB survives responses that would fill its cache twice.
func TestFullCacheInASmallContainer(t *testing.T) {
	t.Parallel()
	if harness.Raced {
		t.Skip("the race detector needs several times the memory")
	}
	group := memoryGroup(t, 256<<20)
	body := make([]byte, 256<<10)
	up := harness.Serve(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Cache-Control", "max-age=3600")
		_, _ = w.Write(body)
	})
	const config = harness.Base + `
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes: [{name: all, pool: up, cache: {enabled: true}}]
`
	w := harness.StartAs(t, config, map[string]string{"up": up.Addr}, "sh", "-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, group, harness.Bin)
	for i := range 2048 {
		if resp, _ := harness.Fetch(t, "GET", w.URL(fmt.Sprint("/", i)), ""); resp.StatusCode != 200 {
			t.Fatal(resp.Status)
		}
	}
	if stored := w.Metric("weir_cache_bytes"); stored < 32<<20 || stored > 64<<20 {
		t.Errorf("the cache holds %.0f bytes", stored)
	}
	w.WriteConfig(config + "cache: {max_size: 1GiB}\n")
	w.Signal(syscall.SIGHUP)
	harness.Eventually(t, 5*time.Second, "it warns", func() bool { return strings.Contains(w.Log.String(), "the memory budgets add up") })
}
