package reloader

import (
	"os"
	"path/filepath"

	"weir/config"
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

// dataDirWarnings warns if a relative node.data_dir passes over the state of a gateway that ran next to the configuration file.
func dataDirWarnings(source config.Source, dataDir string) config.Faults {
	if dataDir == "" || filepath.IsAbs(dataDir) {
		return nil
	}
	other := filepath.Join(filepath.Dir(source.Name), dataDir)
	if !existsApartFrom(filepath.Join(other, "control.db"), filepath.Join(dataDir, "control.db")) {
		return nil
	}
	return config.Faults{{Message: "node.data_dir is relative to the working directory, so this gateway doesn't have the customers, " +
		"revocations and counters in " + other + ": set node.data_dir to an absolute path and restart"}}
}

// existsApartFrom reports whether path exists and is not the same file or directory as other.
func existsApartFrom(path, other string) bool {
	info, err := os.Stat(path)
	otherInfo, _ := os.Stat(other) // SameFile is false for a missing file.
	return err == nil && !os.SameFile(info, otherInfo)
}
