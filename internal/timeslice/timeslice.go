// Package timeslice lets requests run during long background work on a single core.
//
// Go preempts a goroutine only after 10 ms, and runtime.Gosched returns without polling the network. So the work must sleep.
package timeslice

import (
	"runtime"
	"time"
)

// length is the time of work between two pauses, and of a pause.
const length = time.Millisecond

// Slicer divides one piece of work. The zero value is ready to use.
type Slicer struct{ began time.Time }

// Yield pauses if the work has run for a while. Call it often, and without a lock that requests need.
func (s *Slicer) Yield() {
	if s.began.IsZero() {
		s.began = time.Now()
	}
	if time.Since(s.began) < length {
		return
	}
	if hasOneCore() {
		time.Sleep(length)
	}
	s.began = time.Now()
}

// WorkIn returns the part of an elapsed time that sliced work has spent outside its pauses, at least.
func WorkIn(elapsed time.Duration) time.Duration {
	if hasOneCore() {
		return elapsed / 2
	}
	return elapsed
}

func hasOneCore() bool { return runtime.GOMAXPROCS(0) == 1 }
