package gateway

import (
	"net/netip"
	"slices"
	"strings"
)

// believeProxy takes the client's address and scheme from the header fields of a trusted proxy. X-Forwarded-For and
// X-Forwarded-Proto count, and Forwarded where they are missing. The arguments are all fields of those names, in order.
func (x *Exchange) believeProxy(forwardedFor, forwarded []string) {
	client, proto := x.snap.forwardedClient(x.peer, forwarded)
	if len(forwardedFor) > 0 {
		client = x.snap.clientAddr(x.peer, forwardedFor)
	}
	x.peer = client
	if v, ok := x.car.Field("x-forwarded-proto"); ok {
		proto, _, _ = strings.Cut(v, ",")
	}
	switch strings.ToLower(strings.TrimSpace(proto)) {
	case "https", "wss":
		x.https = true
	case "http", "ws":
		x.https = false
	}
}

// forwardedClient is clientAddr for Forwarded (RFC 7239), and also returns the scheme by which that client came. It parses from
// the right, so that an open quote of the client's can't swallow what the proxy appended.
func (s *Snapshot) forwardedClient(peer netip.Addr, fields []string) (addr netip.Addr, proto string) {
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
			a, ok := parseAddr(node)
			if !ok {
				return addr, proto
			}
			if addr = a; !s.isTrusted(a) {
				return addr, proto
			}
		}
	}
	return addr, proto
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
// Nobody's report is believed unless it comes over a trusted connection.
func (s *Snapshot) clientAddr(peer netip.Addr, forwardedFor []string) netip.Addr {
	addr := peer
	for _, list := range slices.Backward(forwardedFor) {
		for list != "" {
			var last string
			if i := strings.LastIndexByte(list, ','); i >= 0 {
				list, last = list[:i], list[i+1:]
			} else {
				list, last = "", list
			}
			a, ok := parseAddr(strings.TrimSpace(last))
			if !ok {
				return addr // what stands left of nonsense is worth nothing
			}
			addr = a
			if !s.isTrusted(a) {
				return addr
			}
		}
	}
	return addr
}

// parseAddr reads an address as proxies write it: with or without port, IPv6 in brackets or not.
func parseAddr(s string) (netip.Addr, bool) {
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

func (s *Snapshot) isTrusted(a netip.Addr) bool {
	for _, p := range s.trusted {
		if p.Contains(a) {
			return true
		}
	}
	return false
}
