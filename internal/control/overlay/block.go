package overlay

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"weir/gateway/request/blocklist"
	"weir/internal/control"
)

// Block is the kind of block/ID. Package blocklist says what its values hold. Blocks are no part of the configuration, but the
// history shows their diffs and can undo them.
const Block Kind = "block"

// maxBlockDiffs bounds the blocks whose differences one commit shows.
const maxBlockDiffs = 20

// blockLabel returns DIMENSION=VALUE of a stored block, without a value that has become secret since.
func (l *Layer) blockLabel(b *blocklist.Block) string {
	if b.Conceals(l.Base.Secrets().Dimension) {
		return b.Dimension + "=[redacted]"
	}
	return b.Dimension + "=" + b.Value
}

// blockValues returns what a diff shows of a stored block, by path.
func (l *Layer) blockValues(key, value string) map[string]any {
	b, err := blocklist.Decode(value)
	if err != nil {
		return map[string]any{}
	}
	path := pathOf(key)
	values := map[string]any{path: l.blockLabel(b)}
	if !b.Until.IsZero() {
		values[path+".until"] = b.Until.Format(time.RFC3339)
	}
	if b.Note != "" {
		values[path+".note"] = b.Note
	}
	return values
}

// describeBlocks adds the blocks among changes to a change's diff, and names a single one in its detail.
func (l *Layer) describeBlocks(out *Change, changes []control.Change) {
	count := 0
	for _, ch := range changes {
		if !blocklist.Holds(ch.Key) {
			continue
		}
		count++
		if count > maxBlockDiffs {
			continue
		}
		out.Diff = append(out.Diff, differences(l.blockValues(ch.Key, ch.Old), l.blockValues(ch.Key, ch.New), false)...)
		for _, value := range []string{ch.New, ch.Old} {
			if b, err := blocklist.Decode(value); err == nil && out.Detail == "" && len(changes) == 1 {
				out.Detail = l.blockLabel(b)
			}
		}
	}
	if count > maxBlockDiffs {
		out.Diff = append(out.Diff, Difference{Path: "…", New: fmt.Sprintf("%d more blocks", count-maxBlockDiffs)})
	}
}

// restoreBlocks undoes the changes of blocks after change id, unless something else has changed too: taking back a policy must not
// let blocked callers in.
func (d *Draft) restoreBlocks(id uint64) {
	commits := after(d.l.State, id)
	_, whole := d.l.State.Since(control.Position{Log: d.l.State.Log, Revision: id})
	switch {
	case !changesAny(commits, blocklist.Holds):
	case whole && !changesAny(commits, known) && len(d.customers) == 0:
		d.undoBlocks(commits...)
	default:
		d.warn("blocks are left unchanged: use weir unblock to remove a block, or weir changes revert to undo a single change")
	}
}

// undoBlocks drafts the blocks from before the commits.
func (d *Draft) undoBlocks(commits ...*control.Commit) {
	d.blocks = map[string]string{}
	for _, c := range slices.Backward(commits) {
		for _, ch := range c.Changes {
			if blocklist.Holds(ch.Key) {
				d.blocks[ch.Key] = ch.Old
			}
		}
	}
	maps.DeleteFunc(d.blocks, func(key, value string) bool { return d.l.State.Get(key).Value == value })
}
