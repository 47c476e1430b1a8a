package client

import (
	"runtime/debug"

	"weir/internal/base/mono"
)

// manyIdle is how many idle connections are worth a forced collection.
const manyIdle = 1024

// sweeper is the state that Sweep keeps between its calls.
type sweeper struct {
	shrunk int // connections at the last forced collection

	parked, parkedNoted int // parked connections at the last call of hasSettled, and when that was last true
}

// census counts connections. A busy session counts through its streams.
type census struct{ all, idle, parked int }

// Sweep ends the exchanges whose clients have left while waiting for an endpoint, and parks idle connections. That also ends
// those whose half-close came together with their last request. One goroutine calls it a few times a second.
func (s *Server) Sweep() {
	s.dismissSessions()
	var sum census
	for i := range s.table {
		s.table[i].sweep(&sum)
	}
	// Only a collection shrinks the stacks that requests have grown. Idle connections allocate nothing, so it could be minutes away.
	w := &s.sweeper
	hasGrownIdle := sum.all >= manyIdle && sum.all > w.shrunk+w.shrunk/2 && sum.idle > sum.all-sum.all/8
	switch {
	case w.hasSettled(sum.parked), hasGrownIdle:
		debug.FreeOSMemory()
		w.shrunk = sum.all
	case sum.all < w.shrunk/2:
		w.shrunk = sum.all
	}
}

// hasSettled reports whether many more connections are parked than the last time that it was true, and no more are coming.
func (w *sweeper) hasSettled(parked int) bool {
	if parked == 0 {
		w.parkedNoted = 0
	}
	settled := parked <= w.parked && parked >= w.parkedNoted+max(manyIdle, w.parkedNoted/8)
	w.parked = parked
	if settled {
		w.parkedNoted = parked
	}
	return settled
}

// sweep is Sweep for one part. It holds the lock only to copy the list of channels, and to resume parked ones.
func (p *tablePart) sweep(sum *census) {
	p.mu.Lock()
	channels := append(p.sweeping, p.channels...)
	sum.all += len(p.channels) + len(p.sessions)
	sum.idle += len(p.sessions)
	sum.parked += len(p.parking.byFD)
	p.mu.Unlock()

	soon := mono.Now().Add(parkMargin)
	for _, c := range channels {
		state := c.state.Load()
		if phase := state & phaseMask; phase == phaseIdle || phase == phaseTunnel {
			sum.idle++
		}
		if state == c.swept {
			p.sweepUnchanged(c.channel, soon)
		}
		c.swept = state
	}
	clear(channels)
	p.sweeping = channels[:0]
}

// sweepUnchanged handles a channel that is in the same state as at the last sweep. Parked ones that time out before soon are
// resumed.
func (p *tablePart) sweepUnchanged(c *channel, soon mono.Time) {
	switch phase := c.swept & phaseMask; {
	case phase == phaseWaiting:
		if c.gone() {
			c.endWait(c.swept)
		}
	case phase != phaseIdle:
	case c.swept != c.rests.Load() && c.polling.Load():
		c.rests.Store(c.swept)
		c.Reread()
	case c.ReadDue() < soon:
		p.mu.Lock()
		defer p.mu.Unlock()
		if c.parked != nil {
			c.resumeLocked()
		}
	}
}
