package fleet

import (
	"weir/gateway/pool/load"
	"weir/internal/base/mono"
)

// pressureSender decides when to report this gateway's load. While the limits rest, a report that says nothing new goes only with
// their frames, so that the other gateways wake once for both.
type pressureSender struct {
	describe  func(b []byte) []byte // appends the report
	broadcast func(frame []byte)

	looked  mono.Time
	wasCalm bool
	report  []byte
}

// step must be called at each beat of load.FrameEvery, and whenever the limits have sent frames.
func (p *pressureSender) step(now mono.Time, limitsRest, limitsSent bool) {
	isDue := now.Sub(p.looked) >= load.FrameEvery*9/10
	ridesAlong := limitsRest && limitsSent
	if !isDue && !ridesAlong {
		return
	}
	if isDue {
		p.looked = now
	}
	p.report = p.describe(p.report[:0])
	isCalm := load.IsCalm(p.report)
	if !limitsRest || !isCalm || !p.wasCalm || ridesAlong {
		p.broadcast(p.report)
	}
	p.wasCalm = isCalm
}
