package policy

import (
	"math"
	"net/http"
	"slices"

	"weir/gateway/request"
	"weir/gateway/request/cost"
	"weir/internal/base/mono"
	"weir/internal/match/expr"
)

// correction is the part of a bill that says what its costs need of the response.
type correction struct {
	correctable   bool // whether some cost depends on the response
	corrected     bool
	wantsJSON     bool
	wantsMessages bool
	wantsUpload   bool
	upload        uploader // set if wantsUpload, and the client sends the body itself
	tokens        cost.Metered
	stream        *Stream // nil until messages pass
}

// uploader is a Client that counts the bytes of its request's body. Only the goroutine that reads the body may ask.
type uploader interface{ BytesRead() int64 }

// awaits notes what an expression needs of the response. The expression may be nil.
func (c *charged) awaits(e *expr.Settle) {
	if e != nil {
		c.correctable = true
		c.wantsJSON = c.wantsJSON || e.Needs().Body()
		c.wantsMessages = c.wantsMessages || e.Needs().Messages
		c.wantsUpload = c.wantsUpload || e.Needs().RequestBytes
		c.WantsServerTime = c.WantsServerTime || e.Needs().ServerTime
	}
}

// expectResponse notes what the uses need of r's response.
func (b *Bill) expectResponse(r *request.Request) {
	for i := range b.uses {
		p := b.uses[i].p
		b.awaits(p.settle)
		b.awaits(p.resetWhen)
		b.WantsAnswer = b.WantsAnswer || (p.settle != nil && p.settle.Needs().Answer())
	}
	b.resp.Counting = b.wantsMessages && r.IsGRPC()
	if r.ModelCall != nil && r.Body != nil && b.correctable {
		b.resp.ModelCall, b.resp.Estimate = r.ModelCall, r.Body.Estimate
		b.resp.Quote = r.Body.Quote
	}
}

// WantsResponse reports whether some cost is still to be corrected, which needs both the request and the response's fields.
func (b *Bill) WantsResponse() bool { return b.correctable && !b.corrected }

// WantsJSON reports whether some cost is read from the response's JSON, which the endpoint must not compress then.
func (b *Bill) WantsJSON() bool { return b.wantsJSON }

// WantsTrailers reports whether some cost is still to be read from the response's trailers.
func (b *Bill) WantsTrailers() bool { return b.resp.WantsTrailers() && b.WantsResponse() }

// Keeping reports whether the response's body is being read for its cost. If the client leaves, the caller should pass the rest
// to Keep, or leaving early would be a way to pay less.
func (b *Bill) Keeping() bool { return b.resp.Keeping() }

// WantsPieces reports whether Piece looks at the bytes that it is given.
func (b *Bill) WantsPieces() bool { return b.resp.Keeping() || b.resp.Counting }

// Begin takes the head of a response as the endpoint or the cache gave it. fields must stay valid until End or Correct.
func (b *Bill) Begin(status int, fields Fields) {
	if !b.WantsResponse() {
		return
	}
	b.dropBody()
	b.Ending = cost.ClientLeft
	b.resp.Begin(status, fields)
	if b.stream != nil {
		b.stream.begin(status, fields)
	}
	if b.tokens.Awaited {
		b.resp.ExpectTokens()
	}
	for i := range b.uses {
		p := b.uses[i].p
		if p.settle != nil {
			b.resp.Expect(p.settleExpression())
		}
		if p.resetWhen != nil {
			b.resp.Expect(p.resetExpression())
		}
	}
}

// Trailers takes the trailers of a complete response. They must stay valid until End or Correct.
func (b *Bill) Trailers(trailers Fields) {
	if b.correctable {
		b.resp.SetTrailers(trailers)
	}
}

// Piece takes a piece of the response's body, and calls Keep. sent is the body bytes passed on so far.
func (b *Bill) Piece(p []byte, sent int64) {
	b.Keep(p)
	if b.stream != nil {
		b.stream.noteSent(sent)
	}
}

// Keep reads a piece of the response's body if Keeping, and keeps the values that costs depend on. It reports whether more is
// wanted.
func (b *Bill) Keep(p []byte) bool {
	return b.resp.Keeping() && b.resp.Keep(p, &b.set.registry.kept)
}

func (b *Bill) dropBody() { b.resp.DropBody(&b.set.registry.kept) }

// watchUpload begins to count the body that c sends. Some of it may have been read already.
func (b *Bill) watchUpload(c Client) {
	b.upload, _ = c.(uploader)
	if b.upload == nil {
		b.resp.Received.Store(-1)
		return
	}
	b.resp.Received.Store(b.upload.BytesRead())
}

// Tunneled adds the bytes that the client has sent after an upgrade. Call it before Correct.
func (b *Bill) Tunneled(bytesIn int64) {
	if b.upload != nil {
		b.resp.Received.Add(bytesIn)
	}
}

// NoteUpload follows each read of the request's body, and notes the bytes received. It may run in the upload's goroutine.
func (b *Bill) NoteUpload() {
	if b.upload != nil {
		b.resp.Received.Store(b.upload.BytesRead())
	}
}

