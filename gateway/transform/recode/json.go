package recode

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"weir/gateway/client"
	"weir/gateway/request"
	"weir/gateway/transform"
	"weir/gateway/verdict"
	jsonbody "weir/internal/match/body"
	"weir/internal/match/jsondoc"
	"weir/internal/net/http1"
)

// NoRoom refuses a request for whose JSON there is no memory.
var NoRoom = verdict.Verdict{Reason: verdict.QueueFull, Cause: verdict.ShortOfJSONMemory, Detail: "too many bodies are being processed: node.json_memory is exhausted", Close: true}

// TooLarge refuses a request whose JSON has more bytes than bound.
func TooLarge(bound int64) verdict.Verdict {
	return verdict.Verdict{Reason: verdict.TooLarge, Detail: "the body must not exceed " + strconv.FormatInt(bound, 10) + " bytes, before or after it is transformed", Close: true}
}

func unchangeable(why string) verdict.Verdict {
	return verdict.Verdict{Reason: verdict.UpstreamError, Detail: "cannot transform the JSON response: " + why}
}

func (d *Document) tooLong() verdict.Verdict {
	return unchangeable(fmt.Sprintf("the body exceeds %d bytes", d.Limit))
}

// encoded reports whether a message has a content coding.
func encoded(h *http1.Head) bool {
	codings := joined(h, "content-encoding")
	if codings == "" {
		return false
	}
	for v := range strings.SplitSeq(codings, ",") {
		if v = strings.Trim(v, " \t"); v != "" && !strings.EqualFold(v, "identity") {
			return true
		}
	}
	return false
}

// ChangesRequest reports whether r, which may be nil, changes the body of req.
func (r *Route) ChangesRequest(req *request.Request) bool {
	return r != nil && r.Request != nil && req.Next("content-type", 0) >= 0 && isJSON(joined(req.Head, "content-type"))
}

// ChangeRequest reads a request's JSON whole, and appends the changed body to dst. It corrects the request's head to match.
func (c *Coder) ChangeRequest(dst []byte, from *client.Exchange, req *request.Request) ([]byte, verdict.Verdict) {
	if encoded(req.Head) {
		return dst, compressed
	}
	if v := c.ReadRequest(from, req, c.route.Request.Limit); v.Refuses() {
		return dst, v
	}
	return c.ChangeBody(dst, c.Plain, from, req)
}

// ChangeBody is ChangeRequest for a body that has been read.
func (c *Coder) ChangeBody(dst, plain []byte, from *client.Exchange, req *request.Request) ([]byte, verdict.Verdict) {
	d := c.route.Request
	if len(plain) == 0 {
		return dst, verdict.Verdict{}
	}
	if !c.Hold(cap(dst)) {
		return dst, NoRoom
	}
	if len(plain) > max(cap(dst), http1.LargeBuffer) && len(dst) == 0 && int64(len(plain)) <= d.Limit {
		const usualGrowth = 16 // Most changes add less than this part.
		if dst = c.acquireBuffer(min(len(plain)+len(plain)/usualGrowth, int(d.Limit))); dst == nil {
			return dst, NoRoom
		}
	}
	dst, err := c.apply(d, dst, plain, req)
	switch {
	case errors.Is(err, jsonbody.ErrTooLarge):
		return dst, TooLarge(d.Limit)
	case errors.Is(err, jsonbody.ErrNoRoom), err == nil && !c.Hold(len(dst)): // it is copied behind its head to be sent
		return dst, NoRoom
	case err != nil:
		return dst, verdict.Bad("the body cannot be read: " + err.Error())
	}
	correctHead(req, from, len(dst))
	return dst, verdict.Verdict{}
}

// PassBody replaces ChangeBody if the limits have parsed the body and no change applies to it, and reports whether that is so.
func (r *Route) PassBody(plain []byte, from *client.Exchange, req *request.Request) bool {
	if !r.Request.program.Skips(plain, &req.Body.Document) {
		return false
	}
	correctHead(req, from, len(plain))
	return true
}

