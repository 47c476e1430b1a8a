package policy

import (
	"cmp"
	"encoding/binary"
	"errors"
	"strings"
	"sync"
	"sync/atomic"

	"weir/gateway/request"
	"weir/internal/expr"
	"weir/internal/http1"
	"weir/internal/jsonpick"
	"weir/internal/mono"
)

const (
	maxAllKept = 64 << 20 // bytes of JSON values that all responses together may keep
	freeKept   = 4 << 10  // bytes that a response may keep even beyond that, so large values can't crowd out a few numbers
)

// bodyError says why a response gives no cost. It never quotes the response.
type bodyError struct{ error }

// Why response.json can't be read, besides the errors of package jsonpick.
var (
	errNotJSON    = errors.New("the response's Content-Type is neither JSON nor an event stream")
	errCompressed = errors.New("the response is compressed")
	errNoMemory   = errors.New("the values kept of all responses have more than 64 MiB")
	errOwnReply   = errors.New("the endpoint failed, and the gateway's own response has no JSON")
)

var _ expr.Trailers = (*response)(nil)

// response is what settle expressions see. It implements expr.Response.
type response struct {
	status           int
	bytes            int64
	fields, trailers Fields
	wantsTrailers    bool
	whole            bool // it was read to its end

	unreadable error    // why there are no readers
	readers    []reader // one for each expression that reads JSON
	keeping    bool     // some reader wants more
	held       int64    // bytes of the readers that Registry.kept counts

	// The evaluation in progress.
	expression string
	partial    bool  // it has read something that the missing end might have changed
	jsonErr    error // of its call to JSON

	counting bool // messages
	in, out  messageCounter
	paying   sync.Mutex
	paidAt   mono.Time
}

// reader picks the values of one expression. Policies that inherit the expression share it.
type reader struct {
	expression string
	*jsonpick.Picker
}

// begin takes a response's head. The readers of an earlier response must have been dropped.
func (r *response) begin(status int, fields Fields) {
	r.status = status
	r.fields, r.trailers = fields, nil
	r.unreadable = nil
	r.whole = false
}

// expect prepares for what the settle expression of p reads.
func (r *response) expect(p *policy) {
	needs := p.settle.Needs()
	r.wantsTrailers = r.wantsTrailers || needs.Trailers
	if !needs.JSON || r.reader(p.Settle) != nil {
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
		r.readers = append(r.readers, reader{p.Settle, jsonpick.New(p.settle.Paths(), format)})
		r.keeping = true
	}
}

func (r *response) reader(expression string) *jsonpick.Picker {
	for _, reader := range r.readers {
		if reader.expression == expression {
			return reader.Picker
		}
	}
	return nil
}

// write passes a piece of the body to the readers, and counts their memory in all. It reports whether they want more.
func (r *response) write(piece []byte, all *atomic.Int64) bool {
	r.keeping = false
	size := int64(-freeKept)
	for _, reader := range r.readers {
		r.keeping = reader.Write(piece) || r.keeping
		size += int64(reader.Size())
	}
	if grown := size - r.held; grown > 0 {
		r.held = size
		if all.Add(grown) > maxAllKept {
			r.dropReaders(all)
			r.unreadable = errNoMemory
		}
	}
	return r.keeping
}

func (r *response) dropReaders(all *atomic.Int64) {
	if r.held > 0 {
		all.Add(-r.held)
	}
	r.readers = nil
	r.held = 0
	r.keeping = false
}

// cost evaluates the settle expression of p. A response that ended early can't lower what was charged.
func (r *response) cost(p *policy, req *request.Request, charged int64) (int64, error) {
	r.expression = p.Settle
	r.partial = false
	r.jsonErr = nil
	n, err := p.settle.Cost(req, r)
	switch {
	case err != nil && r.jsonErr != nil:
		return 0, bodyError{r.jsonErr}
	case r.partial && (err != nil || n < charged):
		return 0, bodyError{jsonpick.ErrCut}
	}
	return n, err
}

func (r *response) Status() int  { return r.status }
func (r *response) Bytes() int64 { return r.bytes }

func (r *response) Messages() (in, out int64, ok bool) {
	return r.in.n.Load(), r.out.n.Load(), r.counting
}

func (r *response) ResponseHeader(name string) (string, bool) { return lookup(r.fields, name) }

func (r *response) Trailer(name string) (string, bool) {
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

func (r *response) JSON() (any, error) {
	reader := r.reader(r.expression)
	if reader == nil {
		r.jsonErr = cmp.Or(r.unreadable, errNotJSON)
		return nil, r.jsonErr
	}
	result, err := reader.End(r.whole)
	r.partial = r.partial || result.Partial
	r.jsonErr = err
	return result.Value, err
}

// messageCounter counts the messages of one direction. A message counts as soon as it begins, so cutting it off saves nothing.
type messageCounter struct {
	n      atomic.Int64
	prefix [5]byte // of a gRPC message: a compression flag and the length
	have   uint8   // bytes of prefix
	left   uint32  // bytes of the current message
}

// scan takes the next piece of a gRPC body.
func (m *messageCounter) scan(p []byte) {
	for uint64(len(p)) > uint64(m.left) {
		n := copy(m.prefix[m.have:], p[m.left:])
		p, m.left = p[int(m.left)+n:], 0
		if m.have += uint8(n); int(m.have) == len(m.prefix) {
			m.have, m.left = 0, binary.BigEndian.Uint32(m.prefix[1:])
			m.n.Add(1)
		}
	}
	m.left -= uint32(len(p))
}
