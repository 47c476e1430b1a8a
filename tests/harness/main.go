// Package harness drives the real weir binary from outside, over sockets, files and signals. It imports only helpers of weir.
// It has what the black-box tests of several folders need. A helper that only one folder needs stays in that folder.
//
// The binary is built once, in Main; WEIR_RACE=1 builds it with the race detector. WEIR_BIN gives the absolute path
// of a binary to use instead, unless WEIR_RACE or WEIR_TAGS asks for a special build. Every server listens on a free
// loopback port below the ephemeral range and ends with its test. A real upstream is nginx, which `make deps` installs.
package harness

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// Bin is the path of the binary under test.
var Bin string

// Raced says that the binary was built with the race detector: budgets of memory do not hold then.
var Raced = os.Getenv("WEIR_RACE") == "1"

// Main is the TestMain of every package of black-box tests. The tests run in tests/, so their relative paths start there.
func Main(m *testing.M) { os.Exit(buildAndRun(m)) }

func buildAndRun(m *testing.M) int {
	if err := os.Chdir(".."); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	dir, err := os.MkdirTemp("", "weir-tests-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	_ = os.Unsetenv("KUBERNETES_SERVICE_HOST") // in a pod, every gateway would delay its shutdown
	tags := os.Getenv("WEIR_TAGS")
	if given := os.Getenv("WEIR_BIN"); given != "" && !Raced && tags == "" {
		Bin = given
		return m.Run()
	}
	if err := dependOnSources(".."); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	Bin = filepath.Join(dir, "weir")
	args := []string{"build", "-o", Bin}
	if Raced {
		args = append(args, "-race")
	}
	if tags != "" {
		args = append(args, "-tags", tags)
	}

	if out, err := exec.Command("go", append(args, "weir")...).CombinedOutput(); err != nil {
		fmt.Fprintf(os.Stderr, "go build weir: %v\n%s", err, out)
		return 1
	}
	return m.Run()
}

// dependOnSources looks at every source file of the module: `go test` remembers what a test looked at, and would otherwise
// show a cached result although the binary has changed.
func dependOnSources(root string) error {
	return filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err == nil && (filepath.Ext(path) == ".go" || filepath.Base(filepath.Dir(filepath.Dir(path))) == "console") {
			_, err = os.Stat(path)
		}
		return err
	})
}
