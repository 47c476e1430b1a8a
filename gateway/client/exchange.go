package client

import (
	"errors"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/base/budget"
	"weir/internal/base/mono"
	"weir/internal/base/prefetch"
	"weir/internal/config"
	"weir/internal/net/conn"
	"weir/internal/net/grpc"
	"weir/internal/net/h2"
	"weir/internal/net/http1"
	"weir/tls"
)

// Exchange is one request and its response, by either protocol. It belongs to the goroutine that runs Options.Serve, which may
// lend the request body to an upload goroutine. Call Continue before that, and CloseAfter before responding while the upload runs.
type Exchange struct {
	Owner any // the caller's; kept when the exchange is reused

	// OnSlowReader is called, repeatedly, while the client holds up a streamed response. It may run in another goroutine, but only
	// while the owner is inside Write, Flush or End. It is kept like Owner.
	OnSlowReader func(now mono.Time)

	current
	parsed  http1.Head // an HTTP/1 request
	body    http1.Body
	out     []byte     // unsent response bytes; on HTTP/2 only those of the body
	pending http1.Head // an unsent HTTP/2 response head, if Status is set
	watch   readerWatch

	advertised *http1.Head // see advertise; nil until it is needed
}

// current is the part of an Exchange that is cleared between requests.
type current struct {
	Head      *http1.Head // the request
	Conn      *tls.Conn
	Peer      *request.PeerText
	Listener  *Listener
	Start     mono.Time       // when the head was complete
	Ended     mono.Time       // when the response was sent; a handler that sets it saves the server a look at the clock
	HTTP2     bool            // or HTTP/3: the request has a stream of its own
	Upgrade   bool            // the client asks for a tunnel; an extended CONNECT looks like its HTTP/1 form
	Refusal   verdict.Verdict // if it refuses, the request must not be served
	Malformed bool            // the head was bad or late, and Head is empty

	UpgradeIfListed bool // Upgrade for a protocol with a version or a request with a small body, which the route must list

	ch        *channel
	route     *config.Route
	call      callState
	upload    allowance      // zero until the first wait for the body
	uploaded  time.Duration  // see UploadTime
	rejected  string         // the request line of a Malformed head, as far as it is known
	silenceOK atomic.Bool    // see AllowSilence
	blame     verdict.Reason // why the request was refused or its body broke off
	expect    bool           // the client waits for 100 Continue
	isHEAD    bool
	keepAlive bool    // another request may follow
	linger    bool    // if not: the client may still be sending
	left      int64   // of the response body; -1 if unknown
	written   int64   // of the response body
	chunked   bool    // the response body is sent in HTTP/1 chunks
	blocked   bool    // the last write of it had to wait
	encode    Encoder // of whole responses; may be nil
}

// readerWatch is the state of watching a client read a streamed response. See Exchange.flush.
type readerWatch struct {
	mu    sync.Mutex
	timer *time.Timer
	readerState
}

// readerState is the part of a readerWatch that belongs to one response.
type readerState struct {
	allowance
	writing bool
	charged mono.Time     // time is accounted for up to here; 0 before the first write
	lag     time.Duration // waits for the client, less waits for the endpoint
	looked  bool          // acked and framed were read during this write
	acked   int64         // by the client's TCP stack
	framed  int64         // by the HTTP/2 stream
	early   int64         // bytes that were credited before their write returned
	cut     error
}

var exchanges = sync.Pool{New: func() any { return new(Exchange) }}

func acquireExchange(c *channel) *Exchange {
	x := exchanges.Get().(*Exchange)
	x.ch, x.Head, x.Conn, x.Peer, x.Listener = c, &x.parsed, c.nc, &c.peer, c.listener
	x.HTTP2, x.Start = c.stream != nil, mono.Now()
	return x
}

func (x *Exchange) release() {
	if w := &x.watch; w.charged != 0 {
		w.mu.Lock()
		w.readerState = readerState{}
		w.mu.Unlock()
	}
	if x.out = x.out[:0]; cap(x.out) > 2*http1.LargeBuffer {
		x.out = nil
	}
	x.ch.rd.Unpin()
	x.body.Release()
	x.current = current{}
	x.parsed.Buf = nil
	x.pending.Status = 0
	exchanges.Put(x)
}

// Prefetch prefetches what x needs to send a response. An upload may be running, because Continue has come before it.
func (x *Exchange) Prefetch() {
	prefetch.Value(x)
	prefetch.Value(x.ch)
	prefetch.Slice(x.out)
}

// Gone reports whether the client has left. An HTTP/1 client that half-closes counts as gone. Any goroutine may call it.
func (x *Exchange) Gone() bool { return x.ch.gone() }

// CutOff reports whether a shutdown has ended the request. The client looks gone then, although it has not left.
func (x *Exchange) CutOff() bool { return x.ch.cutOff.Load() }

