package reloader

import (
	"context"
	"time"

	"weir/internal/admin/api"
	"weir/internal/base/backoff"
	"weir/internal/config"
	"weir/internal/config/lint"
	"weir/internal/control"
	"weir/internal/control/overlay"
)

const (
	followPause = 100 * time.Millisecond // between two installs, so that a burst of changes costs few
	retryEvery  = 30 * time.Second       // for rejected entries, which may wait for a disk
	resealRetry = 2 * time.Second
)

// Applied returns the revision that is active here, and the entries that this gateway has rejected.
func (r *Reloader) Applied() (uint64, []overlay.Misfit) {
	active := r.Active()
	if active == nil {
		return 0, nil
	}
	return active.State.Revision, active.Misfits()
}

// DrainWarnings describes the stored drains that have no effect at this gateway.
func (r *Reloader) DrainWarnings() config.Faults {
	active := r.Active()
	if active == nil {
		return nil
	}
	return lint.DrainWarnings(active.Conf)
}

// ApplyStore activates the control store's current state.
func (r *Reloader) ApplyStore() {
	for _, f := range r.onStore {
		f()
	}
	r.advance(func(l *overlay.Layer, try overlay.Trial) *overlay.Layer {
		return l.Follow(r.options.Store.State(), try)
	})
}

// advance installs the layer that step makes of the active one. Trials are slow, so it uses them only after a failure.
func (r *Reloader) advance(step func(*overlay.Layer, overlay.Trial) *overlay.Layer) {
	r.loading.Lock()
	defer r.loading.Unlock()
	was := r.Active().Layer
	err := r.installLocked(step(was, nil))
	if err != nil && !r.stopping() {
		err = r.installLocked(step(was, r.trialLocked(err)))
	}
	if err != nil && !r.stopping() {
		r.process.Log.Error("stored changes are not active yet", "error", err)
	}
}

// installLocked activates a layer over the active file, so the other components stay as they are.
func (r *Reloader) installLocked(l *overlay.Layer) error {
	if l.Conf == r.Conf() {
		r.publish(l)
		return nil
	}
	c, err := r.compileLocked(l.Conf)
	if err != nil {
		return err
	}
	return r.commit(r.installing(l, c))
}

// followStore applies the changes of other gateways until ctx ends or the gateway begins to stop.
func (r *Reloader) followStore(ctx context.Context) {
	quiet := retryEvery
	for !r.stopping() {
		select {
		case <-ctx.Done():
			return
		case <-r.Active().State.Replaced():
			r.ApplyStore()
			backoff.Sleep(ctx, followPause)
			quiet = followPause
		case <-time.After(quiet):
			quiet = retryEvery
			if r.Active().Misfits() != nil {
				r.advance((*overlay.Layer).Retry)
			}
		}
	}
}

// resealWhenDue moves sealed values to the current key after a start, a reload or a restore of the store. Doing so after
// every change would make gateways undo each other's work halfway through a rotation.
func (r *Reloader) resealWhenDue(ctx context.Context) {
	var doneFile *config.Config
	var doneLog string
	for {
		l := r.Active().Layer
		due := l.Base != doneFile || l.State.Log != doneLog
		if due && r.reseal(ctx, l) == nil {
			doneFile = l.Base
			doneLog = l.State.Log
		}
		if !backoff.Sleep(ctx, resealRetry) {
			return
		}
	}
}

func (r *Reloader) reseal(ctx context.Context, l *overlay.Layer) error {
	edit := func(state *control.State) (map[string]string, error) {
		values := l.Reseal(state)
		return values, r.keepSecret(l, values)
	}
	for len(l.Reseal(r.options.Store.State())) > 0 {
		commit := r.CommitOf(&api.Write{Who: l.Base.Node.Name}, overlay.ResealAction, "secrets are encrypted with the current key")
		if _, err := r.options.Store.Change(ctx, commit, edit); err != nil {
			return err
		}
	}
	return nil
}
