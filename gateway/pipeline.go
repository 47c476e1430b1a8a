package gateway

import (
	"bytes"
	"cmp"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"

	"weir/gateway/auth"
	"weir/gateway/cache/caching"
	"weir/gateway/client"
	"weir/gateway/policy"
	"weir/gateway/pool"
	"weir/gateway/pool/load"
	"weir/gateway/request"
	"weir/gateway/request/servicecall"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/internal/net/acmepath"
	"weir/internal/net/grpc"
	"weir/internal/net/http1"
	"weir/internal/telemetry"
	"weir/internal/usage"
	"weir/shaping/overload"
)

// handle serves one request. A panic costs only that request.
func (g *Gateway) handle(c *client.Exchange) {
	x := g.open(c)
	defer g.settle(x)
	defer func() {
		if p := recover(); p != nil {
			g.panicked("route "+x.request.Route, p)
			x.abort()
		}
	}()
	x.visit.Degraded = g.Pools.Load.Degraded()
	x.request.Identify()
	var v verdict.Verdict
	if c.Listener.Decide == "" {
		v = g.serve(x)
	} else {
		v = g.decide(x)
	}
	if v.Refuses() {
		x.bill.FindPayer()
		if v.Reason == verdict.ClientGone || (v.Reason == verdict.UpstreamTimeout && x.visit.ByClient) {
			x.bill.GaveUp()
		}
		x.nameShortage(&v)
		x.refuse(v)
		x.abandoned = v.Reason == verdict.ClientGone
		x.timeRefusal(v.Reason)
	}

	// With on_disconnect: finish, the request keeps its permit and learns its cost, though the client waits no more.
	if x.relay.Unfinished() {
		x.cache.Leave() // the response will not be stored, so other requests must not wait for it
		x.relay.Finish()
	}
}

// decide is serve for a listener whose clients send the requests themselves, and only ask whether they may.
func (g *Gateway) decide(x *exchange) verdict.Verdict {
	x.forwardAuth = x.client.Listener.ForwardAuth()
	if v := x.read(); v.Refuses() {
		return v
	}
	switch x.client.Listener.Decide {
	case config.DecideRLS:
		return g.serveRLS(x)
	case config.DecideCheck:
		return g.serveCheck(x)
	}
	return x.serveForwardAuth()
}

