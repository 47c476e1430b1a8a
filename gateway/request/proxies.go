package request

import (
	"net/netip"
	"slices"
	"strings"

	"weir/internal/net/http1"
)

// forwardedClient is clientAddr for Forwarded (RFC 7239), and also returns the scheme by which that client came. It parses from
// the right, so that a client's unclosed quote can't swallow what the proxy appended.
func (s *Rules) forwardedClient(peer netip.Addr, fields []string) (addr netip.Addr, proto string, isHidden bool) {
	addr = peer
	for _, list := range slices.Backward(fields) {
		for list != "" {
			var element, pair, node string
			for list, element = cutLastUnquoted(list, ','); element != ""; {
				element, pair = cutLastUnquoted(element, ';')
				switch name, value, _ := strings.Cut(strings.TrimSpace(pair), "="); strings.ToLower(name) {
				case "for":
					node, _, _ = strings.Cut(strings.Trim(value, `"`), ":_") // a port may be obfuscated
				case "proto":
					proto = strings.Trim(value, `"`)
				}
			}
			a, ok := ParseAddr(node)
			if !ok {
				return addr, proto, node != ""
			}
			if addr = a; !s.isTrusted(a) {
				return addr, proto, false
			}
		}
	}
	return addr, proto, false
}

// cutLastUnquoted cuts s at the last sep outside of quotes. Without one, all of s is last.
func cutLastUnquoted(s string, sep byte) (before, last string) {
	quoted := false
	for i := len(s) - 1; i >= 0; i-- {
		switch {
		case s[i] == '"':
			quoted = !quoted || i > 0 && s[i-1] == '\\'
		case s[i] == sep && !quoted:
			return s[:i], s[i+1:]
		}
	}
	return "", s
}

// clientAddr walks the addresses that proxies reported from right to left and returns the first that is not trusted.
// The peer must be a trusted proxy. If an entry is not an address, the client is hidden, and addr is the proxy that reported it.
func (s *Rules) clientAddr(peer netip.Addr, forwardedFor []string) (addr netip.Addr, isHidden bool) {
	addr = peer
	for _, list := range slices.Backward(forwardedFor) {
		for list != "" {
			var last string
			if i := strings.LastIndexByte(list, ','); i >= 0 {
				list, last = list[:i], list[i+1:]
			} else {
				list, last = "", list
			}
			a, ok := ParseAddr(strings.TrimSpace(last))
			if !ok {
				return addr, true // entries left of a malformed one can't be trusted
			}
			addr = a
			if !s.isTrusted(a) {
				return addr, false
			}
		}
	}
	return addr, false
}

// ClaimedClient returns the first address in X-Forwarded-For, or else Client. Any client can forge it, so no limit or guard may use it.
func (r *Request) ClaimedClient() netip.Addr {
	list, ok := r.Known(http1.XForwardedFor)
	if !ok {
		return r.Client
	}
	if first, _, hasMore := strings.Cut(list, ","); hasMore || !r.Trusted {
		if a, isValid := ParseAddr(strings.TrimSpace(first)); isValid {
			return a
		}
	}
	return r.Client
}

// ParseAddr reads an address as proxies write it: with or without port, IPv6 in brackets or not.
func ParseAddr(s string) (netip.Addr, bool) {
	if a, err := netip.ParseAddr(s); err == nil {
		return a.Unmap().WithZone(""), true
	}
	if ap, err := netip.ParseAddrPort(s); err == nil {
		return ap.Addr().Unmap().WithZone(""), true
	}
	if len(s) > 2 && s[0] == '[' && s[len(s)-1] == ']' {
		if a, err := netip.ParseAddr(s[1 : len(s)-1]); err == nil {
			return a.Unmap().WithZone(""), true
		}
	}
	return netip.Addr{}, false
}

func (s *Rules) isTrusted(a netip.Addr) bool { return s.trusted.Contains(a) }

// PeerText holds a client's address as text. A connection keeps one, so that the text is made once.
type PeerText struct {
	addr         netip.Addr
	full, prefix string
	anonymous    string // the dimension customer of a nameless caller; made when it is needed
}

func (t *PeerText) of(a netip.Addr) *PeerText {
	if !a.IsValid() {
		return &PeerText{}
	}
	if t.addr != a || t.full == "" {
		a = a.Unmap()
		t.anonymous = ""
		t.addr, t.full, t.prefix = a, a.String(), a.String()
		if p, err := a.Prefix(64); a.Is6() && err == nil {
			t.prefix = p.Addr().String()
		}
	}
	return t
}

// prefixText returns the network of an address, such as 198.51.100.0/24.
func prefixText(a netip.Addr, bits [2]int) string {
	a = a.Unmap().WithZone("")
	n := bits[0]
	if a.Is6() {
		n = bits[1]
	}
	p, err := a.Prefix(n)
	if err != nil || !a.IsValid() {
		return ""
	}
	return p.String()
}
