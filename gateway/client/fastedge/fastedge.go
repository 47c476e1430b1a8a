// Package fastedge is the portable HTTP/1 engine. fasthttp runs a connection's request loop, parses each head, and encodes the
// responses that are whole in memory.
//
// A head reaches fasthttp only after weir's strict check, and the pipeline reads that check's result: fasthttp accepts bare line
// feeds and folded lines, and loses the order of headers. Bodies, streamed responses and tunnels bypass it, because it would wait
// for a body before a limit can refuse it, and streams only after its handler has returned. ADR 001 has the reasons.
package fastedge

import (
	"io"
	"math"
	"net"
	"sync"
	"time"

	"github.com/valyala/fasthttp"

	"weir/gateway/client"
)

// maxHead is above the largest header_bytes. fasthttp holds a buffer of this size only while it parses a head that has arrived.
const maxHead = 1<<20 + 1<<10

// Engine implements client.Engine.
type Engine struct{ server *fasthttp.Server }

// Shared returns the engine, which has no state beyond its pools of buffers.
var Shared = sync.OnceValue(func() *Engine {
	return &Engine{&fasthttp.Server{
		Handler:        func(ctx *fasthttp.RequestCtx) { ctx.Conn().(*connection).serve(ctx) },
		ErrorHandler:   func(ctx *fasthttp.RequestCtx, _ error) { ctx.Conn().(*connection).serve(ctx) }, // the strict check decides
		HeaderReceived: hideBody,
		Logger:         silent{},
		Concurrency:    math.MaxInt32, // listeners have their own limits
		ReadBufferSize: maxHead,

		ReduceMemoryUsage:             true,
		LazyRequestTime:               true,
		DisableHeaderNamesNormalizing: true,
		DisablePreParseMultipartForm:  true,
		NoDefaultServerHeader:         true,
		NoDefaultContentType:          true,
		SecureErrorLogMessage:         true,
	}}
})

// hideBody keeps fasthttp from reading a request's body, and from asking for it.
func hideBody(h *fasthttp.RequestHeader) (unchanged fasthttp.RequestConfig) {
	if length := h.ContentLength(); length > 0 || length == -1 {
		h.SetContentLength(0)
	}
	return unchanged
}

// silent drops fasthttp's log lines. The access log has each request's outcome.
type silent struct{}

func (silent) Printf(string, ...any) {}

// Serve implements client.Engine.
func (e *Engine) Serve(requests client.Requests) {
	c := &connection{requests: requests}
	c.encode = c.appendResponse
	_ = e.server.ServeConn(c) // a head that it could not parse has been served all the same
	c.serve(nil)
}

// connection is what fasthttp reads from and writes to: one head after another.
type connection struct {
	requests client.Requests
	unread   []byte // of the current head
	waiting  bool   // the current head has not been served
	ended    bool
	response *fasthttp.Response
	encode   client.Encoder // appendResponse, bound once
}

// Read returns the current head, or waits for the next.
func (c *connection) Read(p []byte) (int, error) {
	if !c.waiting && !c.ended {
		c.unread = c.requests.Next()
		c.waiting = c.unread != nil
	}
	if len(c.unread) == 0 {
		c.ended = true
		return 0, io.EOF
	}
	n := copy(p, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

// serve runs the pipeline for the current head, unless that has happened. ctx is nil after fasthttp's loop has ended.
func (c *connection) serve(ctx *fasthttp.RequestCtx) {
	if !c.waiting {
		return
	}
	c.waiting = false
	c.unread = nil
	if ctx == nil {
		c.requests.Serve(nil)
		return
	}
	c.response = &ctx.Response
	if !c.requests.Serve(c.encode) {
		c.ended = true
	}
	c.response = nil
	ctx.Response.Reset()
}

// Write drops what fasthttp sends by itself: 100 Continue before the limits are asked, and an empty 200 after the real response.
// That one is written within the handler, so that the log knows whether it arrived.
func (c *connection) Write(p []byte) (int, error) { return len(p), nil }

// Package client closes the real connection, and keeps its deadlines and addresses.

func (c *connection) Close() error                     { return nil }
func (c *connection) SetDeadline(time.Time) error      { return nil }
func (c *connection) SetReadDeadline(time.Time) error  { return nil }
func (c *connection) SetWriteDeadline(time.Time) error { return nil }
func (c *connection) LocalAddr() net.Addr              { return noAddress }
func (c *connection) RemoteAddr() net.Addr             { return noAddress }

var noAddress = new(net.TCPAddr)
