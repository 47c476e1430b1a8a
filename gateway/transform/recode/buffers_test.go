package recode

import (
	"sync"
	"testing"
)

func TestEachPoolHasOneSize(t *testing.T) {
	sizes := map[*sync.Pool]int{}
	for n := range 1<<largestPooledBits + 2 {
		pool, size := poolFor(n)
		if size < n || size > n+n/8 {
			t.Fatalf("%d bytes get a buffer of %d, want at most an eighth more", n, size)
		}
		if pool == nil || n%1024 > 1 {
			continue
		}
		if earlier := sizes[pool]; earlier != 0 && earlier != size {
			t.Fatalf("buffers of %d and %d bytes share a pool", earlier, size)
		}
		sizes[pool] = size
	}
	if len(sizes) != len(buffers) {
		t.Errorf("%d of %d pools are used", len(sizes), len(buffers))
	}
}

func TestBuffersAreEmptyAndCounted(t *testing.T) {
	var memory Memory
	memory.Limit.Store(100 << 10)
	c := &Coder{route: Reader(&memory)}
	ReleaseBuffer(make([]byte, 64<<10))
	ReleaseBuffer(make([]byte, 63<<10)) // No pool has that size.
	if b := c.acquireBuffer(62 << 10); len(b) != 0 || cap(b) != 64<<10 || memory.Documents.Load() != 64<<10 {
		t.Errorf("got %d of %d bytes, with %d counted; want an empty buffer of 64 KiB", len(b), cap(b), memory.Documents.Load())
	}
	if b := c.acquireBuffer(62 << 10); b != nil {
		t.Errorf("got a second buffer of %d bytes beyond the limit", cap(b))
	}
}
