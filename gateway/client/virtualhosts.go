package client

import (
	"net/http"
	"slices"

	"weir/gateway/verdict"
	"weir/internal/config"
	"weir/internal/net/http1"
	"weir/internal/net/vhost"
	"weir/tls"
)

// This file keeps requests and connections within a listener's virtual hosts.

var (
	unknownHost = verdict.Verdict{Reason: verdict.NoRoute, Detail: "no virtual host of this listener matches the host"}
	misdirected = verdict.Verdict{Reason: verdict.Misdirected, Detail: "the connection belongs to another virtual host: open a new one, with this host as SNI"}
)

// virtualHosts are the host patterns of one listener.
type virtualHosts struct {
	index    *vhost.Index
	patterns []string // The index returns positions in this list.
}

func newVirtualHosts(hosts []config.VirtualHost) *virtualHosts {
	patterns := make([]string, len(hosts))
	for i, h := range hosts {
		patterns[i] = h.Host
	}
	return &virtualHosts{index: vhost.NewIndex(patterns), patterns: patterns}
}

// equal reports whether both have the same patterns. Either may be nil.
func (v *virtualHosts) equal(other *virtualHosts) bool {
	if v == nil || other == nil {
		return v == other
	}
	return slices.Equal(v.patterns, other.patterns)
}

// AdmitHost refuses a request whose host selects no virtual host, or another one than its connection's SNI.
func (l *Listener) AdmitHost(serverName, host string) verdict.Verdict {
	if l.hosts == nil {
		return verdict.Verdict{}
	}
	switch wanted := l.hosts.index.Find(host); {
	case wanted == vhost.None:
		return unknownHost
	case host != serverName && wanted != l.hosts.index.Find(serverName):
		return misdirected
	}
	return verdict.Verdict{}
}

// AdmitHost is [Listener.AdmitHost] for the exchange's connection. A WebSocket may use the connection of another virtual host that
// has the same certificate, because Chromium sends it there, and doesn't retry after a 421. That skips no access rule: client
// certificates are checked for the whole listener, and routes go by the request's host.
func (x *Exchange) AdmitHost(host string) verdict.Verdict {
	v := x.Listener.AdmitHost(x.Conn.ServerName, host)
	if v == misdirected && x.opensWebSocket() && x.Conn.SharesCertificate(host) {
		return verdict.Verdict{}
	}
	return v
}

func (x *Exchange) opensWebSocket() bool {
	protocol, _ := x.Head.Get(http1.Upgrade)
	return x.Upgrade && string(x.Head.Method()) == http.MethodGet && http1.EqualFold(protocol, "websocket")
}

// virtualHostOf returns the pattern that a name selects, or "".
func (l *Listener) virtualHostOf(name string) string {
	if l.hosts == nil {
		return ""
	}
	if n := l.hosts.index.Find(name); n != vhost.None {
		return l.hosts.patterns[n]
	}
	return ""
}

// drainOutdated drains the connections whose handshake would go differently after a listener has changed from was to now.
// Their clients reconnect, get the certificate of the right virtual host, and pass the new check of their own certificates.
func (s *Server) drainOutdated(was, now *Listener) {
	hasOwnClientAuth := was.ClientAuth != nil || now.ClientAuth != nil
	switch {
	case hasOwnClientAuth && was.clientAuth != now.clientAuth:
		s.DrainListener(now.Name)
	case !was.hosts.equal(now.hosts):
		s.drainIf(func(listener string, nc *tls.Conn) bool {
			return listener == now.Name && was.virtualHostOf(nc.ServerName) != now.virtualHostOf(nc.ServerName)
		})
	}
}
