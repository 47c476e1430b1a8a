package reloader

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"weir/gateway/policy"
	"weir/internal/admin/api"
	"weir/internal/config"
	"weir/internal/control"
	"weir/internal/control/overlay"
	"weir/internal/files/store"
)

// CommitOf describes a write for the control store's history.
func (r *Reloader) CommitOf(w *api.Write, action, detail string) control.Commit {
	return control.Commit{Author: w.Who, From: w.From, Note: w.Note, Node: r.Conf().Node.Name, Action: action, Detail: detail}
}

// Durable reports whether stored changes survive a restart.
func (r *Reloader) Durable() bool { return r.options.Store.Durable() }

// Edit validates an edit against the latest state, commits it and activates it. It holds no lock while it waits for the store.
func (r *Reloader) Edit(w *api.Write, action, detail string, edit func(*overlay.Draft) error) (*overlay.Plan, error) {
	var plan *overlay.Plan
	var anew config.Faults
	tried := false // once is enough, and a slow second attempt would lose against other writers again
	attempt := func(state *control.State) (err error) {
		plan, err = r.Active().Follow(state, nil).Plan(edit)
		if err != nil || tried || len(plan.Values) == 0 {
			return err
		}
		anew, err = r.tryPlan(plan)
		tried = err == nil
		if errors.Is(err, policy.ErrNoRoom) {
			return fmt.Errorf("%w: %w", api.ErrConflict, err)
		}
		return err
	}
	commit, err := r.options.Store.Change(w.Context, r.CommitOf(w, action, detail), func(state *control.State) (map[string]string, error) {
		behind := r.Active().State != state
		err := attempt(state)
		if err != nil && behind { // the cause may be another writer's change that this gateway rejects
			r.ApplyStore()
			err = attempt(state)
		}
		if err == nil && w.UnchangedSince != nil {
			err = plan.Next.RequireUnchanged(*w.UnchangedSince, plan.Values)
		}
		if err != nil || w.DryRun {
			return nil, err
		}
		return plan.Values, r.keepSecret(plan.Next, plan.Values)
	})
	if err != nil {
		return nil, err
	}
	r.ApplyStore()
	plan.Warnings = append(plan.Warnings, anew...)
	plan.Durable = r.Durable()
	if commit != nil {
		r.warnUnlessDurable(w)
		plan.ID = commit.Revision
		plan.Log = r.options.Store.State().Log
	}
	r.warnOfReach(w, plan.Values, commit)
	if w.DryRun {
		w.Preview = api.Preview{Revision: plan.Next.State.Revision, Diff: plan.Diff}
		for _, warning := range plan.Warnings {
			w.Preview.Warnings = append(w.Preview.Warnings, warning.Message)
		}
	}
	w.SetRevision(cmp.Or(plan.ID, plan.Next.State.Revision))
	return plan, nil
}

// Annotate commits entries that are no part of the configuration, such as silences.
func (r *Reloader) Annotate(w *api.Write, action, detail string, edit control.Edit) error {
	var values map[string]string
	recorded := func(state *control.State) (_ map[string]string, err error) {
		values, err = edit(state)
		return values, err
	}
	commit, err := r.options.Store.Change(w.Context, r.CommitOf(w, action, detail), r.guarded(w, recorded))
	if err != nil {
		return err
	}
	if commit != nil {
		r.ApplyStore()
		w.SetRevision(commit.Revision)
		r.warnUnlessDurable(w)
	}
	r.warnOfReach(w, values, commit)
	return nil
}

// guarded returns an edit that obeys the write's condition, and only fills in its preview in a dry run.
func (r *Reloader) guarded(w *api.Write, edit control.Edit) control.Edit {
	if !w.DryRun && w.UnchangedSince == nil {
		return edit
	}
	return func(state *control.State) (map[string]string, error) {
		values, err := edit(state)
		if err != nil {
			return nil, err
		}
		layer := r.Active().Follow(state, nil)
		if w.UnchangedSince != nil {
			if err := layer.RequireUnchanged(*w.UnchangedSince, values); err != nil {
				return nil, err
			}
		}
		if w.DryRun {
			w.Preview = api.Preview{Revision: state.Revision, Diff: append([]overlay.Difference{}, layer.Diff(values)...)}
			return nil, nil
		}
		return values, nil
	}
}

// warnUnlessDurable tells the author of a change that a restart loses it.
func (r *Reloader) warnUnlessDurable(w *api.Write) {
	if r.Durable() {
		return
	}
	if err := r.options.Store.Status().FileErr; err != nil {
		cause := strings.Join(strings.Fields(err.Error()), " ")
		w.Warn("the change is active but will be lost on restart, because control.db cannot be written: " + cause)
	}
}

// tryPlan reports whether this gateway can run a plan, and which counts would start anew. It leaves out the untouched
// policies unless memory may be short.
func (r *Reloader) tryPlan(plan *overlay.Plan) (anew config.Faults, err error) {
	r.loading.Lock()
	defer r.loading.Unlock()
	c, err := r.compileLocked(plan.Touched())
	if err != nil {
		return nil, err
	}
	c.discard()
	current := r.options.Gateway.Snapshot().Policies
	anew = c.Policies.Anew(current, plan.Next.Conf)
	if c.Policies.FitsBeside(current) {
		return anew, nil
	}
	return anew, r.trialLocked(nil)(plan.Next.Conf)
}

// keepSecret writes the node's secret before the first value that needs it.
func (r *Reloader) keepSecret(l *overlay.Layer, values map[string]string) error {
	if !l.NeedsSecret(values) {
		return nil
	}
	return r.KeepSecret()
}

// KeepSecret writes the node's secret for a change that depends on it, unless a restart loses that change too.
func (r *Reloader) KeepSecret() error {
	if !r.Durable() {
		return nil
	}
	dir := r.Conf().Node.DataDir
	exists := func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, name))
		return err == nil
	}
	switch kept, err := store.Secret(dir, r.options.Secret); {
	case err == nil && kept != r.options.Secret:
		return fmt.Errorf("%w: another process wrote a different secret to %s: restart this gateway, or set control.seal_keys", api.ErrUnavailable, dir)
	case err != nil && (exists("secret") || exists("control.db")): // otherwise the directory takes no files, and the change stays in memory
		return fmt.Errorf("%w: the change may contain a secret and cannot be encrypted: %w", api.ErrUnavailable, err)
	}
	return nil
}
