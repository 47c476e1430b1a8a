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
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"weir/gateway/conn"
	"weir/internal/base/mono"
	"weir/telemetry"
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
	shrunk    int // connections at the last forced collection; owned by Sweep

	removed chan struct{} // gets a token when a channel ends while the server is leaving; capacity 1

	mu       sync.Mutex
	channels map[*channel]*atomic.Pointer[string] // with their listeners' latest names
	sessions map[*session]struct{}
	emptied  chan struct{} // closed and replaced when the last connection of a draining server ends
	parking  parking
	cut      bool // a Drain has already cut connections and waited for them
}

// drainer is a connection that can be ended by GOAWAY.
type drainer interface{ Drain() }

// session is an HTTP/2 or HTTP/3 connection.
type session struct {
	drainer
	transport io.Closer // ends it at once
	nc        *tls.Conn
	listener  *Listener // as it was when the connection began
	sweeps    int       // that it has seen while the server is leaving; guarded by Server.mu
}

// New returns a server without listeners.
func New(o Options) *Server {
	s := &Server{
		opts:      o,
		turnstile: conn.NewTurnstile(),
		channels:  map[*channel]*atomic.Pointer[string]{},
		sessions:  map[*session]struct{}{},
		emptied:   make(chan struct{}),
	}
	s.removed = make(chan struct{}, 1)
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

// Cutting reports whether the time for draining is over.
func (s *Server) Cutting() bool { return s.cutting.Load() }

// configure brings c's listener up to date.
func (s *Server) configure(c *channel) {
	if all := s.listeners.Load(); all != c.config {
		c.config, c.listener = all, cmp.Or((*all)[c.listener.CurrentName()], c.listener)
	}
}

func (s *Server) add(c *channel) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.channels[c] = c.listener.latestName
	c.cutOff.Store(false)
	c.closing.Store(s.Draining())
	c.last.Store(s.Leaving())
}

// remove forgets a channel or a session; the other is nil.
func (s *Server) remove(c *channel, sess *session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.channels, c)
	delete(s.sessions, sess)
	if s.Leaving() {
		select {
		case s.removed <- struct{}{}:
		default:
		}
	}
	if s.Draining() && len(s.channels)+len(s.sessions) == 0 {
		close(s.emptied)
		s.emptied = make(chan struct{})
	}
}

// manyIdle is how many idle connections are worth a forced collection.
const manyIdle = 1024

// Sweep ends the exchanges whose clients have left while waiting for an endpoint, and parks idle connections. That also ends
// those whose half-close came together with their last request. One goroutine calls it a few times a second.
func (s *Server) Sweep() {
	s.dismissSessions()
	s.mu.Lock()
	var waiting, resting []*channel
	soon := mono.Now().Add(parkMargin)
	idle, all := len(s.sessions), len(s.channels)+len(s.sessions) // a busy session counts through its streams
	for c := range s.channels {
		state := c.state.Load()
		if state == c.swept && state&phaseMask == phaseWaiting {
			waiting = append(waiting, c)
		} else if state&phaseMask == phaseIdle || state&phaseMask == phaseTunnel {
			idle++
		}
		if state == c.swept && state&phaseMask == phaseIdle && state != c.rests.Load() && c.polling.Load() {
			c.rests.Store(state)
			resting = append(resting, c)
		}
		if c.parked != nil && c.ReadDue() < soon {
			s.resumeLocked(c)
		}
		c.swept = state
	}
	settled := s.parking.hasGrown()
	s.mu.Unlock()
	for _, c := range waiting {
		if c.gone() {
			c.endWait(c.swept)
		}
	}
	for _, c := range resting {
		c.Reread()
	}
	// Only a collection shrinks the stacks that requests have grown. Idle connections allocate nothing, so it could be minutes away.
	switch {
	case settled, all >= manyIdle && all > s.shrunk+s.shrunk/2 && idle > all-all/8:
		debug.FreeOSMemory()
		s.shrunk = all
	case all < s.shrunk/2:
		s.shrunk = all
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
	s.mu.Lock()
	for c := range s.channels {
		if c.isRunning() && c.state.Load()&phaseMask != phaseOutlasting {
			lost++
		}
		c.cut()
	}
	for sess := range s.sessions {
		sess.transport.Close()
	}
	waited := s.cut
	s.cut = waited || len(s.channels)+len(s.sessions) > 0
	s.mu.Unlock()
	if !waited {
		grace, cancel := context.WithTimeout(context.Background(), cutGrace)
		defer cancel()
		s.awaitEmpty(grace)
	}
	return lost
}

func (s *Server) awaitEmpty(ctx context.Context) {
	s.mu.Lock()
	open, emptied := len(s.channels)+len(s.sessions), s.emptied
	s.mu.Unlock()
	if open > 0 {
		select {
		case <-ctx.Done():
		case <-emptied:
		}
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

// drainIf is DrainListener for the connections that pass a test, which runs under the server's lock.
func (s *Server) drainIf(test func(listener string, nc *tls.Conn) bool) {
	var sessions []*session
	s.mu.Lock()
	for c, listener := range s.channels {
		if !test(*listener.Load(), c.nc) {
			continue
		}
		c.closing.Store(true)
		if c.parked != nil {
			s.resumeLocked(c)
		}
		switch c.state.Load() & phaseMask {
		case phaseIdle:
			c.Wake()
		case phaseReading:
			c.HastenRead(mono.Now().Add(drainHead))
		}
	}
	for sess := range s.sessions {
		if test(sess.listener.CurrentName(), sess.nc) {
			sessions = append(sessions, sess)
		}
	}
	s.mu.Unlock()
	for _, sess := range sessions {
		sess.Drain()
	}
}
