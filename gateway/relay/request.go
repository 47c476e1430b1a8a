// Package relay moves the bytes of a request to an endpoint and those of the response back, in bounded memory and between any pair
// of protocols. On the way it shows the response to the bill and the cache, and then changes and paces it. It decides nothing about
// routes, limits or retries.
package relay

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"os"
	"time"

	"weir/gateway/cache/caching"
	"weir/gateway/client"
	"weir/gateway/pace"
	"weir/gateway/pool"
	"weir/gateway/pool/upstream"
	"weir/gateway/relay/spool"
	"weir/gateway/relay/tunnel"
	"weir/gateway/transform"
	"weir/gateway/transform/recode"
	"weir/gateway/verdict"
	"weir/internal/base/budget"
	"weir/internal/base/mono"
	"weir/internal/base/prefetch"
	"weir/internal/base/system"
	"weir/internal/config"
	"weir/internal/net/conn"
	"weir/internal/net/grpc"
	"weir/internal/net/h2"
	"weir/internal/net/http1"
	"weir/internal/telemetry"
)

// Route is what a relay needs of a compiled route.
type Route struct {
	Conf      *config.Route
	Transform *transform.Route
	Recode    *recode.Route // nil: bodies stay as they are
	Metrics   *telemetry.Route
}

// Relay moves the bytes of one exchange. It belongs to one goroutine, and can be reused after Reset. The calls come in this order:
//
//	ReadAhead, if the limits need the body
//	Prepare, then Buffer if the pool or the route asks for it, or else FindLength
//	Attempt, and Discard before the next one
//	ChangeResponse, then Deliver or Discard; or Finish, if the attempt is Unfinished
type Relay struct {
	// Set by the caller, and kept by Reset.
	transform.Outgoing
	Client  *client.Exchange
	Cache   *caching.Lookup
	Tunnels *tunnel.Registry // its OnPanic also reports a panic in an upload

	BeforeRead func()      // It is optional. See [upstream.Conn.BeforeRead].
	OnSent     func()      // optional; called once no attempt can need a large body again, so that it may call DropBody
	Memory     budget.Hold // optional; the caller gives back what it has counted after Reset

	Upload, Download pace.Body // cleared by their End

	transfer
	permit tunnel.Permit // held while a stream or tunnel runs
	head   http1.Head    // being sent, in either direction
	kept   []byte        // the start of a streamed request body, or a changed one
	watch  uploadWatch
}

// transfer is the part of a Relay that Reset clears.
type transfer struct {
	Outcome
	Response *http1.Head // of the last attempt, until it is delivered or discarded

	route    *Route
	prepared bool
	body     []byte // the request body if stored
	stored   bool   // the whole request body is in memory
	touched  bool   // part of it was read, and may be lost
	conn     *upstream.Conn
	spoiled  bool // conn can't carry another exchange
	upload   *upload
	coder    *recode.Coder
	reader   *recode.Coder // holds the body from ReadAhead, unless that is small
	feed     *tunnel.Feed
	web      *grpc.WebStatus // of a gRPC-Web response
	call     callStream
	limits   *callLimits // nil unless the messages of a gRPC call count

	file     *spool.File // holds a buffered body that is too long for memory
	wasPaced bool        // Buffer has waited for the body's bandwidth

	held holdings

	unfinished bool // see Unfinished
	isCall     bool // see noteCall
}

// Outcome is what became of an exchange, for metrics and the log.
type Outcome struct {
	tunnel.Result                // BytesIn counts only in a tunnel
	Status        int            // sent to the client; 0 before that
	Code          grpc.Code      // likewise
	WebCode       grpc.Code      // of an endpoint's gRPC-Web response
	Reason        verdict.Reason // why the client did not get its pool's whole response
	Cause         verdict.Cause  // finer reason, or 0
	WentIdle      bool           // a stream that had begun reached its idle timeout
	Failure       string         // who broke the response off, and why
	ConnectTime   time.Duration  // how long the last attempt waited for a new connection
	Stalled       time.Duration  // how long a body that is no stream had been silent when its client left
}

// CallFailed reports whether a gRPC call has ended with a server's error, other than the status of a routine ending.
func (o *Outcome) CallFailed() bool {
	return o.Code.Known() && o.Code.ServerError() && !o.Ended.IsRoutine()
}

