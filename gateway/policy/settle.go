package policy

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/http1"
	"weir/internal/mono"
	"weir/usage"
)

const (
	correctEvery = time.Second // how often a running stream pays for its messages
	maxKept      = 1 << 20     // bytes of a JSON response that are kept to read its cost
	maxAllKept   = 64 << 20    // the same for all responses together
)

// WantsResponse reports whether some cost is still to be corrected, which needs both the request and the response's fields.
func (b *Bill) WantsResponse() bool { return b.correctable && !b.corrected }

// WantsJSON reports whether some cost is read from the response's JSON, which the endpoint must not compress then.
func (b *Bill) WantsJSON() bool { return b.wantsJSON }

// Keeping reports whether the response's body is being kept to read its cost. If the client leaves, the caller should pass the rest
// to Keep, or leaving early would be a way to pay less.
func (b *Bill) Keeping() bool { return b.resp.keeping }

// Begin takes the head of a response as the endpoint or the cache gave it. fields must stay valid until End or Correct.
func (b *Bill) Begin(status int, fields Fields) {
	if b.correctable {
		b.resp.status, b.resp.fields = status, fields
	}
	if b.wantsJSON {
		typ, _ := b.resp.ResponseHeader("content-type")
		b.resp.keeping = strings.Contains(strings.ToLower(typ), "json")
	}
}

// Piece takes a piece of the response's body: it calls Keep and counts gRPC messages. sent is the body bytes passed on so far.
func (b *Bill) Piece(p []byte, sent int64) {
	b.Keep(p)
	if b.resp.counting {
		b.resp.bytes = sent
		b.resp.out.scan(p)
		b.Messages(0, 0, mono.Now())
	}
}

// Keep copies a piece of the response's body if Keeping. It reports whether more is wanted.
func (b *Bill) Keep(p []byte) bool {
	r := &b.resp
	if !r.keeping || r.tooLong {
		return false
	}
	if all := &b.set.registry.kept; len(r.body)+len(p) > maxKept {
		r.tooLong = true
	} else if r.tooLong = all.Add(int64(len(p))) > maxAllKept; r.tooLong {
		all.Add(-int64(len(p)))
	} else {
		r.body = append(r.body, p...)
	}
	return !r.tooLong
}

func (b *Bill) dropBody() {
	r := &b.resp
	if len(r.body) > 0 {
		b.set.registry.kept.Add(-int64(len(r.body)))
	}
	if r.body, r.keeping, r.tooLong = r.body[:0], false, false; cap(r.body) > 64<<10 {
		r.body = nil
	}
}

// RequestPiece counts the gRPC messages in a piece of the request's body. It may run in the upload's goroutine.
func (b *Bill) RequestPiece(p []byte) {
	if b.resp.counting {
		b.resp.in.scan(p)
	}
}

// BeginWebSocket follows Begin for a WebSocket. It reports whether some cost depends on calls to Messages.
func (b *Bill) BeginWebSocket() bool {
	b.resp.counting = b.wantsMessages
	return b.wantsMessages
}

// Messages counts messages from (in) and to (out) the client. It charges for them about once a second, so a long stream does not
// run on credit. Both directions of a tunnel may call it at once.
func (b *Bill) Messages(in, out int64, now mono.Time) {
	r := &b.resp
	r.in.n.Add(in)
	r.out.n.Add(out)
	if !b.WantsResponse() || !r.paying.TryLock() {
		return
	}
	defer r.paying.Unlock()
	if r.paidAt == 0 {
		r.paidAt = now
	} else if now.Sub(r.paidAt) >= correctEvery {
		r.paidAt = now
		b.reprice(running, now)
	}
}

// End corrects the costs by a complete response of sent body bytes, and frees the seats. Call it before the client can have the last
// byte, so that its next request sees the result.
func (b *Bill) End(sent int64) {
	b.Correct(sent, true)
	b.LeaveSeats()
	if b.payer != (usage.PayerID{}) { // without payers, the few rows stay in the processor's cache
		b.meter.Prefetch(b.jointRow())
	}
}

// Correct corrects the costs by the response, once. A body that was not read whole never counts as JSON, even if it parses.
func (b *Bill) Correct(sent int64, whole bool) {
	if b.WantsResponse() {
		b.corrected, b.resp.bytes, b.resp.keeping = true, sent, b.resp.keeping && whole
		b.reprice(answered, mono.Now())
		b.dropBody()
	}
}

// Reopen lets another response correct the costs again, when the first was withheld and a fallback pool is tried.
func (b *Bill) Reopen() { b.corrected = false }

// Unanswered charges for the messages of a gRPC call that reached an endpoint, but gets the gateway's own reply.
func (b *Bill) Unanswered(status int, sent int64) {
	if b.resp.counting && b.WantsResponse() {
		b.corrected, b.resp.status, b.resp.bytes, b.resp.fields = true, status, sent, nil
		b.reprice(unanswered, mono.Now())
	}
}

// stage says which costs reprice corrects.
type stage uint8

const (
	answered   stage = iota // all
	unanswered              // those that count messages
	running                 // the same, and only upwards
)

// reprice evaluates the settle expressions. One that fails leaves its charge as it is.
func (b *Bill) reprice(at stage, now mono.Time) {
	for i := range b.uses {
		u := &b.uses[i]
		if u.p.settle == nil || at != answered && !u.p.settle.Needs().Messages {
			continue
		}
		switch n, err := u.p.settle.Cost(b.req, &b.resp); {
		case at == running && (err != nil || n <= u.n):
		case err != nil:
			b.set.rules.Errors.Inc()
		case u.v.strict != nil:
			u.n, u.repriced = n, true
			b.remote.correct(i, n, now)
		default:
			u.n, u.repriced = n, true
			b.local.Correct(i, n, now)
		}
	}
}

// response is what settle expressions see. It implements expr.Response.
type response struct {
	status           int
	bytes            int64
	fields           Fields
	body             []byte
	keeping, tooLong bool
	counting         bool // messages
	in, out          messageCounter
	paying           sync.Mutex
	paidAt           mono.Time
}

func (r *response) Status() int  { return r.status }
func (r *response) Bytes() int64 { return r.bytes }

func (r *response) Messages() (in, out int64, ok bool) {
	return r.in.n.Load(), r.out.n.Load(), r.counting
}

func (r *response) ResponseHeader(name string) (string, bool) {
	if r.fields == nil {
		return "", false
	}
	v, ok := r.fields.Lookup(name)
	return http1.View(v), ok
}

var errNoJSON = errors.New("the response body is not JSON, or is too long")

func (r *response) JSON() (v any, err error) {
	if !r.keeping || r.tooLong || json.Unmarshal(r.body, &v) != nil {
		return nil, errNoJSON
	}
	return v, nil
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
