package proof

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
)

// spareDir returns the directory for the files of runs that can't write to their data directory. It is among the system's temporary
// files, which often outlast a restart of the gateway. A count that survives there turns a silent loss into a gap.
func spareDir(dir string) string {
	if absolute, err := filepath.Abs(dir); err == nil {
		dir = absolute
	}
	sum := sha256.Sum256([]byte(dir))
	return filepath.Join(os.TempDir(), fmt.Sprintf("weir-usage-runs-%d-%x", os.Getuid(), sum[:8]))
}

// private reports whether dir is a directory that only this user can use. Anybody can create a name among the temporary files.
func private(dir string) bool {
	info, err := os.Lstat(dir)
	if err != nil || !info.IsDir() || info.Mode().Perm() != 0o700 {
		return false
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && int(stat.Uid) == os.Getuid()
}

// saveSpareLocked writes the run's file to the spare directory, as far as that is possible.
func (d *disk) saveSpareLocked(e entry, sync bool) {
	dir := filepath.Dir(d.spare.path)
	_ = os.Mkdir(dir, 0o700) // private decides
	if private(dir) {
		_ = d.spare.write(e, sync) // the caller reports that the data directory has failed
	}
}

// findRunsLocked reads the files of other runs, in the data directory and in the spare one.
func (d *disk) findRunsLocked() ([]foundRun, error) {
	gateway := d.own.entry().Run.Gateway
	found, err := findRuns(d.dir, d.name, gateway)
	if dir := filepath.Dir(d.spare.path); private(dir) {
		spare, _ := findRuns(dir, d.name, gateway) // these are a last resort
		found = append(found, spare...)
	}
	return found, err
}