// SmallBody is the longest request body that is read whole before an endpoint is asked. It can be sent again, and a client that
// dawdles over it holds no seat.
const SmallBody = 16 << 10

const _ uint = SmallBody - client.MaxUpgradeBody // An upgrade's body must be stored, so that no upload runs beside its tunnel.

const (
	maxInterim = 16                     // 1xx responses before one response
	lastPiece  = 100 * time.Millisecond // how long to wait for an upload that is nearly done
	lastWords  = 2 * time.Second        // how long an endpoint that stops reading has to say why
)

// Use sets the route.
func (r *Relay) Use(route *Route) {
	r.route, r.Route = route, route.Transform
	r.Client.UseRoute(route.Conf)
}

// Reset makes r ready for another exchange.
func (r *Relay) Reset(now mono.Time) {
	if r.Upload.Paced() || r.Download.Paced() {
		r.Upload.End(now)
		r.Download.End(now)
	}
	if r.coder != nil {
		r.coder.Release()
	}
	if r.reader != nil {
		r.reader.Release()
	}
	r.closeFile()
	r.kept = r.kept[:0]
	if cap(r.kept)+cap(r.head.Buf) > 2*http1.LargeBuffer {
		r.kept, r.head.Buf = nil, nil
	}
	r.transfer = transfer{}
	r.Route = nil
}

// Prefetch prefetches what r and its client need to deliver a response.
func (r *Relay) Prefetch() {
	prefetch.Value(&r.Outgoing)
	prefetch.Value(&r.transfer)
	prefetch.Value(&r.head)
	r.Client.Prefetch()
	prefetch.Slice(r.head.Buf)
	prefetch.Slice(r.head.Fields)
}

func (r *Relay) recoder() *recode.Coder {
	if r.coder == nil {
		r.coder = r.route.Recode.AcquireFor(r.Memory)
	}
	return r.coder
}

// RestoreTags undoes what changing a body has done to the entity tags that the client sends back. A save may take another route
// than the read before it, but a GET got its tag from its own route.
func (r *Relay) RestoreTags() {
	head := r.Request.Head
	switch {
	case r.route.Recode == nil && r.Request.Method() == http.MethodGet:
		return
	case r.route.Recode != nil && head.Next("if-none-match", 0) >= 0:
		r.recoder().NoteHeldTags(head)
	}
	recode.RestoreTags(head)
}

// Prepare gets the request body ready for the first attempt. It reads a small body whole. Of a chunked one it decodes what has
// arrived, so that a malformed one is refused before an endpoint hears of it. A second call does nothing.
func (r *Relay) Prepare() (v verdict.Verdict) {
	c := r.Client
	if r.prepared {
		return v
	}
	r.prepared, r.stored = true, c.Done()
	if len(r.body) > 0 {
		return r.changeAhead()
	}
	if r.stored {
		return v
	}
	var err error
	switch left, here := c.Left(), c.Here(); {
	case r.route.Recode.ChangesRequest(r.Request):
		r.kept, v = r.recoder().ChangeRequest(r.kept, c, r.Request)
		r.body, r.stored, r.touched = r.kept, !v.Refuses(), true
		r.Visit.Begun = mono.Now()
		r.Bill.NoteUpload()
		return v
	case c.BodyLimit() > 0 && left > c.BodyLimit():
		err = http1.BodyTooLarge
	case left < 0:
		for err == nil && len(r.kept) < SmallBody {
			var piece []byte
			piece, err = c.NextHere()
			r.kept = append(r.kept, piece...)
		}
		r.body = r.kept
	case left <= SmallBody:
		r.body, err = c.Buffer()
		if !here {
			r.Visit.Begun = mono.Now()
		}
	}
	if err != nil && err != io.EOF && err != http1.ErrMore {
		return c.Fault(err)
	}
	r.stored = c.Done()
	r.Bill.NoteUpload()
	return v
}

// Stored returns the request body, if it is whole in memory.
func (r *Relay) Stored() ([]byte, bool) {
	if !r.stored {
		return nil, false
	}
	return r.body, true
}

