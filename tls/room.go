package tls

import (
	"net"
	"net/netip"
	"time"

	"weir/internal/base/shortage"
)

// This file makes room at a listener that is nearly full. See MuxOptions.Evict.

// isNear reports whether open is in the last sixteenth of a limit. That part takes the arrivals while evicted
// connections close.
func isNear(open, limit int) bool { return open >= limit-limit/16 }

// makeRoom asks for evictions if a client's new connection comes near a limit.
func (m *Mux) makeRoom(o *MuxOptions, client netip.Addr) {
	open := int(m.open.Load())
	if o.Evict == nil || o.Connections == 0 || !isNear(open, o.Connections/2) {
		return
	}
	batch := shortage.Batch(o.Connections)
	m.relief.Use(1)
	m.clientRelief.Use(1)
	if isNear(open, o.Connections) {
		m.relief.Ask(func() int { return o.Evict(batch, m.counts) })
	}

	// Behind a TCP load balancer, the clients of all pools share one address, and its limit comes first.
	if o.LenientPerIP && o.PerIP > 0 && isNear(m.clients.count(client), o.PerIP) {
		isOwn := func(c *Conn) bool { return m.counts(c) && o.clientOf(c.Remote.Addr()) == client }
		m.clientRelief.Ask(func() int { return o.Evict(batch, isOwn) })
	}
}

// awaitRoom waits while the listener is full and evicted connections are closing. The kernel's backlog holds the arrivals.
func (m *Mux) awaitRoom(o *MuxOptions) {
	for o.Connections > 0 && m.open.Load() >= int64(o.Connections) && m.relief.IsUnderWay() {
		select {
		case <-time.After(time.Millisecond):
		case <-m.closed:
			return
		}
	}
}

// counts reports whether c counts against m's limits. A QUIC connection has no Mux, so its address decides.
func (m *Mux) counts(c *Conn) bool {
	if c.mux != nil {
		return c.mux == m
	}
	tcp, _ := m.ln.Addr().(*net.TCPAddr)
	own := plain(tcp.AddrPort())
	return own == c.Local || (own.Addr().IsUnspecified() && own.Port() == c.Local.Port())
}

func (o *MuxOptions) reportDescriptor(c *Conn) {
	if o.OnAccept == nil || c.tcp == nil {
		return
	}
	if raw, err := c.tcp.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { o.OnAccept(int(fd)) }) // It fails only if the connection is closed.
	}
}
