package escrow

import (
	"iter"
	"math"
	"slices"
	"sort"
)

const (
	chunkItems = 341 // 8 KiB
	logBytes   = 28  // for each key: its item, and its share of the removed ones

	quietItem   = 1 << 31 // in the log only for peers that read it from the start
	removedItem = 1 << 30
	tableMask   = removedItem - 1
)

// keyLog lists keys by their version, in memory without pointers.
type keyLog struct{ chunks []logChunk }

type logChunk struct {
	base    uint64 // above the versions of all earlier chunks
	items   []logItem
	removed int
}

type logItem struct {
	key    Key
	offset uint32 // version less the chunk's base
	table  uint32 // Table.number, with quietItem and removedItem
}

// accepts reports whether c has room for so many items up to a version.
func (c *logChunk) accepts(items int, version uint64) bool {
	return len(c.items)+items <= chunkItems && version-c.base <= math.MaxUint32
}

// add appends an item with a higher version than all others.
func (g *keyLog) add(version uint64, k Key, table uint32) {
	if n := len(g.chunks); n == 0 || !g.chunks[n-1].accepts(1, version) {
		g.chunks = append(g.chunks, logChunk{base: version, items: make([]logItem, 0, chunkItems)})
	}
	c := &g.chunks[len(g.chunks)-1]
	c.items = append(c.items, logItem{key: k, offset: uint32(version - c.base), table: table})
}

// seek returns where the items from a version on begin. The log must have a chunk.
func (g *keyLog) seek(version uint64) (chunk, item int) {
	chunk = max(0, sort.Search(len(g.chunks), func(i int) bool { return g.chunks[i].base > version })-1)
	c := &g.chunks[chunk]
	if guess := version - c.base; guess < uint64(len(c.items)) && uint64(c.items[guess].offset) == guess {
		return chunk, int(guess)
	}
	return chunk, sort.Search(len(c.items), func(i int) bool { return c.base+uint64(c.items[i].offset) >= version })
}

// remove removes the item of a version, which must be in the log or 0.
func (g *keyLog) remove(version uint64) {
	if version != 0 {
		chunk, item := g.seek(version)
		g.chunks[chunk].items[item].table |= removedItem
		g.chunks[chunk].removed++
	}
}

// after yields the items beyond a version, with their own versions.
func (g *keyLog) after(version uint64) iter.Seq2[uint64, logItem] {
	return func(yield func(uint64, logItem) bool) {
		if len(g.chunks) == 0 {
			return
		}
		chunk, first := g.seek(version + 1)
		for _, c := range g.chunks[chunk:] {
			for _, it := range c.items[first:] {
				if it.table&removedItem == 0 && !yield(c.base+uint64(it.offset), it) {
					return
				}
			}
			first = 0
		}
	}
}

// compact rewrites the chunks that have lost a quarter of their items, and joins small ones. It spares the last, which still grows.
func (g *keyLog) compact() {
	kept := g.chunks[:0]
	for i, c := range g.chunks {
		if 4*c.removed <= len(c.items) || i == len(g.chunks)-1 {
			kept = append(kept, c)
			continue
		}
		if c.removed == len(c.items) {
			continue
		}
		live := slices.DeleteFunc(c.items, func(it logItem) bool { return it.table&removedItem != 0 })
		if n := len(kept); n == 0 || !kept[n-1].accepts(len(live), g.chunks[i+1].base) {
			kept = append(kept, logChunk{base: c.base})
		}
		into := &kept[len(kept)-1]
		for j := range live {
			live[j].offset += uint32(c.base - into.base)
		}
		into.items = slices.Concat(into.items, live)
	}
	clear(g.chunks[len(kept):])
	g.chunks = kept
}
