package escrow

import (
	"cmp"
	"math"
	"slices"
)

// The disk holds a Saved for each key and period, and one state. Both have format 1:
//
//	lines   as in a message, with their origins and without their period
//	state   format (1) · the run that wrote it · the roster, as in a message
const diskFormat = 1

// savedAtOnce is how many keys are read without releasing their shard's lock.
const savedAtOnce = 512

// Saved is the lines of one key in one period. It replaces an earlier one with the same Table, Key and Until.
type Saved struct {
	Table uint64
	Key   Key
	Until Time
	Lines []byte
}

// unsavedLocked notes that a key's lines have changed from a period on.
func (s *shard) unsavedLocked(e *entry, until Time) {
	s.uncopiedLocked(e)
	switch {
	case e.unsavedFrom != 0:
		e.unsavedFrom = min(e.unsavedFrom, until)
	case s.table.isSaved():
		e.unsavedFrom = until
		s.unsaved = append(s.unsaved, e.key)
		s.table.unsaved.Store(true)
	}
}

// SetSaving starts or stops noting changes for UnsavedInBatches. When it starts, all that is in memory counts as changed.
func (n *Node) SetSaving(on bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.savesAll.Store(false)
	if n.saving.Swap(on) || !on {
		return
	}
	n.roster.unsaved = true
	for _, t := range n.tables {
		t.each((*shard).allUnsavedLocked)
	}
}

// SaveAll has UnsavedInBatches include the tables with SavedAtStop, until saving stops.
func (n *Node) SaveAll() {
	n.savesAll.Store(true)
	for _, t := range n.Copy.allTables() {
		if t.terms.Load().SavedAtStop {
			t.each((*shard).allUnsavedLocked)
		}
	}
}

func (t *Table) isSaved() bool {
	tm := t.terms.Load()
	return t.node.saving.Load() && !tm.Volatile && (!tm.SavedAtStop || t.node.savesAll.Load())
}

func (s *shard) allUnsavedLocked(e *entry) {
	if len(e.lines) > 0 {
		s.unsavedLocked(e, e.lines[0].until)
	}
}

// UnsavedInBatches passes what has changed since the last call to save, in batches of about size changes and without a lock.
// It returns the rest, and the state if that has changed. Save those two in one transaction.
// A node that is joining keeps its changes back until it has joined or spent anything.
func (n *Node) UnsavedInBatches(size int, save func([]Saved)) (rest []Saved, state []byte) {
	// The state is read first and saved last, so that a run that it calls ended has all its lines on the disk.
	n.mu.Lock()
	if n.state == joining && !n.hasSpent.Load() { // The peers' keys are far cheaper to write all at once.
		n.mu.Unlock()
		return nil, nil
	}
	tables := append([]*Table(nil), n.tables...)
	state = n.unsavedState()
	n.mu.Unlock()
	for _, t := range tables {
		if !t.unsaved.Swap(false) {
			continue
		}
		for i := range t.shards {
			for keys := range slices.Chunk(t.shards[i].takeUnsaved(), savedAtOnce) {
				rest = t.shards[i].appendUnsaved(rest, keys)
				if len(rest) >= size {
					save(rest)
					rest = nil
				}
			}
		}
	}
	return rest, state
}

func (n *Node) unsavedState() []byte {
	if !n.roster.unsaved {
		return nil
	}
	n.roster.unsaved = false
	return n.roster.encode(n.self())
}

// encode returns the state that a run saves.
func (r *roster) encode(run origin) []byte {
	return appendRoster(appendFixed([]byte{diskFormat}, uint64(run)), r.since(0))
}

// takeUnsaved returns the keys in the order that they have on disk.
func (s *shard) takeUnsaved() []Key {
	s.mu.Lock()
	keys := s.unsaved
	s.unsaved = nil
	s.mu.Unlock()
	slices.SortFunc(keys, func(a, b Key) int { return cmp.Compare(a.Hi, b.Hi) })
	return keys
}

func (s *shard) appendUnsaved(changes []Saved, keys []Key) []Saved {
	s.mu.Lock()
	defer s.mu.Unlock()
	encoded := make([]byte, 0, 16*int(s.table.terms.Load().members)*len(keys))
	changes = slices.Grow(changes, len(keys))
	for _, k := range keys {
		s.changeLocked(k, func(e *entry) {
			for i := e.after(e.unsavedFrom - 1); i < len(e.lines); {
				until := e.lines[i].until
				lines := e.period(until)
				encoded = appendLines(encoded[len(encoded):], 0, &until, lines)
				changes = append(changes, Saved{Table: s.table.id, Key: k, Until: until, Lines: slices.Clip(encoded)})
				i += len(lines)
			}
			e.unsavedFrom = 0
		})
	}
	return changes
}

// RestoreState takes in a state from UnsavedInBatches. Call it before Restore.
func (n *Node) RestoreState(state []byte, now Time) error { return n.Copy.MergeState(state, true, now) }

// MergeState takes in a state from Uncopied. ended says that the run which wrote it has stopped.
func (c *Copy) MergeState(state []byte, ended bool, now Time) error {
	n := c.node
	r := &reader{rest: state}
	format, previous, records := r.byte(), origin(r.fixed()), r.roster()
	if r.failed || format != diskFormat {
		return errMalformed
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, rec := range records {
		n.note(rec, now)
	}
	if ended && previous != n.self() && n.roster.byID[previous] != nil {
		n.note(record{origin: previous, state: leaving, since: now}, now)
	}
	if n.takenForEnded() {
		n.becomeAnother(now)
	}
	return nil
}

// Restore takes in lines from UnsavedInBatches, and passes them on to the peers. It returns false if there is no room for the key.
func (n *Node) Restore(saved *Saved, now Time) (ok bool, err error) {
	r := &reader{rest: saved.Lines}
	until := saved.Until
	lines := r.lines(nil, 0, &until)
	if r.failed || len(r.rest) > 0 {
		return false, errMalformed
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.adopt(n.tableLocked(saved.Table), saved.Key, lines, true, now), nil
}

// adopt merges lines that the peers may lack. It returns false if there is no room for the key.
func (n *Node) adopt(t *Table, k Key, lines []line, onDisk bool, now Time) bool {
	s := t.shard(k)
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.borrowHolderLocked(k, lines)
	if e == nil {
		return false
	}
	defer s.returnLocked(e)
	for i := range lines {
		lines[i].version = unpublished
	}
	if onDisk && e.unsavedFrom == 0 {
		e.unsavedFrom = math.MaxInt64 // keeps it out of the shard's list
		defer func() { e.unsavedFrom = 0 }()
	}
	n.mergeAll(s, e, lines, now)
	return true
}
