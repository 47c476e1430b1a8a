package gateway

import (
	"cmp"
	"encoding/hex"
	"math/bits"
	"sync"
	"time"

	"weir/gateway/auth"
	"weir/gateway/cache/caching"
	"weir/gateway/client"
	"weir/gateway/doubts"
	"weir/gateway/jsoncall"
	"weir/gateway/logfields"
	"weir/gateway/policy"
	"weir/gateway/pool"
	"weir/gateway/pool/load"
	"weir/gateway/relay"
	"weir/gateway/request"
	"weir/gateway/transform"
	"weir/gateway/transform/recode"
	"weir/gateway/verdict"
	"weir/internal/base/budget"
	"weir/internal/base/mono"
	"weir/internal/base/prefetch"
	"weir/internal/config"
	"weir/internal/net/http1"
	"weir/internal/telemetry"
	"weir/internal/telemetry/pathgroup"
	"weir/internal/telemetry/responses"
)

// exchange is one request on its way: the part that each stage owns. It is reused along with the client's exchange.
type exchange struct {
	client  *client.Exchange // the client's connection or stream
	request request.Request  // who asks, and for what
	bill    policy.Bill      // what it spends
	cache   caching.Lookup   // what the cache has for it
	visit   pool.Visit       // its seat, endpoint and attempts
	relay   relay.Relay      // its bytes, and the outcome
	claim   budget.Claim     // its memory
	progress

	head http1.Head // of a response of the gateway's own
	body []byte

	json    *request.Body    // nil until a route reads a body
	refusal *preparedRefusal // nil until a limit refuses a request

	// Of listeners that decide; nil until they are needed.
	described *described
	call      *rlsCall
}

// progress is what the pipeline itself remembers of a request.
type progress struct {
	Admission
	snapshot     *Snapshot         // only the lean copy after releaseConfig, like Route
	full         fullConfig        // set while a pause may have the request charged again
	limit        *verdict.Limit    // that refused
	detail       string            // of the refusal
	logged       logfields.Kept    // of the endpoint's response
	objections   policy.Objections // of the policies in shadow mode
	picked       *Target           // the route's first choice, or nil
	fellBack     bool              // to another pool
	substituted  bool              // a stale or fixed response stood in for the pool's
	fromCache    bool              // a stored response was sent, or part of it
	abandoned    bool              // whether the client left before its response began
	countsStream bool              // whether the client's stream counts its buffer in the claim
	authTime     time.Duration     // wait for the check of the credentials
	pacedFor     time.Duration     // wait for bandwidth before the first attempt
	waited       responses.Wait    // wait for the response headers, if it was measured
	group        *pathgroup.Group  // nil until Gateway.groupOf
	groupID      uint32            // hash of that group and the route, or 0 if its pool needs none

	forwardAuth bool             // the request is one that another proxy describes
	usesCall    bool             // it is a gRPC call on a listener with decide: rls
	metrics     *telemetry.Route // of that call's domain, or nil
	status      int              // of a response of the gateway's own, as the client is to get it
}

// open returns the exchange for a client's request, under the configuration in force.
func (g *Gateway) open(c *client.Exchange) *exchange {
	x, ok := c.Owner.(*exchange)
	if !ok {
		x = &exchange{client: c}
		x.visit.Request, x.visit.Client = &x.request, &x.relay
		x.relay.Outgoing = transform.Outgoing{Request: &x.request, Visit: &x.visit, Bill: &x.bill}
		x.relay.Client, x.relay.Cache = c, &x.cache
		x.relay.BeforeRead = x.prefetch
		x.relay.OnSent = x.dropJSON
		x.relay.Memory = x.claim.Hold
		x.visit.Memory = &x.claim
		c.Owner, c.OnSlowReader = x, x.relay.SlowReader
	}
	x.snapshot = g.snapshot.Load()
	x.relay.Tunnels = &g.tunnels
	g.pages.NoteRequest()
	c.Conn.NoteRequest()
	r := &x.request
	r.Rules, r.Head, r.Conn, r.Peer, r.Start = x.snapshot.Rules, c.Head, c.Conn, c.Peer, c.Start
	r.Listener = c.Listener.Name
	r.HTTP2, r.Upgrade, r.Bodiless = c.HTTP2, c.Upgrade, c.Done()
	r.UpgradeIfListed = c.UpgradeIfListed
	g.openClaim(x)
	if t := &x.snapshot.lean.Conf.Telemetry.Tracing; t.OTLP != "" {
		r.Tracing, r.NoSpans = t, g.Pools.Load.Degraded()&load.Tracing != 0
	}
	return x
}

// prefetch prefetches what the pipeline needs from a response's arrival on.
func (x *exchange) prefetch() {
	prefetch.Value(&x.visit)
	prefetch.Value(&x.bill)
	prefetch.Value(&x.request.Facts)
	prefetch.Value(&x.progress)
	x.relay.Prefetch()
	if head := x.request.Head.Buf; len(head) > 0 {
		prefetch.Value(&head[0]) // The metrics need the method.
	}
}

