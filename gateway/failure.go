package gateway

import (
	"net/http"

	"weir/gateway/verdict"
	"weir/internal/telemetry"
)

// failure reports whether a request that has ended counts against its route, and why. What the gateway does on purpose
// is no failure: limits, shedding, fixed responses and the end of a stream that is idle or has had its time. Neither is an error
// that the cache or a fallback has made good.
func (x *exchange) failure() (cause telemetry.Failure, failed bool) {
	if x.relay.Ended.IsRoutine() {
		return 0, false
	}
	switch x.relay.Outcome.Reason {
	case verdict.Pass:
		return telemetry.ErrorResponse, x.endedInError() && (x.visit.Sent || x.fromCache)
	case verdict.UpstreamError, verdict.UpstreamTimeout, verdict.BreakerOpen, verdict.NoEndpoint:
		return telemetry.NoResponse, x.endedInError() || x.wasCutOff()
	case verdict.Internal, verdict.Loop, verdict.NoStore:
		return telemetry.GatewayError, x.endedInError() || x.wasCutOff()
	case verdict.Unauthenticated: // a 503, while there are no keys to check a token with
		return telemetry.GatewayError, x.endedInError()
	case verdict.QueueFull, verdict.QueueTimeout, verdict.Shed:
		return telemetry.ErrorResponse, x.endedInError() && x.fellBack && x.visit.Sent // by the fallback pool
	default:
		return 0, false
	}
}

// endedInError reports whether the client got a 5xx, or a gRPC status that corresponds to one.
func (x *exchange) endedInError() bool {
	out := &x.relay.Outcome
	return out.Status >= http.StatusInternalServerError || out.Code.ServerError() || out.WebCode.ServerError()
}

// wasCutOff reports whether a failure ended the response, and nothing took its place.
func (x *exchange) wasCutOff() bool {
	out := &x.relay.Outcome
	return out.Failure != "" && !out.WentIdle && !x.substituted && !x.fellBack
}
