package operations

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"weir/internal/config/bundle"
	"weir/internal/remote/kubeapi/kubetest"
	"weir/tests/harness"
)

// podBase is the part of a delivered configuration that the tests don't care about.
const podBase = `
node: {name: "${POD_NAME}", data_dir: ""}
admin: {address: "@admin", probe_address: "@probes"}
telemetry: {access_log: {output: "off"}}
shutdown_delay: 0s
`

// secretPod is a gateway that runs with --config-secret against a mock API server. tests/kubernetes has the real one.
type secretPod struct {
	*harness.Weir
	api *kubetest.Server
}

// startSecretPod does not wait for the gateway. It gives it a mount namespace, in which the service account has its usual path.
func startSecretPod(t *testing.T, api *kubetest.Server) secretPod {
	t.Helper()
	unshare := []string{"unshare", "--map-root-user", "--mount"}
	if out, err := exec.Command(unshare[0], append(unshare[1:], "true")...).CombinedOutput(); err != nil {
		t.Skipf("a mount namespace is needed: %v: %s", err, out)
	}
	w := &harness.Weir{T: t, Dir: t.TempDir(), Vars: map[string]string{}, Exited: make(chan struct{})}
	w.Expand(podBase + "@web")
	const boot = `mount -t tmpfs none /var/run
mkdir -p /var/run/secrets/kubernetes.io
ln -s "$0" /var/run/secrets/kubernetes.io/serviceaccount
exec "$1" run --config-secret gateway`
	argv := append(unshare, "env", "POD_NAME=pod-1", "TMPDIR="+w.Dir)
	for name, value := range api.Env() {
		argv = append(argv, name+"="+value)
	}
	w.Launch(append(argv, "sh", "-ec", boot, api.Account, harness.Bin)...)
	return secretPod{w, api}
}

// deliver writes the Secret, and returns the bundle's revision.
func (p secretPod) deliver(config string, files bundle.Files) string {
	all := bundle.Files{bundle.Main: []byte(harness.WithEngine(p.Expand(podBase + config)))}
	for name, content := range files {
		all[name] = content
	}
	p.api.Put(kubetest.Secrets, kubetest.Secret("gateway", bundle.SecretKey, all.Pack()))
	return all.Revision()
}

// report returns nothing if the gateway doesn't answer.
func (p secretPod) report(address string) (r bundle.Report) {
	if response, err := harness.PlainClient.Get("http://" + p.Addr(address) + bundle.ReportPath); err == nil {
		defer response.Body.Close()
		json.NewDecoder(response.Body).Decode(&r)
	}
	return r
}

func (p secretPod) awaitReport(applied, rejected string) {
	p.T.Helper()
	want := bundle.Report{Applied: applied, Rejected: rejected}
	harness.Eventually(p.T, 30*time.Second, fmt.Sprintf("the report is %+v", want), func() bool { return p.report("probes") == want })
}

func (p secretPod) awaitLog(text string) {
	p.T.Helper()
	harness.Eventually(p.T, 30*time.Second, "the log has "+text, func() bool { return strings.Contains(p.Log.String(), text) })
}

// serves checks the body of a response, and that the gateway is ready.
func (p secretPod) serves(path, want string) {
	p.T.Helper()
	_, body := harness.Fetch(p.T, "GET", p.URL(path), "")
	if ready, _ := p.Admin("GET", "/readyz", ""); body != want || ready != http.StatusOK {
		p.T.Fatalf("%s returns %q, want %q; /readyz returns %d", path, body, want, ready)
	}
}

// unpacked returns the unpacked files that match a pattern.
func (p secretPod) unpacked(pattern string) []string {
	found, _ := filepath.Glob(filepath.Join(p.Dir, "weir-config-*", pattern))
	return found
}

func responding(body string) string {
	return `
listeners: [{name: web, address: "@web"}]
routes:
  - {name: all, respond: {status: 200, body: "` + body + `"}}
  - {name: unreachable, match: {path: /x}, respond: {status: 200}}
`
}