// read reads the target of the request, or of the one that another proxy describes.
func (x *exchange) read() (v verdict.Verdict) {
	switch {
	case x.client.Malformed:
	case x.forwardAuth:
		if v = x.rebuildRequest(); v.Refuses() {
			return v // The proxy's own request is in order, so its connection stays open.
		}
	case x.client.Listener.Decide == config.DecideRLS:
		v = x.readCall()
	default:
		v = x.request.ReadTarget()
	}
	if v.Reason == verdict.Pass {
		v = x.client.Refusal
	}
	v.Close = v.Reason != verdict.Pass
	return v
}

// admit is [Snapshot.Admit] for the exchange. The books count the request from here on, also if it is refused.
func (x *exchange) admit(by auth.Entrance) verdict.Verdict {
	v := x.snapshot.admitToRoute(&x.request, by, &x.Admission)
	if !v.Refuses() {
		x.claim.Open(x.Route.account, budget.Forced) // before the first wait, which may be for an auth service
		if !x.client.Done() {
			v = x.claimUpload()
		}
	}
	if !v.Refuses() {
		v = x.snapshot.admitAtRoute(&x.request, by, &x.Admission)
	}
	isFree := x.Preflight && !by.Decides || x.Route != nil && x.Route.Conf.Usage
	if !isFree {
		x.bill.Open(x.snapshot.Policies, &x.request)
	}
	if v.Refuses() {
		return v
	}
	x.relay.Use(&cmp.Or(x.Route.lean, x.Route).Route)
	if x.doubts != nil && !x.Preflight {
		doubts.TryShadowed(&x.objections, x.Route.policies, &x.request, *x.doubts)
	}
	return v
}

// admitBody reads the body of an admitted request if something needs it, and admits its calls.
func (x *exchange) admitBody() verdict.Verdict {
	r := &x.request
	rules := x.Route.body
	reader := x.snapshot.bodyReader
	if r.Caller.Proof == request.Preflight {
		return verdict.Verdict{}
	}
	reading := rules.Plan(r, x.snapshot.Blocks, nil)
	if !reading.Any {
		return verdict.Verdict{}
	}
	length := x.client.Left()
	v := reading.CheckHead(r, length)
	if !reading.Enforced && (v.Refuses() || !x.relay.Reserve(reader)) {
		rules.TryShadowed(&x.objections, r, length, nil)
		return verdict.Verdict{}
	}
	if v.Refuses() {
		return v
	}
	waits := !x.client.Here()
	text, v := x.relay.ReadAhead(reader, reading.Limit())
	if v.Refuses() {
		return v
	}

	if x.json == nil {
		x.json = new(request.Body)
	}
	r.Body = x.json
	if waits {
		r.Body.ReadAt = mono.Now()
	}
	if v = reading.Parse(r, text); v.Refuses() {
		return v
	}
	if n := len(r.Batch()); n > 0 && !x.relay.Hold(reader, n*jsoncall.Bytes) {
		return recode.NoRoom
	}
	if v = x.snapshot.admitCalls(r, &reading, &x.Admission); !v.Refuses() {
		rules.TryShadowed(&x.objections, r, length, text)
	}
	return v
}

// dropJSON frees a large body that no attempt can need again, unless something may still read it.
func (x *exchange) dropJSON() {
	b := x.request.Body
	if b != nil && (b.Calls != nil || x.Route.body.AtSettle) {
		return
	}
	isJSON := b != nil && len(b.Root()) > 0 // Values that are read from JSON are copies, but a form's are views.
	if x.relay.DropBody(!isJSON) && b != nil {
		b.Reset()
	}
}

// owesNothing reports whether the request was charged, and then refused before an endpoint or the cache served it. A preempted
// request owes nothing either, though an endpoint has worked on it.
func (x *exchange) owesNothing() bool {
	if x.relay.Reason == verdict.Preempted {
		return true
	}
	served := x.visit.Sent || x.substituted || x.fromCache
	return !served && x.relay.Reason != verdict.Pass && x.relay.Reason != verdict.Limited
}

// broke reports whether an endpoint or the gateway itself failed.
func (x *exchange) broke() bool {
	reason := x.relay.Reason
	return reason == verdict.UpstreamError || reason == verdict.UpstreamTimeout || reason == verdict.Internal
}

// report logs and traces a request that has ended. Failures are logged even when load has switched the log off.
func (g *Gateway) report(x *exchange, end mono.Time, cached string, failed bool) {
	out, trace, log := &x.relay.Outcome, &x.request.Trace, g.access.Load()
	logged := x.visit.Degraded&load.AccessLog == 0 || failed || out.Status >= 500
	failed = failed || out.Failure != "" || x.request.ShadowRefusals != nil // These lines are never sampled.
	logged = logged && log != nil && x.isRouteLogged() && log.Wants(out.Status, failed)
	traced := trace.Sampled || trace.Recording && x.errorType() != ""
	if !logged && !traced {
		return
	}
	e := entries.Get().(*entry)
	defer entries.Put(e)
	x.describe(e, end, cached)
	if logged {
		e.SampleRate, e.TraceSampled = log.Rate(out.Status, failed), traced || trace.Flags&telemetry.FlagSampled != 0
		log.Log(&e.Entry)
	}
	if traced {
		x.exportSpans(g.Traces, &e.Entry, end)
	}
}

