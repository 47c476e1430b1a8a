package pool

import (
	"time"

	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/base/budget"
	"weir/internal/base/mono"
	"weir/shaping"
)

// recheckAfter is the wait after which a request checks its client once more as it gets a seat. It equals
// the interval at which the gate checks.
const recheckAfter = 50 * time.Millisecond

// queue waits for a seat.
func (v *Visit) queue(class shaping.Class) verdict.Verdict {
	if v.Memory != nil && v.Request.Bodiless { // A request with a body has counted since it arrived.
		need := budget.Normal
		if v.Request.Priority > request.Normal {
			need = budget.Urgent
		}
		if !v.Memory.Hold(budget.RequestOverhead, need) {
			v.Pool.demand.unsent.Add(1)
			return verdict.NoMemory
		}
		defer v.Memory.Hold(-budget.RequestOverhead, budget.Forced)
	}
	p, since := v.Pool, mono.Now()
	v.Request.Enter(request.StageQueue, since)
	targetDue := mono.Never
	if !v.LongPoll { // its response is late on purpose
		targetDue = p.targetDue(v.Request, class, since)
	}
	ask := shaping.Ask{Class: class, Due: min(v.latest(), targetDue), Client: v.Client, MaxWait: p.longerWait(class.Band)}
	ask.Origin = v.Request.Conn
	ask.ClientID = p.tenants.ClientID(v.Request)
	if v.Request.Chain.Source.IsCall() {
		v.describeCall(&ask, since)
	}
	v.noteHeldCall(since, 0, false)
	waiting := v.beginWaiting(class, since)
	seat, refusal := p.gate.Enter(ask, since)
	v.seat, v.Begun = seat, mono.Now()
	waiting.End(v.Begun)
	v.noteHeldCall(since, v.Begun, refusal != shaping.OK)
	v.Queued += v.Begun.Sub(since)
	p.queueWaits.Waited(v.Begun.Sub(since))
	if refusal == shaping.OK && v.Begun.Sub(since) >= recheckAfter && v.Client.Gone() {
		if v.Queued > p.gateConf.MaxWait {
			p.gate.NoteLongWait(ask.ClientID, true, v.Begun)
		}
		v.ReturnUnusedSeat()
		return verdict.Gone
	}
	byTarget := targetDue < v.latest() && targetDue < since.Add(max(ask.MaxWait, p.gate.WaitOf(ask.ClientID, v.Begun)))
	return p.queueVerdict(refusal, class.Band, byTarget, v.Begun)
}

// ReturnUnusedSeat gives back the seat of a request that is not sent now.
func (v *Visit) ReturnUnusedSeat() {
	now := mono.Now()
	v.work.End(now)
	v.seat.Leave(shaping.Ignore, 0, now)
	v.seat = shaping.Seat{}
}

// previewQueue returns how a request would fare in p's queue, and the verdict if the queue would refuse it at once.
func (p *Pool) previewQueue(r *request.Request, class shaping.Class) (shaping.Forecast, verdict.Verdict) {
	f := p.peek(class, r.Start)
	if f.Refusal == shaping.TooLate && p.longerWait(class.Band) > f.Wait/2 {
		f.Refusal = shaping.OK
	}
	byTarget := !f.AtOnce && p.targetDue(r, class, r.Start) <= r.Start
	if byTarget {
		f.Refusal = shaping.TooLate
	}
	return f, p.queueVerdict(f.Refusal, class.Band, byTarget, r.Start)
}

// queueVerdict returns the verdict for the queue's answer. byTarget says that the request's latency target limited its wait.
func (p *Pool) queueVerdict(refusal shaping.Refusal, b shaping.Band, byTarget bool, now mono.Time) verdict.Verdict {
	v := queueVerdicts[refusal]
	timedOut := refusal == shaping.QueueTimeout || refusal == shaping.TooLate
	switch {
	case refusal == shaping.OK || refusal == shaping.Gone:
		return v
	case timedOut && p.gateConf.MaxLength == 0: // The request has only waited for the coordinator's answer.
		v = queueVerdicts[shaping.QueueFull]
	case timedOut && byTarget:
		v.Detail = missesTarget
	}
	v.Retry = p.load.DrainTime(b, now)
	return v
}

// longerWait returns how long a request of band b may wait in place of the queue's timeout, or 0. Only a critical request behind
// less important ones may. In a flood of critical requests some of them hold permits, so the queue's timeout still bounds it.
func (p *Pool) longerWait(b shaping.Band) time.Duration {
	if b != shaping.Critical || p.load.ServesCritical() {
		return 0
	}
	return p.behavior.CriticalWait
}
