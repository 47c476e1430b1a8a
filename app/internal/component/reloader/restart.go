package reloader

import (
	"encoding/json"
	"errors"
	"slices"

	"weir/config"
	"weir/internal/api"
)

// This file keeps a copy of the configuration files in node.data_dir, so that a restart detects lost guards as a reload does.

// save replaces the copy, unless the next start should try again to read it.
func (in *included) save(active *config.Config) {
	if in.saved.path != "" && !errors.Is(in.gaps.cause, errCopyUnreadable) {
		in.saved.save(in.versions(active))
	}
}

// update renews the status and the copy after the baselines or gaps have changed without a reload. It returns the losses.
func (in *included) update(active *config.Config) config.Faults {
	defer in.save(active)
	return in.compare(active)
}

// versions returns the earlier versions of the files, followed by those of the active configuration.
func (in *included) versions(active *config.Config) []json.RawMessage {
	versions := in.gaps.versions()
	for _, b := range in.baselines {
		versions = append(versions, b.save())
	}
	if files := active.SaveFiles(); files != nil || len(versions) > 0 {
		versions = append(versions, files)
	}
	return versions
}

// savedVersion is one version of the files in a copy.
type savedVersion struct {
	baseline // Its conf is nil if the files can no longer be loaded.
	data     []byte
}

// passRetiredServers makes file remember the servers that protected routes had left in v, or have left since.
func (v savedVersion) passRetiredServers(file *config.Config) {
	if v.conf == nil || v.conf == file {
		file.RestoreRetiredServers(v.data)
	} else {
		file.RecordRetiredServers(v.conf)
	}
}

// loadCopyLocked makes the saved versions the baselines, and returns those that are not muted. The last one was active.
func (r *Reloader) loadCopyLocked(file *config.Config) (saved []savedVersion) {
	versions, err := r.included.saved.load(file.Inputs().HasIncludes())
	if err != nil {
		r.copyFailedLocked(errCopyUnreadable, nil, err)
	}
	r.sharing.inherited.hadOwnCopy = len(versions) > 0
	for _, version := range r.included.gaps.takePlaceholders(versions, file.Node.Name) {
		conf, err := file.FromSaved(version)
		b := baseline{conf: conf, pages: savedPages(version)}
		if err != nil {
			r.copyFailedLocked(errCopyOutdated, version, err)
		} else if conf != file {
			r.included.baselines = append(r.included.baselines, b)
		}
		if err != nil || !b.isMuted(file) {
			saved = append(saved, savedVersion{baseline: b, data: version})
		}
	}
	return saved
}

func (r *Reloader) copyFailedLocked(cause error, version json.RawMessage, err error) {
	r.process.Log.Warn(copyProblem, "copy", r.included.saved.path, "error", err)
	r.included.gaps.add(cause, version)
}

// repairLocked restores the deleted and truncated files if they would expose routes, and lists those routes.
// Otherwise it returns file. It fails if such files can't be restored.
func (r *Reloader) repairLocked(file *config.Config, saved savedVersion) (*config.Config, config.Faults, error) {
	if saved.conf == file {
		return file, nil, nil
	}
	var exposed config.Faults
	if saved.conf == nil {
		exposed = file.GuardsLostSince(saved.data)
	} else if _, exposed = file.OpenedSince(saved.conf); len(exposed) == 0 {
		return file, nil, nil
	}
	repaired, err := file.Repaired(saved.data)
	if err != nil {
		r.copyFailedLocked(errCopyOutdated, nil, err)
		if len(exposed) > 0 {
			return nil, nil, r.startRefusal(exposed)
		}
		return file, nil, nil
	}
	if _, suspect := file.OpenedSince(repaired); len(suspect) > 0 {
		return repaired, suspect, nil
	}
	return file, nil, nil
}

// repairFromAllLocked repairs file from the last active version, and then from those whose files had vanished before it.
// It never restores another gateway's files.
func (r *Reloader) repairFromAllLocked(file *config.Config, saved []savedVersion) (*config.Config, config.Faults, error) {
	var exposed config.Faults
	last := len(saved) - 1
	for i, version := range slices.Backward(saved) {
		isAwaited := version.conf != nil && saved[last].conf != nil && r.included.awaitsFiles(saved[last].conf, version.conf)
		if i != last && (!isAwaited || version.conf.IsFromPeer()) {
			continue
		}
		repaired, suspect, err := r.repairLocked(file, version)
		if err != nil {
			return nil, nil, err
		}
		file = repaired
		exposed = append(exposed, suspect...)
	}
	return file, exposed, nil
}

// startRefusal returns the error for damaged files that keep the gateway from starting.
func (r *Reloader) startRefusal(exposed config.Faults) error {
	return withAdvice(exposed, "restore the file and the settings that it uses, or remove "+r.included.saved.path+" if this is intended")
}

// activateLocked applies the first file as an automatic reload would after the last run.
func (r *Reloader) activateLocked(onDisk *config.Config) error {
	saved := r.loadCopyLocked(onDisk)
	file, suspect, err := r.repairFromAllLocked(onDisk, saved)
	if err != nil {
		return err
	}
	if n := len(saved); n > 0 {
		saved[n-1].passRetiredServers(file)
	}
	if _, err := r.applyLocked(file); err != nil {
		if len(suspect) > 0 {
			return errors.Join(err, r.startRefusal(suspect))
		}
		return err
	}
	if len(suspect) > 0 {
		r.reloadFailed(&api.Write{From: byWatcher}, refusal(suspect, file, onDisk), true)
	}
	r.logEach(r.included.compare(file))
	// In a cluster, Start saves the first copy. If the start fails before then, the next one must still ask the peers for theirs.
	if r.sharing.inherited.hadOwnCopy || !r.sharing.sharesCopy() {
		r.included.save(file)
	}
	return nil
}