func TestConfigSecret(t *testing.T) {
	t.Parallel()
	api := kubetest.Start(t)
	api.Refuse(kubetest.Secrets, http.StatusForbidden)
	p := startSecretPod(t, api)
	p.awaitLog("grant the `list` and `watch` permissions on the Secret gateway in the namespace edge")
	api.Refuse(kubetest.Secrets, 0)
	p.awaitLog("does not exist")
	p.Signal(syscall.SIGHUP)
	p.deliver("routez: []", nil)
	p.awaitLog("is invalid, waiting for a valid one")

	first := p.deliver(responding("first from ${POD_NAME}"), nil)
	p.awaitReport(first, "")
	p.serves("/", "first from pod-1")
	if got := p.report("admin"); got.Applied != first {
		t.Errorf("the admin address reports %+v", got)
	}

	bad := p.deliver(responding("bad")+"routez: []", nil)
	p.awaitReport(first, bad)
	p.serves("/", "first from pod-1")
	if status, answer := p.Admin("POST", "/api/v1/config/reload", ""); status == http.StatusOK || !strings.Contains(answer, "routez") {
		t.Errorf("a reload of the invalid bundle returns %d: %s", status, answer)
	}

	api.Expire()
	second := p.deliver(responding("second"), nil)
	p.awaitReport(second, "")
	p.serves("/", "second")

	api.Delete(kubetest.Secrets, "gateway")
	harness.Eventually(t, 30*time.Second, "the deletion is logged", func() bool { return strings.Count(p.Log.String(), "does not exist") == 2 })
	if status, answer := p.Admin("POST", "/api/v1/config/reload", ""); status != http.StatusOK {
		t.Errorf("a reload without the Secret returns %d: %s", status, answer)
	}
	p.serves("/", "second")

	// A bundle that names a missing secret file is applied when the file appears.
	token := filepath.Join(p.Dir, "token")
	late := p.deliver(responding("late")+`jwt: {secret: "file:`+token+`"}`, nil)
	p.awaitReport(second, late)
	os.WriteFile(token, []byte(strings.Repeat("0123456789abcdef", 4)), 0o600)
	p.awaitReport(late, "")
	p.serves("/", "late")

	_, status := p.Admin("GET", "/api/v1/status", "")
	if text := p.Log.String() + status; strings.Contains(text, "no request reaches") || strings.Contains(text, "protection lost") {
		t.Errorf("generated routes cause warnings:\n%s", text)
	}
	p.Signal(syscall.SIGTERM)
	if code := p.Wait(30 * time.Second); code != 0 || len(p.unpacked("*")) > 0 {
		t.Errorf("the gateway exits with %d, and leaves %v", code, p.unpacked("*"))
	}
}

func TestConfigSecretWaitEndsOnSIGTERM(t *testing.T) {
	t.Parallel()
	p := startSecretPod(t, kubetest.Start(t))
	p.awaitLog("does not exist")
	p.Signal(syscall.SIGTERM)
	if code := p.Wait(10 * time.Second); code != 0 {
		t.Errorf("the gateway exits with %d", code)
	}
}

// discovering returns a configuration whose first route goes to the Service api in the namespace first. It has idle pools too.
func discovering(first string, others ...string) string {
	text := `
listeners: [{name: web, address: "@web"}]
routes: [{name: all, pool: api-` + first + `}]
pools:
`
	for _, namespace := range append(others, first) {
		text += fmt.Sprintf("  - {name: api-%s, discovery: {kubernetes: {service: api, namespace: %[1]s}}}\n", namespace)
		for i := range 10 {
			text += fmt.Sprintf("  - {name: idle-%s-%d, discovery: {kubernetes: {service: idle-%[2]d, namespace: %[1]s}}}\n", namespace, i)
		}
	}
	return text
}

