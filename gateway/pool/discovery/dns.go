package discovery

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"

	"weir/internal/base/shortage"
)

// errNoFiles replaces "not found", which a resolver also reports if it can't open its files or sockets.
var errNoFiles = errors.New("the gateway is short of open files")

// LookupHost resolves a host name with the system's resolver. Its error is "not found" only if the name does not exist.
// If only one family's query fails, that family keeps its addresses in previous.
func LookupHost(ctx context.Context, host string, previous []netip.Addr) ([]netip.Addr, error) {
	return lookUpHost(ctx, net.DefaultResolver, host, previous)
}

func lookUpHost(ctx context.Context, r *net.Resolver, host string, previous []netip.Addr) ([]netip.Addr, error) {
	found, err := confirmed(r, func(r *net.Resolver) ([]string, error) { return r.LookupHost(ctx, host) })
	if err != nil {
		return nil, err
	}
	addresses := ParseAddresses(found)

	// The resolver hides a failed query if the other one has an answer, so a family that has vanished is asked for again.
	for _, f := range []family{ipv4, ipv6} {
		had := f.among(previous)
		if len(had) == 0 || slices.ContainsFunc(addresses, f.has) {
			continue
		}
		again, err := strict(r).LookupNetIP(ctx, string(f), host)
		if dnsError, ok := errors.AsType[*net.DNSError](err); ok && (!dnsError.IsNotFound || shortage.OfFiles()) {
			again = had
		}
		for _, a := range again {
			// A new address may belong to another name of the search list.
			if slices.Contains(had, a.Unmap()) {
				addresses = append(addresses, a.Unmap())
			}
		}
	}
	return addresses, nil
}

// ParseAddresses returns the valid IP addresses in a resolver's answer.
func ParseAddresses(found []string) (addresses []netip.Addr) {
	for _, text := range found {
		if a, err := netip.ParseAddr(text); err == nil {
			addresses = append(addresses, a.Unmap())
		}
	}
	return addresses
}

// confirmed repeats a look-up that has found nothing, with strict errors. An ordinary resolver skips a query that times out,
// and reports "not found" if the next name of its search list doesn't exist. A strict one alone would fail where a
// server drops only the AAAA queries.
func confirmed[T any](r *net.Resolver, lookUp func(*net.Resolver) (T, error)) (T, error) {
	found, err := lookUp(r)
	if !isNotFound(err) {
		return found, err
	}
	wasShort := shortage.OfFiles()
	found, err = lookUp(strict(r))
	if isNotFound(err) && (wasShort || shortage.OfFiles()) {
		err = errNoFiles
	}
	return found, err
}

func strict(r *net.Resolver) *net.Resolver {
	return &net.Resolver{PreferGo: r.PreferGo, Dial: r.Dial, StrictErrors: true}
}

func isNotFound(err error) bool {
	dnsError, ok := errors.AsType[*net.DNSError](err)
	return ok && dnsError.IsNotFound
}
