package cost

import (
	"cmp"
	"errors"
	"net/http"
	"time"

	"weir/internal/match/expr"
)

// Direction is one half of a stream.
type Direction uint8

// The directions.
const (
	FromClient Direction = iota
	ToClient
)

var errStillOpen = errors.New("the stream has not ended")

// Progress is what settle expressions see of a stream that is open. Until the server says otherwise, the stream counts as a
// success. Unlike its Response, it may be used by any one goroutine at a time.
type Progress struct {
	Sent     int64 // body bytes that were passed on
	Tunneled int64 // bytes from the client after an upgrade

	of     *Response
	status int
	fields Fields
	more   [2]int64 // messages by Direction that the evaluation in progress adds
}

// Progress returns the view of r while its stream is open.
func (r *Response) Progress() Progress { return Progress{of: r, status: r.status, fields: r.fields} }

// Begin takes the head of the response.
func (p *Progress) Begin(status int, fields Fields) {
	p.status = status
	p.fields = fields
}

// HasBegun reports whether the head of the response is known.
func (p *Progress) HasBegun() bool { return p.status != 0 }

// Cost evaluates an expression as if more messages had passed in one direction.
func (p *Progress) Cost(e *expr.Settle, req expr.Request, d Direction, more int64) (int64, error) {
	p.more = [2]int64{}
	p.more[d] = more
	return e.Cost(req, p)
}

// Status implements expr.Response.
func (p *Progress) Status() int { return cmp.Or(p.status, http.StatusOK) }

// Bytes implements expr.Response.
func (p *Progress) Bytes() int64 { return p.Sent }

// RequestBytes implements expr.Uploaded.
func (p *Progress) RequestBytes() int64 { return p.of.Received.Load() + p.Tunneled }

// ServerTime implements expr.Timed. The server's time is charged at the end.
func (p *Progress) ServerTime() time.Duration { return 0 }

// Messages implements expr.Response.
func (p *Progress) Messages() (in, out int64, ok bool) {
	return p.of.In.Count() + p.more[FromClient], p.of.Out.Count() + p.more[ToClient], true
}

// ResponseHeader implements expr.Response.
func (p *Progress) ResponseHeader(name string) (string, bool) { return lookup(p.fields, name) }

// Trailer implements expr.Trailers.
func (p *Progress) Trailer(name string) (string, bool) {
	if name == "grpc-status" {
		return "0", true
	}
	return "", false
}

// JSON implements expr.Response.
func (p *Progress) JSON() (any, error) { return nil, errStillOpen }
