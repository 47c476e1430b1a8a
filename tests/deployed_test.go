package tests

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
	resp, _, err := tryFetch(plainClient, "GET", "http://"+address+path, "")
	if err != nil {
		return 0
	}
	return resp.StatusCode
}

// The probe address needs no token, offers nothing else, and follows reloads.
func TestProbeAddress(t *testing.T) {
	t.Parallel()
	w := startWeir(t, probed, nil)
	for path, want := range map[string]int{
		"/livez": 200, "/readyz": 200, "/metrics": 200,
		"/": 404, "/console/": 404, "/api/v1/config": 404, "/metrics/../api/v1/config": 404,
	} {
		if got := statusAt(t, w.addr("probes"), path); got != want {
			t.Errorf("%s: %d, want %d", path, got, want)
		}
	}
	if got := statusAt(t, w.addr("admin"), "/metrics"); got != http.StatusUnauthorized {
		t.Errorf("/metrics at the admin address: %d", got)
	}
	w.writeConfig(strings.Replace(probed, "@probes", "@moved", 1))
	w.signal(syscall.SIGHUP)
	eventually(t, 5*time.Second, "the address has moved", func() bool {
		return statusAt(t, w.addr("moved"), "/readyz") == 200 && statusAt(t, w.addr("probes"), "/readyz") == 0
	})
}

// During the delay a gateway is unready, serves old and new connections, and asks each to reconnect. Ctrl-C ends the delay.
func TestShutdownDelay(t *testing.T) {
	t.Parallel()
	w := startWeir(t, probed+"shutdown_delay: 1h\n", nil)
	const request = "GET / HTTP/1.1\r\nHost: a.test\r\n\r\n"
	old := dial(t, w.addr("web"))
	old.ask(request)
	h2c := &http.Transport{Protocols: new(http.Protocols)}
	h2c.Protocols.SetUnencryptedHTTP2(true)
	defer h2c.CloseIdleConnections()
	reusesHTTP2 := func() (reused bool) {
		trace := &httptrace.ClientTrace{GotConn: func(c httptrace.GotConnInfo) { reused = c.Reused }}
		r, err := http.NewRequestWithContext(httptrace.WithClientTrace(t.Context(), trace), "POST", w.url("/"), nil)
		noError(t, err)
		resp, err := h2c.RoundTrip(r)
		noError(t, err)
		noError(t, resp.Body.Close())
		return reused
	}
	if reusesHTTP2() || !reusesHTTP2() {
		t.Fatal("the HTTP/2 connection is not kept")
	}

	w.signal(syscall.SIGTERM)
	eventually(t, 5*time.Second, "it is unready", func() bool { return statusAt(t, w.addr("probes"), "/readyz") == 503 })
	eventually(t, 5*time.Second, "the HTTP/2 client reconnects", func() bool { return !reusesHTTP2() })
	for name, c := range map[string]*raw{"old": old, "new": dial(t, w.addr("web"))} {
		if r := c.ask(request); r.status != 200 || r.get("Connection") != "close" {
			t.Errorf("%s connection: %s, Connection: %s", name, r.line, r.get("Connection"))
		}
	}
	if got := statusAt(t, w.addr("probes"), "/livez"); got != 200 {
		t.Errorf("/livez: %d", got)
	}
	w.signal(syscall.SIGINT)
	if code := w.wait(5 * time.Second); code != 0 {
		t.Errorf("exit code %d", code)
	}
}

func TestShutdownDelayInAPod(t *testing.T) {
	t.Parallel()
	w := startWeirAs(t, probed, nil, "env", "KUBERNETES_SERVICE_HOST=127.0.0.1", weirBin)
	w.signal(syscall.SIGTERM)
	if code := w.wait(15 * time.Second); code != 0 || !strings.Contains(w.log.String(), "shutdown_delay=5s") {
		t.Errorf("exit code %d\n%s", code, w.log.String())
	}
}

// Two gateways on a machine whose only address is IPv6 find each other.
func TestClusterWithOnlyIPv6(t *testing.T) {
	t.Parallel()
	term := isolatedTerminal(t)
	term.run("ip -4 addr flush scope global && ip addr add fd00::5/64 dev lo nodad", 0)
	var last *weir
	for n := 1; n <= 2; n++ {
		last = startWeirIn(t, term.in, fmt.Sprintf(`
node: {name: pod%d, data_dir: ""}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
routes: [{name: all, respond: {body: ok}}]
cluster: {enabled: true, bind: ":794%[1]d", join: ["[fd00::5]:7941"], key: "%s="}
`, n, strings.Repeat("A", 43)), nil, weirBin)
	}
	eventually(t, 10*time.Second, "they have met", func() bool { return last.metric("weir_cluster_members", `state="alive"`) == 2 })
}

// memoryGroup makes a cgroup with a memory limit below this process's own, and returns its directory.
func memoryGroup(t *testing.T, bytes int) string {
	groups := readPage(t, "/proc/self/cgroup")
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
		t.Cleanup(func() { noError(t, os.Remove(dir)) })
		_, err = os.Stat(filepath.Join(dir, limit))
	}
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, os.ErrPermission) || errors.Is(err, syscall.EROFS) {
		t.Skipf("needs the right to make a cgroup with a memory limit: %v", err)
	}
	noError(t, err)
	noError(t, os.WriteFile(filepath.Join(dir, limit), fmt.Append(nil, bytes), 0o600))
	return dir
}

// With default settings, a gateway in 256 MiB survives responses that would fill its cache twice.
func TestFullCacheInASmallContainer(t *testing.T) {
	t.Parallel()
	if raced {
		t.Skip("the race detector needs several times the memory")
	}
	group := memoryGroup(t, 256<<20)
	body := make([]byte, 256<<10)
	up := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Cache-Control", "max-age=3600")
		_, _ = w.Write(body)
	})
	const config = base + `
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes: [{name: all, pool: up, cache: {enabled: true}}]
`
	w := startWeirAs(t, config, map[string]string{"up": up.addr}, "sh", "-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, group, weirBin)
	for i := range 2048 {
		if resp, _ := fetch(t, "GET", w.url(fmt.Sprint("/", i)), ""); resp.StatusCode != 200 {
			t.Fatal(resp.Status)
		}
	}
	if stored := w.metric("weir_cache_bytes"); stored < 32<<20 || stored > 64<<20 {
		t.Errorf("the cache holds %.0f bytes", stored)
	}
	w.writeConfig(config + "cache: {max_size: 1GiB}\n")
	w.signal(syscall.SIGHUP)
	eventually(t, 5*time.Second, "it warns", func() bool { return strings.Contains(w.log.String(), "the memory budgets add up") })
}
