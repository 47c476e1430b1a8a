package pool

import (
	"math"
	"math/rand/v2"

	"weir/balancer"
	"weir/gateway/pool/affinity"
	"weir/gateway/request"
	"weir/internal/base/mono"
	"weir/internal/net/http1"
)

// This file keeps a client on the endpoint that has its session.

// compileSticky works out what ties the pool's clients to endpoints. secret encrypts the affinity cookie.
func (p *Pool) compileSticky(secret string) {
	c := p.Conf
	p.sticks = p.balance.Balance == balancer.RingHash && c.HashOverload == 0
	p.balance.Overload = float64(c.HashOverload)
	if p.sticks {
		p.balance.Overload = math.Inf(1)
	}
	if c.AffinityCookie != nil {
		p.cookie = affinity.New(p.Name, c.AffinityCookie, secret)
	}
}

// hash returns the number by which the balancer picks the request's endpoint. It is random unless the request has a value to
// hash, and otherwise the same at every gateway.
func (p *Pool) hash(r *request.Request) (hash uint64, hasValue bool) {
	if p.HashOn >= 0 {
		if v, ok := r.SentDimension(p.HashOn); ok {
			return r.ClusterHash(v).Lo, true
		}
	}
	return rand.Uint64(), false
}

// tie is what ties a request to one endpoint.
type tie struct {
	byHash   bool
	byCookie bool
	pin      balancer.Pin // if byCookie
}

// findTie sets v.hash and v.tie.
func (v *Visit) findTie() {
	p := v.Pool
	hash, hasValue := p.hash(v.Request)
	v.hash = hash
	v.tie = tie{byHash: hasValue && p.sticks}
	if p.cookie != nil {
		v.tie.pin, v.tie.byCookie = p.cookie.Read(v.Request.Cookie(p.cookie.Name))
	}
}

// isTied reports whether the next attempt should go to the client's own endpoint. A retry goes to another one.
func (v *Visit) isTied() bool { return (v.tie.byCookie || v.tie.byHash) && v.Tries == 0 }

// leaseOwn leases the client's own endpoint.
func (v *Visit) leaseOwn(now mono.Time) (balancer.Lease, balancer.Miss) {
	if v.tie.byCookie {
		return v.Pool.balancer.LeasePinned(v.tie.pin, v.hasFallback, now)
	}
	return v.Pool.balancer.LeaseOwner(v.hash, v.hasFallback, now)
}

// isAtCookie reports whether the last attempt went to the endpoint that the request's cookie names.
func (v *Visit) isAtCookie() bool { return v.tie.byCookie && v.lease.IsAt(v.tie.pin) }

// AddCookie adds the pool's affinity cookie to the response of the last attempt, unless the client's cookie can stay as it is.
func (v *Visit) AddCookie(h *http1.Head) {
	cookie := v.Pool.cookie
	if cookie == nil {
		return
	}
	pin := v.tie.pin
	if !v.isAtCookie() {
		pin = v.lease.Pin()
	} else if !cookie.Renews {
		return
	}
	h.End(cookie.Append(h.Open("Set-Cookie"), pin, v.Request.HTTPS))
}
