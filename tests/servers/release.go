package servers

import (
	"fmt"
	"hash/crc32"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"weir/internal/files/filelock"
)

var firstOfReleases = regexp.MustCompile(`(?m)^RELEASES\s*[:?]?=\s*([0-9a-f]+)`)

// LastRelease returns the binary of the first commit in the Makefile's RELEASES, as [Release] does.
// WEIR_RELEASED_BIN names a binary to use instead.
func LastRelease(t testing.TB) string {
	t.Helper()
	if path := os.Getenv("WEIR_RELEASED_BIN"); path != "" {
		path, err := filepath.Abs(path)
		must(t, err)
		return path
	}
	makefile, err := os.ReadFile(filepath.Join(checkoutRoot(t), "Makefile"))
	must(t, err)
	match := firstOfReleases.FindSubmatch(makefile)
	if match == nil {
		t.Fatal("the Makefile has no commit in RELEASES")
	}
	return Release(t, string(match[1]))
}

// Release returns the binary of a released commit. It builds the commit once, and keeps the binary in bin/released.
// Several processes may call it at the same time. It skips the test if the checkout lacks the commit.
func Release(t testing.TB, commit string) string {
	t.Helper()
	root := checkoutRoot(t)
	dir := filepath.Join(root, "bin", "released", commit)
	must(t, os.MkdirAll(dir, 0o755))
	lock, err := os.Create(filepath.Join(dir, "lock"))
	must(t, err)
	defer func() { must(t, lock.Close()) }()
	must(t, filelock.Lock(lock))

	binary := filepath.Join(dir, "weir")
	if _, err := os.Stat(binary); err == nil {
		return binary
	}
	if _, err := os.Stat(filepath.Join(root, ".git")); err != nil {
		t.Skipf("this checkout has no history, so it lacks the commit %s", commit)
	}
	// With these flags, git exits with 1 for an unknown commit, and with 128 for other errors.
	find := exec.Command("git", "-C", root, "rev-parse", "--quiet", "--verify", commit+"^{commit}")
	if find.Run() != nil && find.ProcessState.ExitCode() == 1 {
		t.Skipf("this checkout lacks the commit %s: run git fetch --unshallow", commit)
	}
	must(t, buildCommit(root, commit, binary))
	return binary
}

// unoptimized shortens the build. No test measures the speed of a release.
const unoptimized = "-gcflags=weir/...=-N -l -dwarf=false"

// buildCommit creates the binary only if the whole build succeeds.
func buildCommit(root, commit, binary string) error {
	// The source always has the same path, because the path is part of the key in Go's build cache.
	// It lies outside the checkout, which other tests walk at the same time.
	source := filepath.Join(os.TempDir(), fmt.Sprintf("weir-release-%s-%x", commit, crc32.ChecksumIEEE([]byte(root))))
	if err := os.RemoveAll(source); err != nil {
		return err
	}
	if err := os.Mkdir(source, 0o700); err != nil {
		return err
	}
	defer os.RemoveAll(source) //nolint:errcheck // The next build removes what is left.

	archive := filepath.Join(source, "source.tar")
	for _, argv := range [][]string{
		{"git", "-C", root, "archive", "-o", archive, commit, "--", ".", ":!tests", ":!*_test.go"},
		{"tar", "-C", source, "-xf", archive},
		{"go", "build", "-C", source, "-pgo=off", "-buildvcs=false", unoptimized, "-ldflags=-s -w", "-o", binary + ".new", "."},
	} {
		if out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w\n%s", strings.Join(argv, " "), err, out)
		}
	}
	return os.Rename(binary+".new", binary)
}

// checkoutRoot returns the directory of the module weir.
func checkoutRoot(t testing.TB) string {
	t.Helper()
	out, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "weir").Output()
	must(t, err)
	return strings.TrimSpace(string(out))
}
