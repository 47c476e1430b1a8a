package gateway

import (
	"bytes"
	"cmp"
	"math/rand/v2"
	"slices"

	"weir/gateway/cache/caching"
	"weir/gateway/policy"
	"weir/gateway/pool"
	"weir/gateway/pool/load"
	"weir/gateway/request"
	"weir/gateway/request/servicecall"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/net/http1"
	"weir/shaping/overload"
)

// forward asks a pool, and sends its response. A refusal in v says that the wait for the cache has failed already.
// The loop runs again only for a fallback pool, after a pause, or after a 304 that the cache can't use.
func (g *Gateway) forward(x *exchange, v verdict.Verdict) verdict.Verdict {
	req, route, visit, relay := &x.request, x.Route, &x.visit, &x.relay
	for p := x.target().Pool; ; visit.Begun = mono.Now() {
		if !v.Refuses() {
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
	if !x.request.Bodiless {
		if relay.Buffers(p.Conf) {
			v = relay.Buffer(&g.spool)
		} else if x.request.Head.Chunked {
			v = relay.FindLength(p.Conf)
		}
		if v.Refuses() {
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
