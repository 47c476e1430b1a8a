package load

import (
	"net"
	"net/netip"
	"time"

	"weir/config"
	"weir/internal/mono"
	"weir/shaping"
)

// onlyLoopback reports whether all listeners are on loopback, so that it is the link to the clients.
func onlyLoopback(listeners []config.Listener) bool {
	for i := range listeners {
		host, _, _ := net.SplitHostPort(listeners[i].Address)
		if addr, _ := netip.ParseAddr(host); !addr.IsLoopback() && host != "localhost" {
			return false
		}
	}
	return true
}

// unreadFor is how long the network signal may be unreadable before the log says so.
const unreadFor = time.Second

// network follows the link's traffic.
type network struct {
	link   shaping.Link
	goodAt mono.Time // of the last good reading, or of the first try
	warned bool
}

// readNetworkLocked gives the gateway's meter the traffic on the link. It warns once if that can't be read.
func (m *Monitor) readNetworkLocked(s *Settings, now mono.Time) {
	n := &m.network
	if s.node.Network == 0 {
		*n = network{}
		return
	}
	n.link.Interface = s.networkInterface
	n.link.Loopback = s.onlyLoopback
	r := n.link.Read(now)
	m.node.meter.SetNetwork(r)
	switch {
	case r.Err == nil || n.goodAt == 0:
		n.goodAt = now
		n.warned = false
	case !n.warned && now.Sub(n.goodAt) > unreadFor:
		n.warned = true
		m.log.Warn("backpressure.signals.network cannot be read, so it does not count as load", "error", r.Err)
	}
}
