package reloader

import (
	"os"
	"path/filepath"

	"weir/internal/config"
)

// workDir is the working directory as it was named at startup, possibly through a symlink.
type workDir string

func currentWorkDir() workDir {
	dir, _ := os.Getwd() // Without it, there is nothing to compare with.
	return workDir(dir)
}

// swapWarnings warns if a relative configuration path is stuck in an old release, because the directory's name now leads elsewhere.
func (dir workDir) swapWarnings(source config.Source) config.Faults {
	if source.Text != nil || filepath.IsAbs(source.Name) {
		return nil
	}
	if !existsApartFrom(string(dir), ".") {
		return nil
	}
	named := filepath.Join(string(dir), source.Name)
	return config.Faults{{Message: string(dir) + " has been replaced since startup, but weir still reads " + source.Name +
		" from the old directory: restart it from another directory with -c " + named}}
}

// existsApartFrom reports whether path exists and is not the same file or directory as other.
func existsApartFrom(path, other string) bool {
	info, err := os.Stat(path)
	otherInfo, _ := os.Stat(other) // SameFile is false for a missing file.
	return err == nil && !os.SameFile(info, otherInfo)
}
