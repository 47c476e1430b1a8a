package pool

import (
	"net/http"
	"time"

	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/telemetry"
	"weir/shaping"
)

// This file admits requests by their latency target, and counts whether they met it.

// fleetLag is how old a gateway's view of a busy shared queue may be. It is also ample time to fetch a free permit.
const fleetLag = 100 * time.Millisecond

const missesTarget = "the pool's queue is too long for the request to meet its latency target"

// targetDue returns until when r may wait for a permit and still meet its latency target, or mono.Never if it has none.
// It returns now if the queue is expected to take longer, so that only a free permit admits the request.
func (p *Pool) targetDue(r *request.Request, class shaping.Class, now mono.Time) mono.Time {
	if r.LatencyTarget == 0 {
		return mono.Never
	}
	due := targetStart(r).Add(r.LatencyTarget - r.Targets.ServiceTime(now))
	f := p.peek(class, now)
	wait := p.load.ExpectedWait(f)
	if shared := p.load.Shared(); shared != nil {
		// A request may have to wait for the coordinator even if the fleet is idle.
		if s := shared.Summary(); s == nil || s.Waiting == 0 {
			due = max(due, now.Add(fleetLag))
		}
		wait = max(0, wait-fleetLag) // The coordinator decides the close cases.
	}

	// The first critical request always tries. If it fails, the queue that it waits in reserves a permit for the next ones.
	isFirstCritical := class.Band == shaping.Critical && f.Position == 0
	if now.Add(wait) > due && !isFirstCritical {
		return now
	}
	return due
}

// JudgeTarget counts whether a request that has ended met its latency target, and learns the route's service time from it.
// reason is why the request was refused, if it was. It ignores requests that were not meant for a pool or met a
// pause, and long polls.
func (v *Visit) JudgeTarget(reason verdict.Reason, end mono.Time) {
	r := v.Request
	if r.Targets == nil || v.Pool == nil || v.LongPoll || reason == verdict.Paused {
		return
	}
	succeeded := v.HeadAt > 0 && v.Result.Fault == NoFault && !v.Result.isServerError()
	if succeeded && v.Result.UploadEnd != mono.Never {
		r.Targets.Served(v.waited(), v.HeadAt)
	}
	if r.LatencyTarget == 0 {
		return
	}
	due := targetStart(r).Add(r.LatencyTarget)
	switch {
	case succeeded && v.HeadAt <= due && !v.Result.ClientLeft:
		r.Targets.Count(telemetry.TargetMet)
	case succeeded && v.HeadAt > due:
		r.Targets.Count(telemetry.TargetMissed)
	case reason == verdict.QueueFull || reason == verdict.QueueTimeout || reason == verdict.Shed:
		r.Targets.Count(telemetry.TargetRefused)
	case end > due || !endedByClient(reason):
		r.Targets.Count(telemetry.TargetMissed)
	}
}

// endedByClient reports whether a request got no response because the client left or sent a bad body.
func endedByClient(reason verdict.Reason) bool {
	switch reason {
	case verdict.ClientGone, verdict.BadRequest, verdict.TooLarge, verdict.RequestTimeout:
		return true
	}
	return false
}

func (r *Result) isServerError() bool {
	return r.Status >= http.StatusInternalServerError || r.Code.ServerError()
}

// targetStart returns the time from which a request's latency target counts. A buffered upload comes before it.
func targetStart(r *request.Request) mono.Time {
	if r.Buffered == 0 {
		return r.Arrived()
	}
	return max(r.Arrived(), r.Buffered)
}
