package client

import (
	"context"
	"slices"
	"time"

	"weir/internal/base/backoff"
	"weir/tls"
)

const (
	lullPoll = 10 * time.Millisecond

	// reconnectTime is how long busy connections get to act on Connection: close or GOAWAY. Closing an HTTP/1 connection between
	// two requests can cross the second, so only those that stay idle this long are closed.
	reconnectTime = 300 * time.Millisecond
)

// MarkResumable says that the client reopens this response by itself when it ends, so that no shutdown needs to wait for it.
func (x *Exchange) MarkResumable() { x.ch.resumable.Store(x.ch.number) }

// isResumable reports whether c carries a tunnel, or a response that was marked resumable.
func (c *channel) isResumable() bool {
	state, marked := c.state.Load(), c.resumable.Load()
	return state&phaseMask == phaseTunnel || marked != 0 && marked == state>>phaseBits
}

// isRunning reports whether c serves a request that must finish.
func (c *channel) isRunning() bool {
	return c.state.Load()&phaseMask != phaseIdle && !c.isResumable() && !c.answered.Load()
}

// requestNumber is c.number for other goroutines.
func (c *channel) requestNumber() uint64 { return c.state.Load() >> phaseBits }

// AwaitRequests waits until the requests that are running now have ended, or ctx ends. It ignores later requests, tunnels and
// resumable responses.
func (s *Server) AwaitRequests(ctx context.Context) {
	running := map[*channel]uint64{}
	s.table.lock()
	for c := range s.table.channelsLocked {
		if c.isRunning() {
			running[c.channel] = c.requestNumber()
		}
	}
	s.table.unlock()
	isRunning := func(c *channel, number uint64) bool {
		s.table.lock()
		defer s.table.unlock()
		isOpen := c.index >= 0
		return isOpen && c.isRunning() && c.requestNumber() == number
	}
	for c, number := range running {
		// The wake-up lets the caller stop accepting before the last client is back with its next slow request.
		for isRunning(c, number) && ctx.Err() == nil {
			backoff.SleepOrWake(ctx, lullPoll, s.removed)
		}
	}
}

// AwaitLull ends the open connections after their current requests. It returns true once only tunnels and resumable responses
// are left, and false if ctx ends first. Call Leave before, and accept no connections meanwhile. The server can go on afterwards.
func (s *Server) AwaitLull(ctx context.Context) bool {
	s.table.lock()
	sessions := slices.Collect(s.table.sessionsLocked)
	s.table.unlock()
	for _, sess := range sessions {
		sess.Drain()
	}
	if !backoff.Sleep(ctx, reconnectTime) {
		return false
	}
	s.DrainListener("")
	for !s.isLull() {
		if !backoff.Sleep(ctx, lullPoll) {
			return false
		}
	}
	return true
}

func (s *Server) isLull() bool {
	s.table.lock()
	defer s.table.unlock()
	for c := range s.table.channelsLocked {
		if c.isRunning() {
			return false
		}
	}
	// A session without a stream is about to close, and may still be sending its last response.
	return len(s.resumableSessionsLocked()) == len(slices.Collect(s.table.sessionsLocked))
}

// resumableSessionsLocked returns the sessions that have streams, all of which are tunnels or resumable responses.
func (s *Server) resumableSessionsLocked() (found []*session) {
	resumable := s.resumableConnectionsLocked()
	for sess := range s.table.sessionsLocked {
		if resumable[sess.nc] {
			found = append(found, sess)
		}
	}
	return found
}

// resumableConnectionsLocked says for each connection that has channels whether they are all resumable.
func (s *Server) resumableConnectionsLocked() map[*tls.Conn]bool {
	resumable := map[*tls.Conn]bool{}
	for c := range s.table.channelsLocked {
		others, seen := resumable[c.nc]
		resumable[c.nc] = c.isResumable() && (others || !seen)
	}
	return resumable
}

// CutResumableAfter cuts the tunnels and resumable responses that are still open after a time, such as those whose clients have
// stopped reading. It also closes the HTTP/2 and HTTP/3 connections that served nothing else. The result cancels it.
func (s *Server) CutResumableAfter(d time.Duration) (cancel func() bool) {
	s.table.lock()
	before := s.resumableSessionsLocked() // Their streams may end in time, while the connection lingers.
	s.table.unlock()
	return time.AfterFunc(d, func() {
		s.table.lock()
		defer s.table.unlock()
		resumable := s.resumableConnectionsLocked()
		for _, sess := range append(before, s.resumableSessionsLocked()...) {
			if only, hasStreams := resumable[sess.nc]; only || !hasStreams {
				_ = sess.transport.Close() // It may be closed already.
			}
		}
		for c := range s.table.channelsLocked {
			if c.isResumable() {
				c.cut()
			}
		}
	}).Stop
}
