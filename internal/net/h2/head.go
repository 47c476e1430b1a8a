package h2

import (
	"net/http"
	"strings"

	"weir/internal/net/http1"
)

// head collects a header block field by field. It checks HTTP/2's own rules (RFC 9113, section 8), and leaves the rules and limits
// that both protocols share to http1.Decoded.
type head struct {
	to      *http1.Decoded
	cookies []byte // all cookie fields, joined

	method, scheme, authority, path, protocol, status pseudo

	length    int64 // Content-Length, noLength or badLength
	size      int   // bytes so far, counting regular fields as HTTP/1 lines
	most      int   // the limit of size
	trailer   bool
	response  bool
	host      bool // a host field has arrived
	announces bool // a trailer field has arrived
	regular   bool // the pseudo-fields are over
	bad       bool // malformed
}

// pseudo is a pseudo-field.
type pseudo struct {
	value string
	set   bool
}

const (
	noLength  = -1
	badLength = -2
)

// begin starts a header block of at most most bytes, which goes into to.
func (h *head) begin(to *http1.Decoded, lim http1.Limits, most int, trailer, response bool) {
	to.Begin(lim)
	*h = head{to: to, cookies: h.cookies[:0], length: noLength, most: most, trailer: trailer, response: response}
}

// tooLong reports whether the block was cut off.
func (h *head) tooLong() bool { return h.size+len(h.cookies) >= h.most }

// add takes a field, and reports whether later fields still matter.
func (h *head) add(name, value string) bool {
	switch {
	case !cleanValue(value):
		h.bad = true
	case len(name) > 0 && name[0] == ':':
		h.addPseudo(name, value)
	case !fieldName(name):
		h.bad = true
	default:
		h.endPseudo()
		if h.response {
			h.addResponseField(name, value)
		} else {
			h.addRequestField(name, value)
		}
	}
	return !h.bad && !h.tooLong()
}

func (h *head) addPseudo(name, value string) {
	var p *pseudo
	switch name {
	case ":status":
		p = &h.status
	case ":method":
		p = &h.method
	case ":scheme":
		p = &h.scheme
	case ":authority":
		p = &h.authority
	case ":path":
		p = &h.path
	case ":protocol":
		p = &h.protocol
	}
	if p == nil || p.set || (p == &h.status) != h.response || h.regular || h.trailer {
		h.bad = true
		return
	}
	*p = pseudo{value, true}
	h.size += len(value)
}

// endPseudo turns the pseudo-fields into the start line and Host, once.
func (h *head) endPseudo() {
	if h.regular || h.trailer {
		return
	}
	h.regular = true
	switch {
	case h.response:
		status := h.statusCode()
		h.to.Response(status, http.StatusText(status))
	case h.protocol.value != "":
		h.to.Request("GET", h.path.value)
	case h.method.value == "CONNECT":
		h.to.Request("CONNECT", h.authority.value)
	default:
		h.to.Request(h.method.value, h.path.value)
	}
	if h.authority.value != "" {
		h.to.Add("Host", h.authority.value)
	}
}

func (h *head) addRequestField(name, value string) {
	switch name {
	case "connection", "keep-alive", "proxy-connection", "transfer-encoding", "upgrade":
		h.bad = true
	case "te":
		h.bad = h.bad || value != "trailers"
		h.keep(name, value)
	case "host":
		if h.host || h.authority.set && !strings.EqualFold(value, h.authority.value) {
			h.bad = true
		}
		if h.host = true; !h.authority.set {
			h.authority = pseudo{value, true}
			h.size += len(value)
			if value != "" && !h.trailer {
				h.to.Add("Host", value)
			}
		}
	case "cookie":
		if len(h.cookies) > 0 {
			h.cookies = append(h.cookies, "; "...)
		}
		h.cookies = append(h.cookies, value...)
	case "content-length":
		if h.trailer {
			h.keep(name, value)
		} else if h.setLength(value); h.length == badLength {
			h.size += len(name) + len(value)
			h.reject(http1.BadLength)
		}
	default:
		h.keep(name, value)
	}
}

