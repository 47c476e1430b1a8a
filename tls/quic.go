package tls

import (
	stdtls "crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/netip"
)

// A listener's QUIC connections don't pass through its Mux, but they share its limits, counters and certificates.

// NewQUICConn describes a QUIC connection. It has only addresses and TLS state: nothing can be read from it.
// In the mode [Unverified], the caller must set ClientCert to the result of [Mux.VerifyClient].
func NewQUICConn(remote, local netip.AddrPort, state stdtls.ConnectionState) *Conn {
	c := &Conn{Remote: plain(remote), Local: plain(local)}
	c.noteHandshake(state, clientAuth{})
	return c
}

// HasRoom reports whether Admit would agree now. It counts nothing.
func (m *Mux) HasRoom(client netip.Addr) bool {
	o := m.opts.Load()
	if o.needsHeader(client) || o.Connections > 0 && m.open.Load() >= int64(o.Connections) {
		return false
	}
	key := o.clientOf(client)
	bound := o.perIPAt(m.open.Load() + 1)
	return bound <= 0 || m.clients.count(key) < bound
}

// Admit counts a QUIC connection until leave is called, or refuses it.
func (m *Mux) Admit(client netip.Addr) (leave func(), ok bool) {
	o := m.opts.Load()
	if o.needsHeader(client) {
		m.accepted.Add(1)
		m.proxy.Add(1)
		return nil, false
	}
	key := o.clientOf(client)
	m.makeRoom(o, key)
	if !m.enter(o, key) {
		return nil, false
	}
	return func() {
		m.clients.leave(key)
		m.open.Add(-1)
	}, true
}

// needsHeader reports whether a peer must send a PROXY header, which QUIC can't carry. Without it, the clients behind a load balancer
// would share its address and be trusted like it.
func (o *MuxOptions) needsHeader(peer netip.Addr) bool { return o.ProxyProtocol && o.trusts(peer) }

// CountFailedHandshake counts a QUIC handshake that has failed.
func (m *Mux) CountFailedHandshake() { m.handshake.Add(1) }

// QUICConfig is GetConfigForClient for HTTP/3. It follows reloads and renewals.
func (m *Mux) QUICConfig(hello *stdtls.ClientHelloInfo) (*stdtls.Config, error) {
	o := m.opts.Load()
	if o.TLS == nil {
		return nil, errors.New("the listener no longer uses TLS")
	}
	f := o.frontend()
	if other, err := f.choose(hello); other != nil || err != nil {
		return f.view.refusalH3, err
	}
	return f.http3, nil
}

// VerifyClient returns the client certificate of a completed QUIC handshake if the listener's CA verifies it, or else nil.
func (m *Mux) VerifyClient(state stdtls.ConnectionState) *x509.Certificate {
	o := m.opts.Load()
	if o.TLS == nil {
		return nil
	}
	return o.frontend().clients.verifiedLeaf(state)
}

// dialedAddress returns the address that a handshake has come to.
func dialedAddress(hello *stdtls.ClientHelloInfo) netip.Addr {
	if c, ok := hello.Context().Value(connKey{}).(*Conn); ok {
		return c.Local.Addr().Unmap().WithZone("")
	}
	if udp, ok := hello.Conn.LocalAddr().(*net.UDPAddr); ok {
		return plain(udp.AddrPort()).Addr()
	}
	return netip.Addr{}
}
