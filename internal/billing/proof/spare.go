package proof

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"

	"weir/internal/base/system"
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

// makeSpareDir creates the spare directory, and reports whether it is safe to use.
func makeSpareDir(dir string) bool {
	_ = os.Mkdir(dir, 0o700) // anybody may have taken the name, so the next line decides
	return system.IsPrivateDir(dir)
}

// saveSpareLocked writes the run's file to the spare directory, as far as that is possible.
func (d *disk) saveSpareLocked(e entry, sync bool) {
	if makeSpareDir(filepath.Dir(d.spare.path)) {
		_ = d.spare.write(e, sync) // the caller reports that the data directory has failed
	}
}

// findRunsLocked reads the files of other runs, in the data directory and in the spare one.
func (d *disk) findRunsLocked() ([]foundRun, error) {
	gateway := d.own.entry().Run.Gateway
	found, err := findRuns(d.dir, d.name, gateway)
	if dir := filepath.Dir(d.spare.path); system.IsPrivateDir(dir) {
		spare, _ := findRuns(dir, d.name, gateway) // these are a last resort
		found = append(found, spare...)
	}
	return found, err
}
