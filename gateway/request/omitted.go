package request

import "net/http"

// This file says which requests a policy counts by address when they omit one of its dimensions.

// IPDimension is the index of the built-in dimension ip.
const IPDimension = 0

// FallbackAddress returns the address that stands in for an omitted dimension in a policy's key. It is false for a request that
// skips such a policy instead: a CORS preflight, a service call, a check or one of Envoy's calls.
func (r *Request) FallbackAddress() (string, bool) {
	if !r.FromClient || r.Chain.Source.IsCall() || r.isPlainPreflight() {
		return "", false
	}
	return r.Dimension(IPDimension)
}

// isPlainPreflight reports whether r is a CORS preflight with nothing that an endpoint could act on.
func (r *Request) isPlainPreflight() bool {
	if r.Method() != http.MethodOptions || r.Upgrade {
		return false
	}
	isAnnounced := r.Next("origin", 0) >= 0 && r.Next("access-control-request-method", 0) >= 0
	return isAnnounced && (r.Bodiless || r.Bare) && !r.OverridesMethod()
}
