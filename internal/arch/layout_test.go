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
var folders = strings.Fields(`.ci .github balancer controller deploy docs examples gateway internal limiter scripts shaping tests tls`)

func TestContributingExplainsEachSubject(t *testing.T) {
	text, err := os.ReadFile(filepath.Join(root(t), "CONTRIBUTING.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, subject := range slices.Concat(layers[1:]...) {
		if !strings.Contains(string(text), "`"+subject+"/`") {
			t.Errorf("CONTRIBUTING.md does not explain %s/", subject)
		}
	}
}

// Behavior that depends on whether a key is written must be visible to weir config and weir diff.
func TestOnlyResolvedAsksWhetherAKeyIsWritten(t *testing.T) {
	cmd := exec.Command("git", "grep", "-nE", `\.(IsDefault|Given)\("`, "--", "*.go", ":!*_test.go", ":!internal/config")
	cmd.Dir = root(t)
	if out, _ := cmd.Output(); len(out) > 0 { // It fails if nothing matches.
		t.Errorf("move these look-ups to internal/config/resolved:\n%s", out)
	}
}

func TestNoNewTopLevelFolder(t *testing.T) {
	cmd := exec.Command("git", "ls-files", "-z")
	cmd.Dir = root(t)
	out, err := cmd.Output()
	if err != nil {
		t.Skip("not a git checkout")
	}
	known := slices.Clone(folders)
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
