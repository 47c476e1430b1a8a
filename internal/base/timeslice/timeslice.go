// Package timeslice lets requests run during long background work on a single core.
//
// Go preempts a goroutine only after 10 ms, and runtime.Gosched returns without polling the network. So the work must sleep.
package timeslice

import (
	"runtime"
	"sync"
	"time"
)

const (
	pause       = 900 * time.Microsecond // An idle runtime sleeps for about a millisecond anyway.
	pauseFactor = 3                      // time of a pause over that of the work after it
)

// turn makes concurrent pieces of work pause one after another. Otherwise each would run in the others' pauses.
var turn sync.Mutex

// Slicer divides one piece of work. The zero value is ready to use.
type Slicer struct{ until time.Time }

// Yield pauses if the work has run for a while. Call it often, and without a lock that requests need.
func (s *Slicer) Yield() {
	now := time.Now()
	if now.Before(s.until) {
		return
	}
	if !s.until.IsZero() && hasOneCore() {
		turn.Lock()
		defer turn.Unlock()
		now = time.Now()
		time.Sleep(pause) //nolint:forbidigo // only a sleep makes the runtime poll the network
	}
	// A busy gateway takes longer to come back, and the work must still get its share.
	s.until = time.Now().Add(max(pause, time.Since(now)) / pauseFactor)
}

// WorkIn returns the part of an elapsed time that sliced work has spent outside its pauses, at least.
func WorkIn(elapsed time.Duration) time.Duration {
	if hasOneCore() {
		return elapsed / (1 + pauseFactor)
	}
	return elapsed
}

func hasOneCore() bool { return runtime.GOMAXPROCS(0) == 1 }
