package gateway

import (
	"net/http"
	"slices"
	"strings"

	"weir/gateway/auth"
	"weir/gateway/client"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/internal/net/acmepath"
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

	// A deadline may also expire within the response, or lead to a stale response or the fallback.
	missedDeadline := x.visit.ByClient && (v.Reason == verdict.UpstreamTimeout || x.relay.Reason == verdict.UpstreamTimeout)
	if missedDeadline || v.Reason == verdict.ClientGone {
		x.bill.GaveUp()
	}
	if v.Refuses() {
		x.bill.FindPayer()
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
		if v = x.client.AdmitHost(req.Host()); v.Refuses() {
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

	// The cache and the endpoint must get the entity tags that they know. (package recode)
	if x.snapshot.changesTags {
		relay.RestoreTags()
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

	// Ask the route's pool and send its response, or else a stale response or the fallback. (forward.go)
	return g.forward(x, v)
}
