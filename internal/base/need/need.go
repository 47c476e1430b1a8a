// Package need lets a test say what it needs: a program that scripts/deps.sh installs, or a lot of time.
// If a program is missing, the test is skipped. If the variable CI is set, the test fails instead.
//
// The package imports only the standard library, so that unit tests can use it on any system.
package need

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// RunVariable names an environment variable that has a new value in each run of tests/run.
const RunVariable = "TEST_RUN_ID"

// LongVariable names the environment variable that gives tests their full [Size].
const LongVariable = "TEST_LONG"

// The keys of the test attributes that tests/run reads for its summary. Other modules' tests write them out.
const (
	TargetAttribute = "target" // the make target that runs a skipped test
	RepeatAttribute = "repeat" // the reason why a test repeats its measurement
)

// Debian keeps some programs off an ordinary user's PATH, and scripts/deps.sh unpacks servers into a directory of their own.
// The tests' shell lines must find them too.
func init() {
	dirs := []string{os.Getenv("PATH"), "/usr/sbin", "/sbin", "/opt/weir-tests/bin"}
	_ = os.Setenv("PATH", strings.Join(dirs, string(os.PathListSeparator))) // It fails only for an invalid name.
}

// Target skips a test that belongs to another make target. The summary counts all such tests in one line.
func Target(t testing.TB, target string) {
	t.Helper()
	t.Attr(TargetAttribute, target)
	t.Skip("run make " + target)
}

// Repeat announces that a test measures again because the machine was too busy. The summary lists each repeat.
func Repeat(t testing.TB, why string) {
	t.Helper()
	t.Attr(RepeatAttribute, strings.Join(strings.Fields(why), " "))
}

// Long moves a test from `make test` and CI to `make test-long`, and skips it under -short.
// Call it in the test function itself, because tests/run looks for the call there.
func Long(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("this test is long")
	}
}

// Size returns how much a test runs, such as its number of seeds: full in `make test-long`, and short elsewhere.
// Call it in the test function itself, because tests/run looks for the call there.
func Size[T any](short, full T) T {
	if os.Getenv(LongVariable) != "" {
		return full
	}
	return short
}

// Program returns the path of a program.
func Program(t testing.TB, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		missing(t, name)
	}
	return path
}

// Python returns the path of an interpreter that can import the module.
func Python(t testing.TB, module string) string {
	t.Helper()
	const python = "/usr/bin/python3" // Debian installs modules for this one, which need not be the first in the PATH.
	if exec.Command(python, "-c", "import "+module).Run() != nil {
		missing(t, "python3-"+module)
	}
	return python
}

func missing(t testing.TB, name string) {
	t.Helper()
	// go test doesn't notice newly installed programs, and would replay the skip from its cache.
	// It does notice a change in a variable that the test has read.
	_ = os.Getenv(RunVariable)

	stop := t.Skipf
	if os.Getenv("CI") != "" {
		stop = t.Fatalf
	}
	stop("%s is missing: `make deps` installs it", name)
}
