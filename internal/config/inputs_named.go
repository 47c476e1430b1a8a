package config

import (
	"maps"
	"os"
	"path/filepath"
	"slices"

	"weir/internal/files/filewatch"
)

// Certificates, keys, secrets and the like follow their files without a reload. But they can make a load fail, and that load is
// worth repeating when one of them changes.

// NamedPaths returns the files that the configuration names, in each place where the load has looked for them.
func (in *Inputs) NamedPaths() []string { return slices.Sorted(maps.Keys(in.named)) }

// NamedChanged reports whether one of [Inputs.NamedPaths] has appeared, changed or gone since the load.
func (in *Inputs) NamedChanged() bool {
	for path, was := range in.named {
		if filewatch.StampOf(path) != was {
			return true
		}
	}
	return false
}

// noteNamed records a file that the load needs. Call it before the file is read, so that no change is missed.
func (s *document) noteNamed(path string) { s.note(s.inputs.named, path) }

// noteDirOf records the directory of a file that weir creates, if that directory is missing.
func (s *document) noteDirOf(path string) {
	dir := filepath.Dir(path)
	if _, err := os.Stat(dir); err != nil {
		s.noteNamed(dir)
	}
}

func (s *document) note(files map[string]filewatch.Stamp, path string) {
	if _, known := files[path]; !known && path != "" && !s.renewal {
		files[path] = filewatch.StampOf(path)
	}
}
