package balancer

import (
	"math/rand/v2"
	"slices"

	"weir/internal/base/mono"
)

// LeaseOwner leases the endpoint that hint hashes to, or returns NoRoom if that one is full. After any other Miss, call Lease.
// fallback is true where LeaseWithFallback would be called.
func (p *Pool) LeaseOwner(hint uint64, fallback bool, now mono.Time) (Lease, Miss) {
	a := picker{v: p.viewAt(now), seq: &p.seq, hint: hint, now: now, waits: true}
	return a.v.leaseAt(a.pick(), fallback, now)
}

// Pin is what a client keeps to find its endpoint again, at any gateway.
type Pin struct {
	// Endpoint is a hash of the address. It has no key, so it must be encrypted before a client sees it.
	// It is 0 at a gateway that can't decrypt it.
	Endpoint uint64

	// Seed is random, except that it gives the endpoint's position among the pool's, which says nothing about an address. So a
	// gateway that can't decrypt Endpoint finds the same one. If that has failed, Seed moves all of the client's requests to one other.
	Seed uint64
}

// LeasePinned is LeaseOwner for the endpoint of a pin, in any zone.
func (p *Pool) LeasePinned(pin Pin, fallback bool, now mono.Time) (Lease, Miss) {
	v := p.viewAt(now)
	return v.leaseAt(v.find(pin, now), fallback, now)
}

// find returns the usable endpoint that pin leads to, or nil.
func (v *view) find(pin Pin, now mono.Time) *Endpoint {
	wanted := pin.Endpoint
	if wanted == 0 && len(v.all) > 0 {
		wanted = v.sortedHashes()[pin.Seed%uint64(len(v.all))]
	}
	var best *Endpoint
	for i, e := range v.all {
		if v.rank[i] == unusable || !e.breaker.Ready(now) {
			continue
		}
		if e.hash == wanted {
			return e
		}
		isStandby := v.rank[i]/2 > v.tiers[0].rank/2
		if !isStandby && (best == nil || e.score(pin.Seed) > best.score(pin.Seed)) {
			best = e
		}
	}
	return best
}

// sortedHashes returns the endpoints' hashes in an order that all gateways agree on.
func (v *view) sortedHashes() []uint64 {
	hashes := make([]uint64, len(v.all))
	for i, e := range v.all {
		hashes[i] = e.hash
	}
	slices.Sort(hashes)
	return hashes
}

// score is what rendezvous hashing compares.
func (e *Endpoint) score(hint uint64) uint64 { return mix(hint ^ e.hash) }

// leaseAt leases e, which may be nil.
func (v *view) leaseAt(e *Endpoint, fallback bool, now mono.Time) (Lease, Miss) {
	if e == nil {
		return Lease{}, NoEndpoint
	}
	if gen, ok := e.take(v.limit, now); ok {
		return Lease{e: e, gen: gen, fallback: fallback}, OK
	}
	if e.breaker.Ready(now) {
		return Lease{}, NoRoom
	}
	return Lease{}, BreakerOpen
}

// Pin returns a new pin for the leased endpoint.
func (l *Lease) Pin() Pin {
	all := l.e.pool.view.Load().all
	var position uint64
	for _, e := range all {
		if e.hash < l.e.hash {
			position++
		}
	}
	return Pin{Endpoint: l.e.hash, Seed: uint64(rand.Uint32())*uint64(len(all)) + position}
}

// IsAt reports whether pin names the leased endpoint.
func (l *Lease) IsAt(pin Pin) bool { return l.e.hash == pin.Endpoint }
