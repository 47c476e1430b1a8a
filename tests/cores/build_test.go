//go:build linux

package cores

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// edits change the standard library for one build. Each must match, so that a new Go release can't hide a lock.
var edits = []struct{ file, old, new string }{
	{"runtime/chan.go", "\ntype hchan struct {", "\nvar OnLock = func(uintptr) {}\n\ntype hchan struct {"},
	{"runtime/chan.go", "func chansend1(c *hchan, elem unsafe.Pointer) {",
		"func chansend1(c *hchan, elem unsafe.Pointer) { noteSend(c, true);"},
	{"runtime/chan.go", "func selectnbsend(c *hchan, elem unsafe.Pointer) (selected bool) {",
		"func selectnbsend(c *hchan, elem unsafe.Pointer) (selected bool) { noteSend(c, false);"},
	{"runtime/chan.go", "\ntype waitq struct {", `
func noteSend(c *hchan, blocks bool) {
	if g := getg(); g == g.m.curg && c != nil && (blocks || !full(c)) {
		OnLock(uintptr(unsafe.Pointer(c)))
	}
}

type waitq struct {`},
	{"sync/mutex.go", "import (", `import ("runtime"; "unsafe"`},
	{"sync/mutex.go", "m.mu.Lock()", "runtime.OnLock(uintptr(unsafe.Pointer(m))); m.mu.Lock()"},
	{"sync/mutex.go", "return m.mu.TryLock()", "runtime.OnLock(uintptr(unsafe.Pointer(m))); return m.mu.TryLock()"},
}

// buildWithProbe returns a weir that records its locks. The first build compiles every package again.
func buildWithProbe(t *testing.T) (binary string) {
	dir := t.TempDir()
	checkout, err := filepath.Abs("../..")
	must(t, err)
	root, err := exec.Command("go", "env", "GOROOT").Output()
	must(t, err)

	replace := map[string]string{filepath.Join(checkout, "probe.go"): filepath.Join(checkout, "tests/cores/testdata/probe.go")}
	for i, e := range edits {
		original := filepath.Join(strings.TrimSpace(string(root)), "src", e.file)
		current, isEdited := replace[original]
		if !isEdited {
			current = original
		}
		text, err := os.ReadFile(current)
		must(t, err)
		if !strings.Contains(string(text), e.old) {
			t.Fatalf("%s no longer contains %q: adapt the edit to this Go release", e.file, e.old)
		}
		replace[original] = filepath.Join(dir, fmt.Sprint(i, ".txt"))
		must(t, os.WriteFile(replace[original], []byte(strings.Replace(string(text), e.old, e.new, 1)), 0o600))
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	must(t, err)
	must(t, os.WriteFile(filepath.Join(dir, "overlay.json"), overlay, 0o600))

	binary = filepath.Join(dir, "weir")
	out, err := exec.Command("go", "-C", checkout, "build", "-overlay", filepath.Join(dir, "overlay.json"), "-o", binary, ".").CombinedOutput()
	if strings.Contains(string(out), "GOMODCACHE") {
		t.Skipf("this test needs a Go that is installed outside the module cache: %s", out)
	}
	if err != nil {
		t.Fatalf("building with the probe: %v\n%s", err, out)
	}
	return binary
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
