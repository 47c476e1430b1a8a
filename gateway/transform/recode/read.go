package recode

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"net/http"
	"strings"

	"weir/gateway/client"
	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/base/budget"
	"weir/internal/base/mono"
	"weir/internal/net/http1"
)

// Reader returns a route that changes nothing. Its coders only read requests.
func Reader(memory *Memory) *Route { return &Route{memory: memory} }

// ReadRequest reads a request's body whole into Plain. Memory is counted as the bytes arrive, whatever length is announced.
func (c *Coder) ReadRequest(from *client.Exchange, req *request.Request, limit int64) (v verdict.Verdict) {
	limit = min(cmp.Or(from.BodyLimit(), limit), limit)
	from.SetBodyLimit(limit)
	if from.Left() > limit { // before a read sends 100 Continue
		return TooLarge(limit)
	}
	longest := limit
	if from.Left() > 0 {
		longest = from.Left()
	}

	memory := c.route.memory
	u := &upload{abort: from.AbortRead, route: req.Route, sender: strings.Clone(cmp.Or(req.Caller.Name, req.ClientText()))}
	defer func() {
		if memory.uploads.end(u) {
			from.ResumeRead()
			v = from.Fault(client.ErrTooSlow)
			v.Detail = "the body arrived too slowly, and its buffer was needed for other requests"
		}
	}()
	for !from.Done() {
		held := c.held
		switch piece, err := from.Next(); {
		case errors.Is(err, http1.BodyTooLarge):
			return TooLarge(limit)
		case err != nil && err != io.EOF:
			return from.Fault(err)
		case !c.take(piece, longest):
			return NoRoom
		}
		hasGrown := c.held > held
		if hasGrown { // The outgrown buffer is garbage.
			c.Hold(cap(c.Plain) + cap(c.made) - int(c.held))
		}
		if hasGrown && !from.Done() && !memory.uploads.grow(u, c.held, memory.limit()/2, mono.Now()) {
			return NoRoom
		}
	}
	return v
}

// HoldSpare is Hold that leaves half of the memory free. It is for what a few bytes of a request can take much of.
func (c *Coder) HoldSpare(n int) bool {
	if c.hold != nil { // The budget applies that rule only to the pool that holds the most.
		return c.holdAs(n, budget.Spare)
	}
	memory := c.route.memory
	return memory.Documents.Load()+int64(n) <= memory.limit()/2 && c.Hold(n)
}

// Reserve takes all memory that reading a body of a known length needs, so that the read can't fail or be evicted for lack of it.
// It leaves three quarters of the memory to the bodies that must be read.
func (c *Coder) Reserve(length int) bool {
	memory := c.route.memory
	if memory.Documents.Load()+2*int64(length) > memory.limit()/4 || !c.holdAs(2*length, budget.Spare) {
		return false
	}
	if cap(c.Plain) < length {
		c.Plain = make([]byte, 0, length)
	}
	return true
}

// HoldCopy makes Plain count twice, because it may be copied behind its head to be sent.
func (c *Coder) HoldCopy() bool { return c.Hold(cap(c.Plain) + len(c.Plain) - int(c.held)) }

func unsupported(detail string) verdict.Verdict {
	return verdict.Verdict{Reason: verdict.BadRequest, Status: http.StatusUnsupportedMediaType, Detail: detail, Close: true}
}

var (
	compressed = unsupported("this route does not accept a body with a Content-Encoding: send it uncompressed")
	otherType  = unsupported("the body must be UTF-8 JSON: send Content-Type: application/json")
)

// CheckEncoding refuses a request with a compressed body.
func CheckEncoding(h *http1.Head) verdict.Verdict {
	if encoded(h) {
		return compressed
	}
	return verdict.Verdict{}
}

// CheckForm refuses JSON that has fields when it is read as a form, such as {"a":"&model=large&"}.
func CheckForm(body []byte) verdict.Verdict {
	if i := bytes.IndexAny(body, "&;"); i >= 0 && bytes.IndexByte(body[i:], '=') >= 0 {
		return otherType
	}
	return verdict.Verdict{}
}
