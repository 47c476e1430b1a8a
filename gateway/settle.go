package gateway

import (
	"cmp"

	"weir/gateway/relay/tunnel"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/net/grpc"
	"weir/internal/telemetry"
	"weir/internal/usage"
)

// settle ends every request. It gives back what the request holds, counts it, logs it, and clears the exchange.
func (g *Gateway) settle(x *exchange) {
	req, visit, out, end := &x.request, &x.visit, &x.relay.Outcome, mono.Now()

	// The seat goes first, so that a request which waits for this one in the cache finds it free.
	visit.BodyStalled = out.Stalled >= leastStall || out.WentIdle || out.Reason == verdict.UpstreamTimeout
	visit.Leave(end)
	works := x.showsRouteWorks()
	cached := ""
	if x.cache.Route != nil {
		cached = x.cache.Close()
	}
	if x.owesNothing() {
		x.bill.Refund(end)
	} else {
		x.bill.Settle(end)
	}

	// Metrics.
	metrics, failed := x.routeMetrics(), out.Reason != verdict.Pass && !out.Ended.IsRoutine()
	out.BytesIn += x.client.BytesRead()
	metrics.Observe(telemetry.MethodOf(req.Method()), out.Status, end.Sub(req.Start), out.BytesIn, out.BytesOut)
	if x.abandoned {
		metrics.Abandon()
	}
	if failed {
		g.refusals[out.Reason].Inc()
		if out.Reason == verdict.QueueFull {
			g.noteShortage(x, end)
		}
	}
	if out.Code != grpc.NoCall && out.Code != grpc.Awaited {
		metrics.ObserveGRPC(out.Code.Number())
		failed = failed || out.CallFailed()
	}
	visit.JudgeTarget(out.Reason, end)
	if cause, counts := x.failure(); counts {
		metrics.Fail(cause)
		failed = true
	}
	g.countOutcome(x, metrics, works, end.Sub(req.Start))

	// The books, the log and the trace.
	x.record(end)
	g.report(x, end, cached, failed)

	x.client.Ended = end
	x.relay.Reset(end)
	x.closeClaim()
	x.bill.Reset()
	visit.Reset()
	if req.Body != nil {
		req.Body.Clear()
	}
	req.Reset()
	if x.usesCall {
		x.call.reset()
	}
	x.progress = progress{}
}

// routeMetrics returns the metrics that count the request.
func (x *exchange) routeMetrics() *telemetry.Route {
	if x.Route != nil {
		return x.Route.Metrics
	}
	return cmp.Or(x.metrics, x.snapshot.noRoute)
}

// record counts a request that has ended in the books.
func (x *exchange) record(end mono.Time) {
	out, broke := &x.relay.Outcome, x.broke()
	wasRefused := out.Reason == verdict.Limited && out.Ended != tunnel.Limited
	if wasRefused || x.owesNothing() && !broke {
		x.bill.Record(&usage.Counts{Refused: 1})
		return
	}
	used := usage.Counts{Requests: 1, BytesIn: out.BytesIn, BytesOut: out.BytesOut, Time: end.Sub(x.request.Start)}
	if x.client.Listener.Decide != "" { // the request itself went elsewhere
		used = usage.Counts{Requests: 1}
	}
	if x.usesCall && x.call.isReport { // an earlier call stood for the request
		used.Requests = 0
	}
	cutOff := broke && out.Failure != "" && !x.substituted && !x.fellBack
	byShutdown := out.Reason == verdict.ClientGone && x.client.CutOff()
	if cutOff || byShutdown || out.Status >= 500 || out.CallFailed() {
		used.Errors = 1
	}
	x.bill.Record(&used)
}
