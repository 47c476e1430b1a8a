package relay

import (
	"io"
	"time"

	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/internal/net/http1"
)

// This file gives short request bodies a Content-Length. WSGI applications read a body without one as empty.

// promptBody is how long a body may take to end before it counts as a stream. Many clients write head, body and end separately.
const promptBody = 100 * time.Millisecond

// rpcTypes begin the content types of calls that frame their own messages, and may be conversations.
var rpcTypes = []string{"application/grpc", "application/connect+"}

// FindLength follows Prepare for a body without a length that is not buffered. The request gets a length if its body is whole in
// memory, or is small and ends promptly. A body with trailers keeps its chunks.
func (r *Relay) FindLength(p *config.Pool) verdict.Verdict {
	head := r.Request.Head
	if r.file != nil || hasType(head, rpcTypes) {
		return verdict.Verdict{}
	}
	if !r.stored && !r.touched && !r.expectsStreams(p) {
		if v := r.awaitEnd(); v.Refuses() {
			return v
		}
	}
	if r.stored && r.FilterTrailers(r.Client.Trailers()).NextTrailer(0) < 0 {
		head.Chunked = false
		head.Length = int64(len(r.body))
	}
	return verdict.Verdict{}
}

// expectsStreams reports whether a body must go on without a wait. HTTP/2 servers are used to bodies without a length.
func (r *Relay) expectsStreams(p *config.Pool) bool {
	buffers := r.route.Conf.BufferRequests
	return p.Protocol == "h2" || p.Protocol == "h2c" || (buffers != nil && !*buffers)
}

// awaitEnd reads the body into r.kept until it ends, is no longer small, or has had its time.
func (r *Relay) awaitEnd() verdict.Verdict {
	c := r.Client
	due := mono.Now().Add(promptBody)
	if c.AwaitsContinue() { // The body begins a round trip later.
		due = due.Add(promptBody)
	}
	var err error
	for err == nil && len(r.kept) <= SmallBody {
		var piece []byte
		piece, err = c.NextBy(due)
		r.kept = append(r.kept, piece...)
	}
	r.Bill.NoteUpload()
	if err != nil && err != io.EOF && err != http1.ErrMore {
		return c.Fault(err)
	}
	r.body = r.kept
	r.stored = c.Done()
	r.Visit.Begun = mono.Now()
	return verdict.Verdict{}
}