// serve is a request's way through the gateway. It either answers the request, or returns why it is refused.
func (g *Gateway) serve(x *exchange) (v verdict.Verdict) {
	req, visit, relay := &x.request, &x.visit, &x.relay

	// Who is asking, and for what? (package request)
	if v = x.read(); v.Refuses() {
		return v
	}

	// A cleartext listener answers ACME challenges and redirects to HTTPS before any route is asked.
	listener, cleartext := x.client.Listener, !req.Conn.Secure
	if g.http01 != nil && cleartext && strings.HasPrefix(req.NormalPath, acmepath.Prefix) {
		if proof, ok := g.http01(req.NormalPath, req.Host()); ok {
			return x.reply(x.begin(http.StatusOK), proof)
		}
	}
	if x.snapshot.listenerRanges != nil {
		if v = x.snapshot.AdmitAtListener(req, listener.Name); v.Refuses() {
			return v
		}
	}
	if listener.VirtualHosts != nil {
		if v = listener.AdmitHost(req.Conn.ServerName, req.Host()); v.Refuses() {
			return v
		}
	}
	if listener.RedirectHTTPS && cleartext && !req.HTTPS && !x.snapshot.admitsChallenge(req) {
		return x.redirectToHTTPS()
	}

	// Is it a call that a service makes for another request? (servicecalls.go)
	if x.snapshot.Conf.ServiceCalls != nil {
		x.joinChain()
	}

	// Which route, and may this caller use it? A CORS preflight ends here, before it costs anything. (admit.go)
	if v = x.admit(auth.Entrance{}); v.Refuses() {
		return v
	}
	if x.Preflight {
		return x.answerItself()
	}

	// What does the body ask for, and is there a pool for that? (package jsoncall, poolby.go)
	route := x.Route
	if route.body != nil {
		if v = x.admitBody(); v.Refuses() {
			return v
		}
	}
	if route.choice != nil {
		if v = route.RequirePool(req); v.Refuses() {
			return v
		}
	}
	if len(route.Targets) > 1 {
		if v = x.claimAtTarget(); v.Refuses() {
			return v
		}
	}

	// Has the pool's server asked for a pause? The wait comes before the limits; see awaitPauseAndRecharge. (package pool)
	if route.pausesFirst && !x.LastHop {
		if p := x.target().Pool; p != nil {
			v = visit.AwaitPause(p)
		}
		if v.Refuses() {
			return v
		}
	}

	// May the caller spend this? Every policy that applies is charged, or none. (package policy)
	if v = x.bill.Charge(route.policies, req, x.client); v.Refuses() {
		if route.FallsBack[verdict.Limited] {
			return x.fallBackIfLimited(v)
		}
		return v
	}

	// A question about the caller's usage, a fixed response or a redirect ends here.
	if route.Conf.Usage {
		return g.showUsage(x)
	}
	if route.Targets == nil || x.LastHop {
		x.timeOwnResponse()
		return x.answerItself()
	}

	// An entry of a split may have a fixed response, or header changes with a cache of their own.
	cache := route.Cache
	if route.picksFirst {
		target := x.target()
		relay.Route = target.Transform
		cache = target.Cache
		if target.Respond != nil {
			return x.answerByEntry(target.Respond)
		}
	}

	// The route's timeout and its bandwidth count from the end of any wait for the proof or at a limit. (package pace)
	relay.WantsJSON = x.bill.WantsJSON() || (req.Body != nil && req.Body.Estimate.HidesUsage)
	visit.Begun = req.Arrived()
	if route.Auth != nil || x.bill.Waited() > 0 {
		visit.Begun = mono.Now()
	}
	if route.Auth != nil {
		x.authTime = max(0, visit.Begun.Sub(req.Start)-x.client.UploadTime()-x.bill.Took()-visit.PausedFor)
	}
	if route.shaping != nil {
		route.shaping.Apply(req, &relay.Download, &relay.Upload, visit.Begun)
	}

	// Which of the application's features are on? (package switches)
	if route.Switches != nil && !slices.Contains(relay.Route.Request.Drop, "weir-switches") {
		route.Switches.Decide(req)
	}

	// Is the response stored? A hit counts at the limits, and takes no seat. (package caching)
	if cache != nil && !x.HasOtherRoutes() {
		var found bool
		if found, v = x.cache.Find(cache, &relay.Outgoing); found {
			return g.serveStored(x)
		}
		visit.Begun = mono.Now()
	}

	// The rest may take days, so the request keeps only its own part of the configuration. (lean.go)
	x.releaseConfig()
	route = x.Route

	// Ask a pool. The loop runs again only for a fallback pool, after a pause, or after a 304 that the cache can't use.
	for p := x.target().Pool; ; visit.Begun = mono.Now() {
		if !v.Refuses() { // the wait for the cache may have failed already
			v = g.ask(x, p)
		}

		// The pool has answered. Send that, unless the cache has something better. (package relay)
		if !v.Refuses() {
			if req.Caller.Proof == request.Preflight {
				return x.relayPreflight()
			}
			x.logged = x.snapshot.logFields.Keep(relay.Response)
			next := caching.Deliver
			if x.snapshot.cache != nil {
				next = x.cache.Received(g.Cache, &relay.Outgoing, relay.Response)
			}
			if next == caching.Deliver {
				x.full = fullConfig{}
				x.dropJSON()
				x.timeResponse()
				g.noteStream(x)
				relay.Deliver()
				return v
			}
			relay.Discard()
			if next == caching.Stored {
				return g.serveStored(x)
			}
			visit.Restart(visit.HeadAt)
			continue
		}

		// It has not. Wait out a pause, or try a stale response and then the fallback, unless the request must keep its permit.
		if relay.Unfinished() {
			return v
		}
		visit.Release(mono.Now())
		if v.Reason == verdict.Limited {
			return x.fallBackIfLimited(v)
		}
		mustWait := v.Reason == verdict.Paused && (x.fellBack || !route.fallsBackOnPause)
		switch {
		case mustWait && visit.CanAwaitPause(p):
			if v = x.awaitPauseAndRecharge(p); v.Refuses() {
				return x.fallBackIfLimited(v)
			}
			continue
		case x.cache.Rescue(v):
			relay.Reason, x.substituted = v.Reason, true
			return g.serveStored(x)
		case x.fellBack || !route.fallsBackOn(v.Reason):
			return v
		case route.fallback == nil:
			refused := x.answerByFallback(v)
			x.timeRefusal(v.Reason)
			return refused
		case visit.Sent && !pool.Idempotent(relay.SentMethod()), !relay.Replayable():
			return v
		}
		x.cache.Leave() // another pool's response is not the one to store
		x.bill.Reopen()
		visit.Restart(mono.Now())
		x.fellBack, relay.Reason = true, v.Reason
		relay.Route = route.Transform // A split entry's headers are meant for its own pool.
		p, v = route.fallback, verdict.Verdict{}
	}
}

