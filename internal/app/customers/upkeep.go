package customers

import (
	"context"
	"maps"
	"strings"
	"time"

	"weir/internal/admin/api"
	"weir/internal/base/backoff"
	"weir/internal/control"
	"weir/internal/control/stored"
)

const (
	maintainEvery = 500 * time.Millisecond
	pruneEvery    = time.Hour
)

// noticeUnrevokedLocked finds the keys and customers that a restore has let in again. The gateway that restores keeps them shut
// out as far as it knows, but it may know less than this one, or be of an older release.
func (r *Registry) noticeUnrevokedLocked(was, now *control.State) {
	lost := stored.EndedKeys(was, now, time.Now())
	customers, revision := stored.ShutOutAgain(was, now, time.Now())
	maps.Copy(lost, customers)
	maps.Copy(lost, stored.LostTopUps(was, now))
	maps.Copy(lost, r.unrevoked)
	r.restoredAt = revision
	r.unrevoked = lost
}

// maintain commits what no operator asks for, until ctx ends. Any gateway may do so, since a repetition changes nothing.
func (r *Registry) maintain(ctx context.Context) {
	pruned := time.Now().Add(time.Minute - pruneEvery)
	for backoff.Beat(ctx, maintainEvery) {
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

// revokeAgain writes some of the unrevoked entries to the store. After a failure, the next call tries again.
func (r *Registry) revokeAgain(ctx context.Context) {
	values := map[string]string{}
	r.following.Lock()
	for key, value := range r.unrevoked {
		if len(values) == revokedAtOnce {
			break
		}
		values[key] = value
	}
	restoredAt := r.restoredAt
	r.following.Unlock()
	if len(values) == 0 {
		return
	}
	done, err := r.store.Change(ctx, r.ownCommit(control.KeepAction), func(state *control.State) (map[string]string, error) {
		due := maps.Clone(values)
		maps.DeleteFunc(due, func(key, value string) bool { // a later change of a customer wins
			if stored.IsTopUp(key) {
				return !stored.LacksTopUp(state, key, value)
			}
			return strings.HasPrefix(key, stored.CustomerPrefix) && state.Get(key).Revision > restoredAt
		})
		return due, nil
	})
	if err != nil {
		return
	}
	if done != nil {
		r.process.Log.Info("reapplied access restrictions or top-ups that were lost when the control store was restored", "entries", len(done.Changes))
	}
	r.Follow()
	r.following.Lock()
	defer r.following.Unlock()
	for key := range values {
		delete(r.unrevoked, key)
		r.follower.Put(key, r.follower.State().Get(key).Value)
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
