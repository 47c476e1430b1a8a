package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"weir/internal/config"
	"weir/internal/files/textfile"
)

// ratelimitFiles is the result of a search of ratelimit's directories.
type ratelimitFiles struct {
	files   []string
	leftOut config.Faults
	seen    map[string]bool // by absolute path without links
}

// findRatelimitFiles replaces each directory in paths with the files below it. ratelimit loads them all, whatever their names.
func findRatelimitFiles(paths []string) (*ratelimitFiles, error) {
	found := &ratelimitFiles{seen: map[string]bool{}}
	for _, path := range paths {
		if info, err := os.Stat(path); path == "-" || err != nil || !info.IsDir() {
			found.files = append(found.files, path) // reading it reports the error
			continue
		}
		before := len(found.files)
		if err := found.visit(path); err != nil {
			return found, err
		}
		if len(found.files) == before && !hasRatelimitFiles(path) {
			return found, fmt.Errorf("%s: no ratelimit files found in this directory or its subdirectories", path)
		}
	}
	return found, nil
}

// hasRatelimitFiles reports whether a directory has files to import, even if another argument has named them already.
func hasRatelimitFiles(dir string) bool {
	alone := &ratelimitFiles{seen: map[string]bool{}}
	return alone.visit(dir) == nil && len(alone.files) > 0
}

// visit follows links, and takes each file and directory once.
func (found *ratelimitFiles) visit(path string) error {
	target, err := filepath.EvalSymlinks(path)
	if err != nil {
		return err
	}
	if target, err = filepath.Abs(target); err != nil || found.seen[target] {
		return err
	}
	found.seen[target] = true
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		found.files = append(found.files, path)
		return err
	}
	entries, err := os.ReadDir(path)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), "..") {
			continue // Kubernetes keeps a volume's files here, and links to each of them
		}
		child := filepath.Join(path, e.Name())
		if reason := reasonToSkip(child); reason != "" {
			found.leftOut = append(found.leftOut, config.Fault{File: child, Message: "skipped: " + reason})
		} else if err := found.visit(child); err != nil {
			return err
		}
	}
	return nil
}

var (
	// scratchName matches the metadata of macOS, and the locks and backups of editors.
	scratchName = regexp.MustCompile(`(?i)^\.[_#]|(~|#|\.(bak|old|orig|swp))$`)
	domainKey   = regexp.MustCompile(`(^|[\r\n])(domain|descriptors) *:|"descriptors" *:`)
)

// reasonToSkip says why an entry of a directory is not imported, or returns "".
func reasonToSkip(path string) string {
	name := filepath.Base(path)
	info, err := os.Stat(path)
	switch {
	case scratchName.MatchString(name):
		return "the name looks like a backup or temporary file"
	case err != nil:
		return "" // reading it reports the error
	case info.IsDir() && strings.HasPrefix(name, "."):
		return "the directory is hidden; pass it as an argument to import it"
	case info.IsDir():
		return ""
	case !info.Mode().IsRegular():
		return "it is not a regular file"
	case slices.Contains([]string{".yaml", ".yml", ".json"}, strings.ToLower(filepath.Ext(name))):
		return ""
	}
	text, err := textfile.ReadFile(path, maxStdin)
	if err == nil {
		text, err = textfile.Decode(text)
	}
	switch {
	case err != nil:
		return err.Error()
	case !domainKey.Match(text):
		return "the file has no `domain` or `descriptors` key"
	}
	return ""
}
