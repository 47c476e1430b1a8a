package customers

import (
	"context"
	"maps"
	"time"

	"weir/control"
	"weir/internal/api"
	"weir/internal/backoff"
	"weir/internal/customer/stored"
)

const (
	maintainEvery = 500 * time.Millisecond
	pruneEvery    = time.Hour
)

// noticeUnrevokedLocked finds the keys that a restore has brought back. The gateway that restores keeps all revocations that it
// knows, but it may know fewer than this one, or be of an older release.
func (r *Registry) noticeUnrevokedLocked(was, now *control.State) {
	lost := stored.EndedKeys(was, now, time.Now())
	maps.Copy(lost, r.unrevoked)
	r.unrevoked = lost
}

// maintain commits what no operator asks for, until ctx ends. Any gateway may do so, since a repetition changes nothing.
func (r *Registry) maintain(ctx context.Context) {
	pruned := time.Now().Add(time.Minute - pruneEvery)
	for backoff.Sleep(ctx, maintainEvery) {
		r.revokeAgain(ctx)
		if time.Since(pruned) >= pruneEvery {
			pruned = time.Now()
			r.prune(ctx)
		}
	}
}

func (r *Registry) ownCommit(action string) control.Commit {
	return r.from.Config.CommitOf(&api.Write{Who: r.process.Conf.Node.Name}, action, "")
}

// revokeAgain writes some of the unrevoked keys to the store. After a failure, the next call tries again.
func (r *Registry) revokeAgain(ctx context.Context) {
	values := map[string]string{}
	r.following.Lock()
	for key, value := range r.unrevoked {
		if len(values) == revokedAtOnce {
			break
		}
		values[key] = value
	}
	r.following.Unlock()
	if len(values) == 0 {
		return
	}
	done, err := r.store.Change(ctx, r.ownCommit(control.KeepAction), func(*control.State) (map[string]string, error) { return values, nil })
	if err != nil {
		return
	}
	if done != nil {
		r.process.Log.Warn("a restore of the control store had brought back API keys that had ended; they stay ended", "keys", len(done.Changes))
	}
	r.following.Lock()
	defer r.following.Unlock()
	for key := range values {
		delete(r.unrevoked, key)
	}
}

func (r *Registry) prune(ctx context.Context) {
	outdated := func(state *control.State) (map[string]string, error) {
		return stored.Outdated(state, r.directory, time.Now()), nil
	}
	for len(stored.Outdated(r.store.State(), r.directory, time.Now())) > 0 {
		if _, err := r.store.Change(ctx, r.ownCommit(stored.PruneAction), outdated); err != nil {
			return // the store reports its own failures
		}
	}
}
