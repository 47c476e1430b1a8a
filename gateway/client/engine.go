package client

import "weir/internal/net/http1"

// Engine runs the request loop of HTTP/1 connections, in place of the native one. It is safe for concurrent use.
type Engine interface {
	// Serve calls Next and Serve in turn. It may return between two requests, and is then called again for the next.
	Serve(Requests)
}

// Encoder appends a whole HTTP/1.1 response to dst, with its framing and its Connection header. It returns false for one that it
// would change.
type Encoder func(dst []byte, head *http1.Head, body []byte, keepAlive bool) (_ []byte, ok bool)

// Requests is a connection as an Engine sees it. Timeouts, bodies, streams and tunnels stay with this package.
type Requests struct{ c *connection }

// Next waits for a request, and returns its head once that has passed the strict checks. It refuses any other itself. The head is
// nil at the end of the connection, and valid until Serve returns.
func (r Requests) Next() []byte {
	c := r.c
	if !c.await() || !c.readRequest() {
		return nil
	}
	if c.x.Malformed {
		r.Serve(nil)
		return nil
	}
	return c.x.Head.Buf
}

// Serve runs the pipeline for the last head, and reports whether another request may follow. encode may be nil.
func (r Requests) Serve(encode Encoder) bool {
	r.c.x.encode = encode
	return r.c.serveRequest()
}
