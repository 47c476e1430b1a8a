package tls

import (
	"bytes"
	"crypto/sha256"
	stdtls "crypto/tls"
	"fmt"
	"slices"
	"time"

	"weir/internal/net/vhost"
)

// frontend is what the handshakes of one listener use. It is immutable.
type frontend struct {
	view    *view
	clients clientAuth

	index *vhost.Index  // nil if the listener serves the store's common certificates
	hosts []virtualHost // in the order of index
	scope digest        // of the sessions, if there is no index

	http1, http2, http3 *stdtls.Config
}

// virtualHost is a loaded [VirtualHost].
type virtualHost struct {
	certs []*stdtls.Certificate // preferred first
	scope digest                // of its sessions
}

// frontendOf returns a listener's frontend. A listener that a reload has removed gets one that refuses every handshake.
func (v *view) frontendOf(listener string) *frontend {
	if f := v.frontends[listener]; f != nil {
		return f
	}
	return v.closed
}

func (v *view) newFrontend(listener string, o ListenerOptions) *frontend {
	f := &frontend{view: v, clients: clientAuth{mode: o.ClientAuth}}
	if o.ClientAuth != None {
		f.clients.ca = v.clientCAs[o.ClientCA]
	}
	f.scope = f.clients.scope("", "")
	if o.VirtualHosts != nil {
		var patterns []string
		for _, h := range o.VirtualHosts {
			patterns = append(patterns, h.Host)
			f.hosts = append(f.hosts, virtualHost{certs: v.certificatesOf(h), scope: f.clients.scope(listener, h.Host)})
		}
		f.index = vhost.NewIndex(patterns)
	}
	f.http1 = f.config("http/1.1")
	f.http2 = f.config("h2", "http/1.1")
	f.http3 = f.config("h3")
	f.http3.GetConfigForClient = nil // Mux.QUICConfig has chosen already.
	return f
}

func (v *view) certificatesOf(h VirtualHost) (certs []*stdtls.Certificate) {
	for _, files := range h.Certificates {
		certs = append(certs, v.hostPairs[files].cert)
	}
	slices.SortStableFunc(certs, byPreference)
	return certs
}

func (f *frontend) config(protocols ...string) *stdtls.Config {
	return &stdtls.Config{
		MinVersion:         f.view.o.MinVersion,
		CipherSuites:       suites,
		NextProtos:         protocols,
		GetConfigForClient: f.choose,
		GetCertificate:     f.certificate,
		ClientAuth:         handshakeModes[f.clients.mode],
		ClientCAs:          f.clients.ca.roots,
		WrapSession:        f.wrapSession,
		UnwrapSession:      f.unwrapSession,
	}
}

// choose is GetConfigForClient. It refuses a name before crypto/tls looks at session tickets.
func (f *frontend) choose(hello *stdtls.ClientHelloInfo) (*stdtls.Config, error) {
	if f.index == nil {
		return f.view.choose(hello)
	}
	if isChallenge(hello) || f.index.Find(hello.ServerName) == vhost.None {
		return f.view.refusal, nil
	}
	return nil, nil
}

// certificate is GetCertificate, for the names that choose lets through.
func (f *frontend) certificate(hello *stdtls.ClientHelloInfo) (*stdtls.Certificate, error) {
	if f.index == nil {
		return f.view.certificate(hello)
	}
	return f.hosts[f.index.Find(hello.ServerName)].pick(hello, time.Now()), nil
}

// pick returns a certificate that the client supports, and prefers one that covers the requested name.
func (h *virtualHost) pick(hello *stdtls.ClientHelloInfo, now time.Time) *stdtls.Certificate {
	fits := func(c *stdtls.Certificate) bool { return hello.SupportsCertificate(c) == nil }
	if len(h.certs) == 1 || slices.ContainsFunc(h.certs, fits) {
		return pick(h.certs, hello, now)
	}
	nameless := *hello
	nameless.ServerName = "" // SupportsCertificate then checks only the algorithms.
	return pick(h.certs, &nameless, now)
}

// SharesCertificate reports whether host's virtual host has a certificate in common with the one that the connection's SNI selects.
// The certificates may come from different files. It is false for QUIC, and on a listener without virtual hosts.
func (c *Conn) SharesCertificate(host string) bool {
	if c.mux == nil || !c.Secure {
		return false
	}
	o := c.mux.opts.Load()
	return o.TLS != nil && o.frontend().shareCertificate(c.ServerName, host)
}

func (f *frontend) shareCertificate(a, b string) bool {
	if f.index == nil {
		return false
	}
	first, second := f.index.Find(a), f.index.Find(b)
	return first != vhost.None && second != vhost.None && slices.ContainsFunc(f.hosts[first].certs, f.hosts[second].has)
}

func (h *virtualHost) has(cert *stdtls.Certificate) bool {
	return slices.ContainsFunc(h.certs, func(own *stdtls.Certificate) bool { return own.Leaf.Equal(cert.Leaf) })
}

// scope identifies everything that a full handshake has checked. A session is resumed only within the scope that it began in.
func (a clientAuth) scope(listener, host string) digest {
	return sha256.Sum256(fmt.Appendf(nil, "%d %x %q %q", a.mode, a.ca.sum, listener, host))
}

// scopeOf returns the scope of a handshake that choose has let through.
func (f *frontend) scopeOf(state stdtls.ConnectionState) []byte {
	if f.index == nil {
		return f.scope[:]
	}
	return f.hosts[f.index.Find(state.ServerName)].scope[:]
}

func (f *frontend) wrapSession(state stdtls.ConnectionState, session *stdtls.SessionState) ([]byte, error) {
	session.Extra = append(session.Extra, f.scopeOf(state))
	return f.view.tickets.EncryptTicket(state, session)
}

// unwrapSession ignores a ticket from another scope, so the client gets a full handshake.
func (f *frontend) unwrapSession(ticket []byte, state stdtls.ConnectionState) (*stdtls.SessionState, error) {
	session, err := f.view.tickets.DecryptTicket(ticket, state)
	if session == nil {
		return nil, err
	}
	scope := f.scopeOf(state)
	if !slices.ContainsFunc(session.Extra, func(extra []byte) bool { return bytes.Equal(extra, scope) }) {
		return nil, nil
	}
	return session, nil
}