// End corrects the costs by a complete response of sent body bytes, and frees the seats. Call it before the client can have the last
// byte, so that its next request sees the result.
func (b *Bill) End(sent int64) {
	b.Correct(sent, true)
	b.LeaveSeats()
}

// Correct corrects the costs by the response, once. A JSON document that was not read whole never counts, even if it parses. The
// events of such a stream do count. See [cost.Ending] for whether they can lower a cost.
func (b *Bill) Correct(sent int64, whole bool) {
	if b.WantsResponse() {
		b.corrected = true
		b.endStream()
		b.resp.End(sent, whole)
		b.resp.Ending = b.Ending
		leave, _ := b.set.registry.enterCount(b.req)
		defer leave()
		for i := range b.uses {
			if u := &b.uses[i]; u.p.resetWhen != nil {
				b.resetIfDue(u, i)
			}
		}
		b.reprice(answered, mono.Now())
		b.dropBody()
	}
}

// resetIfDue resets the key of the bill's use i if the response meets reset_when. Only an endpoint's response can, and a condition
// that fails is false.
func (b *Bill) resetIfDue(u *use, i int) {
	if u.cleared || b.resp.IsOwn() {
		return
	}
	b.resp.Waited = b.ServerTime
	isDue, err := b.resp.Cost(u.p.resetExpression(), b.req, 0)
	if err != nil {
		b.set.rules.Errors.Inc()
	}
	if isDue == 0 {
		return
	}

	// The request's own units go first, because a reset leaves reserved units alone.
	now := mono.Now()
	if u.p.distinct != nil {
		b.concludeValue(i, false)
	}
	b.correctStep(i, 0, now)
	u.cleared = true
	if u.v.inStore() && b.remote.chargedBy == byStore {
		b.remote.forget(u, b.set.redis.Timeout)
	}
	b.set.registry.usedUp.Forget(u.usedUpKey())

	// Limiter.Reset would also void the refunds of other keys in a bucket's shard, and works only at a key's owner.
	if u.v.counter != nil {
		u.v.limiter.Reset(u.key, now)
	} else {
		u.v.limiter.Credit(u.key, maxHitUnits, now)
	}
}

// Failed corrects the costs by the gateway's own 502, 503 or 504, which has no JSON to read.
func (b *Bill) Failed(status int, fields Fields, sent int64) {
	if b.WantsResponse() && b.closing != refunded {
		b.dropBody()
		b.resp.BeginOwn(status, fields)
		b.Correct(sent, true)
	}
}

// Reopen lets another response correct the costs again, when the first was withheld and a fallback pool is tried.
func (b *Bill) Reopen() {
	b.corrected = false
	if b.stream != nil {
		b.stream.setOver(false)
	}
}

// Unanswered charges for the gRPC messages, the tokens, the upload and the server's time of a request that reached an endpoint, but gets the gateway's own
// reply. Otherwise leaving early would be a way to pay less.
func (b *Bill) Unanswered(status int, sent int64) {
	isMeasured := b.resp.Counting || b.WantsServerTime || b.wantsUpload || b.resp.ModelCall != nil
	if isMeasured && b.WantsResponse() {
		b.corrected = true
		b.endStream()
		b.dropBody()
		b.resp.Begin(status, nil)
		b.resp.Sent = sent
		b.resp.Ending = b.Ending
		leave, _ := b.set.registry.enterCount(b.req)
		defer leave()
		b.reprice(unanswered, mono.Now())
	}
}

// stage says which costs reprice corrects.
type stage uint8

const (
	answered   stage = iota // all
	unanswered              // those that count messages or tokens, and upwards those that read the upload or the server's time
)