// addResponseField takes a response field. HTTP/1 framing fields make a head malformed, and are dropped from trailers.
// An ambiguous length counts as unknown.
func (h *head) addResponseField(name, value string) {
	switch name {
	case "connection", "keep-alive", "proxy-connection", "transfer-encoding", "upgrade":
		h.bad = h.bad || !h.trailer
	case "content-length":
		h.setLength(value)
	default:
		h.keep(name, value)
	}
}

func (h *head) setLength(value string) {
	if h.length == noLength {
		h.length = parseLength(value)
	} else {
		h.length = badLength
	}
}

func (h *head) keep(name, value string) {
	h.announces = h.announces || name == "trailer"
	h.size += len(name) + len(value) + len(": \r\n")
	h.to.Add(name, value)
}

// reject records a fault that earns an error response rather than a reset.
func (h *head) reject(f http1.Fault) {
	if h.to.Fault == http1.None {
		h.to.Fault = f
	}
}

// end finishes the block, and reports whether it is well-formed.
func (h *head) end() bool {
	h.endPseudo()
	if len(h.cookies) > 0 {
		h.to.Add("cookie", http1.View(h.cookies))
	}
	if h.tooLong() {
		h.reject(http1.HeadTooLarge)
	}
	method, scheme, path := h.method.value, h.scheme.value, h.path.value
	switch {
	case h.bad:
		return false
	case h.trailer:
		h.to.End()
		return true
	case h.response:
		return h.statusCode() > 0
	case method == "CONNECT" && !h.protocol.set:
		return h.authority.set && !h.scheme.set && !h.path.set
	case method == "", h.protocol.set && (method != "CONNECT" || !h.authority.set):
		return false
	}
	return (scheme == "http" || scheme == "https") && (strings.HasPrefix(path, "/") || path == "*" && method == "OPTIONS")
}

// endRequest adds the fields that describe what follows a request's head.
func (h *head) endRequest(hasBody bool) {
	switch protocol := h.protocol.value; {
	case protocol != "":
		h.to.Add("Connection", "Upgrade")
		h.to.Add("Upgrade", protocol)
		if http1.EqualFold(protocol, "websocket") { // HTTP/1 servers require a key; WriteHead drops their reply to it
			h.to.Add("Sec-WebSocket-Key", "d2VpciBrbm93cyBub25lIQ==")
		}
	case hasBody && (h.length < 0 || h.length > 0 && h.announces): // HTTP/1 can forward trailers only after chunks
		h.to.AddLength(noLength)
	case h.length >= 0:
		h.to.AddLength(h.length)
	}
	h.to.End()
}

// statusCode returns :status, or 0 if it is invalid. HTTP/2 has no 101 (RFC 9113, section 8.6).
func (h *head) statusCode() int {
	n := parseLength(h.status.value)
	if len(h.status.value) != 3 || n < 100 || n == 101 || n > 599 {
		return 0
	}
	return int(n)
}

func parseLength(value string) int64 {
	if len(value) == 0 || len(value) > 18 {
		return badLength
	}
	n := int64(0)
	for i := range len(value) {
		c := value[i]
		if c < '0' || c > '9' {
			return badLength
		}
		n = n*10 + int64(c-'0')
	}
	return n
}

// fieldName reports whether a name is one that HTTP/2 allows: a token without upper case (RFC 9113, section 8.2.1).
func fieldName(name string) bool {
	for i := range len(name) {
		if !nameChars[name[i]] {
			return false
		}
	}
	return len(name) > 0
}

var nameChars = func() (t [256]bool) {
	for _, c := range "!#$%&'*+-.^_`|~0123456789abcdefghijklmnopqrstuvwxyz" {
		t[c] = true
	}
	return t
}()

// cleanValue reports whether a value has neither control characters nor space around it.
func cleanValue(value string) bool {
	n := len(value)
	if n == 0 {
		return true
	}
	if blank(value[0]) || blank(value[n-1]) {
		return false
	}
	for i := range n {
		if c := value[i]; c < ' ' && c != '\t' || c == 0x7f {
			return false
		}
	}
	return true
}

func blank(c byte) bool { return c == ' ' || c == '\t' }
