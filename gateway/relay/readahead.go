package relay

import (
	"weir/gateway/transform/recode"
	"weir/gateway/verdict"
	"weir/internal/net/http1"
)

// ReadAhead reads the whole request body before Prepare, for the limits. A small body stays in the connection's buffer. Any other
// counts in the memory of reader. The result is valid until DropBody or Reset.
func (r *Relay) ReadAhead(reader *recode.Route, limit int64) (body []byte, v verdict.Verdict) {
	c := r.Client
	if left := c.Left(); 0 <= left && left <= min(SmallBody, limit) {
		var err error
		if body, err = c.Buffer(); err != nil {
			return nil, c.Fault(err)
		}
	} else {
		if r.reader == nil {
			r.reader = reader.AcquireFor(r.Memory)
		}
		if v = r.reader.ReadRequest(c, r.Request, limit); v.Refuses() {
			return nil, v
		}
		if !r.reader.HoldCopy() {
			return nil, recode.NoRoom
		}
		body = r.reader.Plain
	}
	r.body = body
	return body, v
}

// Reserve precedes ReadAhead for a body that may as well stay unread. It reports whether the body can be read without a refusal.
func (r *Relay) Reserve(reader *recode.Route) bool {
	left, limit := r.Client.Left(), r.Client.BodyLimit()
	if left < 0 || limit > 0 && left > limit {
		return false
	}
	if left <= SmallBody {
		return true
	}
	r.reader = reader.AcquireFor(r.Memory)
	if r.reader.Reserve(int(left)) {
		return true
	}
	r.reader.Release()
	r.reader = nil
	return false
}

// Hold counts n more bytes in the memory of reader, for as long as the body. A large n must leave half of it free.
func (r *Relay) Hold(reader *recode.Route, n int) bool {
	if r.reader == nil {
		r.reader = reader.AcquireFor(r.Memory)
	}
	if n > 4*SmallBody {
		return r.reader.HoldSpare(n)
	}
	return r.reader.Hold(n)
}

// changeAhead applies the route's changes to a body from ReadAhead. What the limits have read as JSON is changed whatever its
// Content-Type is.
func (r *Relay) changeAhead() (v verdict.Verdict) {
	changes := r.route.Recode
	if changes == nil || changes.Request == nil {
		return v
	}
	if len(r.Request.Body.Root()) == 0 && !changes.ChangesRequest(r.Request) {
		return v
	}
	if changes.PassBody(r.body, r.Client, r.Request) {
		return v
	}
	if r.reader != nil { // The changed body is copied instead.
		r.reader.Hold(-len(r.reader.Plain))
	}
	r.kept, v = r.recoder().ChangeBody(r.kept, r.body, r.Client, r.Request)
	r.body = r.kept
	r.stored = !v.Refuses()
	r.touched = true
	return v
}

// holdsLargeBody reports whether a body in memory is worth freeing early. One that was only changed is in pooled buffers
// up to twice their size.
func (r *Relay) holdsLargeBody() bool {
	if r.reader != nil && len(r.reader.Plain) > SmallBody {
		return true
	}
	return r.stored && len(r.body) > 2*http1.LargeBuffer
}

// DropBody frees a large body that was read or changed, and reports whether it did. Call it once no further attempt can need
// the body, because the response may take minutes. hasViews says whether the request may keep views of the body that it has read.
func (r *Relay) DropBody(hasViews bool) bool {
	if !r.holdsLargeBody() {
		return false
	}

	// An upload or an HTTP/2 stream may still be sending it.
	isSent := r.stored && r.upload == nil && r.conn != nil && !r.conn.HTTP2()
	if isSent {
		recode.ReleaseBuffer(r.kept)
	}
	if r.reader != nil {
		if isSent && !hasViews {
			recode.ReleaseBuffer(r.reader.Plain)
		}
		r.reader.Plain = nil // Otherwise Release could pass it on.
		r.reader.Release()
		r.reader = nil
	}
	if r.coder != nil && !r.coder.Whole {
		r.coder.Release()
		r.coder = nil
	}
	r.body, r.kept = nil, nil
	r.head.Buf = nil
	r.stored = false
	r.touched = true
	r.releaseUpload()
	return true
}
