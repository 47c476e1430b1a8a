package tests

import (
	"os"
	"os/exec"
	"testing"
)

// TestLongConsole runs the tests in console/test, which drive Chromium against gateways of their own.
func TestLongConsole(t *testing.T) {
	t.Parallel()
	cmd := exec.Command("make", "-s", "-C", "..", "test-console")
	cmd.Env = append(os.Environ(), "WEIR_BIN="+weirBin)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v (`make deps` installs node and chromium)\n%s", err, out)
	}
}
