package shaping

import (
	"sync/atomic"
	"time"

	"weir/internal/base/mono"
)

const (
	reservePeriod = time.Minute            // After each period, the reserve shrinks to what was needed in it.
	stallGap      = 500 * time.Millisecond // The next permit must come sooner, even if the queue allows a much longer wait.
	stallFree     = 5 * time.Second        // The reserve ends when lower bands have been served this long without a stall.
)

// reserve is the permits that only critical requests may take. The package comment has its rules.
type reserve struct {
	size     atomic.Int32 // It changes only under the gate's mutex.
	critical atomic.Int32 // permits that critical requests are known to hold

	// The gate's mutex guards the rest.
	needed    int32     // the size that critical requests have needed in this period
	periodEnd mono.Time // valid while size is above 0
	lowerAt   mono.Time // when a lower band last got a permit
	stalledAt mono.Time // when the last stall ended
	isNew     bool      // whether it rests on a single stall, which may have been a pause of the server
	grants    int       // permits that the lowest waiting band has got since grewAt
	grewAt    mono.Time
	firmUntil mono.Time // end of the time in which a further stall is not taken for a pause
	inUse     int       // permits in use in the fleet; only a Dispatcher sets it
}

// idle returns how many reserved permits no critical request holds.
func (r *reserve) idle() int { return int(max(0, r.size.Load()-r.critical.Load())) }

// CriticalPermits returns how many permits critical requests hold, without those that they took while plenty were free. So it is
// at least 1 if a critical request has filled the gate. It is 0 without GateConfig.Reserve, and takes no lock.
func (g *Gate) CriticalPermits() int { return int(g.reserve.critical.Load()) }

// countCritical counts a permit for a request of band b if that is critical, and reports whether it did.
func (g *Gate) countCritical(b Band) bool {
	if b != Critical || !g.reserves.Load() {
		return false
	}
	g.reserve.critical.Add(1)
	return true
}

// isScarce reports whether all free permits are reserved, or none is free.
func (g *Gate) isScarce(w gateState) bool { return w.used()+int(g.reserve.size.Load()) >= w.limit() }

// usageLocked returns the permits in use and the limit.
func (g *Gate) usageLocked() (used, limit int) {
	w := gateState(g.word.Load())
	if g.dispatched {
		return g.reserve.inUse, w.limit()
	}
	return w.used(), w.limit()
}

// hasRoomLocked reports whether a new request of band b may take a permit without waiting.
func (g *Gate) hasRoomLocked(w gateState, b Band) bool {
	switch {
	case w&waiting != 0: // Permits are free beside a queue only if they are reserved, or if a lease orders the requests.
		return b == Critical && w.room() && g.reserve.size.Load() > 0
	case b == Critical:
		return w.room()
	}
	return w.used()+g.reserve.idle() < w.limit()
}

// holdsBackLocked reports whether the reserve keeps the lower bands from taking another permit.
func (g *Gate) holdsBackLocked() bool {
	used, limit := g.usageLocked()
	return g.reserve.size.Load() > 0 && used+g.reserve.idle() >= limit
}

// missLocked notes that a request of band b has left without a permit.
func (g *Gate) missLocked(b Band) {
	if b != Critical {
		return
	}
	used, limit := g.usageLocked()
	held := g.reserve.critical.Load()
	if lower := used - int(held); 2*lower > limit {
		g.growReserveLocked(held + 1)
	}
}

// growReserveLocked raises the reserve to size, or to half the limit if that is less.
func (g *Gate) growReserveLocked(size int32) {
	r := &g.reserve
	_, limit := g.usageLocked()
	if !g.config.Reserve || g.lease != nil {
		return
	}
	if r.size.Load() == 0 {
		r.needed = 0
		r.periodEnd = g.now.Add(reservePeriod)
		r.isNew = g.now >= r.firmUntil
	}
	r.grants = 0
	r.grewAt = g.now
	size = min(size, int32(limit/2))
	r.needed = max(r.needed, size)
	r.stalledAt = g.now
	r.size.Store(max(r.size.Load(), size))
}

