package reloader

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"weir/config"
	"weir/internal/api"
	"weir/internal/statefile"
)

// This file keeps a copy of the configuration files in node.data_dir, so that a restart detects lost guards as a reload does.

// copyPath returns where the copy is, or "" for a gateway without a disk.
func (r *Reloader) copyPath() string {
	if dir := r.process.Conf.Node.DataDir; dir != "" {
		return filepath.Join(dir, "included.json")
	}
	return ""
}

// saveIncludedLocked replaces the copy with a list of the baselines, followed by the active configuration.
func (r *Reloader) saveIncludedLocked() {
	path := r.copyPath()
	if path == "" || r.included.copyFailed {
		return
	}
	active := r.Active().Base.SaveFiles()
	if active == nil && len(r.included.baselines) == 0 {
		_ = os.Remove(path) // Most gateways never had one.
		return
	}
	var versions []json.RawMessage
	for _, baseline := range r.included.baselines {
		versions = append(versions, baseline.SaveFiles())
	}
	data, _ := json.Marshal(append(versions, active)) // Each version is valid JSON, or nil.
	if err := statefile.Replace(path, data); err != nil {
		r.process.Log.Warn("cannot save the list of included files, so a missing file won't be detected after a restart", "error", err)
	}
}

// loadCopyLocked makes the saved versions the baselines, and returns the version that was active last.
func (r *Reloader) loadCopyLocked(file *config.Config) (last []byte) {
	if r.copyPath() == "" {
		return nil
	}
	var versions []json.RawMessage
	if err := statefile.Load(r.copyPath(), func(data []byte) error { return json.Unmarshal(data, &versions) }); err != nil {
		r.copyFailedLocked(err)
	}
	for _, version := range versions {
		last = version
		if baseline, err := file.FromSaved(version); err != nil {
			r.copyFailedLocked(err)
		} else if baseline != file {
			r.included.baselines = append(r.included.baselines, baseline)
		}
	}
	return last
}

func (r *Reloader) copyFailedLocked(err error) {
	r.process.Log.Warn(copyProblem, "copy", r.copyPath(), "error", err)
	r.included.copyFailed = true
}

// repairLocked restores the deleted and truncated files if they would expose routes, and lists those routes.
// Otherwise it returns file.
func (r *Reloader) repairLocked(file *config.Config, saved []byte) (*config.Config, config.Faults) {
	mayExpose := r.included.copyFailed || slices.ContainsFunc(r.included.baselines, func(baseline *config.Config) bool {
		_, suspect := file.OpenedSince(baseline)
		return len(suspect) > 0
	})
	if saved == nil || !mayExpose {
		return file, nil
	}
	repaired, err := file.Repaired(saved)
	if err != nil {
		r.copyFailedLocked(err)
		return file, nil
	}
	if _, suspect := file.OpenedSince(repaired); len(suspect) > 0 {
		return repaired, suspect
	}
	return file, nil
}

// activateLocked applies the first file as an automatic reload would after the last run.
func (r *Reloader) activateLocked(file *config.Config) error {
	saved := r.loadCopyLocked(file)
	file, suspect := r.repairLocked(file, saved)
	if _, err := r.applyLocked(file); err != nil {
		if len(suspect) > 0 {
			return errors.Join(err, withAdvice(suspect, "restore the file, or remove "+r.copyPath()+" if this is intended"))
		}
		return err
	}
	if len(suspect) > 0 {
		r.reloadFailed(&api.Write{From: byWatcher}, withAdvice(suspect, restoreAdvice))
	}
	r.logEach(r.included.compare(file))
	r.saveIncludedLocked()
	return nil
}
