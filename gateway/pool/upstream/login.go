package upstream

import (
	"weir/internal/base/credential"
	"weir/internal/net/http1"
)

// NTLM and Negotiate sign in a connection, and not a request. Such a connection therefore closes after its exchange.
// Keeping it for the client's connection wouldn't be safe, because a load balancer in front may share that among users.

// SignsIn reports whether a request may sign in the connection that carries it.
func SignsIn(h *http1.Head) bool {
	const name = "authorization"
	for i := h.Next(name, 0); i >= 0; i = h.Next(name, i+1) {
		if credential.SignsInConnection(http1.View(h.Value(i))) {
			return true
		}
	}
	return false
}

// GetUnshared returns a new connection, or the only stream of one. A request for which SignsIn is true must use it.
func (e *Endpoint) GetUnshared(request connector) (*Conn, error) {
	d := e.o.Dial.Load()
	ctx, stop := d.startClock(request)
	defer stop()
	nc, http2, err := d.connect(ctx, e.o.Name, e.o.Address, nil)
	switch {
	case err != nil:
		return nil, err
	case !http2 && d.protocol == "h2":
		nc.Close()
		return nil, errNoHTTP2
	case !http2 && d.protocol != "h2c":
		return e.newConn(d, nc)
	}
	l, err := e.startLink(ctx, d, nc)
	if err != nil {
		return nil, err
	}
	l.Retire()
	return newStream(d, l, true), nil
}
