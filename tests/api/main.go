// Command api fails if the checkout breaks the Go API of a released commit. `make lint` runs it.
//
//	go -C tests/api run . ../.. COMMIT...
//
// It prints the incompatible changes that golang.org/x/exp/apidiff finds. The file accepted/COMMIT.txt lists the names
// whose change has been released already. A commit that the checkout lacks is skipped with a warning.
//
// The first commit is the last release. The file next.txt must list exactly the public names that are new since then,
// including the internal types that callers can now reach.
package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

var errIncompatible = errors.New("the Go API has changed: keep each name, or leave a forwarder in deprecated.go")

var errNoHistory = errors.New("a released commit is missing")

// needsHistory reports whether a missing commit is a failure. It is none in a source archive, which has no history to fetch.
func needsHistory(checkout string) bool {
	_, err := os.Stat(filepath.Join(checkout, ".git"))
	return err == nil || os.Getenv("CI") != ""
}

func main() {
	if len(os.Args) < 3 {
		fmt.Fprintln(os.Stderr, "usage: api CHECKOUT COMMIT...")
		os.Exit(2)
	}
	if err := check(os.Stdout, os.Args[1], ".", os.Args[2:]); err != nil {
		fmt.Fprintln(os.Stderr, "apidiff:", err)
		os.Exit(1)
	}
}

// check compares the files in checkout with each commit, and writes what differs from the lists in listDir.
func check(out io.Writer, checkout, listDir string, commits []string) error {
	current, err := load(checkout)
	if err != nil {
		return err
	}
	var result error
	for _, commit := range commits {
		if _, err := output(checkout, "git", "cat-file", "-e", commit+"^{commit}"); err != nil {
			fmt.Fprintf(out, "apidiff: NOT CHECKED: this checkout lacks commit %s; use a full clone, or git fetch --unshallow\n", commit)
			if needsHistory(checkout) {
				result = errNoHistory
			}
			continue
		}
		released, err := loadCommit(checkout, commit)
		if err != nil {
			return fmt.Errorf("load %s: %w", commit, err)
		}
		if commit == commits[0] {
			result = checkNewNames(out, released, current, filepath.Join(listDir, "next.txt"))
		}
		list := filepath.Join(listDir, "accepted", commit+".txt")
		accepted, err := readList(list)
		if err != nil {
			return err
		}
		changed := map[string]bool{}
		for _, change := range incompatible(released, current) {
			name, _, _ := strings.Cut(change, ": ")
			changed[name] = true
			if !slices.Contains(accepted, name) {
				fmt.Fprintf(out, "since %s: %s\n", commit, change)
				result = errIncompatible
			}
		}
		// A name that has come back must leave the list, or nothing would hold it.
		for _, name := range accepted {
			if !changed[name] {
				fmt.Fprintf(out, "%s is compatible again: delete it from %s\n", name, list)
				result = errIncompatible
			}
		}
	}
	return result
}

// loadCommit loads the module as it was in a commit.
func loadCommit(checkout, commit string) (*module, error) {
	dir, err := os.MkdirTemp("", "weir-api-")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }()

	archive := filepath.Join(dir, "source.tar")
	if _, err := output(checkout, "git", "archive", "--output", archive, commit); err != nil {
		return nil, err
	}
	if _, err := output(dir, "tar", "-xf", archive); err != nil {
		return nil, err
	}
	return load(dir)
}

// readList returns the lines of a file, without blank lines and comments. A missing file has none.
func readList(path string) ([]string, error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	lines := strings.Split(string(text), "\n")
	return slices.DeleteFunc(lines, func(line string) bool { return line == "" || line[0] == '#' }), err
}

// output runs a program in dir and returns what it prints. The error includes its standard error.
func output(dir, program string, args ...string) ([]byte, error) {
	var stderr bytes.Buffer
	cmd := exec.Command(program, args...)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), "CGO_ENABLED=0") // go/types cannot read files that import "C"
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w: %s", program, args[0], err, bytes.TrimSpace(stderr.Bytes()))
	}
	return out, nil
}
