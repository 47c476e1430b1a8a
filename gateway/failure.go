package gateway

import (
	"net/http"

	"weir/gateway/verdict"
	"weir/telemetry"
)

// failure reports whether a request that has ended counts against its route, and why. What the gateway does on purpose
// is no failure: limits, shedding, fixed responses and the end of an idle stream. Neither is an error that the cache or a fallback
// has made good.
func (x *exchange) failure() (cause telemetry.Failure, failed bool) {
	out := &x.relay.Outcome
	if out.Reason == verdict.Limited {
		return 0, false
	}
	failed = out.Status >= http.StatusInternalServerError || out.Code.ServerError() || out.WebCode.ServerError()
	if out.Reason == verdict.Pass {
		return telemetry.ErrorResponse, failed && (x.visit.Sent || x.fromCache)
	}
	cutOff := out.Failure != "" && !out.WentIdle && !x.substituted && !x.fellBack
	switch out.Reason {
	case verdict.UpstreamError, verdict.UpstreamTimeout, verdict.BreakerOpen, verdict.NoEndpoint:
		return telemetry.NoResponse, failed || cutOff
	case verdict.Internal, verdict.Loop, verdict.NoStore:
		return telemetry.GatewayError, failed || cutOff
	case verdict.Unauthenticated: // a 503, while there are no keys to check a token with
		return telemetry.GatewayError, failed
	case verdict.QueueFull, verdict.QueueTimeout, verdict.Shed:
		return telemetry.ErrorResponse, failed && x.fellBack && x.visit.Sent // by the fallback pool
	default:
		return 0, false
	}
}
