package relay

import (
	"cmp"
	"errors"
	"io"
	"net/http"
	"os"
	"slices"
	"time"

	"weir/gateway/client"
	"weir/gateway/pool/load"
	"weir/gateway/relay/tunnel"
	"weir/gateway/request/cost"
	"weir/gateway/request/modelapi"
	"weir/gateway/transform/recode"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/net/conn"
	"weir/internal/net/http1"
)

// ChangeResponse reads and changes the JSON of the last attempt's response, before any of it is sent. A response that can't be
// changed is discarded, except for an error's head. It is still billed: the endpoint has done the work.
func (r *Relay) ChangeResponse() verdict.Verdict {
	coder := r.recoder()
	coder.BeginResponse()
	if r.conn.Body.Done() {
		return verdict.Verdict{}
	}
	r.Bill.Begin(r.Response.Status, r.Response)
	concerned, v := r.route.Recode.Response.Concerns(r.Response, r.conn.Body.Left())
	var refused []byte // the piece that the coder had no room for
	for concerned && !coder.Whole && !v.Refuses() {
		piece, err := r.awaitPiece()
		switch {
		case err == nil:
			if v = coder.Take(piece); v.Refuses() {
				refused = piece
			}
		case err == io.EOF:
			coder.Whole, v = true, coder.ChangeResponse(coder.Plain, r.Request)
		case err == errClientLeft, err == conn.ErrAborted:
			v = verdict.Gone
		case errors.Is(err, os.ErrDeadlineExceeded):
			v = verdict.Verdict{Reason: verdict.UpstreamTimeout, Detail: "the endpoint did not finish its response in time"}
		default:
			v = verdict.Verdict{Reason: verdict.UpstreamError, Detail: "the endpoint did not finish its response"}
		}
	}
	if v.Refuses() {
		if v.Reason != verdict.ClientGone {
			r.Failure = "upstream: " + v.Detail
		}
		r.Bill.Keep(coder.Plain)
		r.Bill.Keep(refused)
		r.Bill.Ending = r.endingBy(v.Reason)
		readsOn := v.Reason != verdict.UpstreamTimeout && v.Reason != verdict.ClientGone
		r.Bill.Correct(0, readsOn && r.meterRest(readOnRefused))
		if v.Reason != verdict.ClientGone && coder.Withhold(r.Response.Status) {
			r.Cache.Leave()
			r.spoiled = r.spoiled || !r.conn.Body.Done()
			return verdict.Verdict{}
		}
		r.Discard()
	}
	return v
}

// Deliver sends the last attempt's response to the client, to its last byte.
func (r *Relay) Deliver() {
	from, body := r.Response, &r.conn.Body
	r.Status, r.Code = from.Status, r.Visit.Result.Code
	r.Bill.Begin(r.Status, from)
	if r.Status == http.StatusSwitchingProtocols {
		r.tunnel()
		return
	}
	if !r.relaysCall() {
		r.watchWeb(from)
	}
	if up := r.upload; up != nil {
		if up.await(0) || up.readAt.Load() != 0 && up.await(lastPiece) {
			r.stopUpload()
			r.closeFile() // No attempt follows, and the response may stream for minutes.
		} else if r.file == nil {
			r.Client.CloseAfter() // the rest of the body would be taken for the next request
		}
	}

	// The head. Without a Date it gets ours (RFC 9110, section 6.6.1).
	trailed := len(body.Trailers.Fields) > 0 // known only if ChangeResponse has read the body
	h := r.copyHead(&r.Route.Response, (body.Left() < 0 || trailed) && r.Client.Head.Minor == 1)
	h.Length = from.Length
	if from.First(http1.Date) < 0 {
		AddDate(h)
	}

	// A body that is in memory already.
	var whole []byte
	held := body.Here() && (r.limits == nil || body.Done()) // A limit may have to hold back some of its messages.
	if r.coder != nil && r.coder.Whole {
		whole = r.coder.Plain
		held = held || r.coder.Withheld
		recode.DropOutdated(&body.Trailers)
		if !trailed {
			h.Length = int64(len(whole))
		}
	} else if held {
		whole, _ = body.Next()
	}
	if held {
		r.Bill.Piece(whole, int64(len(whole)))
		if r.web != nil {
			r.web.Take(whole)
		}
		if r.Cache.Filling {
			r.Cache.Fill(whole)
		}
	}
	filter := r.usageFilter()
	if filter != nil {
		whole = append(filter.Take(whole), filter.EndLine()...)
		h.Length = -1
	}
	if r.route.Recode != nil {
		whole = r.recoder().Prepare(h, from, whole, held, !trailed, r.Request)
	}
	if r.Cache.Route != nil {
		r.Cache.AddForwarded(h)
	}
	r.Route.AddVia(h, r.conn.HTTP2(), from.Minor)
	r.addFields(h, from.Status >= http.StatusBadRequest)
	r.Visit.AddCookie(h)
	if held {
		r.arrived()
		now := r.Visit.HeadAt
		if r.coder != nil { // the body may have arrived much later
			now = mono.Now()
		}
		r.sendWhole(whole, &body.Trailers, now)
		return
	}
	r.sendStream(filter)
}

