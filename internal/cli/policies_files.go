package cli

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"weir/internal/config"
	"weir/internal/files/textfile"
)

// policySource is a file with the text of one policy.
type policySource struct {
	file   string // for messages
	policy string // its name; empty if that can't be read
	text   []byte
}

// Limits on the policy files of one command.
const (
	maxSource      = 1 << 20  // of a file with one policy; the gateway has a lower limit, and names it
	maxSources     = 64 << 20 // of all files together
	maxSourceFiles = 100_000
)

// readPolicies reads files, directories and stdin, in order and each once, and returns what could not be read. A file may have
// maxBytes.
func readPolicies(paths []string, stdin io.Reader, maxBytes int64) (sources []policySource, failed []error) {
	r := policyReader{maxBytes: maxBytes, read: map[string]bool{}, fileOf: map[string]string{}}
	for _, p := range paths {
		if p == "-" {
			r.add("stdin", func() (io.ReadCloser, error) { return io.NopCloser(stdin), nil })
			continue
		}
		files, err := policyFiles(p)
		if err != nil {
			r.failed = append(r.failed, err)
		}
		if len(r.read)+len(files) > maxSourceFiles {
			return nil, []error{fmt.Errorf("%s: too many files (the limit is %d)", p, maxSourceFiles)}
		}
		for _, f := range files {
			r.add(f, func() (io.ReadCloser, error) { return os.Open(f) })
			if r.size > maxSources {
				return nil, []error{fmt.Errorf("%s: the combined files are larger than the limit of %s", p, textfile.FormatSize(maxSources))}
			}
		}
	}
	return r.sources, r.failed
}

// policyReader collects the policy files of one command.
type policyReader struct {
	maxBytes int64
	size     int               // of all files so far
	read     map[string]bool   // by file
	fileOf   map[string]string // by policy
	sources  []policySource
	failed   []error
}

func (r *policyReader) add(name string, open func() (io.ReadCloser, error)) {
	if r.read[name] {
		return
	}
	r.read[name] = true
	f, err := open()
	if err != nil {
		r.failed = append(r.failed, err)
		return
	}
	defer f.Close()
	text, err := textfile.ReadAll(f, r.maxBytes)
	r.size += len(text)
	if err == nil {
		text, err = textfile.Decode(text)
	}
	policy := config.ExtraName(text)
	twin, taken := r.fileOf[policy]
	switch {
	case err != nil:
		r.failed = append(r.failed, fmt.Errorf("%s: %w", name, err))
	case taken && policy != "":
		r.failed = append(r.failed, fmt.Errorf("%s: policy %s is also defined in %s: policy names must be unique", name, policy, twin))
	default:
		r.fileOf[policy] = name
		r.sources = append(r.sources, policySource{name, policy, text})
	}
}

// policyFiles returns the files that a path stands for: itself, or those of a directory, by name.
func policyFiles(name string) ([]string, error) {
	info, err := os.Stat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s: no such file or directory", name)
	}
	if err != nil || !info.IsDir() {
		return []string{filepath.Clean(name)}, err
	}
	entries, err := os.ReadDir(name)
	if err != nil {
		return nil, err
	}
	var files []string
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), "._") || strings.HasPrefix(e.Name(), ".#") {
			continue // metadata from macOS, a lock from Emacs
		}
		if !e.IsDir() && slices.Contains([]string{".yaml", ".yml", ".json"}, strings.ToLower(filepath.Ext(e.Name()))) {
			files = append(files, filepath.Join(name, e.Name()))
		}
	}
	if len(files) == 0 {
		return nil, fmt.Errorf("%s: the directory contains no .yaml, .yml or .json files", name)
	}
	return files, nil
}
