package escrow

import (
	"errors"
	"slices"
	"sync/atomic"
)

// A copy of the counts is a heap of batches that several nodes add to, and the latest state of each node. Batches may be merged
// in any order and any number of times, but only after the states.
//
//	batch   format (1) · for each key: table, key, and its lines as in a message

// Copy is a node's side of such a copy: it tracks what the copy lacks, and merges what the copy has.
type Copy struct {
	node    *Node
	copying atomic.Bool
	merging atomic.Bool // the copy is being read, so the lines of ended runs may be incomplete
}

// ErrNoRoom says that some keys of a batch did not fit into memory.
var ErrNoRoom = errors.New("some usage counters do not fit in memory")

func (s *shard) uncopiedLocked(e *entry) {
	if !e.uncopied && s.table.node.Copy.copying.Load() && !s.table.terms.Load().Volatile {
		e.uncopied = true
		s.uncopied = append(s.uncopied, e.key)
	}
}

// SetCopying starts or stops noting changes for Uncopied. With on, all that is in memory counts as changed.
func (c *Copy) SetCopying(on bool) {
	c.copying.Store(on)
	if on {
		for _, t := range c.allTables() {
			t.each((*shard).uncopiedLocked)
		}
	}
}

func (c *Copy) allTables() []*Table {
	n := c.node
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.tables)
}

// Uncopied passes the keys that have changed to save, in batches of about size bytes, each with the state that it needs. It calls
// save at least once, and without a lock; a batch without keys is nil. A member of a fleet leaves out what it does not share.
// After an error the changes are forgotten, so call SetCopying again.
func (c *Copy) Uncopied(size int, save func(batch, state []byte) error) error {
	n := c.node
	n.mu.Lock()
	alone := n.name == ""
	n.mu.Unlock()
	var batch []byte
	flush := func() error {
		n.mu.Lock()
		state := n.roster.encode(n.self()) // after the lines, so that it has their folds
		n.mu.Unlock()
		return save(batch, state)
	}
	for _, t := range c.allTables() {
		for i := range t.shards {
			batch = t.shards[i].appendUncopied(batch, alone)
			if len(batch) < size {
				continue
			}
			if err := flush(); err != nil {
				return err
			}
			batch = nil
		}
	}
	return flush()
}

func (s *shard) appendUncopied(batch []byte, alone bool) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := alone || s.table.terms.Load().Shared
	isPrivate := func(l line) bool { return !all && l.origin.is(localBit) }
	var lines []line
	for _, k := range s.uncopied {
		lines = lines[:0]
		s.changeLocked(k, func(e *entry) {
			e.uncopied = false
			lines = slices.DeleteFunc(append(lines, e.lines...), isPrivate)
		})
		if len(lines) == 0 {
			continue
		}
		if batch == nil {
			batch = []byte{diskFormat}
		}
		batch = appendFixed(batch, s.table.id, k.Hi, k.Lo)
		batch = appendLines(batch, 0, new(Time), lines)
	}
	s.uncopied = nil
	return batch
}

// SetMerging keeps the node from folding while it has only some batches of a copy.
func (c *Copy) SetMerging(on bool) { c.merging.Store(on) }

// Merge takes in a batch from Uncopied, and passes what is new on to the peers. After ErrNoRoom it has the keys that did fit.
func (c *Copy) Merge(batch []byte, now Time) (err error) {
	n := c.node
	r := &reader{rest: batch}
	if r.byte() != diskFormat {
		return errMalformed
	}
	var lines []line
	for len(r.rest) > 0 {
		table := r.fixed()
		k := Key{Hi: r.fixed(), Lo: r.fixed()}
		lines = r.lines(lines[:0], 0, new(Time))
		if r.failed {
			return errMalformed
		}
		if len(lines) == 0 || expired(lines[len(lines)-1].until, now) {
			continue
		}
		n.mu.Lock()
		if !n.adopt(n.tableLocked(table), k, lines, false, now) {
			err = ErrNoRoom
		}
		n.settleBequests(now)
		n.mu.Unlock()
	}
	return err
}
