package load

import (
	"net"
	"net/netip"

	"weir/internal/base/mono"
	"weir/internal/config"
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

// readNetworkLocked gives the gateway's meter the traffic on the link.
func (m *Monitor) readNetworkLocked(s *Settings, now mono.Time) {
	if s.node.Network == 0 {
		m.link = shaping.Link{}
		return
	}
	m.link.Interface = s.networkInterface
	m.link.Loopback = s.onlyLoopback
	m.node.meter.SetNetwork(m.link.Read(now))
}
