// Package blocks keeps the gateway's block list equal to the control store's, and brings the admin API of blocks.
// Blocks are no part of the configuration, so a change compiles nothing.
package blocks

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"weir/gateway"
	"weir/gateway/request/blocklist"
	"weir/internal/admin/api"
	"weir/internal/app/component"
	"weir/internal/app/reloader"
	"weir/internal/base/backoff"
	"weir/internal/control"
	"weir/internal/telemetry"
)

const (
	pruneEvery = 10 * time.Minute
	keptFor    = time.Hour // after a block's end, so that a gateway whose clock is ahead can't end it early for the others
)

// Blocks is the component.
type Blocks struct {
	component.Base
	gateway *gateway.Gateway
	config  *reloader.Reloader
	store   *control.Store

	mu      sync.Mutex
	decoded map[string]*blocklist.Block // by stored value; nil for one that can't be read
}

// New returns the component. From now on, the gateway's list follows the store.
func New(gw *gateway.Gateway, config *reloader.Reloader, store *control.Store) *Blocks {
	b := &Blocks{gateway: gw, config: config, store: store}
	b.follow()
	config.OnStore(b.follow)
	return b
}

// Start takes what the store has learned since it was opened.
func (b *Blocks) Start(context.Context) error {
	b.follow()
	return nil
}

// follow gives the gateway the store's blocks, if they have changed.
func (b *Blocks) follow() {
	b.mu.Lock()
	defer b.mu.Unlock()
	state := b.store.State()
	count, changed := 0, false
	for e := range state.Entries(blocklist.Prefix) {
		_, known := b.decoded[e.Value]
		changed = changed || !known
		count++
	}
	if !changed && count == len(b.decoded) {
		return
	}
	decoded := make(map[string]*blocklist.Block, count)
	all := make([]*blocklist.Block, 0, count)
	for e := range state.Entries(blocklist.Prefix) {
		block := b.decodeLocked(e.Value)
		decoded[e.Value] = block
		if block != nil {
			all = append(all, block)
		}
	}
	b.decoded = decoded
	b.gateway.Blocks.Set(all)
}

// decodeLocked returns a stored block, or nil if a later version wrote something else.
func (b *Blocks) decodeLocked(value string) *blocklist.Block {
	block, known := b.decoded[value]
	if !known {
		block, _ = blocklist.Decode(value)
	}
	return block
}

// in returns the blocks of a state by their keys.
func (b *Blocks) in(state *control.State) map[string]*blocklist.Block {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := map[string]*blocklist.Block{}
	for e := range state.Entries(blocklist.Prefix) {
		if block := b.decodeLocked(e.Value); block != nil {
			all[e.Key] = block
		}
	}
	return all
}

// Run removes ended blocks from the store. They need no commit to end, so a failure only leaves them for the next round.
func (b *Blocks) Run(ctx context.Context) {
	for backoff.Sleep(ctx, pruneEvery+rand.N(pruneEvery)) {
		_ = b.prune(ctx, time.Now())
	}
}

// prune removes at most maxPruned of the blocks that ended keptFor ago.
func (b *Blocks) prune(ctx context.Context, now time.Time) error {
	before := now.Add(-keptFor)
	if !slices.ContainsFunc(b.gateway.Blocks.All(), func(block *blocklist.Block) bool { return block.Ended(before) }) {
		return nil
	}
	commit := b.config.CommitOf(&api.Write{Who: b.config.Conf().Node.Name}, "prune blocks", "they have ended")
	_, err := b.store.Change(ctx, commit, func(state *control.State) (map[string]string, error) {
		return endedBefore(b.in(state), before), nil
	})
	return err
}

// endedBefore returns the values that delete the blocks which had ended by then.
func endedBefore(all map[string]*blocklist.Block, then time.Time) map[string]string {
	values := map[string]string{}
	for key, block := range all {
		if block.Ended(then) && len(values) < maxPruned {
			values[key] = ""
		}
	}
	return values
}

// maxPruned keeps a commit small: it holds the old values.
const maxPruned = 500

// Observe implements component.Component.
func (b *Blocks) Observe(s *telemetry.Sources) {
	s.Blocks = func() (stats telemetry.BlockStats) {
		now := time.Now()
		for _, n := range b.gateway.Blocks.Problems(b.gateway.Snapshot().Rules, now) {
			stats.Inactive += n
		}
		stats.Active = b.gateway.Blocks.Count(now) - stats.Inactive
		return stats
	}
}
