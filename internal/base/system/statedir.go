package system

import (
	"os"
	"path/filepath"
)

// StateDir returns the first directory in $STATE_DIRECTORY, or "". systemd lists one for each StateDirectory of a unit.
func StateDir() string {
	for _, dir := range filepath.SplitList(os.Getenv("STATE_DIRECTORY")) {
		if dir != "" {
			return dir
		}
	}
	return ""
}