// Gone reports whether the client has left.
func (r *Relay) Gone() bool { return r.Client.Gone() }

// Replayable reports whether the request can be sent again: its body is whole in memory or in a file, or untouched.
func (r *Relay) Replayable() bool {
	if r.file != nil {
		return true
	}
	if u := r.upload; u != nil {
		return u.await(0) && u.kept
	}
	return r.stored || !r.touched
}

// BuildRequest writes the head that an endpoint gets into h.
func (r *Relay) BuildRequest(h *http1.Head) {
	if !r.Cache.Conditional {
		r.Build(h, transform.Fields{})
		return
	}
	r.Build(h, caching.Conditions)
	r.Cache.AddConditions(h)
}

// Attempt sends the request to e and waits for the head of its response. An idle connection that turns out to be closed doesn't
// count: the request goes over a new one, unless it may have been acted on.
func (r *Relay) Attempt(e *upstream.Endpoint) pool.Result {
	result := r.attempt(e)
	if r.Visit.Preempted() { // even a response that has just arrived is dropped, because its connection may be aborted
		r.release(false)
		return pool.Result{Fault: pool.FaultPreempted, Sent: result.Sent, Error: pool.FaultPreempted.String()}
	}
	return result
}

// connecting is a relay that waits for its connection.
type connecting struct{ *Relay }

// KeepsConnecting prefers a stale response from the cache to a long wait.
func (c connecting) KeepsConnecting() bool { return !c.Cache.CanRescue() && c.Visit.KeepsConnecting() }

// connect returns a connection or a stream for the request. See [upstream.Endpoint.Get] for the arguments.
func (r *Relay) connect(e *upstream.Endpoint, fresh, careful bool) (to *upstream.Conn, err error) {
	if upstream.SignsIn(r.Request.Head) {
		to, err = e.GetUnshared(connecting{r})
	} else {
		to, err = e.GetFor(connecting{r}, r.Visit.Begun, fresh, careful)
	}
	// An extended CONNECT has no place for a method, a body or a protocol's version.
	if r.isListedUpgrade() && err == nil && to.HTTP2() {
		to.Release(false)
		return e.GetForTunnel()
	}
	return to, err
}

// isListedUpgrade reports whether the request asks for a tunnel that only its route's upgrades allow.
func (r *Relay) isListedUpgrade() bool { return r.Request.Upgrade && r.Request.UpgradeIfListed }

// attempt is Attempt, but its result is void if the request was preempted.
func (r *Relay) attempt(e *upstream.Endpoint) pool.Result {
	idempotent := pool.Idempotent(r.SentMethod())
	to, err := r.connect(e, false, !idempotent)
	r.ConnectTime = 0
	for repeats := 0; err == nil; repeats++ {
		if to.Dialed {
			r.ConnectTime = mono.Now().Sub(r.Visit.Begun)
		}
		r.conn = to
		// A server that declines an upgrade may take its body for the next request.
		r.spoiled = r.Request.Upgrade && !r.Request.Bodiless
		to.BeforeRead = r.BeforeRead
		to.CountBuffer(r.Memory)
		if !r.Visit.ReadsFrom(&to.Conn) {
			return pool.Result{Fault: pool.FaultPreempted}
		}
		result, cause := r.roundTrip()
		r.Visit.ReadsFrom(nil)
		if result.Fault == pool.NoFault || r.unfinished {
			return result
		}
		stale := result.Fault == pool.FaultReset && (!result.Sent || idempotent && to.Stale())
		r.release(false)
		switch {
		case errors.Is(cause, upstream.ErrNoConnect):
			to, err = e.GetForTunnel()
		case repeats == 1 && errors.Is(cause, h2.ErrRetired) && r.Replayable():
			// A burst can use up one connection after another, but the first request of each is served.
			to, err = e.GetUnshared(connecting{r})
		case repeats == 0 && stale && r.Replayable():
			to, err = r.connect(e, true, !idempotent)
		default:
			return result
		}
	}
	r.ConnectTime = mono.Now().Sub(r.Visit.Begun)
	result := pool.Result{Fault: pool.FaultConnect, Error: err.Error(), Rejected: upstream.RejectsCertificate(err)}
	if system.IsOutOfFiles(err) {
		result.Fault = pool.FaultNoFiles
	} else if errors.Is(err, upstream.ErrNoTunnel) {
		result.Fault = pool.FaultTunnel
	} else if errors.Is(err, upstream.ErrHandshake) {
		result.Fault = pool.FaultHandshake
	}
	return result
}

