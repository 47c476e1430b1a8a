package tls

import (
	"hash/maphash"
	"net/netip"
	"sync"

	"weir/internal/base/lane"
)

const defaultIPv6Prefix = 64

// clients counts open connections by client. Entries go when the last connection does, so it holds no more entries than
// there are connections.
type clients []clientsPart

// clientsPart has the clients whose hash selects one lane.
type clientsPart struct {
	mu   sync.Mutex
	open map[netip.Addr]int
	_    lane.Pad
}

var clientSeed = maphash.MakeSeed()

func newClients(lanes int) clients {
	all := make(clients, lanes)
	for i := range all {
		all[i].open = map[netip.Addr]int{}
	}
	return all
}

func (all clients) partOf(key netip.Addr) *clientsPart {
	if len(all) == 1 {
		return &all[0]
	}
	return &all[maphash.Comparable(clientSeed, key.As16())%uint64(len(all))]
}

// enter counts one more connection of key, or reports false if bound (0: none) are open. An invalid key is nobody in
// particular and not counted.
func (all clients) enter(key netip.Addr, bound int) bool {
	if !key.IsValid() {
		return true
	}
	c := all.partOf(key)
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.open[key]
	if bound > 0 && n >= bound {
		return false
	}
	c.open[key] = n + 1
	return true
}

func (all clients) count(key netip.Addr) int {
	c := all.partOf(key)
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.open[key]
}

// leave takes back an enter that succeeded.
func (all clients) leave(key netip.Addr) {
	if !key.IsValid() {
		return
	}
	c := all.partOf(key)
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := c.open[key]; n > 1 {
		c.open[key] = n - 1
	} else {
		delete(c.open, key)
	}
}

// clientKey is whom the connections of an address count for: an IPv4 address itself, also in its IPv6-mapped spelling,
// and of an IPv6 address the first prefix bits (out of range: 64), since one client has them all.
func clientKey(a netip.Addr, prefix int) netip.Addr {
	a = a.Unmap()
	if !a.Is6() {
		return a
	}
	if prefix <= 0 || prefix > 128 {
		prefix = defaultIPv6Prefix
	}
	p, err := a.WithZone("").Prefix(prefix)
	if err != nil {
		panic("BUG: " + err.Error())
	}
	return p.Addr()
}
