package controlstore

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"weir/internal/admin/api"
	"weir/internal/control"
	"weir/internal/control/stored"
)

// backup returns the latest state. If the store can't confirm it, it returns the gateway's copy.
func (s *Store) backup(ctx context.Context) (b *control.Backup, confirmed bool, err error) {
	err = s.sync(ctx)
	state := s.store.State()
	if err != nil && state.Revision == 0 { // an empty backup could overwrite a good one
		return nil, false, err
	}
	return state.Backup(), err == nil, nil
}

// restore replaces the store's content with a backup, or with the gateway's copy if the request has none.
func (s *Store) restore(c *api.Call, x api.StoreRestore) (v api.StoreReplaced, err error) {
	ctx := c.Context()
	peers := s.peers(ctx)
	backup := x.Body
	source := "a backup"
	if backup == nil {
		source = s.backend.node + "'s copy"
		if backup, err = s.ownCopy(ctx, peers, x.Force); err != nil {
			return v, err
		}
	}
	commit := s.applier.CommitOf(c.Write, "restore store", fmt.Sprintf("from %s at revision %d", source, backup.Revision))
	previous := s.store.State()
	done, err := s.store.Restore(ctx, commit, backup)
	if err != nil {
		return v, err
	}
	v = s.replaced(c, previous, done, peers)
	if dropped := droppedChanges(previous, backup); dropped > 0 {
		v.Warnings = append(v.Warnings, s.droppedWarning(dropped, previous.Revision))
	}
	isCaller := func(e control.Entry) bool { return stored.Holds(e.Key) }
	if previous.Revision == 0 && slices.ContainsFunc(backup.Entries, isCaller) {
		v.Warnings = append(v.Warnings, "this gateway has no record of changes made after the backup: "+
			"repeat any later API key revocations (including those of rotated keys), suspensions, deletions and blocks; "+
			"later top-ups are also lost, so resend them with the same IDs")
	}
	return v, nil
}

// droppedChanges counts the latest changes of state that a backup lacks.
func droppedChanges(state *control.State, backup *control.Backup) (n int) {
	kept := map[string]bool{}
	for _, commit := range backup.History {
		kept[commit.ID] = true
	}
	for _, commit := range slices.Backward(state.History()) {
		if kept[commit.ID] {
			break
		}
		n++
	}
	return n
}

// droppedWarning says what a restore has dropped, and where this gateway has saved it.
func (s *Store) droppedWarning(changes int, revision uint64) string {
	text := fmt.Sprintf("the restore discarded the changes made after the backup (%d in total) from the store and its history", changes)
	if len(s.process.Conf.CallerDimensions()) > 0 {
		text += "; this includes newer customers, plan changes and blocks, but not top-ups"
	}
	saved := s.backend.path(fmt.Sprintf("control-%d.json", revision))
	if _, err := os.Stat(saved); err != nil {
		return text + "; this gateway did not save a copy of the discarded changes"
	}
	return text + "; the previous state was saved on this gateway as " + saved + ": restore that file to roll back"
}

// ownCopy returns the gateway's copy for a restore. It refuses if the store is healthy or, unless force is set, if a peer
// knows more.
func (s *Store) ownCopy(ctx context.Context, peers []api.ControlGateway, force bool) (*control.Backup, error) {
	if err := s.needsDecision(ctx, peers); err != nil {
		return nil, err
	}
	b := s.store.State().Backup()
	if b.Revision == 0 {
		return nil, fmt.Errorf("%w: this gateway has no copy of the control store: "+
			"restore on a gateway that has one, or from a backup", api.ErrConflict)
	}
	for _, g := range peers {
		if force || !knowsMore(g, b.Position) {
			continue
		}
		advice := "run the restore there, or discard them with --force"
		if g.Log != b.Log {
			advice = "each has changes that the other lacks, so compare `weir changes` on both, run the restore with --force " +
				"on the one whose state you want to keep, and repeat the other's changes"
		}
		return nil, fmt.Errorf("%w: %s (revision %d) has changes that are missing from this gateway (revision %d): %s",
			api.ErrConflict, g.Name, g.Revision, b.Revision, advice)
	}
	return b, nil
}

// accept makes all gateways follow a rewound store.
func (s *Store) accept(c *api.Call, _ api.None) (v api.StoreReplaced, err error) {
	ctx := c.Context()
	peers := s.peers(ctx)
	if err := s.needsDecision(ctx, peers); err != nil {
		return v, err
	}
	previous := s.store.State()
	commit := s.applier.CommitOf(c.Write, "accept store", fmt.Sprintf("instead of revision %d", previous.Revision))
	done, err := s.store.Accept(ctx, commit)
	if err != nil {
		return v, err
	}
	return s.replaced(c, previous, done, peers), nil
}

// needsDecision returns nil if the store contradicts this gateway or a peer, or its file is missing.
func (s *Store) needsDecision(ctx context.Context, peers []api.ControlGateway) error {
	switch _, err := s.store.Sync(ctx); {
	case errors.Is(err, control.ErrRewound), errors.Is(err, control.ErrRestoring):
		return nil
	case err != nil:
		return err
	case slices.ContainsFunc(peers, rewound), s.store.Missing() != nil:
		return nil //nolint:nilerr // a missing file is what the operator decides on
	}
	return fmt.Errorf("%w: the control store is healthy, and no reachable gateway has changes that the store is missing", api.ErrConflict)
}

// knowsMore reports whether restoring a copy at p would drop changes that g has. During a move, g may have the same log in
// another store.
func knowsMore(g api.ControlGateway, p control.Position) bool {
	if g.Log == p.Log {
		return g.Revision > p.Revision
	}
	return !g.Separate && g.Revision > 0 && g.Epoch >= p.Epoch
}

// replaced activates a restore or an accept here, and describes it.
func (s *Store) replaced(c *api.Call, previous *control.State, done *control.Commit, peers []api.ControlGateway) api.StoreReplaced {
	s.applier.ApplyStore()
	c.SetRevision(done.Revision)
	v := api.StoreReplaced{Revision: done.Revision, Entries: s.store.Status().Entries, Durable: s.store.Durable()}
	v.Warnings = s.accessWarnings(previous, done)
	if _, misfits := s.applier.Applied(); len(misfits) > 0 {
		v.Warnings = append(v.Warnings, "some entries are incompatible with this gateway's configuration file: run `weir control status` for details")
	}
	if !v.Durable {
		v.Warnings = append(v.Warnings, "control.db is not being saved, so all entries will be lost on restart")
	}
	for _, g := range peers {
		if g.Health == api.HealthUnreachable && s.backend.shared() {
			v.Warnings = append(v.Warnings, g.Name+" did not respond: if that gateway has additional changes, "+
				"it will save them as a backup in its node.data_dir when it reconnects")
		}
	}
	return v
}
