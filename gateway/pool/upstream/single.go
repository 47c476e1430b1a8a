package upstream

import "context"

// ForProbes returns a copy of d for connections that carry one short exchange, and so need no TCP keep-alive.
func (d *Dial) ForProbes() *Dial {
	brief := *d
	brief.tcpKeepAlive = -1
	return &brief
}

// AllowingHTTP1 returns a copy of d that lets the server choose HTTP/1.1 during the TLS handshake.
func (d *Dial) AllowingHTTP1() *Dial {
	lenient := *d
	if d.protocol == "h2" && d.tls != nil {
		lenient.protocol = "auto"
		lenient.tls = d.tls.Clone()
		lenient.tls.NextProtos = []string{"h2", "http/1.1"}
	}
	return &lenient
}

// Open returns a new connection for one exchange, which must end with Release(false). ctx replaces the dial timeout.
// name is the endpoint as configured, and address is where to connect.
func (d *Dial) Open(ctx context.Context, name, address string) (*Conn, error) {
	nc, http2, err := d.connect(ctx, name, address, nil)
	if err != nil {
		return nil, err
	}
	e := &Endpoint{closed: true} // so that it keeps no link
	switch {
	case http2 || (d.http2 && d.tls == nil):
		return e.addLink(ctx, d, nc)
	case d.protocol == "h2":
		nc.Close()
		return nil, errNoHTTP2
	}
	return e.newConn(d, nc)
}
