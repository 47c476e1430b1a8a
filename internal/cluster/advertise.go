package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
)

// advertised returns the address to tell the others.
func advertised(s string, bound netip.AddrPort, seeds ...string) (netip.AddrPort, error) {
	at, err := parseAdvertise(s, bound.Port())
	if err != nil || at.IsValid() {
		return at, err
	}
	if !bound.Addr().IsUnspecified() {
		return bound, nil
	}
	// The machine's first address may be that of a bridge, which other hosts can't reach.
	if ip, found := reachable(sourcesFor(seeds, bound.Port()), bound.Addr().Is4()); found {
		return netip.AddrPortFrom(ip, bound.Port()), nil
	}
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return at, fmt.Errorf("cluster: listing this machine's addresses: %w", err)
	}
	if ip, found := reachable(addrs, bound.Addr().Is4()); found {
		return netip.AddrPortFrom(ip, bound.Port()), nil
	}
	return at, errors.New("cluster: this machine has no address to advertise: set cluster.advertise")
}

// reachable picks the first of a machine's addresses that is private, or else public. With prefer4, IPv6 comes last.
// A socket on 0.0.0.0 accepts both families.
func reachable(addrs []net.Addr, prefer4 bool) (best netip.Addr, found bool) {
	rank := func(ip netip.Addr) (r int) {
		if prefer4 && !ip.Is4() {
			r += 2
		}
		if !ip.IsPrivate() {
			r++
		}
		return r
	}
	for _, a := range addrs {
		p, err := netip.ParsePrefix(a.String())
		ip := p.Addr().Unmap()
		if err == nil && ip.IsGlobalUnicast() && (!best.IsValid() || rank(ip) < rank(best)) {
			best = ip
		}
	}
	return best, best.IsValid()
}

// sourcesFor returns this machine's addresses on the routes to the seeds, in their order. It sends nothing to them.
func sourcesFor(seeds []string, defaultPort uint16) (sources []net.Addr) {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	found := make([][]netip.Addr, len(seeds))
	var lookups sync.WaitGroup
	for i, seed := range seeds {
		if host, _, err := splitSeed(seed, defaultPort); err == nil {
			lookups.Go(func() { found[i], _ = net.DefaultResolver.LookupNetIP(ctx, "ip", host) }) // The rejoiner reports a failure.
		}
	}
	lookups.Wait()
	for _, ip := range slices.Concat(found...) {
		probe, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(ip.Unmap(), defaultPort)))
		if err != nil {
			continue
		}
		source := probe.LocalAddr().(*net.UDPAddr).IP
		sources = append(sources, &net.IPNet{IP: source, Mask: net.CIDRMask(8*len(source), 8*len(source))})
		_ = probe.Close()
	}
	return sources
}