// sendStream sends r.head, and then the response body piece by piece, each as it comes. filter may be nil.
func (r *Relay) sendStream(filter *modelapi.UsageFilter) {
	if r.upload == nil && r.Client.Done() { // The response may stream for minutes, and no attempt follows.
		r.dropKept()
	}
	body := &r.conn.Body
	isEventStream := !r.relaysCall() && tunnel.IsEventStream(r.Response)
	if body.Left() < 0 && !r.relaysCall() && hasType(r.Response, messageTypes) {
		r.Visit.NoteStream(r.SentMethod())
	}
	if body.Left() < 0 && isEventStream {
		r.feed = r.startFeed()
		r.Visit.BecomeStream(r.Visit.HeadAt)
	}
	isCall := r.relaysCall()
	if isCall {
		r.beginCallResponse()
	} else {
		r.unwatchCall() // The response has no messages that it could end between.
	}
	mayBeStream := isCall || r.web != nil
	if body.Left() < 0 || isEventStream { // Any other response of known length is a download, which may finish.
		r.permit.HoldAt(r.Tunnels, r.Client.Listener.CurrentName(), r.Request, &r.conn.Conn)
	}
	r.Client.Begin(&r.head)
	var heldBack []byte // rest of the last piece, which a limit has not admitted yet
	for {
		if r.permit.Lost() != tunnel.NotEnded {
			r.cut(conn.ErrAborted, false)
			return
		}
		if r.call.hasEnded() {
			r.sendCallEnd()
			return
		}
		piece, err := heldBack, error(nil)
		if len(piece) == 0 {
			piece, err = body.NextHere()
		}
		if err == http1.ErrMore && r.maySplice() {
			if !r.sent(r.Client.Flush()) {
				return
			}
			if r.Client.KeepsUp() && r.splice() {
				continue
			}
		} else if err == http1.ErrMore && r.readAhead() {
			continue
		}
		if err == http1.ErrMore {
			if r.coder.Encoding() && !r.write(r.coder.Flush()) || !r.sent(r.Client.Flush()) {
				return
			}
			r.Bill.Progress(0, r.BytesOut)
			if mayBeStream { // A unary call has usually ended without this wait.
				mayBeStream = false
				r.Visit.BecomeStream(mono.Now())
			}
			if isCall {
				piece, err = r.awaitCallPiece()
			} else {
				piece, err = r.awaitPiece()
			}
		}
		if r.feed != nil {
			r.MessagesOut += r.feed.Count(piece)
			r.Ended = r.feed.Ended(err)
		}
		switch {
		case err == io.EOF:
			r.arrived()
			if filter == nil || r.sendHeldLine(filter) {
				r.finish(&body.Trailers)
			}
			return
		case r.Ended != tunnel.NotEnded && r.feed.Resumable(): // to the client it looks like the endpoint's own end
			r.Bill.Ending = cost.BrokenOff
			r.Bill.Correct(r.BytesOut, false)
			r.Client.CloseAfter()
			r.finish(&noTrailers)
			return
		case err != nil && err != errClientLeft && r.call.hasEnded():
			continue
		case err != nil:
			r.cut(err, err == errClientLeft)
			return
		}
		if r.limits != nil {
			n, err := r.admitResponse(piece)
			if err != nil {
				r.cut(err, true)
				return
			}
			piece, heldBack = piece[:n], piece[n:]
		}
		if isCall || r.limits != nil {
			piece = r.call.take(piece)
		}
		r.Visit.CallPiece()
		if r.web != nil {
			r.web.Take(piece)
		}
		r.Bill.Piece(piece, r.BytesOut+int64(len(piece)))
		if r.Cache.Filling {
			r.Cache.Fill(piece)
		}
		if filter != nil {
			piece = filter.Take(piece)
		}
		if r.coder.Encoding() {
			piece = r.coder.Encode(piece)
		}
		isLast := body.Done() && len(heldBack) == 0
		if isLast && r.head.Length > 0 && !r.coder.Encoding() && !r.Download.Paced() {
			r.sendLast(piece)
			return
		}
		if !r.write(piece) {
			return
		}
	}
}

