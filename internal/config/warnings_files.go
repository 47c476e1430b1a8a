package config

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
)

// warnOfShadowedFiles finds input files in the working directory that hide another file next to the configuration.
func (c *Config) warnOfShadowedFiles(warn warnFunc) {
	s := c.source
	if s.dir == "" {
		return
	}
	found := map[string]string{}
	maps.Copy(found, s.found)
	maps.Copy(found, c.Inputs().lists)
	for _, path := range slices.Sorted(maps.Keys(found)) {
		if found[path] != path || path == "" || filepath.IsAbs(path) {
			continue
		}
		used, _ := os.Stat(path) // SameFile is false for a missing file.
		if hidden, err := os.Stat(s.dir + path); err == nil && !os.SameFile(used, hidden) {
			warn("", "weir reads %s from its working directory and ignores %s: use an absolute path, or start weir in another directory",
				path, s.dir+path)
		}
	}
}
