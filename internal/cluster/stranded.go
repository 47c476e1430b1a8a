package cluster

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"weir/internal/base/mono"
)

// JoinProblem says why this node reaches none of the others in Config.Join, and for how long it has been alone. It returns "" if the
// node knows a peer, if its last peer has left gracefully, or if the list names only the node itself.
func (c *Cluster) JoinProblem() (problem string, aloneFor time.Duration) {
	aloneFor, isAlone := c.aloneFor()
	if !isAlone {
		return "", 0
	}
	strangers := c.Strangers()
	switch failure := c.joinFailure.Load(); {
	case len(strangers) > 0 && strangers[0].Twin != "":
		problem = fmt.Sprintf("%s is also named %s; give each gateway a unique node.name", strangers[0].Address, strangers[0].Twin)
	case len(strangers) > 0:
		problem = fmt.Sprintf("%s rejects this gateway; give all gateways the same cluster.key and cluster.name", strangers[0].Address)
	case failure != nil:
		problem = *failure
	}
	return problem, aloneFor
}

// ExpectsPeers reports whether Config.Join names another node, or this node knows one. A departed node counts while it is listed,
// because it may be restarting.
func (c *Cluster) ExpectsPeers() bool {
	isOther := func(seed string) bool { return !c.isOwnAddress(seed) }
	return slices.ContainsFunc(c.config().Join, isOther) || len(c.Members()) > 1 || len(c.Strangers()) > 0
}

// isOwnAddress reports whether a seed can only be this node. A host name other than localhost may resolve to more nodes at any time.
func (c *Cluster) isOwnAddress(seed string) bool {
	bound := c.transport.bound
	host, port, err := splitSeed(seed, bound.Port())
	if err != nil {
		return false
	}
	if host == "localhost" {
		host = "127.0.0.1"
	}
	ip, err := netip.ParseAddr(host)
	if err != nil {
		return false
	}
	address := netip.AddrPortFrom(ip.Unmap(), port)
	isCoveredByWildcard := bound.Addr().IsUnspecified() && ip.IsLoopback() && port == bound.Port()
	return address == bound || address == c.transport.advertise || isCoveredByWildcard
}

// aloneFor reports whether the node has never had a peer, or has lost the last one so long ago that it is no longer listed.
func (c *Cluster) aloneFor() (time.Duration, bool) {
	t := c.table
	t.mu.Lock()
	defer t.mu.Unlock()
	return mono.Now().Sub(max(c.started, t.lastGone)), len(t.byName) == 0 && !t.lastLeft
}

// isStranded reports whether this node has been alone for longer than the others may take to start.
func (c *Cluster) isStranded() bool {
	d, isAlone := c.aloneFor()
	return isAlone && d > strandedAfter
}
