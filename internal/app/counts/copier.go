package counts

import (
	"bytes"
	"context"
	"errors"

	"weir/limiter/escrow"
)

const (
	batchBytes = 1 << 20
	maxBatches = 1000 // that a gateway adds between two rewrites
)

var errRewound = errors.New("the database has lost previously saved usage counters")

// database is implemented by tables.
type database interface {
	open(ctx context.Context, create bool) (exist bool, err error)
	read(ctx context.Context, after uint64) ([]batch, []writer, error)
	save(ctx context.Context, data []byte, w writer) (saves uint64, err error)
	drop(ctx context.Context, tokens []uint64) error
}

// copier keeps a node's counts in a database. It is not safe for concurrent use.
//
// It adds a batch with the keys that have changed. Now and then it rewrites the copy: it merges all batches, adds all that the node
// knows, and then deletes the batches that it has merged. Any number of gateways may do so at once, and be killed at any step.
type copier struct {
	db   database
	node *escrow.Node
	now  func() escrow.Time

	complete bool  // the database has all that the node has not marked as changed
	skipped  error // why the last load could not merge some batch
	saves    uint64
	state    []byte // as last saved

	batches, added int // since the last rewrite; added is in bytes
	rewritten      int // the bytes of that rewrite
}

// load merges the copy into the node. It returns the batches that the node now has in full, and the latest writer or nil.
func (c *copier) load(ctx context.Context) (tokens []uint64, latest *writer, err error) {
	c.node.Copy.SetMerging(true)
	defer c.node.Copy.SetMerging(false)
	c.skipped = nil
	for after := uint64(0); ; {
		batches, writers, err := c.db.read(ctx, after)
		if err != nil {
			return nil, nil, err
		}
		for _, w := range writers {
			latest = &w
			if len(w.state) == 0 { // its row was lost, and it is about to rewrite the copy
				continue
			}
			if err := c.node.Copy.MergeState(w.state, w.stopped, c.now()); err != nil {
				c.skipped = err
			}
		}
		if len(batches) == 0 {
			return tokens, latest, nil
		}
		for _, b := range batches {
			after = b.id
			if err := c.node.Copy.Merge(b.data, c.now()); err != nil {
				c.skipped = err
			} else {
				tokens = append(tokens, b.token)
			}
		}
	}
}

// update brings the copy up to date. self describes this gateway.
func (c *copier) update(ctx context.Context, self writer) (err error) {
	if c.complete {
		err = c.saveChanges(ctx, self)
		c.complete = err == nil
	}
	grown := c.batches > maxBatches || c.added > max(batchBytes, c.rewritten)
	if !c.complete || grown && !self.stopped {
		err = c.rewrite(ctx, self)
		c.complete = err == nil
	}
	if err != nil {
		c.node.Copy.SetCopying(false) // the list of changes must not grow during an outage
	}
	return err
}

func (c *copier) rewrite(ctx context.Context, self writer) error {
	if _, err := c.db.open(ctx, true); err != nil {
		return err
	}
	merged, _, err := c.load(ctx)
	if err != nil {
		return err
	}
	if !c.complete {
		c.saves = 0
		c.state = nil
	}
	c.added = 0
	c.node.Copy.SetCopying(true)
	if err := c.saveChanges(ctx, self); err != nil {
		return err
	}
	c.rewritten = c.added
	c.batches, c.added = 0, 0
	return c.db.drop(ctx, merged)
}

func (c *copier) saveChanges(ctx context.Context, self writer) error {
	return c.node.Copy.Uncopied(batchBytes, func(data, state []byte) error {
		w := self
		w.stopped = self.stopped && len(data) < batchBytes // only the last batch is smaller
		if !bytes.Equal(state, c.state) {
			w.state = state
		}
		saves, err := c.db.save(ctx, data, w)
		if err != nil {
			return err
		}
		if c.saves != 0 && saves != c.saves+1 {
			return errRewound
		}
		c.saves = saves
		c.state = state
		c.added += len(data)
		if data != nil {
			c.batches++
		}
		return nil
	})
}
