package discovery

import (
	"net"
	"net/netip"
	"slices"
	"sync"
)

// family is an address family, by its name in package net.
type family string

const (
	noFamily family = ""
	ipv4     family = "ip4"
	ipv6     family = "ip6"
)

func (f family) has(a netip.Addr) bool {
	if a.Unmap().Is4() {
		return f == ipv4
	}
	return f == ipv6
}

// among returns a new slice with the addresses of f.
func (f family) among(addresses []netip.Addr) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(addresses), func(a netip.Addr) bool { return !f.has(a) })
}

// hasOnlyIPv6 reports whether this machine has an IPv6 address and no IPv4 address, apart from loopback and link-local ones.
var hasOnlyIPv6 = sync.OnceValue(func() (onlyIPv6 bool) {
	addresses, _ := net.InterfaceAddrs() // without them, IPv4 is the better guess
	for _, a := range addresses {
		if network, ok := a.(*net.IPNet); ok && network.IP.IsGlobalUnicast() {
			if network.IP.To4() != nil {
				return false
			}
			onlyIPv6 = true
		}
	}
	return onlyIPv6
})
