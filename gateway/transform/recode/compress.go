package recode

import (
	"weir/gateway/request"
	"weir/internal/net/compress"
	"weir/internal/net/http1"
)

// maxAtOnce is the longest body that is compressed before any of it is sent, so that its length can be declared.
const maxAtOnce = 256 << 10

// Prepare decides how a response is compressed, and edits the client's head h to match that and any change of JSON. source is the
// response's head as it came. body is all of the body if held, and final says that no trailers follow it. Prepare returns the body
// to send. If Encoding is true afterwards, all bytes still have to go through Encode.
func (c *Coder) Prepare(h, source *http1.Head, body []byte, held, final bool, req *request.Request) []byte {
	if c.Withheld {
		c.describeNoBody(h)
		return nil
	}
	r, status, length := c.route, h.Status, h.Length
	if c.changed {
		body = c.made
	}
	if c.changed || c.Whole {
		length = int64(len(body))
	}

	// A HEAD or 304 must describe the body that a GET would bring.
	bodiless, typ := req.Method() == "HEAD" || status == 304, joined(source, "content-type")
	untyped := status == 304 && typ == ""
	changed := c.changed || r.Response != nil && bodiless && (untyped || isJSON(typ))
	if status == 304 && c.clientHoldsChanged() { // Its type and length may be those of its own empty body.
		changed = true
	}
	whole := compress.Response{Status: status, Type: typ, Encoding: joined(source, "content-encoding"), CacheControl: joined(source, "cache-control"), Length: length}
	if status == 206 || status == 304 {
		whole.Status = 200
	}
	if status == 206 || bodiless && changed {
		whole.Length = -1
	}

	// Choose the coding.
	varies := r.rules != nil && !isGRPC(typ) && (untyped || r.rules.Suitable(&whole))
	atOnce, coding := held && final && length <= maxAtOnce, compress.Identity
	if varies {
		switch wanted := compress.Negotiate(joined(req.Head, "accept-encoding"), r.codings); {
		case status == 206, wanted == compress.Identity, compress.NoTransform(joined(req.Head, "cache-control")):
		case req.Head.Minor == 0 && !atOnce: // HTTP/1.0 has no chunks
		case status == 304:
			changed = true
		case bodiless || c.startEncoder(wanted):
			coding, changed = wanted, true
		}
	}
	switch {
	case c.enc != nil && atOnce:
		c.coded = c.Encode(body) // put back, so that Finish returns all of it
		body = c.Finish()
		length = int64(len(body))
	case c.enc != nil, changed && !c.changed: // not known yet, or never for a HEAD or 304
		length = -1
	case c.Whole && !final && req.Head.Minor == 1: // trailers need chunks
		length = -1
	}
	if h.Length >= 0 || req.Head.Minor == 0 { // a chunked response stays chunked, as it may announce trailers
		h.Length = length
	}
	if !varies && !changed {
		return body
	}

	// Edit the head. A changed body has other digests, and its tag can only be weak.
	heldTags := ""
	if status == 304 {
		heldTags = c.heldTags
	}
	e := &c.edited
	e.BeginResponse(status, http1.View(h.Reason()))
	for i := range h.Fields {
		switch name := h.Name(i); {
		case varies && http1.EqualFold(name, "vary"): // merged into one below
		case changed && http1.EqualFold(name, "etag"):
			if tag, ok := appendChangedTag(req.Scratch[:0], http1.View(h.Value(i)), heldTags); ok {
				req.Scratch = tag
				e.Add("ETag", http1.View(tag))
			}
		case !changed || !outdated(name):
			e.AddFrom(h, i)
		}
	}
	if varies {
		e.End(compress.AppendVary(e.Open("Vary"), joined(h, "vary")))
	}
	if coding != compress.Identity {
		e.Add("Content-Encoding", coding.String())
	}
	e.Length = h.Length
	*h, *e = *e, *h
	return body
}

// describeNoBody removes all that a head says about its body.
func (c *Coder) describeNoBody(h *http1.Head) {
	e := &c.edited
	e.BeginResponse(h.Status, http1.View(h.Reason()))
	for i := range h.Fields {
		name := h.Name(i)
		describesBody := outdated(name) || http1.EqualFold(name, "content-type") || http1.EqualFold(name, "etag")
		if !describesBody && !http1.EqualFold(name, "trailer") {
			e.AddFrom(h, i)
		}
	}
	e.Length = 0
	*h, *e = *e, *h
}

// startEncoder starts an encoder if there is memory for one.
func (c *Coder) startEncoder(coding compress.Coding) bool {
	r := c.route
	c.footprint = int64(compress.Footprint(coding, r.level))
	if r.memory.Encoders.Add(c.footprint) > r.maxEncoders {
		r.memory.Encoders.Add(-c.footprint)
		r.skipped.Inc()
		return false
	}
	c.enc = compress.NewEncoder(coding, r.level, c)
	return true
}

// Encoding reports whether c, which may be nil, is compressing the response as it goes.
func (c *Coder) Encoding() bool { return c != nil && c.enc != nil }

// Encode compresses a piece. Like Flush and Finish it returns the bytes to send, which are valid until the next call.
func (c *Coder) Encode(piece []byte) []byte {
	c.route.in.Add(uint64(len(piece)))
	c.enc.Write(piece) //nolint:errcheck // to memory
	return c.output()
}

// Flush returns what the encoder is holding back.
func (c *Coder) Flush() []byte {
	c.enc.Flush() //nolint:errcheck // to memory
	return c.output()
}

// Finish ends the compressed body, and releases the encoder.
func (c *Coder) Finish() []byte {
	c.enc.Close() //nolint:errcheck // to memory
	c.releaseEncoder()
	return c.output()
}

func (c *Coder) output() (p []byte) {
	p, c.coded = c.coded, c.coded[:0]
	return p
}

// Write takes the encoder's output.
func (c *Coder) Write(p []byte) (int, error) {
	c.coded = append(c.coded, p...)
	c.route.out.Add(uint64(len(p)))
	return len(p), nil
}
