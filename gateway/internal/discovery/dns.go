package discovery

import (
	"context"
	"errors"
	"net"
)

// LookupHost resolves a host name with the system's resolver. Its error is "not found" only if the name does not exist.
func LookupHost(ctx context.Context, host string) ([]string, error) {
	return confirmed(net.DefaultResolver, func(r *net.Resolver) ([]string, error) { return r.LookupHost(ctx, host) })
}

// confirmed repeats a look-up that has found nothing, with strict errors. An ordinary resolver skips a query that times out,
// and reports "not found" if the next name of its search list doesn't exist. A strict one alone would fail where a
// server drops only the AAAA queries.
func confirmed[T any](r *net.Resolver, lookUp func(*net.Resolver) (T, error)) (T, error) {
	found, err := lookUp(r)
	if !isNotFound(err) {
		return found, err
	}
	return lookUp(&net.Resolver{PreferGo: r.PreferGo, Dial: r.Dial, StrictErrors: true})
}

func isNotFound(err error) bool {
	dnsError, ok := errors.AsType[*net.DNSError](err)
	return ok && dnsError.IsNotFound
}