func (x *exchange) isRouteLogged() bool {
	return x.Route == nil || x.Route.Conf.AccessLog == nil || *x.Route.Conf.AccessLog
}

// entry describes a request that has ended.
type entry struct {
	telemetry.Entry
	text   []byte // holds the trace id and the hashes
	hashes hashCache
}

var entries = sync.Pool{New: func() any { return new(entry) }}

// describe overwrites e.
func (x *exchange) describe(e *entry, end mono.Time, cached string) {
	r, v, out := &x.request, &x.visit, &x.relay.Outcome
	e.text = hex.AppendEncode(e.text[:0], r.Trace.ID[:])
	e.Entry = telemetry.Entry{
		Fields: e.Fields[:0], Detail: x.detail, Upload: x.client.UploadTime(), Connect: out.ConnectTime,
		Dimensions: e.Dimensions[:0], Charges: e.Charges[:0], Cost: x.bill.Units(), DelayedBy: x.bill.DelayedBy(),
		Start: r.Start.Wall(), Duration: end.Sub(r.Start), Queue: v.Queued, Pause: v.PausedFor, Limit: x.bill.Waited(),
		Client: r.Client, TLS: r.Conn.Secure, Proto: r.Proto(), RequestID: r.ID(), TraceID: http1.View(e.text),
		Method: r.Method(), Host: r.Host(), Path: r.NormalPath, Query: r.RawQuery,
		Route: r.Route, Cache: cached, Endpoint: v.Endpoint, Attempts: v.Tries,
		Status: out.Status, GRPC: out.Code.Known(), GRPCStatus: out.Code.Number(), Reason: out.Reason.String(), Error: cmp.Or(out.Failure, v.Result.Error),
		BytesIn: out.BytesIn, BytesOut: out.BytesOut, MessagesIn: out.MessagesIn, MessagesOut: out.MessagesOut, CloseCode: out.CloseCode, Ended: out.Ended.String(),
	}
	if v.HeadAt > 0 && v.Result.Fault == pool.NoFault {
		e.Upstream = v.HeadAt.Sub(r.Start)
	}
	e.Server = v.Result.ServerTime(v.Begun.Add(out.ConnectTime), v.HeadAt)
	if e.Path == "" {
		e.Method, e.Path, e.Query = x.client.Asked(r.Head)
	}
	if r.Priority != request.Normal {
		e.Priority = r.Priority.String()
	}
	if v.Pool != nil {
		e.Pool = v.Pool.Name
	}
	if r.Head.UpgradeOpt && !r.Upgrade && v.Tries > 0 {
		e.IgnoredUpgrade = r.UpgradeProtocol()
	}
	if r.Caller.Proof != request.NotAsked || r.Caller.IsFromProxy {
		x.describeCaller(e)
	}
	stream := x.bill.StreamOutcome()
	e.MessagePauses = stream.Pauses
	e.Limit += stream.Paused
	e.DelayedBy = cmp.Or(stream.PausedBy, e.DelayedBy)
	if limit := cmp.Or(x.limit, stream.ClosedBy); limit != nil {
		e.Policy = limit.Policy
		e.LimitWindow = limit.Window
		if limit.Units != nil {
			e.HasLimit = true
			e.LimitUnits = limit.Units()
		}
	}
	e.Shadow = r.ShadowRefusals
	e.UserAgent, _ = r.Header("user-agent")
	e.Referer, _ = r.Header("referer")
	for policy, units := range x.bill.Charges {
		e.Charges = append(e.Charges, telemetry.EntryCharge{Policy: policy, Units: units})
	}
	for used := x.bill.Dimensions(); used != 0; used &= used - 1 {
		i := bits.TrailingZeros64(used)
		d := &r.Rules.Dimensions[i]
		value, _ := r.Dimension(i)
		e.Dimensions = append(e.Dimensions, telemetry.EntryDimension{Name: d.Name, Value: x.show(e, value, d.Hashed)})
	}
	for i, f := range x.snapshot.logFields {
		if value := x.snapshot.logFields.Value(i, r, x.logged); value != "" {
			e.Fields = append(e.Fields, telemetry.EntryDimension{Name: f.Name, Value: x.show(e, value, f.Secret)})
		}
	}
}

// show returns a value as e may have it: itself, or its hash if it is secret.
func (x *exchange) show(e *entry, value string, isSecret bool) string {
	if !isSecret {
		return value
	}
	at := len(e.text)
	e.text = e.hashes.appendHash(e.text, x.snapshot.Policies.Payers, value)
	return http1.View(e.text[at:])
}