// noteGrantLocked adjusts the reserve for a request of band b that is about to get a permit.
func (g *Gate) noteGrantLocked(b Band, waited time.Duration) {
	r := &g.reserve
	stall := max(min(g.config.MaxWait, stallGap), interval)
	if b == Critical && waited >= stall {
		// The critical requests that one stall has held up count once. They would not all have needed a permit at the same time.
		if hasMetReserve := g.now.Add(-waited) >= r.grewAt; hasMetReserve && g.config.LongWait > 0 {
			g.missLocked(b)
		}
		g.growReserveLocked(1)
	}
	size := r.size.Load()
	if size == 0 {
		return
	}
	if b == Critical {
		held := r.critical.Load()
		if used, limit := g.usageLocked(); used-int(held) >= limit-int(size) {
			r.needed = max(r.needed, held+1)
		}
		return
	}
	if g.now.Sub(r.lowerAt) >= stall {
		r.stalledAt = g.now
		r.isNew = r.isNew && r.lowerAt < r.grewAt
	}
	r.lowerAt = g.now
	if !g.hasWaitersBelowLocked(b) { // Those may be the long ones.
		r.grants++
	}
	if g.now.Sub(r.stalledAt) >= stallFree {
		r.size.Store(0)
	}

	// Long requests don't turn all permits over twice without another stall. After a pause, the backlog needs every permit.
	if _, limit := g.usageLocked(); r.isNew && r.grants >= 2*limit {
		r.size.Store(0)
		r.firmUntil = g.now.Add(reservePeriod)
	}
}

func (g *Gate) hasWaitersBelowLocked(b Band) bool {
	for lower := int(b) + 1; lower < len(g.queue.lanes); lower++ {
		if g.queue.lanes[lower].line.head != nil {
			return true
		}
	}
	return false
}

// reviewReserveLocked shrinks the reserve at the end of its period.
func (g *Gate) reviewReserveLocked() {
	r := &g.reserve
	size := r.size.Load()
	if size == 0 || g.now < r.periodEnd {
		return
	}
	if g.now.Sub(r.periodEnd) >= reservePeriod { // A whole period has passed without a shortage.
		r.needed = 0
	}
	r.size.Store(min(size, r.needed))
	r.needed = 0
	r.periodEnd = g.now.Add(reservePeriod)
}

// fitReserveLocked keeps the reserve within half of a new limit. Under a lease, the dispatcher has the reserve.
func (g *Gate) fitReserveLocked(limit int) {
	if !g.config.Reserve || g.lease != nil {
		limit = 0
	}
	g.reserve.size.Store(min(g.reserve.size.Load(), int32(limit/2)))
}

// withReserve returns inFlight, or the limit if only reserved permits were left. An estimator would otherwise never find
// the limit in use, and never raise it.
func (g *Gate) withReserve(inFlight int) int {
	idle := g.reserve.idle()
	if idle == 0 {
		return inFlight
	}
	if limit := gateState(g.word.Load()).limit(); inFlight+idle >= limit {
		return max(inFlight, limit)
	}
	return inFlight
}

// SetUsage tells the dispatcher how many permits are in use or promised to called requests, and how many of those are for critical
// requests. Next needs both to keep the reserve.
func (d Dispatcher) SetUsage(used, critical int, now mono.Time) {
	g := d.Gate
	g.mu.Lock()
	defer g.mu.Unlock()
	g.clockLocked(now)
	g.reserve.inUse = used
	g.reserve.critical.Store(int32(min(critical, maxSeats-1)))
	g.reviewReserveLocked()
}

// Miss notes that a request of band b was refused or gave up before it was called.
func (d Dispatcher) Miss(b Band) {
	d.Gate.mu.Lock()
	defer d.Gate.mu.Unlock()
	d.Gate.missLocked(b)
}

// HasReserve reports whether permits are reserved for critical requests. It takes no lock.
func (d Dispatcher) HasReserve() bool { return d.Gate.reserve.size.Load() > 0 }
