package tls

import (
	"net"
	"sync"
	"time"
)

// This file relaxes a listener's limits while it has connections to spare.

// isCrowded reports whether that many open connections call for the strict limits. The threshold is no higher than half, because
// each connection may need a second file descriptor for its endpoint.
func (o *MuxOptions) isCrowded(open int64) bool {
	return o.Connections > 0 && open > int64(o.Connections)/2
}

// perIPAt returns the limit per client, or 0 for none. open includes the new connection.
func (o *MuxOptions) perIPAt(open int64) int {
	if o.LenientPerIP && !o.isCrowded(open) {
		return 0
	}
	return o.PerIP
}

// HeaderGrace returns the extra time for a request head that begins now. See [MuxOptions.HeaderGrace].
func (m *Mux) HeaderGrace() time.Duration {
	o := m.opts.Load()
	if o.isCrowded(m.open.Load()) {
		return 0
	}
	return o.HeaderGrace
}

// HeaderGrace is [Mux.HeaderGrace] of the Mux that accepted c, or 0 if there is none.
func (c *Conn) HeaderGrace() time.Duration {
	if c.mux == nil {
		return 0
	}
	return c.mux.HeaderGrace()
}

// gracedHandshakes holds the running handshakes that have extra time. They lose it when the listener fills up or closes.
type gracedHandshakes struct {
	mu  sync.Mutex
	all map[*Conn]gracedHandshake
}

type gracedHandshake struct {
	socket net.Conn  // Conn.Conn before the handshake replaces it
	due    time.Time // the deadline without grace
}

// limitHandshake sets c's deadline to due, plus any grace.
func (m *Mux) limitHandshake(c *Conn, due time.Time) {
	g := &m.graced
	g.mu.Lock()
	defer g.mu.Unlock()
	grace := m.HeaderGrace()
	select {
	case <-m.closed:
		grace = 0
	default:
	}
	_ = c.SetDeadline(due.Add(grace)) // the next read reports a failure
	if grace == 0 {
		return
	}
	if g.all == nil {
		g.all = map[*Conn]gracedHandshake{}
	}
	g.all[c] = gracedHandshake{socket: c.Conn, due: due}
}

// endHandshake clears the deadline that limitHandshake has set.
func (m *Mux) endHandshake(c *Conn) {
	m.graced.mu.Lock()
	delete(m.graced.all, c)
	m.graced.mu.Unlock()
	_ = c.SetDeadline(time.Time{}) // the next read reports a failure
}

// hasten takes the extra time away from all running handshakes.
func (g *gracedHandshakes) hasten() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, h := range g.all {
		_ = h.socket.SetDeadline(h.due) // it fails only if the connection is closed
	}
	g.all = nil
}
