package auth

import (
	"hash/maphash"
	"strconv"
	"sync/atomic"
	"testing"
)

func TestManyKeysStayKnown(t *testing.T) {
	g := &guard{seed: maphash.MakeSeed(), known: new([knownSlots]atomic.Uint64)}
	const keys = 10_000
	for i := range keys {
		g.remember(strconv.Itoa(i))
	}
	forgotten := 0
	for i := range keys {
		if !g.knows(strconv.Itoa(i)) {
			forgotten++
		}
	}
	if forgotten > 10 {
		t.Errorf("%d of %d keys were forgotten", forgotten, keys)
	}
	if g.knows("a guess") {
		t.Error("a guess counts as known")
	}
}