// WaitFor begins a wait for an endpoint. If the client leaves before Waited, reads from upstream are aborted.
func (x *Exchange) WaitFor(upstream *conn.Conn) {
	c := x.ch
	c.upstream.Store(upstream)
	c.enter(phaseWaiting)
	if x.HTTP2 && c.gone() { // a stream reports that only once
		c.endWait(c.state.Load())
	}
}

// Waited ends the wait, if there is one. It returns false if the client has left, which makes the endpoint's connection unusable.
func (x *Exchange) Waited() bool {
	c := x.ch
	n := c.number << phaseBits
	if c.state.CompareAndSwap(n|phaseWaiting, n|phaseActive) || c.state.Load() == n|phaseActive {
		return true
	}
	c.ending.Lock() // the abort must be over before either connection goes to another request
	defer c.ending.Unlock()
	return false
}

// Outlast begins a wait for an endpoint after the client has left, or has had its last response. Only the end of a drain aborts
// reads from upstream before Outlasted.
func (x *Exchange) Outlast(upstream *conn.Conn) {
	if !x.HTTP2 {
		x.endSending() // a client that reads until the connection ends must not wait for the endpoint
	}
	x.ch.upstream.Store(upstream)
	x.ch.enter(phaseOutlasting)
}

// Meter begins a wait for an endpoint that goes on if the client leaves. A shutdown aborts reads from upstream before Outlasted.
func (x *Exchange) Meter(upstream *conn.Conn) {
	x.ch.upstream.Store(upstream)
	x.ch.enter(phaseMetering)
	if x.CutOff() { // The shutdown has found nothing to abort.
		upstream.Abort()
	}
}

// Outlasted ends the wait that Outlast or Meter has begun.
func (x *Exchange) Outlasted() {
	x.ch.ending.Lock() // an abort must be over before the endpoint's connection is released
	defer x.ch.ending.Unlock()
	x.ch.enter(phaseActive)
}

// UseRoute applies a route's limits on the size and speed of bodies in place of the listener's.
func (x *Exchange) UseRoute(r *config.Route) {
	x.route, x.body.Max = r, int64(x.Listener.Limits.Body)
	if r.Body != nil {
		x.body.Max = int64(*r.Body)
	}
}

// BodyLimit returns how long the request body may be; 0 is unlimited. Reading a longer one fails with http1.BodyTooLarge.
func (x *Exchange) BodyLimit() int64 { return x.body.Max }

// SetBodyLimit changes that limit.
func (x *Exchange) SetBodyLimit(n int64) { x.body.Max = n }

func (x *Exchange) slowest() bodyLimits { return x.Listener.slowest.overriddenBy(x.route) }

// Left returns how many bytes of the request body are unread, or -1 if that is unknown.
func (x *Exchange) Left() int64 { return x.body.Left() }

// Done reports whether the request body was read to its end.
func (x *Exchange) Done() bool { return x.body.Done() }

// Here reports whether the rest of the request body is in memory, so that Buffer won't wait.
func (x *Exchange) Here() bool { return x.body.Here() }

// Chunked reports whether the request body has no declared length or may have trailers.
func (x *Exchange) Chunked() bool { return x.body.Chunked() }

// BytesRead returns how much of the request body was read.
func (x *Exchange) BytesRead() int64 { return x.body.Read() }

// UploadTime returns how long the gateway has waited for the request body. No read may be running.
func (x *Exchange) UploadTime() time.Duration { return x.uploaded }

// Trailers returns the request's trailers, once the body is done.
func (x *Exchange) Trailers() *http1.Head { return &x.body.Trailers }

// CountBuffer makes an HTTP/2 or HTTP/3 stream count the unread request body with hold, until a call with nil. prepaid says
// that the caller has counted the stream's first window. No read may be running.
func (x *Exchange) CountBuffer(hold budget.Hold, prepaid bool) {
	if x.HTTP2 {
		x.ch.stream.Count(hold, prepaid)
	}
}

// NextHere is Next, but returns http1.ErrMore instead of waiting.
func (x *Exchange) NextHere() ([]byte, error) { return x.body.NextHere() }

// Next returns the next piece of the request body, valid until the following call, or io.EOF.
func (x *Exchange) Next() (piece []byte, err error) {
	if piece, err = x.body.NextHere(); err == http1.ErrMore {
		err = x.awaitBody(func() (n int, err error) {
			piece, err = x.body.Next()
			return len(piece), err
		})
	}
	if x.call.isScanned && err == nil {
		return x.scanMessages(piece)
	}
	return piece, err
}

