// Package cost reads what a request costs from its response.
//
// A [Response] collects what settle expressions ask for while the body passes, and evaluates them. It keeps only the JSON values
// that an expression names, within a [Memory] that all responses share. What an incomplete response costs depends on its [Ending].
// [Estimates] remembers the expressions that fail, in words that quote neither request nor response.
package cost

import (
	"cmp"
	"errors"
	"strings"
	"sync/atomic"
	"time"

	"weir/gateway/request/modelapi"
	"weir/internal/match/expr"
	"weir/internal/match/jsonpick"
	"weir/internal/net/http1"
	"weir/internal/usage/invoice"
)

const (
	// MaxKept is how many bytes of JSON values all responses together may keep.
	MaxKept = 64 << 20

	freeKept = 4 << 10 // bytes that a response may keep even beyond that, so large values can't crowd out a few numbers
)

// Memory counts the bytes that responses keep, beyond freeKept each.
type Memory = atomic.Int64

// Fields are the header fields of a response. *http1.Head implements it.
type Fields interface {
	// Lookup returns the first field of that lower-case name.
	Lookup(name string) ([]byte, bool)
}

// Expression is a settle expression. Those with the same text share what is kept of a body.
type Expression struct {
	Text    string
	Program *expr.Settle
}

// bodyError says why a response gives no cost. It never quotes the response.
type bodyError struct{ error }

// Why response.json can't be read, besides the errors of package jsonpick.
var (
	errNotJSON    = errors.New("the response's Content-Type is neither JSON nor an event stream")
	errCompressed = errors.New("the response is compressed")
	errNoMemory   = errors.New("the values buffered from all responses exceed 64 MiB")
	errOwnReply   = errors.New("the endpoint failed, so there is no JSON response to read")
)

var (
	_ expr.Trailers = (*Response)(nil)
	_ expr.Uploaded = (*Response)(nil)
	_ expr.Timed    = (*Response)(nil)
)

// Response is what settle expressions see. It implements expr.Response. The zero value is ready for Begin.
// It belongs to one goroutine, except that Received, In and Out may each be fed by another.
type Response struct {
	Sent     int64          // body bytes that were passed on
	Received atomic.Int64   // bytes of the request's body so far; negative if unknown
	Waited   time.Duration  // for the endpoint; negative if unknown
	Counting bool           // the protocol has messages, and In and Out count them
	In, Out  MessageCounter // from and to the client

	ModelCall *modelapi.Call // nil unless the route has api
	Estimate  modelapi.Estimate
	Quote     *invoice.Quote // nil unless a policy charges the call's price
	Ending    Ending

	status           int
	fields, trailers Fields
	wantsTrailers    bool
	whole            bool // it was read to its end
	hasBody          bool
	guessed          bool // see Unreported

	unreadable error    // why there are no readers
	readers    []reader // one for each expression that reads JSON
	keeping    bool     // some reader wants more
	held       int64    // bytes of the readers that the Memory counts

	// The evaluation in progress.
	expression string
	partial    bool  // it has read something that the missing end might have changed
	failed     bool  // it has read a stream that has an error event, or no event at all
	jsonErr    error // of its call to JSON or Tokens
}

// reader picks the values of one expression. Policies that inherit the expression share it.
type reader struct {
	expression string
	*jsonpick.Picker
}

// Begin takes a response's head. The readers of an earlier response must have been dropped.
func (r *Response) Begin(status int, fields Fields) {
	r.status = status
	r.fields, r.trailers = fields, nil
	r.unreadable = nil
	r.whole = false
	r.hasBody = false
	r.guessed = false
}

// BeginOwn is Begin for the gateway's own reply, which has no JSON to read.
func (r *Response) BeginOwn(status int, fields Fields) {
	r.Begin(status, fields)
	r.unreadable = errOwnReply
}

// IsOwn reports whether the response is the gateway's own reply.
func (r *Response) IsOwn() bool { return errors.Is(r.unreadable, errOwnReply) }

// SetTrailers takes the trailers of a complete response.
func (r *Response) SetTrailers(trailers Fields) { r.trailers = trailers }

// End says how many body bytes were passed on, and whether the body was read to its end.
func (r *Response) End(sent int64, whole bool) { r.Sent, r.whole = sent, whole }

// WantsTrailers reports whether an expected expression reads trailers.
func (r *Response) WantsTrailers() bool { return r.wantsTrailers }

// Keeping reports whether an expected expression wants more of the body.
func (r *Response) Keeping() bool { return r.keeping }

// Expect prepares for what an expression reads. Call it after Begin.
func (r *Response) Expect(e Expression) {
	needs := e.Program.Needs()
	r.wantsTrailers = r.wantsTrailers || needs.Trailers
	if needs.JSON {
		r.pick(e.Text, e.Program.Paths())
	}
	if needs.Tokens {
		r.ExpectTokens()
	}
}

