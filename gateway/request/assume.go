package request

import (
	"net/netip"
	"strings"

	"weir/internal/base/mono"
	"weir/internal/net/http1"
	"weir/tls"
)

// Blank returns a request that has only a method. [Request.Assume] describes it further.
func Blank(rules *Rules, method string, now mono.Time) *Request {
	r := new(Request)
	r.MakeBlank(rules, method, now)
	return r
}

// MakeBlank reinitializes r as a blank request. Unlike Reset, it reuses no buffer, so strings that were taken from r stay valid, except ID.
func (r *Request) MakeBlank(rules *Rules, method string, now mono.Time) {
	*r = Request{Facts: Facts{Rules: rules, Head: new(http1.Head), Conn: new(tls.Conn), Peer: new(PeerText), Start: now}}
	r.Head.Buf = r.Head.BeginRequest(method)
	r.Trusted = true // the sender of a check vouches for its fields
}

// AssumeHeaders gives a blank request valid header fields. It comes before Assume.
func (r *Request) AssumeHeaders(headers map[string]string) {
	for name, value := range headers {
		value = strings.Trim(value, " \t")
		r.Head.Add(name, value)
		if strings.EqualFold(name, "host") {
			r.SetHost([]byte(value))
		}
	}
}

// Offer gives dimension i a value, unless it has one.
func (r *Request) Offer(i int, value string) {
	if r.has&(1<<i) == 0 {
		r.SetDimension(i, value)
	}
}

// Assume gives dimension i of a blank request a value, unless that is empty. Hosts and addresses are read as at a listener: an
// address counts by the dimension's prefix, and the other dimensions of the client's address follow it. The value of ip wins there.
func (r *Request) Assume(i int, value string) {
	if value == "" {
		return
	}
	switch d := &r.Rules.Dimensions[i]; d.from {
	case fromHost:
		if (d.Name == "host" || r.host == "") && r.SetHost([]byte(value)) {
			value = strings.Clone(r.host) // the next SetHost reuses its buffer
		}
	case fromIP, fromClientIP:
		value = r.assumeAddress(d, value)
	}
	d := &r.Rules.Dimensions[i]
	r.SetDimension(i, d.orDefault(d.Normalize(value)))
	r.assumed |= 1 << i
}

// assumeAddress returns d's value for an address or a network. Any other text is its own value.
func (r *Request) assumeAddress(d *Dimension, text string) string {
	addr, ok := ParseAddr(text)
	if !ok {
		if network, err := netip.ParsePrefix(text); err == nil {
			return network.Masked().String()
		}
		return text
	}
	client := r.Client
	r.Client = addr
	value := r.Value(d)
	if client.IsValid() && d.from != fromIP {
		r.Client = client
	}
	return value
}