// lostPermit is the verdict on a stream that has lost its permit, by the cause.
var lostPermit = [...]verdict.Verdict{
	tunnel.Revoked: {Reason: verdict.Forbidden, Detail: tunnel.Revoked.Reason(), Close: true},
	tunnel.Blocked: {Reason: verdict.Blocked, Cause: verdict.OnBlockList, Detail: "the operator has blocked this request", Close: true},
}

// sendLast sends the piece that completes a response of known length. As in finish, the bill comes first.
func (r *Relay) sendLast(piece []byte) {
	r.arrived()
	r.Bill.End(r.BytesOut + int64(len(piece)))
	if r.write(piece) && r.sent(r.Client.End(nil)) {
		r.release(true)
	}
}

// maySplice reports whether the rest of the response body is long, goes from socket to socket, and needs to be seen by nothing.
func (r *Relay) maySplice() bool {
	if !r.conn.CanSplice() || !r.Client.KeepsUp() {
		return false
	}
	changed := r.coder.Encoding() || r.Download.Paced() || r.head.Length < 0
	watched := r.Cache.Filling || r.web != nil || r.Bill.WantsPieces()
	return !changed && !watched && r.mayUseHugeBuffer()
}

// splice passes on what has arrived of the response body without copying it, and reports whether that was anything.
func (r *Relay) splice() bool {
	r.setReadDeadline(0)
	sent, arrived := r.Client.Splice(r.conn.SpliceTo)
	r.BytesOut += int64(sent)
	r.Bill.Progress(0, r.BytesOut)
	return arrived
}

// readAhead reports whether more of the response body has arrived, which can then share a write with what came before.
func (r *Relay) readAhead() bool {
	r.setReadDeadline(0)
	isFast := r.conn.Body.Left() > http1.LargeBuffer && r.Client.KeepsUp() && !r.Download.Paced()
	if !r.conn.ReadAhead(isFast && r.mayUseHugeBuffer()) {
		return false
	}
	if r.BytesOut > http1.HugeBuffer {
		r.Bill.Progress(0, r.BytesOut)
	}
	return true
}

// startFeed starts watching an event stream. Only a plain GET is a subscription: EventSource sends nothing else, and no other
// request is safe to repeat.
func (r *Relay) startFeed() *tunnel.Feed {
	from, stats, lifetime := &r.conn.Conn, &r.route.Metrics.EventStreams, r.route.Conf.Stream.MaxLifetime
	if r.Request.Method() == http.MethodGet && r.SentMethod() == http.MethodGet {
		r.Client.MarkResumable()
		return r.Tunnels.StartFeed(r.place(), from, stats, r.Visit.HeadAt, lifetime)
	}
	return r.Tunnels.StartAnswer(from, stats, r.Visit.HeadAt, lifetime)
}

// AddFields adds the fields of the limits and of the route to a response.
func (r *Relay) AddFields(h *http1.Head) {
	isFallbacksError := r.Reason != verdict.Pass && h.Status >= http.StatusBadRequest
	r.addFields(h, isFallbacksError)
}

func (r *Relay) addFields(h *http1.Head, isError bool) {
	r.AddServiceFields(h)
	if isError {
		r.Route.Response.AddToError(h, r.Request)
	} else {
		r.Route.Response.AddTo(h, r.Request)
	}
	r.AddLimits(h) // This comes after the others, because it merges their rate limit headers with its own.
	if r.Route.CORS != nil {
		r.Route.CORS.AddFields(h, r.Request)
	}
}

// AddLimits adds the RateLimit fields. Under load they may be left to the requests that are limited.
func (r *Relay) AddLimits(h *http1.Head) {
	if r.Visit.Degraded&load.LimitFields == 0 || r.Reason == verdict.Limited {
		r.Bill.AddFields(h)
	}
}

