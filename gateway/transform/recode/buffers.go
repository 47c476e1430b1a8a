package recode

import (
	"math/bits"
	"sync"
)

// This file reuses the buffers of long documents. Without it, the garbage collector takes as much CPU as all else in a model call.

const (
	smallestPooledBits = 15 // Buffers of over 32 KiB are pooled,
	largestPooledBits  = 22 // up to 4 MiB.
	stepBits           = 3  // Each doubling has 8 sizes, so a buffer is at most an eighth too large.
)

var buffers [(largestPooledBits - smallestPooledBits) << stepBits]sync.Pool

// poolFor returns the pool for n bytes and the capacity of its buffers, or nil and n.
func poolFor(n int) (pool *sync.Pool, size int) {
	if n <= 1<<smallestPooledBits || n > 1<<largestPooledBits {
		return nil, n
	}
	doubling := bits.Len(uint(n-1)) - 1
	shift := doubling - stepBits
	steps := (n - 1) >> shift
	return &buffers[(doubling-smallestPooledBits)<<stepBits+steps-1<<stepBits], (steps + 1) << shift
}

// acquireBuffer returns an empty buffer for at least n bytes, and counts it. It returns nil if there is no memory for it.
func (c *Coder) acquireBuffer(n int) []byte {
	pool, size := poolFor(n)
	if !c.Hold(size) {
		return nil
	}
	if pool != nil {
		if b, ok := pool.Get().(*[]byte); ok {
			return *b
		}
	}
	return make([]byte, 0, size)
}

// ReleaseBuffer lets another request use the buffer of a document. No view of it may remain.
func ReleaseBuffer(b []byte) {
	if pool, size := poolFor(cap(b)); pool != nil && size == cap(b) {
		pool.Put(new(b[:0]))
	}
}
