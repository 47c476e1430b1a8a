package escrow

import (
	"encoding/binary"
	"slices"
	"unsafe"
)

const (
	keyBytes    = 16
	keysPerPage = 16      // on average, at most
	positions   = 1 << 32 // of a key's hash
)

// pages maps keys to short values, in memory that the garbage collector need not scan. A page has the keys of one range of
// positions, each as: key (16) · length · value.
type pages struct {
	seed  uint64   // keeps clients from choosing keys of one page
	all   [][]byte // a power of two of them, or none
	keys  int
	bytes int64 // heap that they take
}

func (p *pages) position(k Key) uint64 {
	h := (k.Hi ^ p.seed) * 0x9e3779b97f4a7c15
	return (h ^ h>>32 ^ k.Lo) * 0xbf58476d1ce4e5b9 >> 32
}

func (p *pages) index(position uint64) int { return int(position * uint64(len(p.all)) / positions) }

// cell returns the key and value that begin at an offset of a page, and the offset of the next ones.
func cell(page []byte, at int) (k Key, value []byte, next int) {
	k = Key{Hi: binary.BigEndian.Uint64(page[at:]), Lo: binary.BigEndian.Uint64(page[at+8:])}
	length, n := binary.Uvarint(page[at+keyBytes:])
	at += keyBytes + n
	return k, page[at : at+int(length)], at + int(length)
}

// locate returns k's value and the bounds of its cell, or nil and the page's end.
func locate(page []byte, k Key) (value []byte, from, to int) {
	for ; from < len(page); from = to {
		var found Key
		if found, value, to = cell(page, from); found == k {
			return value, from, to
		}
	}
	return nil, from, from
}

// get returns k's value, which is valid until the next change, or nil.
func (p *pages) get(k Key) []byte {
	if p.keys == 0 {
		return nil
	}
	value, _, _ := locate(p.all[p.index(p.position(k))], k)
	return value
}

// put sets k's value. A nil value removes the key.
func (p *pages) put(k Key, value []byte) {
	if p.all == nil {
		p.resize(1)
	}
	i := p.index(p.position(k))
	old, from, to := locate(p.all[i], k)
	if old != nil {
		p.keys--
	}
	head := make([]byte, 0, keyBytes+binary.MaxVarintLen64)
	if value != nil {
		p.keys++
		head = binary.AppendUvarint(appendFixed(head, k.Hi, k.Lo), uint64(len(value)))
	}
	gap := p.splice(i, from, to, len(head)+len(value))
	copy(gap[copy(gap, head):], value)

	switch {
	case p.keys == 0:
		*p = pages{seed: p.seed}
	case p.keys > keysPerPage*len(p.all):
		p.resize(2 * len(p.all))
	case p.keys < keysPerPage/8*len(p.all) && len(p.all) > 1:
		p.resize(len(p.all) / 2)
	}
}

// splice replaces a part of a page by a gap of that size, and returns the gap. Unlike append, it leaves little spare room.
func (p *pages) splice(i, from, to, size int) []byte {
	old := p.all[i]
	page := old
	length := len(old) - (to - from) + size
	if length > cap(old) || length < cap(old)*3/4 {
		page = append(slices.Grow([]byte(nil), length), old[:from]...)
		p.bytes += int64(cap(page) - cap(old))
	}
	page = page[:length]
	copy(page[from+size:], old[to:])
	p.all[i] = page
	return page[from : from+size]
}

// resize doubles or halves the number of pages.
func (p *pages) resize(n int) {
	old := p.all
	p.all = make([][]byte, n)
	p.bytes = int64(n) * int64(unsafe.Sizeof(old))
	var cells []byte
	for i := range p.all {
		cells = cells[:0]
		for _, page := range old[i*len(old)/n : ((i+1)*len(old)+n-1)/n] {
			for at := 0; at < len(page); {
				k, _, next := cell(page, at)
				if p.index(p.position(k)) == i {
					cells = append(cells, page[at:next]...)
				}
				at = next
			}
		}
		copy(p.splice(i, 0, 0, len(cells)), cells)
	}
}

// appendKeys appends the keys from a position to the end of its page, and returns the position after them.
func (p *pages) appendKeys(keys []Key, from uint64) (_ []Key, next uint64) {
	if p.keys == 0 {
		return keys, positions
	}
	i := p.index(from)
	for at := 0; at < len(p.all[i]); {
		var k Key
		if k, _, at = cell(p.all[i], at); p.position(k) >= from {
			keys = append(keys, k)
		}
	}
	return keys, uint64(i+1) * positions / uint64(len(p.all))
}
