package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// legBefore names the leg that runs the binary of -before.
const legBefore = "weir before"

// earlierBinary returns the path of the binary that before stands for. A file is used as it is. A commit is built into the
// repository's bin/, with its own profile and with the same compiler settings as `make build`.
func earlierBinary(ctx context.Context, repo, before string) (string, error) {
	if info, err := os.Stat(before); err == nil && !info.IsDir() {
		return filepath.Abs(before)
	}
	out, err := exec.CommandContext(ctx, "git", "-C", repo, "rev-parse", "--short", "--verify", before+"^{commit}").Output()
	if err != nil {
		return "", fmt.Errorf("-before: %q is neither a file nor a commit", before)
	}
	commit := strings.TrimSpace(string(out))
	binary, err := filepath.Abs(filepath.Join(repo, "bin", "weir-"+commit))
	if err != nil {
		return "", err
	}
	dir, err := os.MkdirTemp("", "weir-before-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(dir) //nolint:errcheck // a leftover in the temporary directory is harmless

	fmt.Fprintln(os.Stderr, "building", binary)
	for _, argv := range [][]string{
		{"git", "clone", "--shared", "--no-checkout", repo, dir},
		{"git", "-C", dir, "checkout", commit},
		{"go", "build", "-C", dir, "-o", binary, "."},
	} {
		if out, err := exec.CommandContext(ctx, argv[0], argv[1:]...).CombinedOutput(); err != nil {
			return "", fmt.Errorf("%s: %w\n%s", strings.Join(argv, " "), err, out)
		}
	}
	return binary, nil
}
