package cache

import "strconv"

// Outcome tells the caller how to handle a request.
type Outcome uint8

// The outcomes.
const (
	Pass        Outcome = iota // forward it without caching; it may still invalidate
	Hit                        // send the answer
	Stale                      // send the answer; if there is a Flight, revalidate in the background
	Miss                       // forward it, and let the Flight see the response
	Revalidate                 // forward it with the Flight's conditions in place of its own, and let the Flight see the response
	Wait                       // another request fetches the same: wait for Await, then ask again
	Unavailable                // only-if-cached missed: send the answer, an empty 504
)

var outcomeText = [...]string{"pass", "hit", "stale", "miss", "revalidate", "wait", "unavailable"}

func (o Outcome) String() string { return outcomeText[o] }

// forward says why a request was forwarded, in the words of RFC 9211, section 2.2.
type forward uint8

const (
	notForwarded forward = iota
	forBypass
	forMethod
	forURI
	forVary
	forRequest
	forStale
)

var forwardText = [...]string{"", "bypass", "method", "uri-miss", "vary-miss", "request", "stale"}

// Answer is the result of Lookup. Status, Head, Body and Length are set if there is a response to send. Head and Body may be kept
// but not modified.
type Answer struct {
	Outcome Outcome
	Status  int
	Head    []byte // header lines, each with its CRLF; neither framing nor what AppendFields appends
	Body    []byte // what to send: the part that was asked for, nothing for HEAD
	Length  int64  // Content-Length, also for HEAD; -1 for 204 and 304
	Flight  *Flight
	Await   *Flight // another request's flight, only to wait for

	cache     *Cache
	why       forward
	fwdStatus int // of the response that came when it was forwarded; 0: none did
	collapsed bool
	detail    string

	age, left int64 // seconds
	part      span
	size      int64
	kind      rangeKind
	body      *body
}

// Lend marks Body as being sent, until Return. A lent body can outlive its eviction. So that slow clients cannot pin unlimited
// memory, nothing is stored while lent bytes exceed the cache's size.
func (a *Answer) Lend() {
	if b := a.body; b != nil && b.lent.Add(1) == 1 {
		a.cache.lent.Add(int64(cap(b.bytes)))
	}
}

// Return undoes Lend.
func (a *Answer) Return() {
	if b := a.body; b != nil && b.lent.Add(-1) == 0 {
		a.cache.lent.Add(-int64(cap(b.bytes)))
	}
}

// AppendFields appends the per-response header lines: Age, Content-Range and Cache-Status (RFC 9211).
func (a *Answer) AppendFields(b []byte) []byte {
	if a.Outcome != Unavailable && a.Status != 416 {
		b = append(b, "Age: "...)
		b = strconv.AppendInt(b, a.age, 10)
		b = append(b, '\r', '\n')
	}
	switch a.kind {
	case onePart:
		b = append(b, "Content-Range: bytes "...)
		b = strconv.AppendInt(b, a.part.from, 10)
		b = append(b, '-')
		b = strconv.AppendInt(b, a.part.to-1, 10)
		b = append(b, '/')
		b = strconv.AppendInt(b, a.size, 10)
		b = append(b, '\r', '\n')
	case unsatisfiable:
		b = append(b, "Content-Range: bytes */"...)
		b = strconv.AppendInt(b, a.size, 10)
		b = append(b, '\r', '\n')
	}
	b = append(b, a.cache.status...)
	switch {
	case a.Outcome == Unavailable:
	case a.why == notForwarded:
		b = append(b, "; hit"...)
	default:
		b = a.appendForward(b)
	}
	if a.Outcome != Unavailable {
		b = append(b, "; ttl="...)
		b = strconv.AppendInt(b, a.left, 10)
	}
	if a.detail != "" {
		b = append(b, "; detail="...)
		b = append(b, a.detail...)
	}
	return append(b, '\r', '\n')
}

// AppendForwarded appends Cache-Status for a forwarded response. fate is the result of Begin, or NotAsked without a flight.
func (a *Answer) AppendForwarded(b []byte, status int, fate Fate) []byte {
	a.fwdStatus = status
	b = append(b, a.cache.status...)
	b = a.appendForward(b)
	if fate == Stores {
		b = append(b, "; stored"...)
	}
	return append(b, '\r', '\n')
}

func (a *Answer) appendForward(b []byte) []byte {
	b = append(b, "; fwd="...)
	b = append(b, forwardText[a.why]...)
	if a.fwdStatus != 0 {
		b = append(b, "; fwd-status="...)
		b = strconv.AppendInt(b, int64(a.fwdStatus), 10)
	}
	if a.collapsed {
		b = append(b, "; collapsed"...)
	}
	return b
}

// serve fills a with what is stored, as the request asks for it: with 304 if the client has it, with the part that it wants, or whole.
func (a *Answer) serve(q *Query, s *variant) {
	a.age, a.left = s.age(q.Now), s.left(q.Now)
	if s.unchanged(q.Request) {
		a.Status, a.Head, a.Length = 304, s.brief, -1
		return
	}
	a.Status, a.Head, a.Body, a.Length = s.status, s.head, s.body.bytes, int64(len(s.body.bytes))
	a.body = s.body
	if s.status == 204 {
		a.Length = -1
	}
	if q.Request.Method() == "HEAD" {
		a.Body = nil
		return
	}
	a.part, a.kind = s.part(q.Request)
	a.size = a.Length
	switch a.kind {
	case onePart:
		a.Status, a.Body, a.Length = 206, s.body.bytes[a.part.from:a.part.to], a.part.to-a.part.from
	case unsatisfiable:
		a.Status, a.Head, a.Body, a.Length = 416, nil, nil, 0
	}
}
