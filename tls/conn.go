package tls

import (
	stdtls "crypto/tls"
	"crypto/x509"
	"net"
	"net/netip"

	"weir/internal/net/socket"
)

// Conn is a connection that is ready for its first request. The handler that got it must close it.
type Conn struct {
	// Conn is the listener's own connection in clear text, or a *crypto/tls.Conn. It is never a wrapper.
	net.Conn
	// Remote and Local come from a trusted PROXY header, or else from the socket. They are unmapped and have no zone. They are invalid
	// on a non-TCP listener.
	Remote, Local netip.AddrPort

	Secure     bool              // TLS ends here
	Offloaded  bool              // the trusted proxy that sent the PROXY header terminated TLS
	Protocol   string            // by ALPN: "", "http/1.1", "h2" or "h3"
	ServerName string            // by SNI, as sent; "" if none or in clear text
	ClientCert *x509.Certificate // verified leaf, or nil
	Raw        *net.TCPConn      // the underlying connection, if the listener returns that type; see Socket

	tcp      socket.TCP
	mux      *Mux
	opts     *MuxOptions
	client   netip.Addr // whom the connection counts for
	detached *bool      // tells the running handler's goroutine to leave the connection open

	hasRequest uint32 // 1 after NoteRequest; atomic, but callers may copy a Conn
}

// Detachable reports whether the handler may call Detach.
func (c *Conn) Detachable() bool { return c.opts != nil && c.opts.Detachable }

// Detach lets the connection outlive its handler, which must return without touching it again. It counts as open until a handler
// returns that has not detached it.
func (c *Conn) Detach() { *c.detached = true }

// Resume runs another handler for a detached connection, in another goroutine.
func (c *Conn) Resume(handle func(*Conn)) { c.mux.start(job{c, handle}) }

// Socket returns the underlying connection, or nil on a non-TCP listener.
func (c *Conn) Socket() socket.TCP {
	if c.Raw != nil {
		return c.Raw
	}
	return c.tcp
}

func newConn(nc net.Conn) *Conn {
	remote, local := socket.Addresses(nc)
	c := &Conn{Conn: nc, Remote: plain(remote), Local: plain(local)}
	c.Raw, _ = nc.(*net.TCPConn)
	c.tcp, _ = nc.(socket.TCP)
	return c
}

// plain gives an address the one spelling that it is compared and counted by.
func plain(a netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(a.Addr().Unmap().WithZone(""), a.Port())
}

// secure fills in what the handshake told.
func (c *Conn) secure(t *stdtls.Conn, clients clientAuth) {
	c.Conn = t
	c.noteHandshake(t.ConnectionState(), clients)
}

func (c *Conn) noteHandshake(s stdtls.ConnectionState, clients clientAuth) {
	c.Secure = true
	c.Protocol = s.NegotiatedProtocol
	c.ServerName = s.ServerName
	c.ClientCert = clients.verifiedLeaf(s)
}