// arrived tells the cache, the bill and the pool that the endpoint's response is complete.
func (r *Relay) arrived() {
	if r.Cache.Filling {
		r.Cache.Commit()
	}
	r.Bill.Trailers(&r.conn.Body.Trailers)
	r.Visit.CallEnd(&r.conn.Body.Trailers)
	r.Route.HideReports(&r.conn.Body.Trailers)
	r.Code = r.Visit.Result.Code
	if r.web != nil {
		r.WebCode = r.web.Code()
	}
}

// sendWhole sends r.head with a body that is in memory.
func (r *Relay) sendWhole(body []byte, trailers *http1.Head, now mono.Time) {
	sized := r.head.Length >= 0 || len(body)+len(trailers.Fields) == 0
	if sized && len(body) <= http1.LargeBuffer && !r.coder.Encoding() && !r.Download.Paced() {
		// The usual case: one write. The endpoint has done its part, however long the client takes for that.
		r.Bill.End(int64(len(body)))
		if r.conn != nil {
			defer http1.ReleaseBuffer(r.conn.LendBuffer())
			c := r.detach()
			c.ReleaseAt(!r.spoiled, now)
			r.Visit.Release(now)
		}
		if r.sent(r.Client.Respond(&r.head, body, now)) {
			r.BytesOut = int64(len(body))
		}
		return
	}
	r.Client.Begin(&r.head)
	for piece := range slices.Chunk(body, http1.LargeBuffer) {
		if r.coder.Encoding() {
			piece = r.coder.Encode(piece)
		} else if n := r.BytesOut + int64(len(piece)); n == int64(len(body)) {
			r.Bill.End(n)
		}
		if !r.write(piece) {
			return
		}
	}
	r.finish(trailers)
}

// finish ends a streamed response. The bill comes first: the client's next request must find the limits as this one leaves them.
func (r *Relay) finish(trailers *http1.Head) {
	if r.coder.Encoding() {
		recode.DropOutdated(trailers)
		if !r.write(r.coder.Finish()) {
			return
		}
	}
	r.Bill.End(r.BytesOut)
	if r.sent(r.Client.End(trailers)) {
		r.release(true)
	}
}

// sent takes the result of a write to the client, and cuts the exchange if it failed.
func (r *Relay) sent(err error) bool {
	if err != nil {
		r.cut(err, true)
	}
	return err == nil
}

// endBy records the verdict that has ended a response early.
func (o *Outcome) endBy(v verdict.Verdict) {
	o.Reason = v.Reason
	o.Cause = v.Cause
	o.Failure = v.EndedBy()
}

// cut ends a response that can't be completed, and notes who is to blame.
func (r *Relay) cut(err error, byClient bool) {
	whole := r.conn == nil // The bill has seen all of a stored response.
	if !whole && byClient {
		whole = r.meterRest(r.timeAlone())
	}
	switch wrong := r.stopUpload(); {
	case r.permit.Lost() != tunnel.NotEnded:
		r.Ended = r.permit.Lost()
		v := lostPermit[r.Ended]
		r.endBy(v)
	case r.call.isEnding(): // Its last message or its status did not get through.
		r.noteCallEnd()
	case r.held.starved:
		r.Bill.Ending = cmp.Or(r.Bill.Ending, cost.ClientLeft) // Reading slowly must not make a call free.
		r.endBy(verdict.NoMemory)
	case wrong.Refuses() && (err == errClientLeft || errors.Is(err, conn.ErrAborted)): // the request body broke off first
		r.endBy(wrong)
	case err == client.ErrSilent, err == client.ErrTooSlow:
		r.Reason, r.Failure = verdict.RequestTimeout, "gateway: "+err.Error()
	case byClient && r.Client.CutOff():
		r.Reason, r.Failure = verdict.ClientGone, "gateway: shutdown_timeout expired"
	case byClient:
		r.Reason, r.Failure = verdict.ClientGone, "client: "+err.Error()
	case errors.Is(err, os.ErrDeadlineExceeded) && r.exceedsLifetime():
		r.Ended = tunnel.Lifetime
	default:
		r.Visit.CallCut(err)
		r.Reason, r.Failure = verdict.UpstreamError, "upstream: "+err.Error()
		if errors.Is(err, os.ErrDeadlineExceeded) {
			r.Reason = verdict.UpstreamTimeout
			r.WentIdle = r.isStream() && !r.exceedsTotal()
		}
	}
	r.Bill.Ending = cmp.Or(r.Bill.Ending, r.endingBy(r.Reason)) // The endpoint may have failed after the client left.
	r.Bill.Correct(r.BytesOut, whole)
	r.Client.Cut()
	r.release(false)
}