// reprice evaluates the settle expressions. One that fails leaves its charge as it is.
func (b *Bill) reprice(at stage, now mono.Time) {
	b.resp.Waited = b.ServerTime
	if b.tokens.Awaited {
		// A policy that settles by tokens reports the same failure itself.
		if err := b.tokens.Settle(&b.resp); err != nil && !slices.ContainsFunc(b.uses, use.settlesByTokens) {
			b.set.registry.unreported.Note(cost.Policy{Name: b.req.Route}, b.resp.Status(), err, now)
		}
	}
	for i := range b.uses {
		u := &b.uses[i]
		if u.p.settle == nil {
			continue
		}
		byMessages := b.resp.Counting && u.p.settle.Needs().Messages
		byTokens := at == unanswered && u.p.settle.Needs().Tokens
		isMeasured := u.p.settle.Needs().ServerTime || u.p.settle.Needs().RequestBytes
		byMeasure := at == unanswered && !byMessages && !byTokens && isMeasured
		if at != answered && !byMessages && !byTokens && !byMeasure {
			if at == unanswered {
				b.chargeWholeEstimate(i, now)
			}
			continue
		}
		n, err := b.resp.Cost(u.p.settleExpression(), b.req, u.n+u.unreserved)
		isWhole := b.calls != nil && u.p.settlesBatches && u.p.distinct == nil
		if isWhole && slices.ContainsFunc(b.uses[:i], u.sharesCountWith) { // That use has paid for the batch.
			n = 0
		}
		mayHaveOutput := b.resp.Status() < http.StatusBadRequest || b.resp.WasLeft()
		if err != nil && mayHaveOutput {
			b.chargeWholeEstimate(i, now)
		}
		switch {
		case byMeasure && (err != nil || n <= u.n):
			continue
		case err != nil && u.p.countsMessages() && !b.resp.Counting: // A request without messages pays its cost.
			continue
		case err != nil && b.resp.WasLeft(): // Nothing is wrong with the expression or the server.
			u.p.cell.Estimated()
			continue
		case err != nil:
			b.set.rules.Errors.Inc()
			u.p.cell.Estimated()
			b.set.registry.estimates.Note(u.p.settleState(), b.resp.Status(), err, now)
			continue
		case u.settlesByTokens() && b.resp.Unreported() != nil:
			u.p.cell.Estimated()
			b.set.registry.estimates.Note(u.p.settleState(), b.resp.Status(), b.resp.Unreported(), now)
		default:
			u.p.cell.Settled()
		}
		u.repriced = true
		u.unreserved = 0
		if u.p.distinct != nil {
			b.concludeValue(i, n > 0)
		} else {
			b.donateSurplus(i, n, now)
			u.n = n
			b.correctStep(i, n, now)
		}
		if isWhole {
			b.settleCalls(u)
		}
		u.reportCost(b.set.registry, b.req, now) // This comes first, so that the request is always either running or reported.
		b.releaseOf(u.p)
	}
}

// sharesCountWith reports whether two uses of a batch spend the same units, under different overrides or modes.
func (u *use) sharesCountWith(other use) bool {
	return u.p == other.p && u.key == other.key && u.v.count == other.v.count && !other.v.uncounted
}

// settleCalls gives the settled cost of a batch's use to its first call, so that usage records it once.
func (b *Bill) settleCalls(sum *use) {
	n := sum.n
	for _, call := range b.calls {
		for i := range call.uses {
			u := &call.uses[i]
			if u.v.listed == sum.v.listed && u.key == sum.key && u.v.shadow == sum.v.shadow {
				u.n = n
				u.repriced = true
				n = 0
			}
		}
	}
}

func (u use) settlesByTokens() bool { return u.p.settle != nil && u.p.settle.Needs().Tokens }

// isEstimate reports whether u's cost is an estimate that nothing has corrected.
func (u use) isEstimate() bool { return u.p.settle != nil && !u.repriced }

// countsMessages reports whether p charges for the messages of a stream. They are paid for as they pass, so they are never late.
func (p *policy) countsMessages() bool { return p.settle != nil && p.settle.Needs().Messages }

func (p *policy) settleExpression() cost.Expression {
	return cost.Expression{Text: p.Settle, Program: p.settle}
}

func (p *policy) resetExpression() cost.Expression {
	return cost.Expression{Text: p.ResetWhen, Program: p.resetWhen}
}

func (p *policy) settleState() cost.Policy {
	return cost.Policy{Name: p.Name, Expression: p.Settle, Settled: p.cell.Settles()}
}

// Unsettled describes a policy whose settle expression fails, so that requests pay the estimate.
// If Route is set instead of Policy, that route's responses report no tokens, so that usage records the estimate.
type Unsettled struct {
	Policy   string
	Route    string
	Requests int64     // since the failures began
	Last     mono.Time // of the latest one
	Cause    string    // of the latest one; it quotes neither request nor response
}

// Unsettled returns the policies whose settle expression has failed lately, and then the routes whose responses have reported no
// tokens, each by name. It forgets the failures that are over, and those of an edited expression or a removed policy or route.
func (g *Registry) Unsettled(now mono.Time) (all []Unsettled) {
	var active []cost.Policy
	for _, p := range g.current.Load().policies {
		if p.settle != nil {
			active = append(active, p.settleState())
		}
	}
	for _, f := range g.estimates.Failing(active, now) {
		all = append(all, Unsettled{Policy: f.Policy, Requests: f.Requests, Last: f.Last, Cause: f.Cause})
	}
	var routes []cost.Policy
	if conf := g.current.Load().conf; conf != nil {
		for i := range conf.Routes {
			routes = append(routes, cost.Policy{Name: conf.Routes[i].Name})
		}
	}
	for _, f := range g.unreported.Failing(routes, now) {
		all = append(all, Unsettled{Route: f.Policy, Requests: f.Requests, Last: f.Last, Cause: f.Cause})
	}
	return all
}

// correctStep changes what the use i has spent to n units.
func (b *Bill) correctStep(i int, n int64, now mono.Time) {
	if b.places != nil {
		b.chargeTenant(i, n)
		n = b.shareSurplus(i, n)
	}
	if b.stream != nil {
		n = b.stream.unpaid(i, n, now)
	}
	n += min(b.uses[i].donated, math.MaxInt64-n)
	switch v := b.uses[i].v; {
	case v.uncounted, b.uses[i].cleared:
	case v.strict != nil:
		b.remote.correct(i, n, now)
	default:
		b.local.Correct(i, n, now)
	}
}