func TestConfigSecretSharesDiscovery(t *testing.T) {
	t.Parallel()
	api := kubetest.Start(t)
	for _, namespace := range []string{"blue", "green"} {
		api.Put(kubetest.Slices(namespace), kubetest.Slice("api-1", "api", harness.Serve(t, harness.Say(namespace)).Addr))
	}
	api.Refuse(kubetest.Slices("locked"), http.StatusForbidden)
	p := startSecretPod(t, api)
	p.awaitReport(p.deliver(discovering("blue", "locked", "empty"), nil), "")
	p.serves("/", "blue")
	awaitWatches := func(want int) {
		t.Helper()
		harness.Eventually(t, 30*time.Second, fmt.Sprint(want, " watches are open"), func() bool { return api.Counts().Watches == want })
	}
	awaitWatches(3)

	// Under load, the route moves to a namespace whose RoleBinding is late.
	var load sync.WaitGroup
	load.Go(func() {
		for end := time.Now().Add(30 * time.Second); time.Now().Before(end); {
			response, body, err := harness.TryFetch(harness.PlainClient, "GET", p.URL("/"), "")
			if err != nil || response.StatusCode != http.StatusOK {
				t.Errorf("a request fails during the switch: %v %s", err, body)
				return
			}
			if body == "green" {
				return
			}
		}
		t.Error("the route does not switch")
	})
	api.Refuse(kubetest.Slices("green"), http.StatusForbidden)
	api.Refuse(kubetest.Slices("locked"), 0)
	awaitWatches(4)
	refusals := api.Counts().Refusals
	revision := p.deliver(discovering("green"), nil)
	harness.Eventually(t, 30*time.Second, "the first list is refused", func() bool { return api.Counts().Refusals > refusals })
	api.Refuse(kubetest.Slices("green"), 0)
	load.Wait()
	p.awaitReport(revision, "")
	awaitWatches(2)
	if n := api.Counts().Connections; n != 1 {
		t.Errorf("the gateway has opened %d connections, want 1", n)
	}

	p.awaitLog("pool idle-green-9: ") // The reload logs this warning last.
	before := len(p.Log.String())
	refusals = api.Counts().Refusals
	api.Refuse("", http.StatusServiceUnavailable)
	api.CloseClientConnections()
	harness.Eventually(t, 30*time.Second, "the gateway tries again", func() bool { return api.Counts().Refusals >= refusals+6 })
	p.serves("/", "green")
	revision = p.deliver(discovering("green")+"# changed in the outage", nil)
	api.Refuse("", 0)
	p.awaitReport(revision, "")
	awaitWatches(2)
	if lines := p.Log.String()[before:]; strings.Count(lines, "level=WARN") != 1 || strings.Contains(lines, "endpoints discovered") {
		t.Errorf("the outage is not logged in one warning:\n%s", lines)
	}
}

func TestConfigSecretReplacesCertificates(t *testing.T) {
	t.Parallel()
	ca := harness.NewAuthority(t)
	api := kubetest.Start(t)
	backend := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.RemoteAddr) })
	api.Put(kubetest.Slices(kubetest.Namespace), kubetest.Slice("api-1", "api", backend.Addr))
	p := startSecretPod(t, api)
	const routing = `
pools: [{name: api, discovery: {kubernetes: {service: api}}}]
routes: [{name: all, pool: api}]
listeners:
  - {name: web, address: "@web"}
`
	serveAs := func(name string) {
		t.Helper()
		files := bundle.Files{}
		cert, key := ca.Issue(name, name+".test")
		for _, path := range []string{cert, key} {
			files[filepath.Base(path)], _ = os.ReadFile(path)
		}
		p.awaitReport(p.deliver(routing+fmt.Sprintf(`  - {name: secure, address: "@secure", tls: true}
tls: {certificates: [{cert: %s.pem, key: %[1]s.key}]}`, name), files), "")
		conn, err := tls.Dial("tcp", p.Addr("secure"), &tls.Config{RootCAs: ca.Pool, ServerName: name + ".test"})
		if err != nil {
			t.Fatal(err)
		}
		conn.Close()
	}
	serveAs("first")
	_, upstreamConn := harness.Fetch(t, "GET", p.URL("/"), "")
	serveAs("second")
	p.awaitReport(p.deliver(routing, nil), "")
	p.serves("/", upstreamConn)

	harness.Eventually(t, time.Minute, "the unused keys are deleted", func() bool { return len(p.unpacked("*.key")) == 0 })
	time.Sleep(2 * time.Second) // Watchers of the files would complain by then.
	if text := p.Log.String(); strings.Contains(text, "level=ERROR") || strings.Contains(text, "keeping the previous") {
		t.Errorf("the deletion causes errors:\n%s", text)
	}
	serveAs("third")
}

func TestConfigSecretUsage(t *testing.T) {
	t.Parallel()
	for want, flags := range map[string][]string{
		"not both":                 {"--config-secret", "gateway", "-c", "config.yaml"},
		"not a valid Secret name":  {"--config-secret", "edge/gateway"},
		"only in a Kubernetes pod": {"--config-secret", "gateway"},
	} {
		cmd := exec.Command(harness.Bin, append([]string{"run"}, flags...)...)
		cmd.Env = []string{"TMPDIR=" + t.TempDir()}
		if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), want) {
			t.Errorf("%v: %v, %s, want %q", flags, err, out, want)
		}
	}
}
