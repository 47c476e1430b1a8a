package operations

import (
	"os"
	"os/exec"
	"testing"

	"weir/internal/base/need"
	"weir/tests/harness"
)

// TestLongConsole runs the tests in internal/admin/console/test, which drive Chromium against gateways of their own.
func TestLongConsole(t *testing.T) {
	need.Long(t)
	t.Parallel()
	need.Program(t, "node")
	need.Program(t, "npm")
	need.Program(t, "chromium")
	cmd := exec.Command("make", "-s", "-C", "..", "test-console")
	cmd.Env = append(os.Environ(), "WEIR_BIN="+harness.Bin)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
