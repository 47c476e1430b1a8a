package reloader

import (
	"errors"
	"os"
	"path/filepath"

	"weir/config"
	"weir/internal/api"
	"weir/internal/statefile"
)

// This file keeps a copy of the included files in node.data_dir, so that a restart opens no route that a reload would keep closed.

// copyPath returns where the copy is, or "" for a gateway without a disk.
func (r *Reloader) copyPath() string {
	if dir := r.process.Conf.Node.DataDir; dir != "" {
		return filepath.Join(dir, "included.json")
	}
	return ""
}

// saveIncludedLocked replaces the copy with the files of the active configuration.
func (r *Reloader) saveIncludedLocked() {
	path := r.copyPath()
	if path == "" {
		return
	}
	data := r.Active().Base.Inputs().Save()
	if data == nil {
		_ = os.Remove(path) // Most gateways never had one.
	} else if err := statefile.Replace(path, data); err != nil {
		r.process.Log.Warn("cannot save the list of included files, so a missing file won't be detected after a restart", "error", err)
	}
}

// beforeDamage returns file with the included files of the last run, or nil if none of them has gone or is cut short.
func (r *Reloader) beforeDamage(file *config.Config) (before *config.Config) {
	if r.copyPath() == "" || len(file.Inputs().Paths()) == 0 {
		return nil
	}
	err := statefile.Load(r.copyPath(), func(data []byte) (err error) {
		before, err = file.BeforeDamage(data)
		return err
	})
	if err != nil {
		const problem = "cannot compare the included files with those from the previous run"
		r.process.Log.Warn(problem, "copy", r.copyPath(), "error", err)
		r.included.opened.Store(&config.Faults{{Message: problem + ": check that no file is missing, and run weir reload to clear this warning"}})
	}
	return before
}

// activateLocked applies the first file as an automatic reload would after the last run.
func (r *Reloader) activateLocked(file *config.Config) error {
	if before := r.beforeDamage(file); before != nil {
		opened, suspect := file.OpenedSince(before)
		if len(suspect) > 0 {
			if _, err := r.applyLocked(before); err != nil {
				return errors.Join(err, withAdvice(suspect, "restore the file, or remove "+r.copyPath()+" if this is intended"))
			}
			r.reloadFailed(&api.Write{From: byWatcher}, withAdvice(suspect, restoreAdvice))
			return nil
		}
		r.logEach(opened)
		r.included.remember(opened, before, false)
	}
	if _, err := r.applyLocked(file); err != nil {
		return err
	}
	r.saveIncludedLocked()
	return nil
}
