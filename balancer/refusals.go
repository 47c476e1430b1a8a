package balancer

import "sync/atomic"

// This file finds endpoints that refuse most requests. Refusing is quick, so they look fast and idle.

const (
	allRefused     = 1 << 10 // a refusalShare of 100 %
	refusalSamples = 16      // responses that a refusalShare averages over
)

// refusalShare is a moving average of how many of an endpoint's responses are refusals. A race only loses a sample.
type refusalShare struct{ atomic.Int32 }

// note writes nothing while the endpoint refuses nothing.
func (s *refusalShare) note(refused bool) {
	old := s.Load()
	next := old * (refusalSamples - 1) / refusalSamples
	if refused {
		next += allRefused / refusalSamples
	}
	if next != old {
		s.Store(next)
	}
}

// Refused marks the Success that Report is about to record as a refusal, such as a 4xx. A refusal never counts against the
// endpoint's health, even with [Lease.ServerError].
func (l *Lease) Refused() { l.refused = true }

// refusesUnlike reports whether e refuses most requests, and clearly more than peer does.
func (e *Endpoint) refusesUnlike(peer *Endpoint) bool {
	share := e.refusals.Load()
	return share > allRefused/2 && share-peer.refusals.Load() > allRefused*3/8
}