// NextBy is Next, but returns http1.ErrMore if nothing has arrived by due. The body can be read on after that.
func (x *Exchange) NextBy(due mono.Time) (piece []byte, err error) {
	if piece, err = x.body.NextHere(); err != http1.ErrMore {
		return piece, err
	}
	err = x.awaitBody(func() (n int, err error) {
		allowed := x.ch.ReadDue()
		if s, isHTTP2 := x.ch.stream.(*stream); isHTTP2 { // A read that times out would end the stream's body.
			if !s.AwaitData(due.Sub(mono.Now())) {
				return 0, http1.ErrMore
			}
		} else if allowed == 0 || due < allowed {
			x.ch.ReadBy(due)
			defer x.ch.ReadBy(allowed)
		}
		piece, err = x.body.Next()
		if errors.Is(err, os.ErrDeadlineExceeded) && x.ch.ReadDue() != allowed {
			err = http1.ErrMore
		}
		return len(piece), err
	})
	return piece, err
}

// AwaitsContinue reports whether the client sends its body only after 100 Continue.
func (x *Exchange) AwaitsContinue() bool { return x.expect }

// Buffer reads a short body of known length to its end, and returns it without copying. It is valid until the exchange ends.
func (x *Exchange) Buffer() ([]byte, error) {
	if x.body.Max > 0 && x.body.Left() > x.body.Max {
		return nil, http1.BodyTooLarge
	}
	for rd := &x.ch.rd; !x.body.Here(); {
		err := x.awaitBody(func() (int, error) {
			had := rd.Buffered()
			err := rd.Fill()
			return rd.Buffered() - had, err
		})
		if err != nil {
			return nil, err
		}
	}
	if x.body.Done() {
		return nil, nil
	}
	return x.body.Next()
}

// Gather reads what has arrived of a body of known length, up to http1.HugeBuffer, and reports whether all is here. It never waits.
func (x *Exchange) Gather() bool {
	c, left := x.ch, x.body.Left()
	if x.body.Here() {
		return left > 0
	}
	if left < 0 || left > http1.HugeBuffer || x.expect || c.Raw() == nil {
		return false
	}
	c.rd.Resize(int(left))
	c.rd.Grew(c.ReadNow(c.rd.Room()))
	return x.body.Here()
}

// ReleaseBody gives up the memory of a long body that was read to its end. Its pieces become invalid.
func (x *Exchange) ReleaseBody() {
	if x.body.Done() && !x.body.Chunked() { // trailers would be in it
		x.ch.rd.ReleaseBody()
	}
}

// awaitBody calls read, which waits for the client and returns how many bytes came, and charges the wait to the allowance.
func (x *Exchange) awaitBody(read func() (int, error)) error {
	if x.Continue() != nil {
		return io.ErrClosedPipe
	}
	isPause := x.mayPause()
	if x.upload.timeout == 0 || isPause { // Each gRPC message starts with a full allowance.
		x.upload = x.slowest().forUpload(x.Listener.Limits.IdleTimeout)
	}
	began := mono.Now()
	wait, why := x.upload.left()
	if isPause {
		wait, why = callPause.left()
	}
	x.ch.ReadBy(began.Add(wait))
	if x.silenceOK.Load() { // in this order, as AllowSilence may be running
		x.ch.ReadBy(0)
	}
	n, err := read()
	waited := mono.Now().Sub(began)
	if !isPause {
		x.upload.spend(waited, int64(n))
	}
	x.uploaded += waited
	return timeoutAs(why, err)
}

var continueHead = func() (h http1.Head) {
	h.BeginResponse(100, "Continue")
	return h
}()

// Continue sends 100 Continue if the client is waiting for it. Next and Buffer call it.
func (x *Exchange) Continue() error {
	if !x.expect {
		return nil
	}
	x.expect = false
	return x.Interim(&continueHead)
}

// Interim sends a 1xx response, unless the client speaks HTTP/1.0.
func (x *Exchange) Interim(head *http1.Head) (err error) {
	why := x.limitWrite(mono.Now())
	if x.HTTP2 {
		err = x.ch.stream.send(head, nil, nil, false)
	} else if x.Head.Minor == 1 {
		x.out = append(append(x.out[:0], head.Buf...), "\r\n"...)
		_, err = x.ch.Write(x.out)
		x.out = x.out[:0]
	}
	return timeoutAs(why, err)
}

// limitWrite sets the deadline for a response that goes out in one piece, and returns what a timeout would mean.
func (x *Exchange) limitWrite(now mono.Time) error {
	a := x.slowest().forDownload(x.ch.Final)
	wait, why := a.left()
	x.ch.WriteBy(now.Add(wait + conn.FinalSlack))
	return why
}

// AllowSilence lets the request body pause for as long as the response lasts, as a gRPC stream may. Next may be running.
func (x *Exchange) AllowSilence() {
	x.silenceOK.Store(true)
	x.ch.ReadBy(0)
}

// AbortRead makes the upload goroutine's Next fail with conn.ErrAborted.
func (x *Exchange) AbortRead() { x.ch.Abort() }

