package gateway

import (
	"strconv"

	"weir/internal/http1"
)

// addresses finds out who the client is, and by which way its request came.
func (x *h1) addresses() {
	c := x.conn
	x.peerText = &c.text
	x.peer = c.nc.Remote.Addr().Unmap()
	x.trusted = len(x.snap.trusted) > 0 && x.snap.isTrusted(x.peer)
	x.https = x.secure || c.nc.Offloaded
	if x.trusted {
		var forwardedFor, forwarded [4]string
		x.believeProxy(x.values(forwardedFor[:0], http1.XForwardedFor), x.values(forwarded[:0], http1.Forwarded))
	}
	if v, ok := x.req.Get(http1.WeirHops); ok {
		x.hops = parseHops(view(v))
	}
}

// values appends the values of all header fields of one name.
func (x *h1) values(dst []string, name http1.Known) []string {
	for i := range x.req.Fields {
		if x.req.Fields[i].Known == name {
			dst = append(dst, view(x.req.Value(i)))
		}
	}
	return dst
}

// shortcut answers ACME challenges and redirects to HTTPS before any route is asked.
func (x *h1) shortcut() bool {
	g := x.conn.gw
	const acme = "/.well-known/acme-challenge/"
	if p := x.path; g.http01 != nil && len(p) > len(acme) && p[:len(acme)] == acme {
		if body, ok := g.http01(p, x.host); ok {
			r := x.blankReply()
			r.Status, r.Body = 200, body
			x.Answer(&x.Exchange, r)
			g.settle(&x.Exchange)
			return true
		}
	}
	if !x.conn.conf.RedirectHTTPS || x.https {
		return false
	}
	if x.host == "" {
		g.refuseEarly(&x.Exchange, Verdict{Reason: BadRequest, Detail: "this port redirects to https, and the request has no Host to redirect to"})
		return true
	}
	to := append([]byte("https://"), x.host...)
	if port := x.conn.conf.RedirectPort; port != 443 {
		to = strconv.AppendInt(append(to, ':'), int64(port), 10)
	}
	if x.path != "*" {
		to = append(append(to, x.sentPath...), x.RawQuerySuffix()...)
	}
	x.redirectReply(x.blankReply(), 308, to)
	x.Answer(&x.Exchange, &x.reply)
	g.settle(&x.Exchange)
	return true
}
