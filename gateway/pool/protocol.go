package pool

import (
	"cmp"
	"net/http"
)

// adviseProtocol adds advice to the result of a gRPC call that has failed because the pool speaks only HTTP/1. The access log has
// that advice for each call, and the gateway's log for the pool's first.
func (v *Visit) adviseProtocol(r *Result) {
	p := v.Pool
	if !r.mayRejectHTTP1() || p.dial.MayUseHTTP2() || !v.Request.HTTP2 || !v.Request.IsGRPC() {
		return
	}
	protocol := "h2c"
	if p.Conf.TLS.Enabled {
		protocol = "h2"
	}
	advice := "gRPC needs HTTP/2, but the pool uses HTTP/1.1: set `protocol: " + protocol + "` on the pool"
	cause := cmp.Or(r.Error, http.StatusText(r.Status))
	r.Error = advice + " (" + cause + ")"
	if !p.hasAdvisedProtocol.Swap(true) {
		p.log.Warn("a gRPC call failed", "pool", p.Name, "error", r.Error)
	}
}

// mayRejectHTTP1 reports whether an attempt has ended as it does at a server that speaks only HTTP/2.
func (r *Result) mayRejectHTTP1() bool {
	switch r.Fault {
	case FaultHandshake, FaultReset, FaultProtocol:
		return true
	case NoFault:
		return r.Status == http.StatusBadRequest || r.Status == http.StatusHTTPVersionNotSupported
	default:
		return false
	}
}