// messageTypes begin the content types of event streams and JSON lines.
var messageTypes = []string{"text/event-stream", "application/x-ndjson", "application/jsonl", "application/json-seq"}

// streamTypes begin the content types of responses that may stay silent for long.
var streamTypes = append([]string{"application/grpc"}, messageTypes...)

// hasType reports whether a message's content type begins with one of the prefixes.
func hasType(h *http1.Head, prefixes []string) bool {
	contentType, _ := h.Lookup("content-type")
	return slices.ContainsFunc(prefixes, func(prefix string) bool {
		return len(contentType) >= len(prefix) && http1.EqualFold(contentType[:len(prefix)], prefix)
	})
}

// isStream reports whether the response may stay silent for long, by its content type or by its route's settings.
// Any other response is a download, which an endpoint should finish.
func (r *Relay) isStream() bool {
	route := r.route.Conf
	isForStreams := route.Hold == "headers" || route.Stream.IdleTimeout != nil
	return hasType(r.Response, streamTypes) || (isForStreams && r.conn.Body.Left() < 0)
}

// exceedsTotal reports whether the pool's timeout.total has passed.
func (r *Relay) exceedsTotal() bool {
	total := r.Visit.Pool.Conf.Timeout.Total
	return total > 0 && mono.Now() >= r.Visit.Begun.Add(r.Download.Waited+total)
}

// exceedsLifetime reports whether the route's max_lifetime applies to the response, and has passed.
func (r *Relay) exceedsLifetime() bool {
	lifetime := r.route.Conf.Stream.MaxLifetime
	return lifetime > 0 && r.conn.Body.Left() < 0 && mono.Now() >= r.Visit.HeadAt.Add(lifetime)
}

// setReadDeadline applies the timeouts of route and pool to the next read of the response body. If due is not 0, it applies too.
func (r *Relay) setReadDeadline(due mono.Time) {
	v := r.Visit
	within := func(d time.Duration, since mono.Time) {
		if d > 0 && (due == 0 || since.Add(d) < due) {
			due = since.Add(d)
		}
	}
	stream, timeout := &r.route.Conf.Stream, &v.Pool.Conf.Timeout
	idle := *cmp.Or(stream.IdleTimeout, new(r.idleTimeout()))
	within(timeout.Total, v.Begun.Add(r.Download.Waited)) // the shaper's waits are not the endpoint's

	if r.feed == nil && r.conn.Body.Left() < 0 && r.call.watch == nil { // A gRPC stream's watch ends it between two messages.
		within(stream.MaxLifetime, v.HeadAt)
	}
	if r.feed == nil && r.limits != nil {
		r.limits.idle.start(&r.conn.Conn, idle, due)
		return
	}
	within(idle, mono.Now())
	if r.feed != nil {
		r.feed.ReadBy(due)
	} else {
		r.conn.ReadBy(due)
	}
}

// awaitPiece waits for the next piece of the response body.
func (r *Relay) awaitPiece() ([]byte, error) {
	r.setReadDeadline(0)
	if r.costsMore() && !r.cancels() { // such a response is read on even if the client leaves
		r.Client.Meter(&r.conn.Conn)
		piece, err := r.nextPiece()
		r.Client.Outlasted()
		if r.Client.CutOff() && err != nil && err != io.EOF {
			return nil, errClientLeft
		}
		return piece, err
	}
	since := mono.Now()
	r.Client.WaitFor(&r.conn.Conn)
	piece, err := r.nextPiece()
	if !r.Client.Waited() {
		if !r.isStream() {
			r.Stalled = mono.Now().Sub(since)
		}
		r.spoiled = true
		return nil, errClientLeft
	}
	return piece, err
}

// nextPiece reads from the response body. The wait counts as the server's time, unlike the waits for a slow client.
func (r *Relay) nextPiece() ([]byte, error) {
	if !r.Bill.WantsServerTime {
		return r.conn.Body.Next()
	}
	since := mono.Now()
	piece, err := r.conn.Body.Next()
	r.Bill.ServerTime += mono.Now().Sub(since)
	return piece, err
}

// SlowReader frees the seat of a response that only waits for its client. It is the client's OnSlowReader.
func (r *Relay) SlowReader(now mono.Time) {
	if r.conn != nil {
		r.Visit.BecomeTunnel(now)
		r.holdForSlowReader(now)
	}
}