var (
	errClientLeft = errors.New("the client disconnected")
	errInterims   = errors.New("the endpoint sent too many interim responses")
	errSwitched   = errors.New("the endpoint switched to a protocol that was not requested")
)

// send sends r.head and as much of the body as is at hand. Unless that is all, an upload must go on, beginning with rest.
func (r *Relay) send() (rest []byte, all bool, err error) {
	c, u := r.Client, r.conn
	if r.Bill.CountsMessages() {
		return r.sendCounted()
	}
	if r.stored || r.touched || r.Upload.Paced() || !u.CanSendNow() || !c.Gather() {
		body, _ := r.Stored()
		return r.kept, r.stored, u.Send(&r.head, body, r.FilterTrailers(c.Trailers()), r.stored)
	}

	// The body is too long to be stored, but it has arrived. That usually saves the goroutine of an upload.
	body, _ := c.NextHere() // Prepare has checked its length
	r.touched = true
	r.Bill.NoteUpload()
	rest, err = u.SendNow(&r.head, body)
	if len(rest) == 0 {
		c.ReleaseBody()
		r.releaseUpload()
	}
	return rest, len(rest) == 0, err
}

// roundTrip sends the request over r.conn and reads the head of the response.
func (r *Relay) roundTrip() (pool.Result, error) {
	c, u, v := r.Client, r.conn, r.Visit
	r.noteCall()

	// Send a stored body with its head. Any other streams beside this goroutine, and its end starts the clock for the response.
	r.BuildRequest(&r.head)
	u.WriteBy(v.Begun.Add(v.Stall()))
	freesBody := r.OnSent != nil && r.holdsLargeBody()
	if r.finishes() || (freesBody && !u.HTTP2()) {
		u.AllowResume() // Send then writes the request itself.
	}
	if v.LongPoll && r.Request.Method() == http.MethodGet {
		c.MarkResumable()
	}
	rest, whole, err := r.send()
	isOpenCall := r.isCall && !whole && r.file == nil && (c.Left() < 0 || r.limits != nil)
	switch {
	case isOpenCall: // The other timeouts begin when the client's stream ends.
		u.ReadBy(v.OpenCallDue())
	case whole || v.ByClient:
		u.ReadBy(v.HeadDue(v.Begun, v.Due))
	}
	if err != nil {
		return pool.Result{Fault: pool.FaultReset, Sent: true, Error: err.Error(), Rejected: upstream.RejectsCertificate(err)}, err
	}
	if freesBody {
		r.freeSentBody()
	}
	if !whole {
		if c.Continue() != nil {
			return r.failed(errClientLeft)
		}
		if c.Chunked() && r.file == nil { // it may never end, as a gRPC client stream
			r.permit.HoldAt(r.Tunnels, r.Client.Listener.CurrentName(), r.Request, &u.Conn)
		}
		v.Uploads()
		r.touched, r.upload = true, &upload{done: make(chan struct{})}
		if r.limits != nil {
			r.upload.stop = make(chan struct{})
		}
		if isOpenCall {
			c.LimitEachMessage(rest)
			r.watchUpload()
			defer r.unwatchUpload()
		}
		go r.runUpload(r.upload, u, rest)
	}

	// Wait for the response. Interim ones go to the client, except 100 Continue.
	for range maxInterim {
		c.WaitFor(&u.Conn)
		h, err := u.ReadHead()
		r.Response = h
		switch {
		case !c.Waited():
			return r.stopWaiting(errClientLeft)
		case err != nil:
			return r.stopWaiting(err)
		case h.Status == http.StatusContinue:
			continue
		case h.Status == http.StatusSwitchingProtocols:
			asked, _ := c.Head.Get(http1.Upgrade)
			if got, _ := h.Lookup("upgrade"); !r.Request.Upgrade || !bytes.EqualFold(asked, got) {
				return r.failed(errSwitched)
			}
		case h.Status < 200:
			if c.Interim(r.copyHead(&r.Route.Reports, false)) != nil {
				return r.stopWaiting(errClientLeft)
			}
			continue
		case r.Request.Method() == "HEAD" && r.SentMethod() != "HEAD":
			u.SkipBody()
		}
		result := pool.Result{Status: h.Status, Sent: true, UploadEnd: r.upload.end()}
		if u.HTTP2() {
			result.Code = pool.HeadCode(h, u.Body.Left() != 0)
		}
		if up := r.upload; up != nil {
			if v.MayRetry(result.Code) {
				up.await(lastPiece)
			}
			if up.clock.Swap(clockOfResponse) == clockOfUpload {
				<-up.done // it may be setting the deadline just now
			}
			if result.Code == grpc.Awaited {
				c.AllowSilence()
			}
		}
		return result, nil
	}
	return r.failed(errInterims)
}

