package config

import (
	"os"
	"path/filepath"
	"slices"

	"weir/internal/config/fileglob"
)

// A file that has gone or is empty leaves a valid configuration. Only the previous one shows what is missing from it.

const (
	fileGone  = "is no longer included"
	fileEmpty = "is empty"
)

// damageSince says what has happened to each included file of previous that in doesn't take from the disk.
func (in *Inputs) damageSince(previous *Inputs) map[string]string {
	damage := map[string]string{}
	for path := range previous.included {
		if now, isIncluded := in.included[path]; isIncluded && !now.isKept {
			continue
		}
		damage[path] = fileGone
		if f, wasRead := in.files[path]; wasRead && f.problem == "" {
			damage[path] = fileEmpty
		}
	}
	return damage
}

// lossOf reports whether an include pattern covers path, although that file is deleted or empty.
// isRequired is true if that is an error, because the file is listed by name or its directory is missing.
func (in *Inputs) lossOf(path string) (isLost, isRequired bool) {
	if _, isIncluded := in.included[path]; isIncluded {
		return false, false
	}
	dir, _ := filepath.Split(in.main)
	for pattern, found := range in.searches {
		switch {
		case !fileglob.Covers(dir, pattern, path):
		case found.IsDirMissing:
			return true, true
		case !slices.Contains(found.Files, path):
			isLost = isLost || found.Err == nil
		case in.read(path).problem == "":
			return isEmptyDocument(in.read(path).text), false
		default:
			_, err := os.Stat(path)
			return os.IsNotExist(err), true
		}
	}
	return isLost, false
}

// isEmptyDocument reports whether a text has no value. It may have comments.
func isEmptyDocument(text []byte) bool {
	documents, faults := ReadDocuments("", text)
	return len(documents) == 0 && len(faults) == 0
}
