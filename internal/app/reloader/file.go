package reloader

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"weir/internal/admin/api"
	"weir/internal/base/printable"
	"weir/internal/config"
	"weir/internal/config/lint"
	"weir/internal/control/overlay"
	"weir/internal/files/filewatch"
	"weir/internal/telemetry"
)

const (
	byWatcher = "file change"
	bySecret  = "secret file"

	maxFile  = filewatch.MaxSize // a larger file is refused when it is loaded
	maxCause = 500               // The status shows this much of a failed reload's error.
)

// Activate makes the file that the gateway was started with its first configuration.
func (r *Reloader) Activate() error {
	_ = r.logWarnings(r.process.Conf) // nobody waits for them
	r.loading.Lock()
	defer r.loading.Unlock()
	r.files.follow(r.process.Conf.Inputs())
	r.logEach(r.checkPathsLocked())
	_, err := r.applyLocked(r.process.Conf)
	r.settleLocked(err)
	return err
}

// settleLocked tells the configuration Secret, if there is one, whether the bundle that was loaded last is active.
func (r *Reloader) settleLocked(err error) {
	if secret := r.options.Delivery; secret != nil && !errors.Is(err, errStopping) {
		secret.Settle(err == nil)
	}
}

// checkPathsLocked returns warnings about relative paths that lead to the wrong place, and keeps them for the status.
func (r *Reloader) checkPathsLocked() config.Faults {
	warnings := r.workDir.swapWarnings(r.options.Source)
	r.misplaced.Store(&warnings)
	return warnings
}

// PathWarnings returns the warnings about relative paths from the start or the last reload.
func (r *Reloader) PathWarnings() config.Faults { return *r.misplaced.Load() }

// applyLocked activates a file with the store's changes, as a transaction.
func (r *Reloader) applyLocked(file *config.Config) (warnings config.Faults, err error) {
	if r.stopping() {
		return nil, errStopping
	}
	if err := file.NeedsRestart(r.process.Conf); err != nil {
		return nil, err
	}
	change, err := r.options.PrepareAll(file)
	if err != nil {
		return nil, err
	}
	if err := r.commit(change); err != nil {
		return nil, err
	}
	r.lastReload.Store(&telemetry.ConfigInfo{Hash: r.Active().Hash(), ReloadOK: true, ReloadedAt: time.Now()})
	return change.Warnings, nil
}

// Reload loads the files and applies them. After an error, nothing has changed, and the error is logged.
// It keeps the last content of a deleted or empty file if dropping that would expose a route.
func (r *Reloader) Reload(w *api.Write) (*api.Reloaded, error) { return r.lockAndReload(w, false) }

// reloadOnRequest is Reload for an operator who has asked for it. It drops deleted and empty files.
func (r *Reloader) reloadOnRequest(w *api.Write) (*api.Reloaded, error) {
	return r.lockAndReload(w, true)
}

// ReloadOnHangup handles SIGHUP, which counts as a request unless node.refuse_vanished_files is set. It logs any error.
func (r *Reloader) ReloadOnHangup() {
	_, _ = r.lockAndReload(&api.Write{From: "SIGHUP"}, !r.Active().Base.Node.RefuseVanishedFiles)
}

func (r *Reloader) lockAndReload(w *api.Write, isRequested bool) (*api.Reloaded, error) {
	r.loading.Lock() // or an older file could become active last
	defer r.loading.Unlock()
	return r.reloadLocked(w, isRequested)
}

func (r *Reloader) loadLocked(isRequested bool) (*config.Config, *config.Inputs, error) {
	if secret := r.options.Delivery; secret != nil {
		file, inputs, err := secret.Load(r.options.Source)
		return file, cmp.Or(inputs, r.files.inputs), err
	}
	r.files.noteMain()
	if isRequested {
		return r.options.Source.LoadWithInputs()
	}
	return r.options.Source.LoadKeeping(r.Active().Base)
}

