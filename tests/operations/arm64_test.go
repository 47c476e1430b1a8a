package operations

import (
	"os/exec"
	"path/filepath"
	"testing"

	"weir/internal/base/need"
	"weir/tests/harness"
)

// TestArm64 builds weir for linux/arm64, which has none of our assembly, and proxies through it under an emulator.
func TestArm64(t *testing.T) {
	qemu := need.Program(t, "qemu-aarch64")
	binary := filepath.Join(t.TempDir(), "weir")
	build := exec.CommandContext(t.Context(), "go", "build", "-o", binary, "weir")
	build.Env = append(build.Environ(), "GOOS=linux", "GOARCH=arm64", "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building for arm64: %v\n%s", err, out)
	}
	harness.Terminal{T: t, Dir: t.TempDir()}.Run(qemu+" "+binary+" version", 0, "linux/arm64")
	checkProxiesAndLimits(t, qemu, binary)
}
