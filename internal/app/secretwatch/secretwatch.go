// Package secretwatch applies the new content of a configuration's file: secrets, as a reload does.
//
// It rebuilds the configuration from the text that was last accepted, so it works while the file on disk is broken, and
// it never activates an edit of that file. A secret that is unreadable, empty or invalid keeps its value, holds up no
// other secret, and is a [Problem] until it is mended.
//
// Certificates, keys and roots follow their files by themselves, but only when a connection needs them. So an unusable one
// is a Problem here too, before the next start fails on it. Clients that are built meanwhile get its last usable content.
package secretwatch

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/base/backoff"
	"weir/internal/config"
	"weir/internal/files/filewatch"
	"weir/internal/files/pemfile"
)

// retryEvery is the time between two attempts at a rejected secret. The cause may lie elsewhere, such as in a
// disk that was busy.
const retryEvery = 5 * time.Second

// Options connects a Watcher to the gateway.
type Options struct {
	Log *slog.Logger
	// Active returns the active configuration as it was loaded, without the changes made through the API.
	Active func() *config.Config
	// Reloading keeps other reloads out. It is held from the call of Active to the end of Apply.
	Reloading sync.Locker
	// Apply activates a configuration. After an error, nothing has changed.
	Apply func(*config.Config) error
	// Refused returns the keys of the passwords that a server refuses while it accepts the previous one.
	Refused func() []string
	// Unusable returns, by key, what is wrong with the files that a secret names. It may be nil.
	Unusable func() map[string]string
}

// Problem says why a secret still has its previous value. It never quotes a secret.
type Problem struct {
	Key   string // such as redis.password
	Cause string
}

// Watcher follows the secret files of the active configuration.
type Watcher struct {
	options  Options
	files    *filewatch.Watcher
	problems atomic.Pointer[map[string]string] // causes by key
	kept     map[pemfile.Source]bool           // given to pemfile.Keep; only Run uses it
}

// New returns a Watcher, which starts with Run.
func New(o Options) *Watcher {
	w := &Watcher{options: o, files: filewatch.New()}
	w.problems.Store(new(map[string]string))
	return w
}

// Problems returns the secrets that keep their previous value, sorted by key. It is safe for concurrent use.
func (w *Watcher) Problems() (all []Problem) {
	causes := *w.problems.Load()
	for _, key := range slices.Sorted(maps.Keys(causes)) {
		all = append(all, Problem{Key: key, Cause: causes[key]})
	}
	return all
}

// Run follows the files until ctx ends. Call it once, after the first configuration is active.
func (w *Watcher) Run(ctx context.Context) {
	changed := make(chan struct{}, 1)
	var dirty atomic.Bool
	var watching sync.WaitGroup
	defer watching.Wait()
	watching.Go(func() {
		w.files.Run(ctx, func() {
			dirty.Store(true)
			select {
			case changed <- struct{}{}:
			default:
			}
		})
	})
	defer w.keepOnly(nil)
	var rejected map[string]string
	var tried time.Time
	for {
		var paths []string
		for _, f := range w.options.Active().TLSFiles() {
			paths = append(paths, f.Source.Paths()...)
		}
		for _, f := range w.options.Active().SecretFiles() {
			paths = append(paths, f.Path)
		}
		w.files.Set(paths...)
		if !backoff.SleepOrWake(ctx, filewatch.Poll, changed) {
			return
		}
		if dirty.Swap(false) || len(rejected) > 0 && time.Since(tried) >= retryEvery {
			rejected = w.refresh()
			tried = time.Now()
		}
		if ctx.Err() == nil { // a stopping gateway rejects everything
			w.publish(rejected)
		}
	}
}

// refresh applies the secrets whose files have changed. It returns why it could not, by key.
func (w *Watcher) refresh() map[string]string {
	w.options.Reloading.Lock()
	defer w.options.Reloading.Unlock()
	rejected := w.checkTLSFiles()
	var files []config.SecretFile
	for _, f := range w.options.Active().SecretFiles() {
		if now, changed, err := f.Reread(); err != nil {
			rejected[f.Key] = err.Error()
		} else if changed {
			files = append(files, now)
		}
	}
	if len(files) > 1 && w.applyLocked(files...) == nil {
		return rejected
	}
	for _, f := range files {
		if err := w.applyLocked(f); err != nil {
			rejected[f.Key], _, _ = strings.Cut(err.Error(), "\n")
		}
	}
	return rejected
}

// checkTLSFiles keeps the last usable content of each certificate, key and root. It returns what is wrong with them
// as they are on disk now, by key.
func (w *Watcher) checkTLSFiles() map[string]string {
	causes := map[string]string{}
	sources := map[pemfile.Source]bool{}
	for _, f := range w.options.Active().TLSFiles() {
		sources[f.Source] = true
		f, err := f.Reread()
		if err != nil {
			causes[f.Key] = err.Error() + "; until it is fixed, the gateway cannot reload or start"
		}
		if err == nil || !w.kept[f.Source] { // after an error, f has what the configuration was loaded with
			pemfile.Keep(f.Source, f.Content)
		}
	}
	w.keepOnly(sources)
	return causes
}

// keepOnly forgets the content of the files that are no longer among sources.
func (w *Watcher) keepOnly(sources map[pemfile.Source]bool) {
	for source := range w.kept {
		if !sources[source] {
			pemfile.Forget(source)
		}
	}
	w.kept = sources
}

func (w *Watcher) applyLocked(files ...config.SecretFile) error {
	next, err := w.options.Active().WithSecrets(files...)
	if err != nil {
		return err
	}
	if err := w.options.Apply(next); err != nil {
		return err
	}
	for _, f := range files {
		w.options.Log.Info("secret reloaded", "key", f.Key, "file", f.Path)
	}
	return nil
}

// publish replaces the problems, and logs those that begin or end.
func (w *Watcher) publish(rejected map[string]string) {
	now := map[string]string{}
	if w.options.Unusable != nil {
		maps.Copy(now, w.options.Unusable())
	}
	for _, key := range w.options.Refused() {
		now[key] = "the server rejected the new password: set the same password on the server, or correct the secret"
	}
	maps.Copy(now, rejected)
	before := *w.problems.Swap(&now)
	for key, cause := range now {
		if before[key] != cause {
			w.options.Log.Error("cannot use the changed secret; keeping the previous value", "key", key, "error", cause)
		}
	}
	for key := range before {
		if now[key] == "" {
			w.options.Log.Info("secret is up to date again", "key", key)
		}
	}
}
