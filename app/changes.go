package app

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"weir/admin"
	"weir/config"
	"weir/control"
	"weir/overlay"
	"weir/store"
)

func (a *app) commitOf(w *admin.Write, action, detail string) control.Commit {
	return control.Commit{Author: w.Who, From: w.From, Note: w.Note, Node: a.conf.Load().Node.Name, Action: action, Detail: detail}
}

// change validates an edit against the latest state, commits it and puts it in force. It holds no lock while it waits for the store.
func (a *app) change(w *admin.Write, action, detail string, edit func(*overlay.Draft) error) (plan *overlay.Plan, err error) {
	tried := false // once is enough, and a slow second attempt would lose against other writers again
	var anew config.Faults
	attempt := func(state *control.State) (err error) {
		if plan, err = a.layer.Load().Follow(state, nil).Plan(edit); err != nil || tried || len(plan.Values) == 0 {
			return err
		}
		anew, err = a.tryPlan(plan)
		tried = err == nil
		return err
	}
	commit, err := a.store.Change(w.Context, a.commitOf(w, action, detail), func(state *control.State) (map[string]string, error) {
		behind := a.layer.Load().State != state
		err := attempt(state)
		if err != nil && behind { // the cause may be another writer's change that is a misfit here
			a.applyStore()
			err = attempt(state)
		}
		if err != nil || w.DryRun {
			return nil, err
		}
		return plan.Values, a.keepSecret(plan.Next, plan.Values)
	})
	if err != nil {
		return nil, err
	}
	a.applyStore()
	plan.Warnings = append(plan.Warnings, anew...)
	if plan.Durable = a.store.Durable(); commit != nil {
		plan.ID, plan.Log = commit.Revision, a.store.State().Log
	}
	w.SetRevision(cmp.Or(plan.ID, plan.Next.State.Revision))
	return plan, nil
}

// tryPlan reports whether this gateway can run a plan, and which counts would start anew. It leaves out the untouched policies
// unless memory may be short.
func (a *app) tryPlan(plan *overlay.Plan) (anew config.Faults, err error) {
	a.loading.Lock()
	defer a.loading.Unlock()
	p, err := a.prepare(plan.Touched())
	if err != nil {
		return nil, err
	}
	p.discard()
	current := a.gw.Snapshot().Policies
	anew = p.Policies.Anew(current, plan.Next.Conf)
	if p.Policies.FitsBeside(current) {
		return anew, nil
	}
	return anew, a.trial(nil)(plan.Next.Conf)
}

// keepSecret writes the node's secret before the first value that needs it.
func (a *app) keepSecret(l *overlay.Layer, values map[string]string) error {
	if !l.NeedsSecret(values) || !a.store.Durable() {
		return nil
	}
	dir := l.Base.Node.DataDir
	exists := func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, name))
		return err == nil
	}
	switch kept, err := store.Secret(dir, a.quotas.secret); {
	case err == nil && kept != a.quotas.secret:
		return fmt.Errorf("%w: another process has written the secret in %s: restart this gateway, or set control.seal_keys", admin.ErrUnavailable, dir)
	case err != nil && (exists("secret") || exists("control.db")): // otherwise the directory takes no files, and the change stays in memory
		return fmt.Errorf("%w: the change may hold a secret and cannot be encrypted: %w", admin.ErrUnavailable, err)
	}
	return nil
}

// record adds an event at this gateway to the list of changes.
func (a *app) record(w *admin.Write, event overlay.Change, err error) {
	event.Time, event.Who, event.From, event.Note, event.Result = time.Now().UTC(), cmp.Or(w.Who, a.conf.Load().Node.Name), w.From, w.Note, "done"
	if err != nil {
		line, _, _ := strings.Cut(err.Error(), "\n")
		event.Result, event.Detail = "failed", strings.Clone(line)
	}
	if len(event.Diff) > 0 {
		a.emitChange("file", "", event)
	}
	a.journal.Add(a.layer.Load().Layer, event)
}

func (c controller) Revision() uint64 { return c.a.layer.Load().State.Revision }

func (c controller) Changes(limit int, before uint64) []overlay.Change {
	return c.a.journal.Changes(c.a.layer.Load().Layer, limit, before)
}

func (c controller) Change(id uint64) (overlay.Change, error) { return c.a.layer.Load().Change(id) }

func (c controller) Sources() []config.Setting {
	all, _ := c.a.layer.Load().Settings()
	return all
}

func (c controller) Apply(w *admin.Write, b *overlay.Batch) (*overlay.Result, error) {
	return c.changeMany(w, "apply", "", func(d *overlay.Draft) error { return d.Apply(b, c.a.gw.Snapshot().Pools.Endpoint) })
}

func (c controller) RestoreChange(w *admin.Write, id uint64) (*overlay.Result, error) {
	return c.changeMany(w, "restore", fmt.Sprint("to change ", id), func(d *overlay.Draft) error { return d.Restore(id) })
}

func (c controller) RevertChange(w *admin.Write, id uint64) (*overlay.Result, error) {
	return c.changeMany(w, "revert", fmt.Sprint("change ", id), func(d *overlay.Draft) error { return d.Revert(id) })
}

func (c controller) changeMany(w *admin.Write, action, detail string, edit func(*overlay.Draft) error) (*overlay.Result, error) {
	plan, err := c.a.change(w, action, detail, func(d *overlay.Draft) error { return cmp.Or(d.RequireRevision(w.IfMatch), edit(d)) })
	if err != nil {
		return nil, err
	}
	return &plan.Result, nil
}

func (c controller) Drain(w *admin.Write, pool, endpoint string, drained bool) error {
	action := "ready"
	if drained {
		action = "drain"
	}
	_, err := c.changeMany(w, action, "pool "+pool+", endpoint "+endpoint, func(d *overlay.Draft) error {
		return d.Drain(overlay.Draining{Pool: pool, Address: endpoint, Drained: &drained}, c.a.gw.Snapshot().Pools.Endpoint)
	})
	return err
}
