package h2

import (
	"errors"
	"time"

	"weir/internal/base/budget"
	"weir/internal/base/mono"
)

// This file is the flow control of what a peer sends. The connection's window returns as soon as data arrives, so
// a stream that nobody reads holds up no other. The streams' windows and the caller's budget bound the memory.

const (
	// streamWindow is the window of a stream until its body is being read. A peer may send about that much before it has
	// seen any setting.
	streamWindow = 64 << 10
	// FirstWindow is streamWindow, for callers that count it in advance.
	FirstWindow = streamWindow
	// largeWindow is the window of a body that is read quickly, while the budget has spare bytes.
	largeWindow = 512 << 10
	// connWindow is what a client may have on the network, for all its streams together.
	connWindow = 1 << 20

	// slowHalf is the time for half a window from which the window shrinks again.
	slowHalf = time.Second
	// minBacklog is how many unread bytes a stream may have before its first window counts. So an idle stream costs nothing.
	minBacklog = smallBuffer
)

// ErrNoMemory is the error of reading a stalled request body for whose unread bytes the budget had no room.
var ErrNoMemory = errors.New("the gateway has no memory to buffer the stream")

// inflow is a stream's receive window, and what that counts in a budget.
type inflow struct {
	recvWindow int64     // bytes that the peer may still send
	owed       int64     // bytes that were read since the last WINDOW_UPDATE
	growth     int64     // size of the window beyond streamWindow, all of which is counted
	updatedAt  mono.Time // time of the last WINDOW_UPDATE, or 0

	hold       budget.Hold // never nil
	prepaid    bool        // whether the caller has counted the first window
	backlogged bool        // whether the stream itself has counted it
	awaited    bool        // whether a Read is waiting
}

// Count makes the stream count its buffer with hold, in place of any earlier one. nil ends that. prepaid says that the
// caller has counted FirstWindow, so reads can't fail with ErrNoMemory. hold is called under the connection's lock.
func (s *stream) Count(hold budget.Hold, prepaid bool) {
	s.c.mu.Lock()
	defer s.c.mu.Unlock()
	s.countLocked(hold, prepaid)
}

func (s *stream) countLocked(hold budget.Hold, prepaid bool) {
	s.endBacklogLocked()
	if s.growth > 0 {
		s.hold(-int(s.growth), budget.Forced)
	}
	if hold == nil {
		hold = budget.Unlimited
	}
	s.hold = hold
	s.prepaid = prepaid
	if s.growth > 0 {
		hold(int(s.growth), budget.Forced)
	}
	s.countBacklogLocked()
}

// countBacklogLocked counts the first window once unread bytes pile up in it.
func (s *stream) countBacklogLocked() {
	if !s.prepaid && !s.backlogged && s.in.size > minBacklog {
		s.backlogged = s.hold(streamWindow, budget.Forced)
	}
}

func (s *stream) endBacklogLocked() {
	if s.backlogged {
		s.backlogged = false
		s.hold(-streamWindow, budget.Forced)
	}
}

// putLocked takes a piece of the body.
func (s *stream) putLocked(p []byte) {
	s.in.write(p)
	s.countBacklogLocked()

	// A response is never dropped here, because the server has acted. The caller cuts off a client that reads too slowly.
	isStalled := s.backlogged && !s.c.client && !s.awaited && s.in.size > streamWindow/2
	if isStalled && !s.hold(0, budget.Urgent) {
		s.readErr = ErrNoMemory
		s.dropLocked()
	}
	s.readable.Signal()
}

// dropLocked forgets what has come and was not read.
func (s *stream) dropLocked() {
	s.in.reset()
	s.emptiedLocked()
}

// emptiedLocked gives back what a stream without unread bytes no longer needs.
func (s *stream) emptiedLocked() {
	s.endBacklogLocked()
	if s.remoteEnd && s.growth > 0 {
		s.hold(-int(s.growth), budget.Forced)
		s.growth = 0
	}
}

// tookLocked lets the peer send n bytes more. isRead is false for padding, which must not make the window grow.
func (s *stream) tookLocked(n int, isRead bool) {
	if s.remoteEnd || s.err != nil {
		return
	}
	s.owed += int64(n)
	startsLongBody := isRead && s.updatedAt == 0 && s.left > s.recvWindow
	if s.owed < (streamWindow+s.growth)/2 && !startsLongBody {
		return
	}
	if isRead {
		s.resizeLocked(mono.Now())
	}
	if s.owed > 0 {
		s.c.out = appendWindowUpdate(s.c.roomLocked(), s.id, s.owed)
		s.recvWindow += s.owed
		s.owed = 0
	}
}

// resizeLocked grows or shrinks the window by changing the next update.
func (s *stream) resizeLocked(now mono.Time) {
	// A body of unknown length may be a quiet stream, so it must first show its speed.
	isQuick := s.left > 0
	if s.updatedAt != 0 {
		isQuick = now.Sub(s.updatedAt) < slowHalf
	}
	s.updatedAt = now
	change := largeWindow - streamWindow - s.growth
	if s.left >= 0 {
		change = max(0, min(change, s.left-s.recvWindow-s.owed))
	}
	if !isQuick || !s.hold(int(change), budget.Spare) {
		change = -min(s.growth, s.owed)
		s.hold(int(change), budget.Forced)
	}
	s.growth += change
	s.owed += change
}

// oweLocked gives n bytes of the connection's window back, if not at once.
func (c *base) oweLocked(n int) {
	c.owed += int64(n)
	if c.owed >= c.mostWindow/4 && c.err == nil {
		c.out = appendWindowUpdate(c.roomLocked(), 0, c.owed)
		c.recvWindow += c.owed
		c.owed = 0
	}
}