func (r *Reloader) reloadLocked(w *api.Write, isRequested bool) (*api.Reloaded, error) {
	previousFile := r.Active().Base
	previousPolicies := r.options.Gateway.Snapshot().Policies
	var deferred config.Faults
	file, inputs, err := r.loadLocked(isRequested)
	if err == nil {
		deferred, err = r.applyLocked(file)
	}
	r.settleLocked(err)
	r.files.hasFailed = err != nil
	r.files.follow(inputs)
	if err != nil {
		r.reloadFailed(w, err)
		return nil, err
	}
	deferred = append(deferred, r.checkPathsLocked()...)
	if kept := r.KeptFiles(); kept != "" {
		deferred = append(deferred, config.Fault{Message: kept})
	}
	var exposures []config.Exposure
	if r.options.Delivery == nil { // Generated routes come and go on purpose.
		exposures = file.ExposedSince(previousFile)
	}
	r.exposures.add(exposures, time.Now())
	losses, detail := describeExposures(exposures)

	done := &api.Reloaded{Hash: r.LastReload().Hash, Routes: len(file.Routes), Pools: len(file.Pools), Policies: len(file.Policies)}
	r.process.Log.Info("reloaded", "by", cmp.Or(w.Who, w.From), "config", done.Hash,
		"routes", done.Routes, "pools", done.Pools, "policies", done.Policies)
	r.Record(w, overlay.Change{Action: "reload", Config: done.Hash, Detail: detail, Diff: overlay.DiffFiles(previousFile, file)}, nil)

	done.Warnings = append(r.logWarnings(r.Conf()), deferred...)
	losses = append(losses, r.options.Gateway.Snapshot().Policies.Anew(previousPolicies, r.Conf())...)
	losses = append(losses, r.Active().OverriddenEdits(previousFile)...)
	losses = append(losses, lint.RenamedCustomers(file, previousFile.KeyOwners())...)
	r.logEach(deferred)
	r.logEach(losses)
	if len(r.untold) > 0 && file.Hash() != previousFile.Hash() { // This edit may have undone the watcher's.
		r.untold = nil
	}
	done.Warnings = append(done.Warnings, r.withUntoldLocked(losses, w.From == byWatcher)...)
	if source := r.options.Source; source.Text != nil {
		message := "the configuration was read from " + source.Name + " and cannot be reloaded: restart the gateway to change it"
		done.Warnings = append(done.Warnings, config.Fault{Message: message})
	}
	return done, nil
}

// reloadFailed records an error.
func (r *Reloader) reloadFailed(w *api.Write, err error) {
	isAutomatic := w.From == byDelivery || w.From == byWatcher
	if isAutomatic && err.Error() == r.rejection { // A retry has failed in the same way.
		return
	}
	r.rejection = err.Error()
	r.process.Log.Error("reload failed, keeping the previous configuration", "by", cmp.Or(w.Who, w.From), "error", err)
	firstLine, _, _ := strings.Cut(err.Error(), "\n")
	forViewers := r.Active().Base.HideVariables(firstLine, r.files.inputs)
	r.Record(w, overlay.Change{Action: "reload"}, errors.New(forViewers))
	r.lastReload.Store(&telemetry.ConfigInfo{
		Hash:        r.LastReload().Hash,
		ReloadError: printable.Cut(forViewers, maxCause),
		ReloadedAt:  time.Now(),
	})
}

// withUntoldLocked returns the lost protections and counts, for a reload's caller. Saving the file reloads it before
// weir reload can, so that command gets the warnings of the watcher's reload too.
func (r *Reloader) withUntoldLocked(losses config.Faults, byWatcher bool) config.Faults {
	if byWatcher {
		r.untold = losses
		return losses
	}
	all := append(r.untold, losses...)
	r.untold = nil
	return all
}

// Locker keeps reloads and stored changes out while it is held.
func (r *Reloader) Locker() sync.Locker { return &r.loading }

// RenewSecretsLocked activates a file that differs from the active one only in its secrets. The caller holds Locker.
// It does not read the configuration file, so a failed reload stays failed.
func (r *Reloader) RenewSecretsLocked(file *config.Config) error {
	last := r.lastReload.Load()
	renewed := renewedKeys(r.Active().Base, file)
	if _, err := r.applyLocked(file); err != nil {
		return err
	}
	change := overlay.Change{Action: "reload", Config: r.LastReload().Hash, Detail: bySecret + ": " + strings.Join(renewed, ", ")}
	r.Record(&api.Write{From: bySecret}, change, nil)
	if !last.ReloadOK {
		r.lastReload.Store(last)
	}
	return nil
}

// renewedKeys returns the keys of the secrets that were read anew for next.
func renewedKeys(was, next *config.Config) (keys []string) {
	before := was.SecretFiles()
	for _, f := range next.SecretFiles() {
		if !slices.Contains(before, f) {
			keys = append(keys, f.Key)
		}
	}
	return keys
}

// logWarnings logs the overrides and the warnings of a configuration, and returns the warnings.
func (r *Reloader) logWarnings(conf *config.Config) config.Faults {
	if names := conf.Overrides(); len(names) > 0 {
		r.process.Log.Info("settings are overridden", "by", strings.Join(names, ","))
	}
	warnings := lint.Warnings(conf, time.Now())
	r.logEach(warnings)
	return warnings
}

func (r *Reloader) logEach(warnings config.Faults) {
	for _, w := range warnings {
		r.process.Log.Warn("configuration warning", "warning", w.Error())
	}
}
