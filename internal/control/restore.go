package control

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// Backup is a state and its history, in a form that every backend can restore. It is stored as JSON.
type Backup struct {
	Format int `json:"weir_control_backup" doc:"The version of the backup format."`
	Position
	Entries []Entry   `json:"entries" doc:"All current entries in the control store."`
	History []*Commit `json:"history" doc:"The commits in the change history."`
}

// Backup returns all of s.
func (s *State) Backup() *Backup {
	return &Backup{format, s.Position, slices.Collect(s.Entries("")), s.History()}
}

// Check returns an error unless b is a backup whose entries agree with its history.
func (b *Backup) Check() error {
	if b.Format != format || slices.Contains(b.History, nil) {
		return errors.New("the file is not a backup created by this version of `weir control backup`")
	}
	values := map[string]string{}
	for _, e := range b.Entries {
		if values[e.Key] = e.Value; e.Value == "" {
			return fmt.Errorf("the backup has no value for %s", e.Key)
		}
	}
	for _, c := range slices.Backward(b.History) {
		for _, ch := range c.Changes {
			if values[ch.Key] != ch.New {
				return fmt.Errorf("the backup's value for %s does not match change %d", ch.Key, c.Revision)
			}
			values[ch.Key] = ch.Old
		}
	}
	return nil
}

// Restore replaces the log's content with b, whatever it holds, and makes all gateways follow. c records the decision.
// If it fails halfway, gateways keep their state and it can be repeated.
func (s *Store) Restore(ctx context.Context, c Commit, b *Backup) (*Commit, error) {
	if err := b.Check(); err != nil {
		return nil, err
	}
	page, err := s.read(ctx, 0, readTimeout)
	if err == nil {
		page, err = s.read(ctx, page.Last, readTimeout)
	}
	if err != nil {
		return nil, err
	}
	if s.options.Keep != nil {
		_, _ = s.Sync(ctx) // a store that needs a restore may not be readable
	}
	return s.startEpoch(ctx, c, b, last(page.Records))
}

// KeepAction is the action of the commits that hold what Options.Keep returned.
const KeepAction = "keep from before the restore"

// withKept returns b with further commits for what Options.Keep takes over. c describes the restore.
func (s *Store) withKept(b *Backup, c Commit) (*Backup, error) {
	if s.options.Keep == nil {
		return b, nil
	}
	state, err := b.State()
	if err != nil {
		return nil, err
	}
	changes, err := state.changes(s.options.Keep(s.State(), state))
	if err != nil || len(changes) == 0 {
		return b, err
	}
	state.history = slices.Clip(state.history)
	for _, run := range batches(changes) {
		kept := Commit{Author: c.Author, From: c.From, Node: c.Node, Action: KeepAction, Changes: run}
		state.Revision++
		kept.stamp(state.Revision)
		state.history = append(state.history, &kept)
		state.apply(&kept)
	}
	return state.Backup(), nil
}

// startEpoch writes b directly after the record end, and fails if another writer was first.
func (s *Store) startEpoch(ctx context.Context, c Commit, b *Backup, end Record) (_ *Commit, err error) {
	if err := s.lock(ctx); err != nil {
		return nil, err
	}
	defer s.unlock()
	if b, err = s.withKept(b, c); err != nil {
		return nil, err
	}

	// The new position is above every known one. The clock also puts it above the epochs of gateways that are down.
	head, _ := decode(end) // an empty or damaged log has no position
	known := []Position{b.Position, s.State().Position, head.Position}
	for _, p := range s.peers(ctx) {
		known = append(known, p)
	}
	h := header{Position: Position{Log: rand.Text(), Epoch: time.Now().UnixMilli()}, Floor: end.N + 1}
	for _, p := range known {
		h.Epoch, h.Revision = max(h.Epoch, p.Epoch+1), max(h.Revision, p.Revision+1)
	}
	c.stamp(h.Revision)

	var parts []content
	for _, run := range batches(b.History) {
		parts = append(parts, content{Commits: run})
	}
	for _, run := range batches(b.Entries) {
		parts = append(parts, content{Carried: run})
	}
	parts = append(parts, content{Commits: []*Commit{&c}})
	records := make([][]byte, len(parts))
	for i, part := range parts {
		part.header = h
		if part.Partial = i < len(parts)-1; i > 0 {
			part.Previous = hash(records[i-1])
		}
		if records[i], err = part.encode(); err != nil {
			return nil, err
		}
	}

	for i, data := range records {
		ctx, cancel := context.WithTimeout(s.life, pageTimeout)
		err := s.append(ctx, h.Floor+uint64(i), data)
		cancel()
		if errors.Is(err, ErrBehind) || errors.Is(err, ErrAway) {
			return nil, fmt.Errorf("%w: the restore was interrupted; run it again: %w", ErrAway, err)
		} else if err != nil {
			return nil, fmt.Errorf("%w: run the restore again: %w", ErrUncertain, err)
		}
	}
	if s.options.Shared == nil && s.Lost() != nil { // the records are in memory so far
		s.recovered(true)
		s.setAsideIfDue()
		s.file.flush()
	}
	// The restore is committed. The next read and the next trim make up for a failure here.
	_, _ = s.Sync(ctx)
	_ = s.removeBelow(ctx, h.Floor)
	return &c, nil
}

// Accept makes all gateways follow what the log holds now, although it lacks changes that they know. c records the decision.
func (s *Store) Accept(ctx context.Context, c Commit) (*Commit, error) {
	state, err := s.readAll(ctx, 0)
	if err != nil {
		return nil, err
	}
	return s.startEpoch(ctx, c, state.Backup(), last(state.records))
}

// keepDiscarded writes a backup beside control.db if a new epoch lacks this gateway's last commit.
func (s *Store) keepDiscarded(was, now *State) {
	if was.Log == now.Log || len(was.history) == 0 || s.options.Path == "" {
		return
	}
	if id := was.history[len(was.history)-1].ID; slices.ContainsFunc(now.history, func(c *Commit) bool { return c.ID == id }) {
		return
	}
	path := filepath.Join(filepath.Dir(s.options.Path), fmt.Sprintf("control-%d.json", was.Revision))
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err == nil {
		err = errors.Join(json.NewEncoder(f).Encode(was.Backup()), f.Sync(), f.Close())
	}
	if err != nil {
		s.options.Log.Error("an operator replaced the control store, and this gateway's previous state was not saved", "error", err)
		return
	}
	s.options.Log.Warn("an operator replaced the control store; this gateway's previous state is saved", "backup", path)
}
