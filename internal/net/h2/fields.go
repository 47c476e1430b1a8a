package h2

import "weir/internal/net/http1"

// RequestFields checks a request's decoded fields for HTTP/3, whose rules are those of HTTP/2. An extended CONNECT is malformed.
//
// Call Begin, Add for each field, and End. A head then needs EndRequest.
type RequestFields struct{ head head }

// Begin starts a head or trailers, which go into to.
func (f *RequestFields) Begin(to *http1.Decoded, lim http1.Limits, trailer bool) {
	f.head.begin(to, lim, 2*lim.Bytes, trailer, false)
}

// Add takes a field, and reports whether later fields still matter.
func (f *RequestFields) Add(name, value string) bool { return f.head.add(name, value) }

// End reports whether the fields are well-formed.
func (f *RequestFields) End() bool { return f.head.end() && !f.head.protocol.set }

// Length returns Content-Length. It is negative if there is none, or a bad one.
func (f *RequestFields) Length() int64 { return f.head.length }

// EndRequest adds the fields that describe the body, and returns the head's fault.
func (f *RequestFields) EndRequest(hasBody bool) http1.Fault {
	f.head.endRequest(hasBody)
	return f.head.to.Fault
}
