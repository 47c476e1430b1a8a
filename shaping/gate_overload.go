package shaping

import (
	"time"

	"weir/internal/base/mono"
	"weir/shaping/overload"
)

// This file makes the queue follow the overload controller. A limit that is being tested may be a false alarm, so its queue is
// no reason to shed requests, or to refuse them by a forecast.

// testGrace is the time for the queue to empty after a false alarm.
const testGrace = 500 * time.Millisecond

// Overload returns the state of the gate's overload controller, or the zero value if it has none. It takes no lock.
func (g *Gate) Overload() overload.Status {
	if s := g.overload.Load(); s != nil {
		return *s
	}
	return overload.Status{}
}

// SetOverload makes s, the dispatcher's status, the gate's own. At most spare requests of exempt routes run without a permit.
func (l *Lease) SetOverload(s overload.Status, spare int) {
	g := l.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	l.spare = spare
	g.overload.Store(&s)
	g.noteTestLocked()
}

// noteTestLocked renews the grace period while a test runs.
func (g *Gate) noteTestLocked() {
	if s := g.overload.Load(); s != nil && s.State == overload.Testing {
		g.testEnd = g.now.Add(testGrace)
	}
}

// meetsTestLocked reports whether a request that arrived at that time waits for a test, or behind what a false alarm has queued.
func (g *Gate) meetsTestLocked(arrived mono.Time) bool {
	if g.config.LongWait == 0 {
		return false
	}
	state := g.Overload().State
	if state == overload.Open || state == overload.Starting {
		return g.testEnd != 0 && arrived < g.testEnd
	}
	return state == overload.Testing
}
