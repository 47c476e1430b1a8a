package outcome

import (
	"math/rand/v2"
	"sync/atomic"
)

const (
	exactRequests = 64 // served or refused requests of one client on one route that each step counts one by one
	thinnedWeight = 16 // requests that each event stands for beyond those
)

// thinning spares busy clients' served and refused requests most of the cost of an event. A slot has the upper bits of a key, and
// a count in its last byte. If keys collide or race, more requests are counted one by one.
type thinning struct{ slots [1024]atomic.Uint32 }

// Weigh returns the Event.Weight for a request, or 0 if it needs no event. key is a hash of the client and the route.
func (t *thinning) Weigh(key uint32) int {
	const countBits = 0xff
	slot := &t.slots[key%uint32(len(t.slots))]
	switch seen := slot.Load(); {
	case seen&^countBits != key&^countBits:
		slot.Store(key &^ countBits)
	case seen&countBits < exactRequests:
		slot.Store(seen + 1)
	case rand.Uint32()%thinnedWeight == 0:
		return thinnedWeight
	default:
		return 0
	}
	return 1
}