// target returns the route's choice for the request. The first call makes it.
func (x *exchange) target() *Target {
	if x.picked == nil {
		x.picked = x.Route.pick(&x.request)
	}
	return x.picked
}

// ask gets the head of a response from a pool. (packages pool, relay and upstream)
func (g *Gateway) ask(x *exchange, p *pool.Pool) (v verdict.Verdict) {
	route, visit, relay := x.Route, &x.visit, &x.relay

	visit.LongPoll = route.Conf.Hold == "request"
	visit.Overrides = route.Overrides
	visit.Route = route.nameHash
	inChain := x.request.Chain.Source != servicecall.Off
	if inChain || p.LearnsGroups() {
		x.groupID = cmp.Or(g.groupOf(x).ID, ^route.nameHash) // Each route has its own "other paths".
	}
	if x.groupID != 0 && p.LearnsGroups() {
		visit.Route = overload.GroupHash(x.groupID)
	}

	// Shed load first, before any work is done for the request.
	if v = visit.Enter(p, !x.fellBack); v.Refuses() {
		return v
	}
	if p.Pauses() {
		if v = p.Paused(); v.Refuses() {
			return v
		}
	}
	if route.changesAccount {
		if v = x.claimAtPool(p); v.Refuses() {
			return v
		}
	}
	if x.request.Upgrade {
		if v = visit.TakeSlot(); v.Refuses() {
			return v
		}
	}

	// Read a small body, or any body that is to be buffered. The deadline runs from its end.
	if v = relay.Prepare(); v.Refuses() {
		return v
	}
	if relay.Buffers(p.Conf) {
		if v = relay.Buffer(&g.spool); v.Refuses() {
			return v
		}
	}
	if v = visit.SetDeadline(route.Conf.Timeout); v.Refuses() {
		return v
	}

	// Wait for bandwidth, then for a seat.
	if relay.Upload.Paced() {
		if v = x.awaitBandwidth(); v.Refuses() {
			return v
		}
	}
	if v = visit.TakeSeat(); v.Refuses() {
		return v
	}
	if x.bill.IsPaced() && !x.fellBack && !visit.Sent {
		if v = x.keepApart(); v.Refuses() {
			return v
		}
	}
	if p.Pauses() { // A pause may have begun during those waits.
		if v = p.Paused(); v.Refuses() {
			return v
		}
	}
	if g.takesLastFiles(x) {
		return verdict.NoFiles
	}
	if inChain {
		visit.PassOn(x.groupID)
	}
	for _, m := range route.mirrors {
		if !x.fellBack && visit.Degraded&load.Mirror == 0 && rand.Float64() < m.share {
			if !g.mirror(x, m) {
				g.hub.MirrorsDropped().Inc()
			}
		}
	}

	// Try endpoints until one answers well, or no retry is allowed.
	visit.HasStandby = route.FallsBack[verdict.NoEndpoint] && !x.fellBack
	visit.Preemptible = route.Conf.Preemptible
	var retryLimits pool.RetryLimits
	if !x.fellBack { // A fallback pool leads to other servers than those whose limit a policy models.
		retryLimits = policy.Retries{Of: &x.bill}
	}
	for {
		endpoint, v := visit.Lease(route.FallsBack[verdict.BreakerOpen] && !x.fellBack)
		if v.Refuses() {
			return v
		}
		result := relay.Attempt(endpoint)
		for result.Fault == pool.FaultNoFiles && g.awaitFile(x) {
			result = relay.Attempt(endpoint)
		}
		if x.bill.WantsServerTime {
			x.bill.ServerTime = result.ServerTime(visit.Begun, mono.Now())
		}
		if relay.Unfinished() {
			visit.Abandon(result)
			v = result.Verdict()
			v.Close = true // an HTTP/1 connection can't serve another request until the endpoint has answered
			return v
		}
		visit.Report(result, relay.Response)
		if !visit.RetryWithin(retryLimits, relay.SentMethod()) {
			break
		}
		relay.Discard()
	}
	if visit.Result.Fault != pool.NoFault {
		return visit.Result.Verdict()
	}
	if route.freesEarly || (relay.Download.Paced() && !relay.KeepsServerBusy()) {
		visit.ReleasePermit(visit.HeadAt) // or long responses would fill the endpoints' connections.max
	}

	if route.Conf.Rewrite.FixLocation {
		relay.FixLocation(relay.Response)
	}

	// JSON is changed before any of it is sent. (package recode)
	if route.Recode != nil && route.Recode.Response != nil {
		if v = relay.ChangeResponse(); v.Refuses() {
			return v
		}
	}
	return relay.HoldDownload()
}

