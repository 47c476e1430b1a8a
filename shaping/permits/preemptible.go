package permits

import (
	"math"
	"time"

	"weir/internal/base/mono"
	"weir/shaping"
)

// This file is a member's part in preemption: it reports its preemptible requests, and cancels one when it is told to.

// Preemptor holds a gateway's running requests that may be cancelled for more important ones. Its methods must not wait.
type Preemptor interface {
	// Running returns how many requests of band b it has, and when the newest of them began.
	Running(b shaping.Band) (requests int, newest mono.Time)
	// CancelBelow cancels the newest request of the lowest priority, if that is lower than b.
	CancelBelow(b shaping.Band)
}

// Preemptible describes a member's preemptible requests of one priority.
type Preemptible struct {
	Requests int           `json:"requests,omitzero"`
	Age      time.Duration `json:"age,omitzero"` // of the newest one, because the gateways' clocks differ
}

// preemptibleAt is a Preemptible by this gateway's clock.
type preemptibleAt struct {
	requests int
	newest   mono.Time
}

// firstCancellation lets an order carry cancellations in the released wire format. A refusal with the number firstCancellation+b
// names no waiting request, and tells the member to cancel a running one below band b. Older members report no preemptible
// requests, so they never get one.
const firstCancellation = math.MaxUint64 - uint64(shaping.Bands-1)

// SetPreemptor lets the coordinator cancel the requests in preemptor.
func (p *Pool) SetPreemptor(preemptor Preemptor) {
	p.node.mu.Lock()
	defer p.node.mu.Unlock()
	p.preemptor = preemptor
}

func (p *Pool) readPreemptible() (all [shaping.Bands]preemptibleAt) {
	if p.preemptor == nil {
		return all
	}
	for b := range shaping.Band(shaping.Bands) {
		all[b].requests, all[b].newest = p.preemptor.Running(b)
	}
	return all
}

// preemptibleChanged reports whether the preemptible requests differ from those in the last report.
func (p *Pool) preemptibleChanged() bool { return p.readPreemptible() != p.preemptible }

// reportPreemptible returns the preemptible requests for a report, and remembers them.
func (p *Pool) reportPreemptible(now mono.Time) (all [shaping.Bands]Preemptible) {
	p.preemptible = p.readPreemptible()
	for b, at := range p.preemptible {
		if at.requests > 0 {
			all[b] = Preemptible{Requests: at.requests, Age: now.Sub(at.newest)}
		}
	}
	return all
}

func (p *Pool) cancelBelow(b shaping.Band) {
	if p.preemptor != nil {
		p.preemptor.CancelBelow(b)
	}
}
