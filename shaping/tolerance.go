package shaping

import (
	"cmp"
	"time"
)

// Tolerance says how much queueing is normal for a pool.
type Tolerance struct {
	Delay   time.Duration `json:"delay,omitzero"`   // the queue delay that counts as full load
	Lasting bool          `json:"lasting,omitzero"` // the queue has stood for too long to be a burst

	testing bool // requests wait for the result of a test, so no queue is a reason to shed
}

const (
	toleratedServices = 2 // service times of delay keep the upstream busy although requests arrive at random
	burstWaits        = 4 // a queue is a burst until it has stood for so many times the short wait
	burstServices     = 4 // and for so many service times, in which an adaptive limit can grow
	grownLimit        = 3 // a limit that has grown by this factor may still catch up with the queue
)

// Tolerance returns the tolerance for the queue of g, in which patient clients may now wait for so long. Call it after each Tick.
//
// Shedding a burst gains nothing, because the queue refuses by itself what would wait too long. Under a lasting overload, the same
// number of requests is refused either way, and shedding spares the others their wait.
func (b *Backlog) Tolerance(g *Gate, wait time.Duration) Tolerance {
	g.mu.Lock()
	maxWait := g.config.MaxWait
	testing := g.meetsTestLocked(b.at)
	g.mu.Unlock()
	limit := gateState(g.word.Load()).limit()

	service := maxWait
	if b.rate > 0 {
		service = time.Duration(min(float64(limit)/b.rate, time.Hour.Seconds()) * float64(time.Second))
	}
	if b.stoodSince == b.at && !b.lasting {
		b.lowest = limit
	}
	b.lowest = min(b.lowest, limit)
	burst := burstWaits * maxWait
	stood := b.at.Sub(cmp.Or(b.stoodSince, b.at))
	// A server with spare capacity can have a short queue for several seconds. The long wait loses no request in it.
	isHarmless := stood <= wait && b.delay <= burst
	switch {
	case limit/grownLimit >= b.lowest && b.stoodSince != 0:
		b.lowest = limit / 2
		b.stoodSince = b.at
		b.lasting = false
	case stood > max(burst, burstServices*service) && !isHarmless:
		b.lasting = true
	case b.at.Sub(b.stoodAt) > max(time.Second, toleratedServices*service): // shedding empties the queue now and then
		b.lasting = false
	}
	return Tolerance{Delay: min(toleratedServices*service, maxWait), Lasting: b.lasting, testing: testing}
}