// awaitPauseAndRecharge lets a charged request wait until p is not paused. The request waits without its charge, and passes the
// limits again. Otherwise all requests that the limits had admitted during the pause would reach the servers at its end.
func (x *exchange) awaitPauseAndRecharge(p *pool.Pool) verdict.Verdict {
	x.visit.Restart(mono.Now())
	if x.visit.Sent { // The charge has paid for an earlier attempt.
		return x.visit.AwaitPause(p)
	}
	x.bill.Refund(mono.Now())
	if v := x.visit.AwaitPause(p); v.Refuses() {
		return v
	}
	x.useConfig(x.full.snapshot, x.full.route)
	defer x.releaseConfig()
	return x.bill.Charge(x.Route.policies, &x.request, x.client)
}

// serveStored sends the cache's response. If that is stale, a new one is fetched in the background, provided a seat is free.
func (g *Gateway) serveStored(x *exchange) verdict.Verdict {
	x.visit.Release(x.visit.HeadAt)
	if x.cache.NeedsRefresh() {
		head := new(http1.Head)
		x.relay.BuildRequest(head)
		refresh := x.cache.HandOver()
		receiver := x.relay.FixingLocation(refresh)
		target := x.picked
		if !x.Route.picksFirst { // Any pool of the split may refresh the response.
			target = x.Route.pick(&x.request)
		}
		b := &pool.Background{Head: head, Receiver: receiver, Done: refresh.Done, Overrides: x.Route.Overrides}
		g.Pools.Revalidate(target.Pool, &x.request, b)
	}
	x.timeOwnResponse()
	v := x.relay.DeliverStored()
	x.fromCache = !v.Refuses()
	return v
}

