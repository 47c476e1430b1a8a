package pool

import (
	"weir/gateway/pool/load"
	"weir/gateway/pool/preempt"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/net/conn"
	"weir/shaping"
)

// preemptOrQueue gets a permit for a request that has found none free.
//
// The permit of a cancelled request goes straight to the request that cancelled it. The queue might refuse that request before
// the permit is free, or give the permit to another one. With shared permits the coordinator decides instead, because only it
// knows whether the pool is full. A long poll needs its permit only for a moment, so it cancels nothing.
func (v *Visit) preemptOrQueue(class shaping.Class) verdict.Verdict {
	p := v.Pool
	if p.fleet != nil || v.LongPoll || !p.preemptible.HasBelow(class.Band) {
		return v.queue(class)
	}
	if now := mono.Now(); !p.gate.Peek(class, now).AtOnce {
		if permit, ok := p.preemptible.TakeBelow(class.Band, now); ok {
			v.seat = permit.Transfer(class, now)
			return verdict.Verdict{}
		}
	}
	return v.queue(class)
}

// allowPreemption lets a more important request cancel the attempt that has just begun, until Preempted.
func (v *Visit) allowPreemption() {
	v.Pool.preemptible.Add(&v.preemption, preempt.Attempt{
		Band:   load.Band(v.Request.Priority),
		Begun:  v.Begun,
		Permit: &v.seat,
		Lease:  &v.lease,
	})
}

// ReadsFrom names the connection whose reads are aborted if the attempt is preempted. Pass nil before that connection is
// released. It reports false if the attempt is preempted already.
func (v *Visit) ReadsFrom(upstream *conn.Conn) bool { return v.preemption.ReadsFrom(upstream) }

// Preempted ends the time in which the attempt can be preempted, and reports whether it was. If the visit is Preemptible, call it
// once before each Report.
func (v *Visit) Preempted() bool { return v.preemption.End() }
