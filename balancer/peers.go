package balancer

import (
	"cmp"
	"slices"
	"time"

	"weir/internal/base/mono"
)

const (
	// hearFor is how long what a peer said counts: three of its messages at one a second.
	hearFor = 3 * time.Second
	// maxHeard bounds the peers remembered for an endpoint. One is enough for the effect; the others are there for when it closes.
	maxHeard = 8
	// maxTold bounds what AppendBreakers adds.
	maxTold = 64
)

// PeerBreaker is the state of an endpoint's breaker, as shared between gateways.
type PeerBreaker struct {
	Address string // ip:port
	State   BreakerState
}

// Hear records a peer's breaker state for the endpoint at ip:port. Open or half-open warns our breaker for 3 s (see
// [Breaker.Warn]). Closed withdraws that peer's warning. Unknown addresses and states are ignored. An endpoint remembers the latest
// eight peers.
func (p *Pool) Hear(address string, node uint64, state BreakerState, now mono.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	e := p.index[address]
	if e == nil || state > BreakerStateHalfOpen {
		return
	}
	e.heard = slices.DeleteFunc(e.heard, func(h peerWarning) bool { return h.node == node })
	if state != BreakerStateClosed {
		if len(e.heard) == maxHeard {
			e.heard = slices.Delete(e.heard, 0, 1)
		}
		e.heard = append(e.heard, peerWarning{node, now.Add(hearFor)})
	}
	e.breaker.Warn(e.heardUntilLocked())
}

// heardUntilLocked returns when the last word of a peer ceases to count; 0 if there is none.
func (e *Endpoint) heardUntilLocked() (until mono.Time) {
	for _, h := range e.heard {
		until = max(until, h.until)
	}
	return until
}

// AppendBreakers appends up to 64 breakers that are not closed, sorted by address. It takes no lock.
func (p *Pool) AppendBreakers(dst []PeerBreaker) []PeerBreaker {
	had := len(dst)
	for _, e := range p.view.Load().all {
		if s := e.breaker.State(); s != BreakerStateClosed {
			dst = append(dst, PeerBreaker{e.address, s})
		}
	}
	slices.SortFunc(dst[had:], func(x, y PeerBreaker) int { return cmp.Compare(x.Address, y.Address) })
	return dst[:min(len(dst), had+maxTold)]
}
