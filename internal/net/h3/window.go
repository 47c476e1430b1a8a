package h3

import (
	"time"

	"weir/internal/base/backoff"
	"weir/internal/base/budget"
)

// quic-go doubles a stream's window whenever the body is read faster than one window in four round trips, and has no
// way to cap a single stream. So a stream counts each doubling before it can happen. If the budget has no spare bytes,
// the stream reads just too slowly to cause it.
const (
	streamWindow    = 32 << 10
	maxStreamWindow = 2 << 20

	pacedRoundTrips = 5 // time for one window that is safely too slow
)

// window is the upper bound of a stream's receive window. Its reader owns it.
type window struct {
	hold   budget.Hold // nil: nothing is counted
	growth int         // counted bytes beyond streamWindow
	read   int         // bytes read since began
	began  time.Time
}

// Count makes the stream count the growth of its window with hold. nil gives that back. No read may be running.
// QUIC can't tell how much of the first window is in use, so the caller counts that in any case.
func (s *Stream) Count(hold budget.Hold, _ bool) {
	s.window.release()
	s.window.hold = hold
}

func (w *window) release() {
	if w.growth > 0 {
		w.hold(-w.growth, budget.Forced)
		w.growth = 0
	}
}

// took notes a read of n bytes, with left more to come or a negative number. It returns the pause before the next read.
func (w *window) took(n int, left int64, now time.Time, roundTrip time.Duration) (pause time.Duration) {
	size := streamWindow + w.growth
	holdsRest := left >= 0 && left <= int64(size)
	if w.hold == nil || holdsRest || size == maxStreamWindow {
		return 0
	}
	if w.read == 0 {
		w.began = now
	}
	w.read += n
	if w.read < size/2 {
		return 0
	}
	pause = pacedRoundTrips*roundTrip*time.Duration(w.read)/time.Duration(size) - now.Sub(w.began)
	w.read = 0
	if pause > 0 && w.hold(size, budget.Spare) {
		w.growth += size
		return 0
	}
	return max(0, pause)
}

// pace follows a read of n bytes of the body.
func (s *Stream) pace(n int) {
	if s.expected == 0 {
		s.window.release()
		return
	}
	roundTrip := s.conn.quic.ConnectionStats().SmoothedRTT
	if pause := s.window.took(n, s.expected, time.Now(), roundTrip); pause > 0 {
		backoff.Sleep(s.quic.Context(), pause)
	}
}
