package reloader

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"weir/config"
	"weir/internal/api"
	"weir/internal/filewatch"
	"weir/internal/printable"
	"weir/internal/textfile"
	"weir/overlay"
	"weir/telemetry"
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
	r.included.follow(r.process.Conf.Inputs())
	r.logEach(r.checkPathsLocked())
	return r.activateLocked(r.process.Conf)
}

// checkPathsLocked returns warnings about relative paths that lead to the wrong place, and keeps them for the status.
func (r *Reloader) checkPathsLocked() config.Faults {
	warnings := r.workDir.swapWarnings(r.options.Source)
	if conf := r.process.Conf; !conf.Cluster.Enabled { // The members of a cluster may share a file.
		warnings = append(warnings, dataDirWarnings(r.options.Source, conf.Node.DataDir)...)
	}
	r.included.misplaced = warnings
	return warnings
}

// applyLocked activates a file with the store's changes, as a transaction.
func (r *Reloader) applyLocked(file *config.Config) (warnings config.Faults, err error) {
	if r.stopping() {
		return nil, errStopping
	}
	if err := file.NeedsRestart(r.process.Conf); err != nil {
		return nil, err
	}
	if active := r.Active(); active != nil {
		file.RecordRetiredServers(active.Base)
	}
	change, err := r.options.PrepareAll(file)
	if err != nil {
		return nil, err
	}
	if err := r.commit(change); err != nil {
		return nil, err
	}
	r.sharing.installedLocked(file)
	r.lastReload.Store(&telemetry.ConfigInfo{Hash: r.Active().Hash(), ReloadOK: true, ReloadedAt: time.Now()})
	return change.Warnings, nil
}

// fileChanged reloads, unless the bytes are those that were loaded last: a reload by API or signal often comes first.
func (r *Reloader) fileChanged() {
	r.loading.Lock()
	defer r.loading.Unlock()
	text, err := textfile.ReadFile(r.options.Source.Name, maxFile)
	if err != nil || r.lastFile != sha256.Sum256(text) {
		r.reloadForWatcherLocked()
	}
}

func (r *Reloader) reloadForWatcherLocked() {
	_, _, _ = r.reloadLocked(&api.Write{From: byWatcher}, false) // It has logged any error.
}

// Reload loads the file and applies it. After an error, nothing has changed, and the error is logged.
// It refuses to expose the routes of a deleted or truncated file.
func (r *Reloader) Reload(w *api.Write) (*api.Reloaded, error) {
	done, _, err := r.lockAndReload(w, false)
	return done, err
}

// reloadAndConfirm is Reload for a caller who sees the warnings. It also applies deleted and truncated files.
func (r *Reloader) reloadAndConfirm(w *api.Write) (*api.Reloaded, error) {
	done, confirmed, err := r.lockAndReload(w, true)
	if err == nil { // The lock must be free, because a peer may be sharing its own confirmation at the same time.
		done.Warnings = append(done.Warnings, r.sharing.shareConfirmation(confirmed)...)
	}
	return done, err
}

func (r *Reloader) lockAndReload(w *api.Write, confirms bool) (*api.Reloaded, outcome, error) {
	r.loading.Lock() // or an older file could become active last
	defer r.loading.Unlock()
	return r.reloadLocked(w, confirms)
}

// reloadLocked also says which warnings it has cleared.
func (r *Reloader) reloadLocked(w *api.Write, confirms bool) (*api.Reloaded, outcome, error) {
	source := r.options.Source
	if text, err := textfile.ReadFile(source.Name, maxFile); err == nil {
		r.lastFile = sha256.Sum256(text)
	}
	previousFile := r.Active().Base
	previousPolicies := r.options.Gateway.Snapshot().Policies
	var deferred config.Faults
	file, err := r.included.load(source, previousFile, confirms)
	if err == nil {
		deferred, err = r.applyLocked(file)
	}
	if err != nil {
		r.reloadFailed(w, err, r.LastReload().IsRepaired)
		return nil, outcome{}, err
	}
	deferred = append(deferred, r.checkPathsLocked()...)
	lost, confirmed := r.included.remember(file, previousFile, confirms)
	confirmed.active = r.Active()
	deferred = append(deferred, lost...)
	r.included.save(file)

	done := &api.Reloaded{Hash: r.LastReload().Hash, Routes: len(file.Routes), Pools: len(file.Pools), Policies: len(file.Policies)}
	r.process.Log.Info("reloaded", "by", cmp.Or(w.Who, w.From), "config", done.Hash,
		"routes", done.Routes, "pools", done.Pools, "policies", done.Policies)
	r.Record(w, overlay.Change{Action: "reload", Config: done.Hash, Diff: overlay.DiffFiles(previousFile, file)}, nil)

	done.Warnings = append(r.logWarnings(r.Conf()), deferred...)
	anew := r.options.Gateway.Snapshot().Policies.Anew(previousPolicies, r.Conf())
	anew = append(anew, file.RenamedCustomers(previousFile.KeyOwners())...)
	r.logEach(deferred)
	r.logEach(anew)
	done.Warnings = append(done.Warnings, r.withUntoldLocked(anew, w.From == byWatcher)...)
	if source.Text != nil {
		message := "the configuration was read from " + source.Name + " and cannot be reloaded: restart the gateway to change it"
		done.Warnings = append(done.Warnings, config.Fault{Message: message})
	}
	return done, confirmed, nil
}

// reloadFailed records an error. isRepaired says that the active configuration has some files from the saved copy.
func (r *Reloader) reloadFailed(w *api.Write, err error, isRepaired bool) {
	r.process.Log.Error("reload failed, keeping the previous configuration", "by", cmp.Or(w.Who, w.From), "error", err)
	firstLine, _, _ := strings.Cut(err.Error(), "\n")
	forViewers := r.Active().Base.HideVariables(firstLine, r.included.inputs)
	r.Record(w, overlay.Change{Action: "reload"}, errors.New(forViewers))
	r.lastReload.Store(&telemetry.ConfigInfo{
		Hash:        r.LastReload().Hash,
		ReloadError: printable.Cut(forViewers, maxCause),
		WouldExpose: strings.HasSuffix(firstLine, restoreAdvice),
		IsRepaired:  isRepaired,
		ReloadedAt:  time.Now(),
	})
}

// withUntoldLocked returns the counts that started anew, for a reload's caller. Saving the file reloads it before
// weir reload can, so that command gets the warnings of the watcher's reload too.
func (r *Reloader) withUntoldLocked(anew config.Faults, byWatcher bool) config.Faults {
	if byWatcher {
		r.untold = anew
		return anew
	}
	all := append(r.untold, anew...)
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
	warnings := conf.Warnings(time.Now())
	r.logEach(warnings)
	return warnings
}

func (r *Reloader) logEach(warnings config.Faults) { logFaults(r.process.Log, warnings) }

func logFaults(log *slog.Logger, warnings config.Faults) {
	for _, w := range warnings {
		log.Warn("configuration warning", "warning", w.Error())
	}
}
