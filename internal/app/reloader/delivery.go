package reloader

import (
	"context"
	"time"

	"weir/internal/admin/api"
	"weir/internal/app/configsecret"
	"weir/internal/base/backoff"
)

const byDelivery = "Kubernetes Secret"

// A rejected bundle is tried again, because the cause may pass: a file: secret is mounted late, or a port is still in use.
const (
	minBundleRetry = 2 * time.Second
	maxBundleRetry = time.Minute
)

// followDelivery reloads at once when the configuration Secret changes, until ctx ends.
func (r *Reloader) followDelivery(ctx context.Context, secret *configsecret.Secret) {
	pause := backoff.Backoff{Min: minBundleRetry, Max: maxBundleRetry}
	sweep := r.sweep(secret)
	var retry <-chan time.Time
	for !r.stopping() {
		isRetry := false
		select {
		case <-ctx.Done():
			return
		case <-sweep:
			sweep = r.sweep(secret)
			continue
		case <-retry:
			isRetry = true
		case <-secret.Changed():
			pause.Reset()
		}
		retry = nil
		if err := r.reloadBundle(isRetry); err != nil {
			retry = time.After(pause.Next())
		}
		sweep = r.sweep(secret)
	}
}

// reloadBundle applies the newest bundle. A retry does nothing if another reload has succeeded since.
func (r *Reloader) reloadBundle(isRetry bool) error {
	r.loading.Lock()
	defer r.loading.Unlock()
	if isRetry && r.LastReload().ReloadOK {
		return nil
	}
	if !isRetry {
		r.rejection = ""
	}
	_, err := r.reloadLocked(&api.Write{From: byDelivery}, false)
	return err
}

// sweep deletes the files of old bundles, and returns when to do so again, or nil.
func (r *Reloader) sweep(secret *configsecret.Secret) <-chan time.Time {
	r.loading.Lock()
	defer r.loading.Unlock()
	if secret.Sweep(time.Now()) {
		return time.After(configsecret.KeepUnused)
	}
	return nil
}
