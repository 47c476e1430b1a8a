package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
)

// optional is a suite that CI runs only if a change touches its subject.
type optional struct {
	name  string
	paths string // a pattern for the beginning of the files that are its subject
	tests string // a pattern for its tests; a file that declares one is its subject too
}

var optionalSuites = []optional{
	{
		name: "kubernetes",
		paths: `deploy/|tests/kubernetes/|docs/.*kubernetes|gateway/internal/discovery/|cluster/|fleet/|control/|` +
			`app/[^/]*$|app/internal/component/(adminsocket|listeners|membership)/`,
	},
	{
		name:  "engines",
		paths: `gateway/(internal/fastedge|client|conn|relay|tunnel)/|internal/(http1|socket)/|tests/testdata/wire/|.*_(linux|other)\.go$`,
		tests: connectionTests,
	},
	{
		name: "long",
		paths: `(limiter|shaping|balancer|predict|fleet|cluster|control|analytics|console|usage|simulate)/|` +
			`internal/(permits|work|bandwidth|escrow|billing)/|gateway/(load|pace|pool|policy|quota|internal/(busiest|cost))/|` +
			`tests/(fleetsim|robustness)/`,
		tests: longTests + "|" + longSimulations.String(),
	},
	{
		name: "install",
		paths: `packaging/|Dockerfile|\.dockerignore|config\.example\.yaml|docs/.*(install|systemd)|tests/(image|systemd)_test\.go|` +
			`app/internal/(systemd|component/supervisor)/`,
		tests: installTests,
	},
}

// everySubject matches the files on which all suites depend.
const everySubject = `go\.(mod|sum)|Makefile|\.ci/|scripts/deps\.sh|tests/run/|tests/(main|process|client)_test\.go`

var testDeclaration = regexp.MustCompile(`(?m)^func (Test\w+)\(`)

// dueSuites returns the optional suites that the submitted changes touch, and says why. If the changes are unknown, all are due.
func dueSuites(out io.Writer) (names []string) {
	changed, err := changedFiles(".", os.Getenv("CI_BASE"))
	for _, suite := range optionalSuites {
		i := slices.IndexFunc(changed, suite.covers)
		switch {
		case err != nil:
			fmt.Fprintf(out, "The %s suite is due, because %v.\n", suite.name, err)
		case i >= 0:
			fmt.Fprintf(out, "The %s suite is due, because %s has changed.\n", suite.name, changed[i])
		default:
			fmt.Fprintf(out, "The %s suite is not due.\n", suite.name)
			continue
		}
		names = append(names, suite.name)
	}
	return names
}

// covers reports whether a file is the suite's subject.
func (o optional) covers(path string) bool {
	if regexp.MustCompile("^(" + everySubject + "|" + o.paths + ")").MatchString(path) {
		return true
	}
	if o.tests == "" || !strings.HasSuffix(path, "_test.go") {
		return false
	}
	source, _ := os.ReadFile(path) // a deleted file declares nothing
	tests := regexp.MustCompile(o.tests)
	return slices.ContainsFunc(testDeclaration.FindAllSubmatch(source, -1), func(m [][]byte) bool { return tests.Match(m[1]) })
}

// changedFiles returns the files of the checkout in dir that have changed since it branched from base. The default is origin/main.
func changedFiles(dir, base string) ([]string, error) {
	since := cmp.Or(base, "origin/main")
	out, err := exec.Command("git", "-C", dir, "diff", "--name-only", "--no-renames", "-z", "--merge-base", since, "--").Output()
	switch {
	case err != nil:
		return nil, fmt.Errorf("the checkout has no history in common with %s", since)
	case len(out) == 0 && base == "":
		return nil, errors.New("origin/main has the submitted commits already, and CI_BASE is not set")
	case len(out) == 0:
		return nil, nil
	}
	return strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00"), nil
}
