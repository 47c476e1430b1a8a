package h2

import (
	"slices"
	"sync"
)

// unread is the part of a body that has arrived and was not read. Its blocks are pooled, so an empty one is small.
type unread struct {
	blocks [][]byte
	offset int // of the first unread byte in blocks[0]
	size   int
	tiny   [256]byte // first block of a body such as a unary call's, which is not worth the pool
}

var frameBlocks = sync.Pool{New: func() any { return new([maxFrame]byte) }}

func (u *unread) write(p []byte) {
	u.size += len(p)
	for len(p) > 0 {
		last := len(u.blocks) - 1
		isTinyFull := last == 0 && cap(u.blocks[0]) == len(u.tiny) && len(u.blocks[0]) == len(u.tiny)
		switch {
		case last < 0 && len(p) <= len(u.tiny):
			u.blocks = append(u.blocks, u.tiny[:0])
		case len(p) <= smallBuffer && (last < 0 || isTinyFull):
			u.blocks = append(u.blocks, small.Get().(*[smallBuffer]byte)[:0])
		case last < 0 || len(u.blocks[last]) == cap(u.blocks[last]):
			u.blocks = append(u.blocks, frameBlocks.Get().(*[maxFrame]byte)[:0])
		default:
			block := u.blocks[last]
			n := min(len(p), cap(block)-len(block))
			u.blocks[last] = append(block, p[:n]...)
			p = p[n:]
		}
	}
}

func (u *unread) read(p []byte) (n int) {
	for n < len(p) && len(u.blocks) > 0 {
		copied := copy(p[n:], u.blocks[0][u.offset:])
		n += copied
		u.offset += copied
		if u.offset == len(u.blocks[0]) {
			u.freeFirst()
		}
	}
	u.size -= n
	return n
}

func (u *unread) reset() {
	for len(u.blocks) > 0 {
		u.freeFirst()
	}
	u.size = 0
}

func (u *unread) freeFirst() {
	if block := u.blocks[0]; cap(block) == smallBuffer {
		small.Put((*[smallBuffer]byte)(block[:smallBuffer]))
	} else if cap(block) == maxFrame {
		frameBlocks.Put((*[maxFrame]byte)(block[:maxFrame]))
	}
	u.blocks = slices.Delete(u.blocks, 0, 1)
	u.offset = 0
}