// correctHead makes a request's head match its new body.
func correctHead(req *request.Request, from *client.Exchange, length int) {
	DropOutdated(req.Head)
	DropOutdated(from.Trailers())
	if !from.Chunked() {
		req.Head.Length = int64(length)
	}
}

// Concerns reports whether a response with that head and body length (-1 if unknown) is to be changed. The verdict refuses one that
// should be, but can't.
func (d *Document) Concerns(h *http1.Head, length int64) (bool, verdict.Verdict) {
	switch {
	case h.Status == 206:
		return false, unchangeable("the endpoint sent an unexpected partial response")
	case !isJSON(joined(h, "content-type")):
		return false, verdict.Verdict{}
	case encoded(h):
		return false, unchangeable("the response has a Content-Encoding, although the gateway requested an uncompressed response")
	case length > d.Limit:
		return false, d.tooLong()
	}
	return true, verdict.Verdict{}
}

// BeginResponse forgets the request's JSON, or an earlier response's.
func (c *Coder) BeginResponse() {
	c.Plain = c.Plain[:0]
	c.Whole = false
	c.Withheld = false
	c.changed = false
}

// Withhold drops the body of an error response that can't be changed, and reports whether the status is an error's. The client
// still learns from a 401 or 429 what to do, whereas a success without its body would mislead it.
func (c *Coder) Withhold(status int) bool {
	if status < 400 {
		return false
	}
	c.Plain = c.Plain[:0]
	c.Whole = true
	c.Withheld = true
	return true
}

// Take adds a piece of a response's JSON to Plain.
func (c *Coder) Take(piece []byte) verdict.Verdict {
	d := c.route.Response
	if int64(len(c.Plain)+len(piece)) > d.Limit {
		return d.tooLong()
	}
	if !c.take(piece, d.Limit) {
		return NoRoom
	}
	return verdict.Verdict{}
}

// take adds a piece to Plain, which grows only to the buffer that limit needs. It reports false if there is no memory for it.
func (c *Coder) take(piece []byte, limit int64) bool {
	if n := len(c.Plain) + len(piece); n > cap(c.Plain) {
		larger := c.acquireBuffer(max(n, min(2*cap(c.Plain), int(limit))))
		if larger == nil {
			return false
		}
		larger = append(larger, c.Plain...)
		ReleaseBuffer(c.Plain)
		c.Plain = larger
	}
	c.Plain = append(c.Plain, piece...)
	return c.Hold(0)
}

// ChangeResponse changes a response's whole JSON, which Prepare then returns. Without a request, templates have no values.
func (c *Coder) ChangeResponse(plain []byte, req *request.Request) verdict.Verdict {
	if len(plain) == 0 {
		return verdict.Verdict{}
	}
	if !c.Hold(0) {
		return NoRoom
	}
	var err error
	switch c.made, err = c.apply(c.route.Response, c.made[:0], plain, req); {
	case errors.Is(err, jsonbody.ErrTooLarge):
		return c.route.Response.tooLong()
	case errors.Is(err, jsonbody.ErrNoRoom):
		return NoRoom
	case err != nil:
		return unchangeable(err.Error())
	}
	c.changed = true
	return verdict.Verdict{}
}

// apply appends the changed src to dst.
func (c *Coder) apply(d *Document, dst, src []byte, req *request.Request) ([]byte, error) {
	var parsed *jsondoc.Document
	if d == c.route.Request && req.Body != nil {
		parsed = &req.Body.Document
	}
	return d.program.ApplyParsed(dst, src, parsed, func(name string) (string, bool) {
		switch {
		case req == nil:
			return "", false
		case d.params.byName[name] != nil:
			return d.params.byName[name](req), true
		case name == "uri", name == "path", name == "query":
			return http1.View(transform.NewTemplate("${"+name+"}", nil).Append(nil, req)), true
		}
		return req.SentDimension(req.Rules.Index(name))
	}, c)
}
