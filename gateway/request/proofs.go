package request

import (
	"slices"
	"strings"
)

// guardProof is the result of another route's auth, which the request had to pass before its own route's.
type guardProof struct {
	route       string
	caller      Caller
	credentials Credentials
	token       bearer
}

func (r *Request) currentProof(route string) guardProof {
	p := guardProof{route: route, caller: r.Caller, credentials: r.Credentials, token: r.token}
	p.credentials.Scopes = nil // The key or token has them.
	p.token.checked = true     // A first check could wait for the issuer.
	return p
}

func (r *Request) useProof(p guardProof) {
	r.Credentials = p.credentials
	r.token = p.token
	r.SetCaller(p.caller)
}

// KeepProof remembers the caller and credentials that have passed another route's auth, before the next proof replaces them.
func (r *Request) KeepProof(route string) {
	if r.guardProofs == nil {
		r.guardProofs = new([]guardProof)
	}
	p := r.currentProof(route)
	p.credentials.Key = strings.Clone(p.credentials.Key)
	*r.guardProofs = append(*r.guardProofs, p)
}

// RecheckProof reports whether holds is true while a restored request has the proof that was kept for route. If a reload has
// renamed or added that route, any kept proof may pass. A request without kept proofs is checked with its own.
func (r *Request) RecheckProof(route string, holds func() bool) bool {
	defer r.useProof(r.currentProof(""))
	if r.guardProofs == nil {
		return holds()
	}
	proofs := *r.guardProofs
	if i := slices.IndexFunc(proofs, func(p guardProof) bool { return p.route == route }); i >= 0 {
		proofs = proofs[i : i+1]
	}
	for i, p := range proofs {
		r.useProof(p)
		if holds() {
			proofs[i] = r.currentProof(p.route) // The token may have been verified with new keys.
			return true
		}
	}
	return false
}
