// Package need lets a test say what it needs: a program that scripts/deps.sh installs, or a lot of time.
// If a program is missing, the test is skipped. If the variable CI is set, the test fails instead.
//
// The package imports only the standard library, so that unit tests can use it on any system.
package need

import (
	"os"
	"os/exec"
	"testing"
)

// RunVariable names an environment variable that has a new value in each run of tests/run.
const RunVariable = "TEST_RUN_ID"

// Long moves a test from `make test` and CI to `make test-long`, and skips it under -short.
// Call it in the test function itself, because tests/run looks for the call there.
func Long(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("this test is long")
	}
}

// Program returns the path of a program. It also looks in the directories that Debian keeps off an ordinary user's PATH.
func Program(t testing.TB, name string) string {
	t.Helper()
	for _, dir := range []string{"", "/usr/sbin/", "/sbin/"} {
		if path, err := exec.LookPath(dir + name); err == nil {
			return path
		}
	}
	missing(t, name)
	return ""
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
	stop("%s is missing: `make deps` installs it, or prints the command", name)
}