// pick adds a reader for some paths, unless there is one of that name.
func (r *Response) pick(name string, paths *jsonpick.Paths) {
	if r.reader(name) != nil {
		return
	}
	contentType, _ := r.ResponseHeader("content-type")
	coding, _ := r.ResponseHeader("content-encoding")
	switch format, ok := jsonpick.FormatOf(contentType); {
	case !ok:
		r.unreadable = errNotJSON
	case coding != "" && !strings.EqualFold(coding, "identity"):
		r.unreadable = errCompressed
	default:
		r.readers = append(r.readers, reader{name, jsonpick.New(paths, format)})
		r.keeping = true
	}
}

// picked returns what the reader of that name has found.
func (r *Response) picked(name string) (jsonpick.Result, error) {
	reader := r.reader(name)
	if reader == nil {
		return jsonpick.Result{}, cmp.Or(r.unreadable, errNotJSON)
	}
	return reader.End(r.whole)
}

func (r *Response) reader(expression string) *jsonpick.Picker {
	for _, reader := range r.readers {
		if reader.expression == expression {
			return reader.Picker
		}
	}
	return nil
}

// Keep passes a piece of the body to the readers, and counts their memory in all. It reports whether they want more.
func (r *Response) Keep(piece []byte, all *Memory) bool {
	r.keeping = false
	r.hasBody = r.hasBody || len(piece) > 0
	size := int64(-freeKept)
	for _, reader := range r.readers {
		r.keeping = reader.Write(piece) || r.keeping
		size += int64(reader.Size())
	}
	if grown := size - r.held; grown > 0 {
		r.held = size
		if all.Add(grown) > MaxKept {
			r.DropBody(all)
			r.unreadable = errNoMemory
		}
	}
	return r.keeping
}

// DropBody forgets what was kept of the body, and gives its memory back.
func (r *Response) DropBody(all *Memory) {
	if r.held > 0 {
		all.Add(-r.held)
	}
	r.readers = nil
	r.held = 0
	r.keeping = false
}

// Cost evaluates an expression. charged is what the request has paid so far. See [Ending] for an incomplete response.
func (r *Response) Cost(e Expression, req expr.Request, charged int64) (int64, error) {
	r.expression = e.Text
	r.partial = false
	r.failed = false
	r.jsonErr = nil
	n, err := e.Program.Cost(req, r)

	lacksEnd := r.partial || errors.Is(r.jsonErr, jsonpick.ErrCut) || errors.Is(r.jsonErr, errOwnReply)
	clientLeft := r.WasLeft()
	switch {
	case err != nil && (r.failed || lacksEnd && !clientLeft):
		return 0, nil
	case err != nil && r.jsonErr != nil:
		return 0, bodyError{r.jsonErr}
	case r.partial && clientLeft && (err != nil || n < charged):
		return 0, bodyError{jsonpick.ErrCut}
	}
	return n, err
}

// WasLeft reports whether the response is incomplete because of its client.
func (r *Response) WasLeft() bool { return r.Ending == ClientLeft && (!r.whole || r.IsOwn()) }

// Status implements expr.Response.
func (r *Response) Status() int { return r.status }

// Bytes implements expr.Response.
func (r *Response) Bytes() int64 { return r.Sent }

// RequestBytes implements expr.Uploaded.
func (r *Response) RequestBytes() int64 { return r.Received.Load() }

// ServerTime implements expr.Timed.
func (r *Response) ServerTime() time.Duration { return r.Waited }

// Messages implements expr.Response.
func (r *Response) Messages() (in, out int64, ok bool) {
	return r.In.n.Load(), r.Out.n.Load(), r.Counting
}

// ResponseHeader implements expr.Response.
func (r *Response) ResponseHeader(name string) (string, bool) { return lookup(r.fields, name) }

// Trailer implements expr.Trailers.
func (r *Response) Trailer(name string) (string, bool) {
	if _, ok := r.ResponseHeader("grpc-status"); ok { // gRPC's Trailers-Only response
		return r.ResponseHeader(name)
	}
	r.partial = r.partial || !r.whole
	return lookup(r.trailers, name)
}

func lookup(fields Fields, name string) (string, bool) {
	if fields == nil {
		return "", false
	}
	v, ok := fields.Lookup(name)
	return http1.View(v), ok
}

// isEmptyStream reports whether a reader has failed because the server ended its stream before the first byte.
func (r *Response) isEmptyStream(err error) bool {
	return errors.Is(err, jsonpick.ErrNoEvents) && !r.hasBody
}

// JSON implements expr.Response.
func (r *Response) JSON() (any, error) {
	result, err := r.picked(r.expression)
	members, _ := result.Value.(map[string]any)
	r.partial = r.partial || result.Partial
	r.failed = result.IsStream && members[expr.ErrorMember] != nil || r.isEmptyStream(err)
	r.jsonErr = err
	return result.Value, err
}

// MessageCounter counts the messages of one direction. A message counts as soon as it begins, so cutting it off saves nothing.
type MessageCounter struct{ n atomic.Int64 }

// Add counts n messages.
func (m *MessageCounter) Add(n int64) { m.n.Add(n) }

// Count returns the messages so far.
func (m *MessageCounter) Count() int64 { return m.n.Load() }
