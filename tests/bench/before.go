package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"weir/tests/bench/stats"
)

// legBefore names the leg that runs the binary of -before.
const legBefore = "weir before"

// dropEarlier removes the binary of -before from the results. Comparisons with it go to the terminal, and never into a report.
func dropEarlier(opt *options, tables []*table) {
	opt.legs = without(opt.legs, legBefore)
	for _, t := range tables {
		t.rows = slices.DeleteFunc(t.rows, func(f *figures) bool { return f.leg == legBefore })
	}
}

// comparedWithEarlier returns a line that compares CPU per request, round by round, with that of the binary of -before.
func comparedWithEarlier(name string, now, earlier []float64) string {
	r := stats.Of(pairwise(now, earlier, over))
	return fmt.Sprintf("%s: %.3f (%.3f–%.3f) × the CPU of the earlier build\n", name, r.Median, r.Min, r.Max)
}

// meetsGoal fails if a load costs more than goal times the CPU of the earlier build.
func meetsGoal(name string, now, earlier []float64, goal float64) error {
	if ratio := stats.Of(pairwise(now, earlier, over)).Median; ratio > goal {
		return fmt.Errorf("%s costs %.3f of the earlier CPU, and the goal is %.2f", name, ratio, goal)
	}
	return nil
}

// earlierBinary returns the path of the binary that before stands for. A file is used as it is. A commit is built into the
// repository's bin/, with its own profile and with the same compiler settings as `make optimized`.
func earlierBinary(ctx context.Context, repo, before string) (string, error) {
	return buildEarlier(ctx, repo, before, "deploy/packaging/cpu.pgo")
}

// earlierPlainBinary is earlierBinary with the compiler settings of `make build`.
func earlierPlainBinary(ctx context.Context, repo, before string) (string, error) {
	return buildEarlier(ctx, repo, before, noProfile)
}

const noProfile = "off"

func buildEarlier(ctx context.Context, repo, before, profile string) (string, error) {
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

	if profile != noProfile && exec.CommandContext(ctx, "git", "-C", repo, "cat-file", "-e", commit+":"+profile).Run() != nil {
		profile = "packaging/cpu.pgo" // its place in 0.9.0
	}
	fmt.Fprintln(os.Stderr, "building", binary)
	for _, argv := range [][]string{
		{"git", "clone", "--shared", "--no-checkout", repo, dir},
		{"git", "-C", dir, "checkout", commit},
		{"go", "build", "-C", dir, "-pgo=" + profile, "-o", binary, "."},
	} {
		if out, err := exec.CommandContext(ctx, argv[0], argv[1:]...).CombinedOutput(); err != nil {
			return "", fmt.Errorf("%s: %w\n%s", strings.Join(argv, " "), err, out)
		}
	}
	return binary, nil
}
