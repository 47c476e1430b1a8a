package config

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"weir/internal/base/system"
)

// This file decides where a relative node.data_dir lies, and refuses a place that would lose the gateway's state.

const dataDirKey = "node.data_dir"

// stateFiles are the entries that tell a gateway's data directory from any other directory.
var stateFiles = []string{
	"control.db", "quota.db", "buckets.state", "usage.db", "usage-journal", "usage-runs",
	"analytics.state", "alerts.json", "events/sinks.json", "raft", "acme",
}

// dataHome is the directory in which a relative node.data_dir lies. The zero value leaves the setting as it is written.
type dataHome struct {
	dir          string // empty for the working directory
	isFileFolder bool
}

// dataHome returns the directory for a relative node.data_dir that the file sets or leaves out.
func (s Source) dataHome() dataHome {
	folder, _ := filepath.Split(s.Name)
	isStdin := s.Text != nil || slices.Contains([]string{"/dev/", "/dev/fd/", "/proc/self/fd/"}, folder)
	state := system.StateDir()
	switch {
	case isStdin:
		return dataHome{}
	case state != "":
		return dataHome{dir: state}
	case s.IsTemporary:
		return dataHome{}
	}
	return dataHome{dir: folder, isFileFolder: true}
}

// placeDataDir replaces a relative node.data_dir with its path in home, unless a flag or a variable has set it.
func (c *Config) placeDataDir(home dataHome) {
	s := c.source
	s.dataHome = home
	written := c.Node.DataDir
	_, isOverridden := s.overrides[dataDirKey]
	if home == (dataHome{}) || isOverridden || written == "" || filepath.IsAbs(written) {
		return
	}
	s.relativeDataDir = written
	switch {
	case home.dir == "":
	case home.isFileFolder: // The real path stays valid if a deploy swaps the folder while the gateway runs.
		c.Node.DataDir = realPath(filepath.Join(realPath(home.dir), written))
	default:
		c.Node.DataDir = absolutePath(filepath.Join(home.dir, written))
	}
	if text, hasVariables := s.expanded[written]; hasVariables { // Views must not reveal the variables' values.
		s.expanded[c.Node.DataDir] = text
	}
}

// CheckDataDir returns an error if a relative node.data_dir would make the gateway lose its state, now or at the next deploy.
// It looks at this machine's disk. The error is [Faults].
func (c *Config) CheckDataDir() error {
	s := c.source
	if s.relativeDataDir == "" {
		return nil
	}
	place := realPath(c.Node.DataDir)
	former := realPath(s.relativeDataDir)
	link := s.dataHome.linkAbove(place)
	isLeftBehind := holdsState(former) && !holdsState(place)

	var message string
	switch {
	case isLeftBehind && s.dataHome.linkAbove(former) == "":
		message = fmt.Sprintf("%s has no data, but %s does, where weir 0.9.0 kept it. Starting without that data would restore revoked keys "+
			"and reset quotas: in the node section, write `data_dir: %[2]q`. If the data belongs to another gateway, write `data_dir: %[1]q`",
			place, former)
	case link != "":
		outside := filepath.Join(realPath(filepath.Dir(link)), filepath.Base(place))
		message = fmt.Sprintf("the directory is behind the symlink %s, so a deploy that swaps the link would restore revoked keys and "+
			"reset quotas: in the node section, write `data_dir: %q`", link, outside)
		current := place
		if isLeftBehind {
			current = former
		}
		if holdsState(current) {
			message += fmt.Sprintf(", and move %s there while the gateway is stopped", current)
		}
		message += fmt.Sprintf(". If the link never changes, write `data_dir: %q`", current)
	case isLeftBehind:
		message = fmt.Sprintf("%s has no data, but %s does, where weir 0.9.0 kept it: move the data while the gateway is stopped, "+
			"and write `data_dir: %[1]q` in the node section", place, former)
	default:
		return nil
	}
	at := s.place(dataDirKey)
	file, line := s.spans.resolve(s.name, at.Line)
	return Faults{{File: file, Line: line, Col: at.Col, Path: dataDirKey, Message: dataDirKey + ": " + message}}
}

// linkAbove returns a symlink on the way to the file's folder whose target contains place, or "". place is a real path.
func (h dataHome) linkAbove(place string) string {
	if !h.isFileFolder {
		return ""
	}
	folder := filepath.Clean(h.dir)
	for dir := folder; ; dir = filepath.Dir(dir) { // A relative path ends at the working directory, as the shell names it.
		named := absolutePath(dir)
		parent := filepath.Dir(named)
		// Links such as /home and /tmp belong to the operating system.
		isOfSystem := (dir != folder || named == "/tmp") && parent == filepath.Dir(parent)
		if !isOfSystem && isSymlink(named) && isWithin(realPath(named), place) {
			return named
		}
		if dir == filepath.Dir(dir) || filepath.Base(dir) == ".." {
			return ""
		}
	}
}

// holdsState ignores empty folders, because weir validate creates acme/ to see whether it is writable.
func holdsState(dir string) bool {
	return slices.ContainsFunc(stateFiles, func(name string) bool {
		path := filepath.Join(dir, name)
		if entries, err := os.ReadDir(path); err == nil {
			return len(entries) > 0
		}
		_, err := os.Stat(path)
		return err == nil
	})
}

func isSymlink(path string) bool {
	_, err := os.Readlink(path)
	return err == nil
}

func isWithin(dir, path string) bool {
	const separator = string(filepath.Separator)
	return strings.HasPrefix(path+separator, dir+separator)
}

func absolutePath(path string) string {
	if absolute, err := filepath.Abs(path); err == nil {
		return absolute
	}
	return path
}

// realPath returns an absolute path without symlinks. The end of the path need not exist.
func realPath(path string) string {
	if !filepath.IsAbs(path) {
		dir, err := os.Getwd()
		if err != nil {
			return path
		}
		path = dir + string(filepath.Separator) + path // filepath.Join would resolve ".." wrongly after a symlink.
	}
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	parent, name := filepath.Split(strings.TrimRight(filepath.FromSlash(path), string(filepath.Separator)))
	if name == "" {
		return path
	}
	return filepath.Join(realPath(parent), name)
}

// IgnoredDataDir returns the real paths of node.data_dir and of the same relative path in the working directory.
// Both are empty unless both directories hold state.
func (c *Config) IgnoredDataDir() (used, ignored string) {
	written := c.source.relativeDataDir
	if written == "" || !holdsState(written) || !holdsState(c.Node.DataDir) {
		return "", ""
	}
	return realPath(c.Node.DataDir), realPath(written)
}
