package tls

import (
	stdtls "crypto/tls"
	"crypto/x509"
	"net"
	"net/netip"
)

// Conn is a connection that is ready for its first request. The handler that got it must close it.
type Conn struct {
	// Conn is a *net.TCPConn in clear text or a *crypto/tls.Conn, never a wrapper, if the listener is TCP's.
	net.Conn
	// Remote and Local come from a trusted PROXY header, or else from the socket. They are unmapped and have no zone. They are invalid
	// on a non-TCP listener.
	Remote, Local netip.AddrPort

	Secure     bool              // TLS ends here
	Offloaded  bool              // the trusted proxy that sent the PROXY header terminated TLS
	Protocol   string            // by ALPN: "", "http/1.1", "h2" or "h3"
	ServerName string            // by SNI, as sent; "" if none or in clear text
	ClientCert *x509.Certificate // verified leaf, or nil
	Raw        *net.TCPConn      // the underlying connection; nil on a non-TCP listener

	mux      *Mux
	opts     *MuxOptions
	client   netip.Addr // whom the connection counts for
	detached *bool      // tells the running handler's goroutine to leave the connection open
}

// Detachable reports whether the handler may call Detach.
func (c *Conn) Detachable() bool { return c.opts != nil && c.opts.Detachable }

// Detach lets the connection outlive its handler, which must return without touching it again. It counts as open until a handler
// returns that has not detached it.
func (c *Conn) Detach() { *c.detached = true }

// Resume runs another handler for a detached connection, in another goroutine.
func (c *Conn) Resume(handle func(*Conn)) { c.mux.start(job{c, handle}) }

func newConn(c net.Conn) *Conn {
	raw, _ := c.(*net.TCPConn)
	return &Conn{Conn: c, Raw: raw, Remote: addrPort(c.RemoteAddr()), Local: addrPort(c.LocalAddr())}
}

func addrPort(a net.Addr) netip.AddrPort {
	t, ok := a.(*net.TCPAddr)
	if !ok {
		return netip.AddrPort{}
	}
	return plain(t.AddrPort())
}

// plain gives an address the one spelling that it is compared and counted by.
func plain(a netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(a.Addr().Unmap().WithZone(""), a.Port())
}

// secure fills in what the handshake told.
func (c *Conn) secure(t *stdtls.Conn) {
	c.Conn = t
	c.noteHandshake(t.ConnectionState())
}

func (c *Conn) noteHandshake(s stdtls.ConnectionState) {
	c.Secure = true
	c.Protocol = s.NegotiatedProtocol
	c.ServerName = s.ServerName
	if len(s.VerifiedChains) > 0 {
		c.ClientCert = s.VerifiedChains[0][0]
	}
}
