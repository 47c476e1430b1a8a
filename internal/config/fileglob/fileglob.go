// Package fileglob finds the files that a pattern names.
//
// Unlike filepath.Glob, it reports a directory that is missing or unreadable, so that the caller can't mistake it for an
// empty one. As in a shell, wildcards skip names that start with a dot: editors and Kubernetes keep copies under those.
package fileglob

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// maxDirs bounds the directories that one pattern searches.
const maxDirs = 10_000

// Result is what a search has found.
type Result struct {
	Files []string // sorted by name, directory by directory
	Dirs  []string // the directories that were searched, also if Err is set
	Err   error

	IsDirMissing bool // whether Err is about the absence of the directory in which the wildcards begin
}

// Find returns the files that match pattern. A relative pattern starts at base, which is empty or ends in a separator.
// A pattern without wildcards is returned whether its file exists or not, and so is a broken link.
func Find(base, pattern string) (r Result) {
	if filepath.IsAbs(pattern) {
		base = ""
	}
	pattern = filepath.ToSlash(pattern)
	wildcard := strings.IndexAny(pattern, "*?[")
	if wildcard < 0 {
		return Result{Files: []string{base + pattern}}
	}
	if _, err := filepath.Match(pattern, ""); err != nil || strings.Contains(pattern, "**") {
		return Result{Err: fmt.Errorf("%q is not a valid pattern: use one such as teams/*.yaml or teams/*/*.yaml", pattern)}
	}
	fixed := strings.LastIndexByte(pattern[:wildcard], '/') + 1
	r.Err = r.search(base+pattern[:fixed], pattern[fixed:])
	return r
}

// Covers reports whether pattern names path, whether that file exists or not. base is as for [Find].
func Covers(base, pattern, path string) bool {
	if !filepath.IsAbs(pattern) {
		path = strings.TrimPrefix(path, base)
	}
	matches, _ := filepath.Match(filepath.Clean(pattern), filepath.Clean(path)) // Find reports an invalid pattern.
	return matches
}

// Compare orders two paths as [Find] does.
func Compare(a, b string) int { return slices.Compare(strings.Split(a, "/"), strings.Split(b, "/")) }

func (r *Result) search(dir, pattern string) error {
	if len(r.Dirs) == maxDirs {
		return fmt.Errorf("the pattern exceeds the limit of %d directories", maxDirs)
	}
	r.Dirs = append(r.Dirs, dir+".")
	entries, err := os.ReadDir(dir + ".")
	if os.IsNotExist(err) {
		r.IsDirMissing = len(r.Dirs) == 1
		return fmt.Errorf("the directory %s does not exist", dir)
	}
	if err != nil {
		return err
	}
	var firstErr error
	first, rest, descends := strings.Cut(pattern, "/")
	for _, entry := range entries {
		matches, err := filepath.Match(first, entry.Name())
		path := dir + entry.Name()
		switch hidden := entry.Name()[0] == '.' && !strings.HasPrefix(first, "."); {
		case !matches || hidden:
		case !descends:
			r.Files = append(r.Files, path)
		case !isFile(path):
			err = r.search(path+"/", rest)
		}
		firstErr = cmp.Or(firstErr, err) // The other entries are still searched.
	}
	return firstErr
}

func isFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && !info.IsDir()
}
