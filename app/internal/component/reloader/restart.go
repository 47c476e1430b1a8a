package reloader

import (
	"encoding/json"
	"errors"
	"slices"

	"weir/config"
	"weir/internal/api"
)

// This file keeps a copy of the configuration files in node.data_dir, so that a restart detects lost guards as a reload does.

// saveIncludedLocked replaces the copy with a list of the baselines, followed by the active configuration.
func (r *Reloader) saveIncludedLocked() {
	if r.saved.path == "" || r.included.copyFailed {
		return
	}
	var versions []json.RawMessage
	for _, baseline := range r.included.baselines {
		versions = append(versions, baseline.SaveFiles())
	}
	if active := r.Active().Base.SaveFiles(); active != nil || versions != nil {
		versions = append(versions, active)
	}
	r.saved.save(versions)
}

// loadCopyLocked makes the saved versions the baselines, and returns the version that was active last.
func (r *Reloader) loadCopyLocked(file *config.Config) (last []byte) {
	versions, err := r.saved.load()
	if err != nil {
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
	r.process.Log.Warn(copyProblem, "copy", r.saved.path, "error", err)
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
			return errors.Join(err, withAdvice(suspect, "restore the file, or remove "+r.saved.path+" if this is intended"))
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
