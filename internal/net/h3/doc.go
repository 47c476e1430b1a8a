// Package h3 serves HTTP/3 (RFC 9114) over quic-go's QUIC and QPACK. A [Listener] admits connections, a [Conn] runs a handler for
// each request, and a [Stream] presents the request as an http1.Head and a body.
//
// The frames are read here and not by quic-go's http3.Server, which loses the order of fields and answers oversized heads where no
// log sees them. Requests obey the same rules and limits as HTTP/2's.
//
// There is no 0-RTT, server push, extended CONNECT or dynamic QPACK table.
package h3