// ReadAborted reports whether AbortRead is in effect. Any goroutine may call it.
func (x *Exchange) ReadAborted() bool { return x.ch.Aborted() }

// ResumeRead undoes AbortRead, after the upload goroutine has ended.
func (x *Exchange) ResumeRead() { x.ch.Resume() }

// Fault returns the verdict for an error from reading the request body. Only the body's reader may call it.
func (x *Exchange) Fault(err error) verdict.Verdict {
	v := verdict.Verdict{Detail: err.Error(), Close: true}
	switch fault, malformed := errors.AsType[http1.Fault](err); {
	case fault == http1.BodyTooLarge:
		v.Reason = verdict.TooLarge
		v.Detail += " of " + config.Size(x.body.Max).String()
	case malformed:
		v.Reason = verdict.BadRequest
	case errors.Is(err, h2.ErrNoMemory):
		v = verdict.NoMemory
	case err == ErrSilent, err == ErrTooSlow:
		v.Reason = verdict.RequestTimeout
	default:
		v.Reason, v.Detail = verdict.ClientGone, "the client disconnected"
	}
	x.blame = v.Reason
	return v
}

// A request may be answered before its body is read. Many clients send all of it before they look at the response, and closing a
// socket with unread bytes resets it. So the gateway reads on and drops the bytes.
const (
	dropBytes   = 64 << 10        // a body up to this length is dropped and the connection kept
	lingerTime  = 2 * time.Minute // for all that is dropped
	lingerPause = 2 * time.Second // between two reads, on an HTTP/2 stream or if no well-formed body is expected

	lingerEvicted = 150 * time.Millisecond // replaces lingerTime if another client needs the connection's place
)

// dropBody drops the rest of the body, and reports whether it ended in time and within the size limit.
func (x *Exchange) dropBody(within time.Duration) bool {
	x.drop(x.slowest().forUpload(x.Listener.Limits.IdleTimeout), within, func() (int, error) {
		p, err := x.body.Next()
		if x.body.Done() {
			err = io.EOF
		}
		return len(p), err
	})
	return x.body.Done()
}

// lingerIfNeeded ends the sending side after the last response, and drops what the client sends until it closes too.
func (x *Exchange) lingerIfNeeded() {
	c := x.ch
	if !x.linger && (x.body.Done() || x.Malformed) {
		return
	}
	if s, ok := c.stream.(*stream); ok {
		// RFC 9113 allows a reset right after the response, and gRPC clients expect it. But curl 7.88 then loses the response.
		if t, _ := x.Head.Lookup("content-type"); grpc.IsType(http1.View(t)) || s.IsConnect() || !s.Reopen() {
			return
		}
		s.Renew()
	} else if !x.endSending() {
		return
	}
	a, within := x.slowest().forUpload(x.Listener.Limits.IdleTimeout), lingerTime
	switch {
	case x.blame == verdict.QueueFull && x.body.Done() && c.rd.Buffered() == 0:
		return // Nothing is left to read, and the gateway may need the file.
	case x.blame == verdict.QueueFull && c.closing.Load():
		within = lingerEvicted
	case x.blame == verdict.RequestTimeout:
		within = lingerPause
	case x.blame == verdict.BadRequest, x.body.Done(), x.Malformed, x.HTTP2:
		a = bodyLimits{minRate: usualRate, grace: lingerPause, timeout: lingerPause}.allow(0)
	}
	c.Resume()
	c.rd.Unpin()
	x.drop(a, within, func() (int, error) {
		c.rd.Discard(c.rd.Buffered())
		err := c.rd.Fill()
		return c.rd.Buffered(), err
	})
}

// endSending closes the sending side of an HTTP/1 connection, and reports whether it could.
func (x *Exchange) endSending() bool {
	nc := x.ch.nc
	x.ch.answered.Store(x.body.Done())
	if secure, ok := nc.Conn.(interface{ CloseWrite() error }); ok && nc.Secure && x.linger {
		_ = secure.CloseWrite() // TLS's goodbye shows that a response without a length is complete. The next call fails too.
	}
	return nc.Socket() != nil && nc.Socket().CloseWrite() == nil
}

// drop calls read until that fails, the allowance is spent or the time is over. A draining connection waits only briefly.
func (x *Exchange) drop(a allowance, within time.Duration, read func() (int, error)) {
	c, now := x.ch, mono.Now()
	c.enter(phaseReading)
	defer c.enter(phaseActive)
	for end := now.Add(within); now < end; {
		wait, _ := a.left()
		c.ReadBy(min(end, now.Add(wait)))
		if c.closing.Load() {
			end = min(end, now.Add(lingerPause))
			c.ReadBy(end)
		}
		n, err := read()
		if err != nil {
			return
		}
		began := now
		now = mono.Now()
		a.spend(now.Sub(began), int64(n))
	}
}
