package lint

import (
	"maps"
	"os"
	"path/filepath"
	"slices"

	"weir/internal/config"
)

// warnOfShadowedFiles finds input files in the working directory that hide another file next to the configuration.
func (c linter) warnOfShadowedFiles(warn warnFunc) {
	s := c.Notes()
	if s.Dir == "" {
		return
	}
	found := map[string]string{}
	maps.Copy(found, s.InputFiles)
	maps.Copy(found, s.AddressLists)
	for _, path := range slices.Sorted(maps.Keys(found)) {
		if found[path] != path || path == "" || filepath.IsAbs(path) {
			continue
		}
		used, _ := os.Stat(path) // SameFile is false for a missing file.
		if hidden, err := os.Stat(s.Dir + path); err == nil && !os.SameFile(used, hidden) {
			warn("", "weir reads %s from its working directory and ignores %s: use an absolute path, or start weir in another directory",
				path, s.Dir+path)
		}
	}
}

// emptyFileWarnings names the included files that have no value, because a failed write may have emptied them.
func (c linter) emptyFileWarnings() (warnings config.Faults) {
	for _, file := range c.Notes().EmptyFiles {
		warnings = append(warnings, config.Fault{File: file, Line: 1, Col: 1, Message: "the file is empty: restore it, or " + config.EmptyIncludeRemedy})
	}
	return warnings
}

// warnOfSecondDataDir finds state in the working directory that the gateway ignores, because its own directory has state too.
func (c linter) warnOfSecondDataDir(warn warnFunc) {
	if place, former := c.IgnoredDataDir(); place != former {
		warn("node.data_dir", "weir uses the data in %s and ignores the data in %s: set data_dir to the absolute path of the right one", place, former)
	}
}
