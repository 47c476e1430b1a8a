package relay

import (
	"weir/gateway/relay/tunnel"
	"weir/gateway/request/modelapi"
	"weir/internal/net/http1"
)

// usageFilter returns a filter if the response has a usage event that only the gateway has asked for, and otherwise nil.
func (r *Relay) usageFilter() *modelapi.UsageFilter {
	if body := r.Request.Body; body == nil || !body.Estimate.HidesUsage || !tunnel.IsEventStream(r.Response) {
		return nil
	}
	if coding, isSet := r.Response.Lookup("content-encoding"); isSet && !http1.EqualFold(coding, "identity") {
		return nil
	}
	return new(modelapi.UsageFilter)
}

// sendHeldLine sends the last line of a stream that ends without a line break. It reports false if the client is lost.
func (r *Relay) sendHeldLine(filter *modelapi.UsageFilter) bool {
	line := filter.EndLine()
	if r.coder.Encoding() {
		line = r.coder.Encode(line)
	}
	return r.write(line)
}
