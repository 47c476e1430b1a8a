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
	"unicode/utf8"

	"weir/config"
	"weir/internal/textfile"
)

// policySource is a file with the text of one policy.
type policySource struct {
	file   string // for messages
	policy string // its name; empty if that can't be read
	text   []byte
}

// maxSource bounds what is read of a file: more than any policy has, so that the gateway says that it is too long.
const maxSource = 1 << 20

// readPolicies reads files, directories and stdin, in order and each once, and returns what could not be read.
func readPolicies(paths []string, stdin io.Reader, maxBytes int64) (sources []policySource, failed []error) {
	read := func(name string, open func() (io.ReadCloser, error)) {
		if slices.ContainsFunc(sources, func(s policySource) bool { return s.file == name }) {
			return
		}
		f, err := open()
		if err != nil {
			failed = append(failed, err)
			return
		}
		defer f.Close() //nolint:errcheck // it is only read
		text, err := io.ReadAll(io.LimitReader(f, maxBytes))
		if err == nil {
			text, err = textfile.Decode(text)
		}
		s := policySource{name, config.ExtraName(text), text}
		twin := slices.IndexFunc(sources, func(o policySource) bool { return s.policy != "" && o.policy == s.policy })
		switch {
		case err != nil:
			failed = append(failed, fmt.Errorf("%s: %w", name, err))
		case !utf8.Valid(text): // JSON would carry replacement characters to the gateway
			failed = append(failed, config.CheckBytes(name, text))
		case twin >= 0:
			failed = append(failed, fmt.Errorf("%s: the policy %s is in %s too: each needs a name of its own", name, s.policy, sources[twin].file))
		default:
			sources = append(sources, s)
		}
	}
	for _, p := range paths {
		if p == "-" {
			read("stdin", func() (io.ReadCloser, error) { return io.NopCloser(stdin), nil })
			continue
		}
		files, err := policyFiles(p)
		if err != nil {
			failed = append(failed, err)
		}
		for _, f := range files {
			read(f, func() (io.ReadCloser, error) { return os.Open(f) })
		}
	}
	return sources, failed
}

// policyFiles returns the files that a path stands for: itself, or those of a directory, by name.
func policyFiles(name string) ([]string, error) {
	info, err := os.Stat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s: there is no file of that name", name)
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
		return nil, fmt.Errorf("%s: there is no .yaml, .yml or .json in it", name)
	}
	return files, nil
}
