package pool

import (
	"time"

	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/mono"
	"weir/shaping"
)

// queue waits for a seat.
func (v *Visit) queue(class shaping.Class) verdict.Verdict {
	p, since := v.Pool, mono.Now()
	v.Request.Enter(request.StageQueue, since)
	ask := shaping.Ask{Class: class, Due: v.latest(), Client: v.Client, MaxWait: p.longerWait(class.Band)}
	seat, refusal := p.gate.Enter(ask, since)
	v.seat, v.Begun = seat, mono.Now()
	v.Queued += v.Begun.Sub(since)
	p.queueWaits.Waited(v.Begun.Sub(since))
	if timedOut := refusal == shaping.QueueTimeout || refusal == shaping.TooLate; timedOut && p.gateConf.MaxLength == 0 {
		refusal = shaping.QueueFull // it has only waited for the coordinator's answer
	}
	if refusal == shaping.OK || refusal == shaping.Gone {
		return queueVerdicts[refusal]
	}
	refused := queueVerdicts[refusal]
	refused.Retry = p.load.DrainTime(class.Band, v.Begun)
	return refused
}

// longerWait returns how long a request of band b may wait in place of the queue's timeout, or 0. Only a critical request behind
// less important ones may. In a flood of critical requests some of them hold permits, so the queue's timeout still bounds it.
func (p *Pool) longerWait(b shaping.Band) time.Duration {
	if b != shaping.Critical || p.load.ServesCritical() {
		return 0
	}
	return p.criticalWait
}
