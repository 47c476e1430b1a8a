package app

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"weir/admin"
	"weir/control"
)

// StoreReplaced is the response to a restore or an accept.
type StoreReplaced struct {
	Revision uint64   `json:"revision"`
	Entries  int      `json:"entries"`
	Durable  bool     `json:"durable"`
	Warnings []string `json:"warnings,omitempty"`
}

func (c controller) BackupStore(ctx context.Context) (b *control.Backup, confirmed bool, err error) {
	err = c.a.sync(ctx)
	state := c.a.store.State()
	if err != nil && state.Revision == 0 { // an empty backup could overwrite a good one
		return nil, false, err
	}
	return state.Backup(), err == nil, nil
}

func (c controller) RestoreStore(w *admin.Write, b *control.Backup, force bool) (any, error) {
	a, ctx := c.a, w.Context
	peers := a.peers(ctx)
	source := "a backup"
	if b == nil {
		if err := a.needsDecision(ctx, peers); err != nil {
			return nil, err
		}
		if b, source = a.store.State().Backup(), a.backend.node+"'s copy"; b.Revision == 0 {
			return nil, fmt.Errorf("%w: this gateway has no copy: restore at a gateway that has one, or from a backup", admin.ErrConflict)
		}
		for _, g := range peers {
			if g.knowsMore(b.Position) && !force {
				return nil, fmt.Errorf("%w: %s (revision %d) knows changes that this gateway (revision %d) lacks: restore there, or drop them with --force",
					admin.ErrConflict, g.Name, g.Revision, b.Revision)
			}
		}
	}
	commit := a.commitOf(w, "restore store", fmt.Sprintf("from %s at revision %d", source, b.Revision))
	done, err := a.store.Restore(ctx, commit, b)
	return a.storeReplaced(w, done, peers, err)
}

func (c controller) AcceptStore(w *admin.Write) (any, error) {
	a, ctx := c.a, w.Context
	peers := a.peers(ctx)
	if err := a.needsDecision(ctx, peers); err != nil {
		return nil, err
	}
	commit := a.commitOf(w, "accept store", fmt.Sprintf("instead of revision %d", a.store.State().Revision))
	done, err := a.store.Accept(ctx, commit)
	return a.storeReplaced(w, done, peers, err)
}

// needsDecision returns nil if the store contradicts this gateway or a peer.
func (a *app) needsDecision(ctx context.Context, peers []ControlGateway) error {
	switch _, err := a.store.Sync(ctx); {
	case errors.Is(err, control.ErrRewound), errors.Is(err, control.ErrRestoring), err == nil && slices.ContainsFunc(peers, rewound):
		return nil
	case err != nil:
		return err
	}
	return fmt.Errorf("%w: the control store is healthy, and no reachable gateway knows a change that it lacks", admin.ErrConflict)
}

// knowsMore reports whether restoring a copy at p would drop changes that g has. During a move, g may have the same log in another store.
func (g ControlGateway) knowsMore(p control.Position) bool {
	if g.Log == p.Log {
		return g.Revision > p.Revision
	}
	return !g.Separate && g.Revision > 0 && g.Epoch >= p.Epoch
}

// storeReplaced puts a restore or an accept in force here, and describes it.
func (a *app) storeReplaced(w *admin.Write, done *control.Commit, peers []ControlGateway, err error) (any, error) {
	if err != nil {
		return nil, err
	}
	a.applyStore()
	v := StoreReplaced{Revision: done.Revision, Entries: a.store.Status().Entries, Durable: a.store.Durable()}
	if _, misfits := a.applied(); len(misfits) > 0 {
		v.Warnings = append(v.Warnings, "some entries do not fit this gateway's file: `weir control status` says why")
	}
	if !v.Durable {
		v.Warnings = append(v.Warnings, "control.db is not written, so a restart loses all entries")
	}
	for _, g := range peers {
		if g.Health == HealthUnreachable && a.backend.shared() {
			v.Warnings = append(v.Warnings, g.Name+" did not answer: if it knows further changes, it saves them as a backup in its node.data_dir when it returns")
		}
	}
	w.SetRevision(done.Revision)
	return v, nil
}
