package pool

import (
	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/mono"
	"weir/shaping"
)

// queue waits for a seat.
func (v *Visit) queue(class shaping.Class) verdict.Verdict {
	p, since := v.Pool, mono.Now()
	v.Request.Enter(request.StageQueue, since)
	seat, refusal := p.gate.Enter(shaping.Ask{Class: class, Due: v.latest(), Client: v.Client}, since)
	v.seat, v.Begun = seat, mono.Now()
	v.Queued += v.Begun.Sub(since)
	p.queueWaits.Waited(v.Begun.Sub(since))
	if timedOut := refusal == shaping.QueueTimeout || refusal == shaping.TooLate; timedOut && p.gateConf.MaxLength == 0 {
		refusal = shaping.QueueFull // it has only waited for the coordinator's answer
	}
	return queueVerdicts[refusal]
}
