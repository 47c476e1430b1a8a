// Package client is the gateway's side towards clients. It reads requests from HTTP/1 connections and HTTP/2 or HTTP/3 streams, and hands
// each to the pipeline as an [Exchange]. It frames responses, cuts clients that are too slow, drops unread bodies, and drains.
// It knows no routes, pools or policies.
//
// A request allocates nothing, and an idle connection holds no buffer, in clear text not even a goroutine. A cleartext keep-alive request that arrives in one piece
// costs two system calls.
package client

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"sync/atomic"
	"time"

	"weir/internal/base/backoff"
	"weir/internal/base/mono"
	"weir/internal/net/conn"
	"weir/internal/telemetry"
	"weir/tls"
)

// Options configure a Server.
type Options struct {
	Serve func(*Exchange) // answers one request; nothing may use the exchange after it returns
	Hub   *telemetry.Hub
	Log   *slog.Logger
}

// Server serves client connections. Its methods are safe for concurrent use.
type Server struct {
	opts      Options
	listeners atomic.Pointer[Listeners]
	turnstile *conn.Turnstile
	open      atomic.Int64 // connections that pass the turnstile
	floods    conn.FloodLog
	leaving   atomic.Bool
	draining  atomic.Bool
	cutting   atomic.Bool
	cut       atomic.Bool // a Drain has already cut connections and waited for them
	table     table
	sweeper   sweeper

	removed chan struct{} // gets a token when a channel ends while the server is leaving or draining; capacity 1
}

// drainer is a connection that can be ended by GOAWAY.
type drainer interface{ Drain() }

// session is an HTTP/2 or HTTP/3 connection.
type session struct {
	drainer
	transport io.Closer // ends it at once
	nc        *tls.Conn
	listener  *Listener  // as it was when the connection began
	sweeps    int        // number of sweeps since Leave; owned by the sweep
	part      *tablePart // its place in the server's table
	streams   occupancy
}

// New returns a server without listeners.
func New(o Options) *Server {
	s := &Server{
		opts:      o,
		turnstile: conn.NewTurnstile(),
		table:     newTable(),
		removed:   make(chan struct{}, 1),
	}
	s.listeners.Store(new(Listeners))
	return s
}

// SetListeners applies l to all later requests. The connections of a listener that l lacks keep their last limits.
func (s *Server) SetListeners(l Listeners) {
	previous := *s.listeners.Load()
	l.succeed(previous)
	s.listeners.Store(&l)
	for _, was := range previous {
		if now := l[was.CurrentName()]; now != nil && now.TLS {
			s.drainOutdated(was, now)
		}
	}
}

// Draining reports whether Drain was called.
func (s *Server) Draining() bool { return s.draining.Load() }

// configure brings c's listener up to date.
func (s *Server) configure(c *channel) {
	if all := s.listeners.Load(); all != c.config {
		c.config, c.listener = all, cmp.Or((*all)[c.listener.CurrentName()], c.listener)
	}
}

func (s *Server) add(c *channel) {
	p := s.table.pick()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.addLocked(c)
	c.cutOff.Store(false)
	c.closing.Store(s.Draining())
	c.last.Store(s.Leaving())
}

func (s *Server) remove(c *channel) {
	c.part.mu.Lock()
	c.part.removeLocked(c)
	c.part.mu.Unlock()
	s.noteRemoval()
}

// addSession adds a session in place of the channel that has read its preface. from is nil if there is none.
func (s *Server) addSession(sess *session, from *channel) {
	sess.part = s.table.pick()
	if from != nil {
		sess.part = from.part
	}
	sess.part.mu.Lock()
	defer sess.part.mu.Unlock()
	if from != nil {
		sess.part.removeLocked(from)
	}
	sess.part.sessions[sess] = struct{}{}
}

func (s *Server) removeSession(sess *session) {
	sess.part.mu.Lock()
	delete(sess.part.sessions, sess)
	sess.part.mu.Unlock()
	s.noteRemoval()
}

func (s *Server) noteRemoval() {
	if s.Leaving() || s.Draining() {
		select {
		case s.removed <- struct{}{}:
		default:
		}
	}
}

const (
	drainHead = time.Second // for a request to arrive on a draining connection
	cutGrace  = time.Second // for requests that were cut to be settled, so that their cost is saved with the rest
)

// Drain closes idle connections, and answers the requests in flight with Connection: close. It returns when no connection is left.
// If ctx ends first, it cuts the rest and returns how many requests that cost. Tunnels and resumable responses don't count,
// nor do requests that no client waits for.
func (s *Server) Drain(ctx context.Context) (lost int) {
	s.draining.Store(true)
	s.DrainListener("")
	s.awaitEmpty(ctx)

	s.cutting.Store(true)
	s.table.lock()
	for c := range s.table.channelsLocked {
		if c.isRunning() && c.state.Load()&phaseMask != phaseOutlasting {
			lost++
		}
		c.cut()
	}
	for sess := range s.table.sessionsLocked {
		sess.transport.Close()
	}
	mustWait := !s.table.isEmptyLocked() && !s.cut.Swap(true)
	s.table.unlock()
	if mustWait {
		grace, cancel := context.WithTimeout(context.Background(), cutGrace)
		defer cancel()
		s.awaitEmpty(grace)
	}
	return lost
}

func (s *Server) awaitEmpty(ctx context.Context) {
	for !s.table.isEmpty() && ctx.Err() == nil {
		backoff.SleepOrWake(ctx, lullPoll, s.removed)
	}
}

// DrainListener closes the idle connections of a listener and lets the others finish. It doesn't wait. "" means all listeners.
func (s *Server) DrainListener(name string) {
	s.drainIf(func(listener string, _ *tls.Conn) bool { return name == "" || listener == name })
}

// DrainConns is DrainListener for the connections that pass a test, which must not block.
func (s *Server) DrainConns(test func(*tls.Conn) bool) {
	s.drainIf(func(_ string, nc *tls.Conn) bool { return test(nc) })
}

// DrainConnOf closes the connection of a running exchange once its requests have ended.
func (s *Server) DrainConnOf(x *Exchange) {
	if x.HTTP2 {
		s.DrainConns(func(nc *tls.Conn) bool { return nc == x.Conn })
	} else {
		x.ch.closing.Store(true)
	}
}

// drainIf is DrainListener for the connections that pass a test, which runs under the table's locks.
func (s *Server) drainIf(test func(listener string, nc *tls.Conn) bool) {
	var sessions []*session
	s.table.lock()
	for c := range s.table.channelsLocked {
		if !test(*c.listenerName.Load(), c.nc) {
			continue
		}
		c.closing.Store(true)
		if c.parked != nil {
			c.resumeLocked()
		}
		switch c.state.Load() & phaseMask {
		case phaseIdle:
			c.Wake()
		case phaseReading:
			c.HastenRead(mono.Now().Add(drainHead))
		}
	}
	for sess := range s.table.sessionsLocked {
		if test(sess.listener.CurrentName(), sess.nc) {
			sessions = append(sessions, sess)
		}
	}
	s.table.unlock()
	for _, sess := range sessions {
		sess.Drain()
	}
}
