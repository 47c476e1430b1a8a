package arch

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// folders are the top-level folders. This list does not grow.
var folders = strings.Fields(`
	.ci .github alerts analytics app balancer cli cluster config console control demo deploy docs events examples
	fleet gateway internal jwt limiter loadgen overlay overview packaging predict scripts shaping simulate store
	strict telemetry tests tls usage`)

// subpackages are the public packages below a top-level folder. This list does not grow either.
var subpackages = strings.Fields(`
	alerts/receiver analytics/anomaly analytics/baseline analytics/csvseries analytics/evaluation
	analytics/forecast analytics/outlook control/conform control/etcdlog control/pglog control/raftlog
	control/seal events/kafka events/webhook gateway/body gateway/cache gateway/caching gateway/client
	gateway/compress gateway/conn gateway/explain gateway/grpc gateway/load gateway/pace gateway/policy
	gateway/pool gateway/probe gateway/quota gateway/recode gateway/relay gateway/request gateway/route
	gateway/switches gateway/transform gateway/tunnel gateway/upstream gateway/verdict simulate/accesslog
	simulate/traffic telemetry/influx telemetry/otlp usage/books usage/filebooks usage/invoice usage/journal
	usage/pgbooks usage/recorder usage/report`)

// subjects are the folders directly under internal/. CONTRIBUTING.md says what each is for.
var subjects = strings.Fields(`api arch base billing capacity customer files fleet match net observe remote settings`)

func TestInternalIsSortedBySubject(t *testing.T) {
	for _, p := range list(t) {
		rest, isInternal := strings.CutPrefix(p.name(), "internal/")
		if folder, _, _ := strings.Cut(rest, "/"); isInternal && !slices.Contains(subjects, folder) {
			t.Errorf("internal/%s is a new folder: move it into one of %s", folder, strings.Join(subjects, ", "))
		}
	}
}

func TestContributingExplainsEachSubject(t *testing.T) {
	text, err := os.ReadFile(filepath.Join(root(t), "CONTRIBUTING.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, folder := range subjects {
		if !strings.Contains(string(text), "`internal/"+folder+"/`") {
			t.Errorf("CONTRIBUTING.md does not explain internal/%s/", folder)
		}
	}
}

// Callers may import a package outside internal/, so its API could never change again.
func TestNewPackagesAreInternal(t *testing.T) {
	for _, p := range list(t) {
		name := p.name()
		known := name == "" || slices.Contains(folders, name) || slices.Contains(subpackages, name)
		if !known && !apart(name) && !slices.Contains(strings.Split(name, "/"), "internal") {
			t.Errorf("package %s is new: move it under internal/", name)
		}
	}
}

// Behavior that depends on whether a key is written must be visible to weir config and weir diff.
func TestOnlyResolvedAsksWhetherAKeyIsWritten(t *testing.T) {
	cmd := exec.Command("git", "grep", "-nE", `\.(IsDefault|Given)\("`, "--", "*.go", ":!*_test.go", ":!config", ":!internal/settings/resolved")
	cmd.Dir = root(t)
	if out, _ := cmd.Output(); len(out) > 0 { // It fails if nothing matches.
		t.Errorf("move these look-ups to internal/settings/resolved:\n%s", out)
	}
}

func TestNoNewTopLevelFolder(t *testing.T) {
	cmd := exec.Command("git", "ls-files", "-z")
	cmd.Dir = root(t)
	out, err := cmd.Output()
	if err != nil {
		t.Skip("not a git checkout")
	}
	known := append(slices.Clone(folders), "controller") // It is a module of its own, and has only a command and internal/.
	for path := range strings.SplitSeq(string(out), "\x00") {
		if folder, _, nested := strings.Cut(path, "/"); nested && !slices.Contains(known, folder) {
			t.Errorf("%s/ is a new top-level folder: move it into one that exists", folder)
			known = append(known, folder)
		}
	}
}

// The go command reads the same log to decide whether a cached result still holds.
func TestTheTestCacheSeesThePackages(t *testing.T) {
	log := filepath.Join(t.TempDir(), "log")
	cmd := exec.Command(os.Args[0], "-test.run=^TestNoNewTopLevelFolder$", "-test.testlogfile="+log)
	_ = cmd.Run() // that test reports its own failure
	opened, err := os.ReadFile(log)
	if err != nil {
		t.Fatal(err)
	}
	if dir := filepath.Join(root(t), "gateway", "policy"); !strings.Contains(string(opened), "open "+dir+"\n") {
		t.Errorf("the tests do not open %s, so they would pass from the cache after a change there", dir)
	}
}