// mirror sends a copy of the request to a mirror pool, and reports whether it could. Only a request that is whole in memory is copied.
func (g *Gateway) mirror(x *exchange, m mirror) bool {
	body, stored := x.relay.Stored()
	if !stored || x.request.Upgrade {
		return false
	}
	release, ok := g.holdForMirror(m, len(body))
	if !ok {
		return false
	}
	t := x.relay.FilterTrailers(x.client.Trailers())
	b := &pool.Background{Head: new(http1.Head), Body: bytes.Clone(body), Done: release,
		Trailers: &http1.Head{Buf: bytes.Clone(t.Buf), Fields: slices.Clone(t.Fields)}}

	// A split entry's headers are meant for its own pool.
	ofEntry := x.relay.Route
	x.relay.Route = x.Route.Transform
	chain := x.request.Chain
	x.request.Chain = chain.ForCopy()
	x.relay.BuildRequest(b.Head)
	x.request.Chain = chain
	x.relay.Route = ofEntry
	return g.Pools.Mirror(m.pool, b)
}

// settle ends every request. It gives back what the request holds, counts it, logs it, and clears the exchange.
func (g *Gateway) settle(x *exchange) {
	req, visit, out, end := &x.request, &x.visit, &x.relay.Outcome, mono.Now()

	// The seat goes first, so that a request which waits for this one in the cache finds it free.
	visit.BodyStalled = out.Stalled >= leastStall || out.WentIdle || out.Reason == verdict.UpstreamTimeout
	visit.Leave(end)
	works := x.showsRouteWorks()
	cached := ""
	if x.cache.Route != nil {
		cached = x.cache.Close()
	}
	if x.owesNothing() {
		x.bill.Refund(end)
	} else {
		x.bill.Settle(end)
	}

	// Metrics.
	metrics, failed := x.routeMetrics(), out.Reason != verdict.Pass
	out.BytesIn += x.client.BytesRead()
	metrics.Observe(telemetry.MethodOf(req.Method()), out.Status, end.Sub(req.Start), out.BytesIn, out.BytesOut)
	if x.abandoned {
		metrics.Abandon()
	}
	if failed {
		g.refusals[out.Reason].Inc()
		g.noteShortage(x, end)
	}
	if out.Code != grpc.NoCall && out.Code != grpc.Awaited {
		metrics.ObserveGRPC(out.Code.Number())
		failed = failed || out.Code.ServerError()
	}
	visit.JudgeTarget(out.Reason, end)
	if cause, counts := x.failure(); counts {
		metrics.Fail(cause)
		failed = true
	}
	g.countOutcome(x, metrics, works)

	// The books, the log and the trace.
	x.record(end)
	g.report(x, end, cached, failed)

	x.client.Ended = end
	x.relay.Reset(end)
	x.closeClaim()
	x.bill.Reset()
	visit.Reset()
	if req.Body != nil {
		req.Body.Clear()
	}
	req.Reset()
	if x.usesCall {
		x.call.reset()
	}
	x.progress = progress{}
}

// routeMetrics returns the metrics that count the request.
func (x *exchange) routeMetrics() *telemetry.Route {
	if x.Route != nil {
		return x.Route.Metrics
	}
	return cmp.Or(x.metrics, x.snapshot.noRoute)
}

// record counts a request that has ended in the books.
func (x *exchange) record(end mono.Time) {
	out, broke := &x.relay.Outcome, x.broke()
	if out.Reason == verdict.Limited || x.owesNothing() && !broke {
		x.bill.Record(&usage.Counts{Refused: 1})
		return
	}
	used := usage.Counts{Requests: 1, BytesIn: out.BytesIn, BytesOut: out.BytesOut, Time: end.Sub(x.request.Start)}
	if x.client.Listener.Decide != "" { // the request itself went elsewhere
		used = usage.Counts{Requests: 1}
	}
	if x.usesCall && x.call.isReport { // an earlier call stood for the request
		used.Requests = 0
	}
	cutOff := broke && out.Failure != "" && !x.substituted && !x.fellBack
	byShutdown := out.Reason == verdict.ClientGone && x.client.CutOff()
	if cutOff || byShutdown || out.Status >= 500 || out.Code.Known() && out.Code.ServerError() {
		used.Errors = 1
	}
	x.bill.Record(&used)
}
