package discovery

import (
	"net"
	"sync"
)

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
