package h2test

import (
	"net/http"
	"net/http/httptrace"
)

// ExtendedConnect returns req with the pseudo-header :protocol (RFC 8441), for an http.Transport that speaks HTTP/2.
// The transport can encode that field, but rejects it up front. So the field is added once the request has its connection.
func ExtendedConnect(req *http.Request, protocol string) *http.Request {
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { req.Header.Set(":protocol", protocol) }}
	return req.WithContext(httptrace.WithClientTrace(req.Context(), trace))
}

// Transport returns a client for HTTP/2 in clear text.
func Transport() *http.Transport {
	t := &http.Transport{Protocols: new(http.Protocols), DisableCompression: true}
	t.Protocols.SetUnencryptedHTTP2(true)
	return t
}