// failed ends an attempt that got no response, and says whose fault that is.
func (r *Relay) failed(err error) (pool.Result, error) {
	result := pool.Result{Fault: pool.FaultReset, Sent: true, Error: err.Error(), UploadEnd: r.upload.end()}
	result.Rejected = upstream.RejectsCertificate(err)
	switch _, malformed := errors.AsType[http1.Fault](err); {
	case malformed, err == errInterims, err == errSwitched:
		result.Fault = pool.FaultProtocol
	case errors.Is(err, os.ErrDeadlineExceeded):
		result.Fault = pool.FaultTimeout
	case errors.Is(err, upstream.ErrNotActedOn):
		result.Sent = false
	case errors.Is(err, upstream.ErrTooLong):
		result.Fault, result.Sent, result.Client = pool.FaultClient, false, verdict.Verdict{Reason: verdict.TooLarge, Status: 431, Detail: err.Error()}
	case errors.Is(err, conn.ErrAborted), err == errClientLeft:
		result.Fault = pool.FaultClient
		result.ClientLeft = true
	case errors.Is(err, io.EOF):
		result.Error = pool.FaultReset.String()
	}
	if r.upload != nil && errors.Is(err, upstream.ErrNotActedOn) {
		r.awaitRefusedBody()
	}
	if v := r.stopUpload(); v.Refuses() {
		result.Fault, result.Client, result.Error = pool.FaultClient, v, v.EndedBy()
	}
	if why := r.permit.Lost(); why != tunnel.NotEnded {
		v := lostPermit[why]
		result.Fault, result.Client, result.Error = pool.FaultClient, v, v.EndedBy()
		r.Ended = why
	} else if r.call.isEnding() {
		result = r.refuseEndedCall(result)
	}
	return result, err
}

// copyHead starts the client's head from the endpoint's, without hop-by-hop fields and those that dropped removes.
func (r *Relay) copyHead(dropped *transform.Fields, trailers bool) *http1.Head {
	h, from := &r.head, r.Response
	h.BeginResponse(from.Status, http1.View(from.Reason()))
	h.AddSome(from, func(i int) bool {
		f := &from.Fields[i]
		isEndToEnd := !f.Hop || (trailers && f.Known == http1.Trailer)
		return isEndToEnd && f.Known != http1.ContentLength && (len(dropped.Drop) == 0 || !dropped.Drops(from.Name(i)))
	})
	return h
}

// Discard drops the response of the last attempt, if there is one.
func (r *Relay) Discard() { r.release(true) }

// Abort ends the last attempt, in whatever state a panic has left it.
func (r *Relay) Abort() { r.release(false) }

// release gives up the endpoint's connection, and whatever still uses it.
func (r *Relay) release(reuse bool) {
	if c := r.detach(); c != nil {
		c.Release(reuse && !r.spoiled)
	}
}

// detach ends whatever still uses the endpoint's connection, and returns that connection or nil.
func (r *Relay) detach() *upstream.Conn {
	if r.upload != nil {
		r.stopUpload()
	}
	r.unwatchCall()
	if r.feed != nil {
		r.feed.End()
	}
	if r.permit.Held() && r.permit.Release() != tunnel.NotEnded {
		r.spoiled = true
	}
	c := r.conn
	r.conn, r.Response, r.feed = nil, nil, nil
	return c
}
