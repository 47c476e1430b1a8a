package gateway

import (
	"cmp"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"time"

	"weir/gateway/relay/tunnel"
	"weir/gateway/verdict"
	"weir/internal/base/credential"
	"weir/internal/base/mono"
	"weir/internal/base/printable"
	"weir/internal/net/grpc"
	"weir/internal/telemetry"
	"weir/internal/telemetry/outcome"
	"weir/internal/telemetry/pathgroup"
)

// This file gives each request and each failed connection its outcome.

// leastStall is the shortest pause in a response body that a client's departure is blamed on.
const leastStall = 900 * time.Millisecond

// maxCallerName bounds a caller's name in the status, because a token may choose it.
const maxCallerName = 100

// classify returns the outcome of a request that has ended, and its cause unless the client was served.
func (x *exchange) classify() (outcome.Outcome, outcome.Cause) {
	out := &x.relay.Outcome
	if failure, failed := x.failure(); failed {
		return outcome.Failed, x.blameCalls(x.failureCause(failure))
	}
	isOwnResponse := x.status != 0
	switch {
	case x.abandoned:
		departure := outcome.Cause{Kind: outcome.Departure, Reason: outcome.Unanswered, Pool: x.poolName(), Detail: x.awaited()}
		return outcome.Abandoned, x.blameCalls(departure)
	case out.Ended.IsRoutine():
		return outcome.Served, outcome.Cause{}
	case out.Stalled >= leastStall && !x.isLongPoll():
		return outcome.Failed, outcome.Cause{Kind: outcome.Departure, Reason: outcome.Stalled, Pool: x.poolName()}
	case out.Reason == verdict.Pass && isOwnResponse && out.Status >= http.StatusBadRequest && x.Route != nil:
		return outcome.Refused, x.fixedCause()
	case out.Reason == verdict.Pass, out.Reason == verdict.ClientGone, out.WentIdle:
		return outcome.Served, appCause(out.Status, cmp.Or(out.Code, out.WebCode))
	case (x.fellBack || x.substituted) && !isOwnResponse: // Another pool or the cache has made it good.
		return outcome.Served, outcome.Cause{}
	}

	cause := outcome.Cause{Kind: outcome.Refusal, Reason: out.Reason.String(), Detail: x.detail}
	switch {
	case x.limit != nil && IsAuthLimit(x.limit.Policy):
		cause.Reason, cause.Detail = verdict.Unauthenticated.String(), ""
	case x.limit != nil:
		cause.Detail = x.limit.Policy
	case out.Reason == verdict.Blocked && out.Cause != verdict.OnBlockList && out.Ended != tunnel.Blocked: // An address list has refused it.
		cause.Reason = verdict.Forbidden.String()
	case out.Cause == verdict.Unrouted: // The detail would repeat the reason.
		cause.Detail = ""
	}
	switch out.Reason {
	case verdict.Limited, verdict.Paused:
		return outcome.Limited, cause
	case verdict.QueueFull, verdict.QueueTimeout, verdict.Shed, verdict.Preempted:
		return outcome.NoRoom, cause
	default:
		if x.substituted && out.Status < http.StatusBadRequest {
			return outcome.Served, outcome.Cause{}
		}
		return outcome.Refused, cause
	}
}

func (x *exchange) failureCause(failure telemetry.Failure) outcome.Cause {
	switch {
	case failure == telemetry.ErrorResponse && x.relay.Status >= http.StatusInternalServerError:
		return outcome.Cause{Kind: outcome.Error, Reason: outcome.ServerError, Detail: http.StatusText(x.relay.Status)}
	case failure == telemetry.ErrorResponse: // by its gRPC status
		return outcome.Cause{Kind: outcome.Error, Reason: outcome.ServerError}
	case failure == telemetry.NoResponse:
		return outcome.Cause{Kind: outcome.Error, Reason: x.whyNoResponse(), Pool: x.poolName()}
	case x.Route == nil: // Only routes are judged by their errors.
		return outcome.Cause{Kind: outcome.Refusal, Reason: x.relay.Reason.String(), Detail: x.detail}
	}
	return outcome.Cause{Kind: outcome.Error, Reason: x.relay.Reason.String(), Detail: x.detail}
}

// blameCalls adds to the cause of a service's failure the full pool that holds up that service's own calls, if any.
func (x *exchange) blameCalls(cause outcome.Cause) outcome.Cause {
	switch cause.Reason {
	case outcome.ServerError, outcome.TimedOut, outcome.Unanswered:
		cause.CalledPool = x.visit.FullCallee(cause.Reason != outcome.ServerError, mono.Now())
	}
	return cause
}

// whyNoResponse tells apart a hang, a response that was cut, a rejected certificate, and an endpoint that can't be reached.
func (x *exchange) whyNoResponse() string {
	out := &x.relay.Outcome
	hasBegun := out.Status != 0 && out.Status < http.StatusInternalServerError && !out.Code.Known()
	isTimeout := out.Reason == verdict.UpstreamTimeout
	switch {
	case hasBegun && isTimeout:
		return outcome.Stalled
	case hasBegun:
		return outcome.CutOff
	case isTimeout:
		return outcome.TimedOut
	case x.visit.WasRejected(mono.Now()):
		return outcome.CertificateRejected
	}
	return outcome.NoResponse
}

func (x *exchange) fixedCause() outcome.Cause {
	if x.status == http.StatusNotFound { // Such a route takes what no other has matched.
		return outcome.Cause{Kind: outcome.Refusal, Reason: verdict.NoRoute.String()}
	}
	return outcome.Cause{Kind: outcome.Refusal, Reason: outcome.FixedResponse, Detail: x.Route.Conf.Name}
}

// appCause returns a cause if the application has refused the request. Its 429s have their own notice.
func appCause(status int, code grpc.Code) outcome.Cause {
	switch {
	case code == grpc.Unauthenticated:
		status = http.StatusUnauthorized
	case code == grpc.PermissionDenied:
		status = http.StatusForbidden
	case status < http.StatusBadRequest || status >= http.StatusInternalServerError || status == http.StatusTooManyRequests:
		return outcome.Cause{}
	}
	return outcome.Cause{Kind: outcome.Refusal, Reason: outcome.AppRefusal, Detail: http.StatusText(status)}
}

func (x *exchange) poolName() string {
	if x.visit.Pool != nil {
		return x.visit.Pool.Name
	}
	if x.picked != nil && x.picked.Pool != nil {
		return x.picked.Pool.Name
	}
	return ""
}

// awaited names what a request has mostly waited for, unless that is the server.
func (x *exchange) awaited() string {
	switch w := &x.waited; {
	case x.poolName() == "" || w.Auth > w.Queue+w.Server:
		return "authentication"
	case w.Queue > w.Server:
		return "a permit"
	}
	return ""
}

// groupOf returns a request's path group. The first call counts the request in it.
func (g *Gateway) groupOf(x *exchange) *pathgroup.Group {
	switch r := &x.request; {
	case x.group != nil:
	case r.NormalPath == "":
		x.group = pathgroup.Other
	case x.Route == nil:
		x.group = g.groups.Find(0, r.Method(), r.NormalPath)
	default:
		x.group = g.groups.Find(x.Route.nameHash, r.Method(), r.NormalPath)
	}
	return x.group
}

// locate fills in where a request has come from, and where it has gone.
func (x *exchange) locate(e *outcome.Event) {
	r := &x.request
	e.Listener = x.client.Listener.Name
	if x.Route != nil && e.Reason != verdict.NoRoute.String() {
		e.Route = x.Route.Conf.Name
		if len(x.Route.Conf.Split) > 0 && x.picked != nil && x.picked.Pool != nil {
			e.Place.Pool = x.picked.Pool.Name
		}
	}
	e.Address = outcome.AddressID(r.Client)
	if claimed := r.ClaimedClient(); claimed != r.Client {
		e.Proxy = r.Client
		e.Claimed = outcome.AddressID(claimed)
		if r.Client.IsPrivate() || r.Client.IsLoopback() { // That is more likely a forgotten balancer than a forger.
			e.Address = e.Claimed
		}
	}
	if r.Trusted && x.client.Malformed { // See NoteFailedConn.
		e.Address = rand.Uint32()
	}
	e.Caller = e.Address
	if r.Caller.Name != "" {
		e.Caller = outcome.NameID(r.Caller.Name)
	}
}

// showsRouteWorks reports whether a request that did not fail went to an endpoint, or got the route's own response.
func (x *exchange) showsRouteWorks() bool {
	return x.visit.Tries > 0 || x.relay.Reason == verdict.Pass && x.cache.Route == nil
}

// countOutcome counts a request that has ended. showsWork is the result of showsRouteWorks.
func (g *Gateway) countOutcome(x *exchange, metrics *telemetry.Route, showsWork bool, took time.Duration) {
	out, r := &x.relay.Outcome, &x.request
	isPlainSuccess := out.Reason == verdict.Pass && out.Status < http.StatusBadRequest && max(out.Code, out.WebCode) <= grpc.OK
	result, cause := outcome.Served, outcome.Cause{}
	if !isPlainSuccess || x.Route == nil {
		result, cause = x.classify()
		x.countUnserved(result)
	}
	metrics.CountOutcome(result, took)
	weight := 1
	isOneClient := r.ClaimedClient() == r.Client && !x.client.Malformed // See locate.
	if isOneClient && (isPlainSuccess || cause.Kind == outcome.Refusal) {
		weight = g.judge.Weigh(x.sampleKey(cause.Kind))
	}
	if weight > 0 {
		g.showJudge(x, cause, showsWork, weight)
	}
}

// countUnserved counts a failed or shed request for its route and its pool.
func (x *exchange) countUnserved(result outcome.Outcome) {
	switch {
	case x.Route == nil:
	case result == outcome.Failed:
		x.Route.cell(x.visit.Pool).Fail()
	case result == outcome.NoRoom:
		x.Route.cell(x.visit.Pool).Shed()
		x.visit.CountShed(mono.Now())
	}
}

// sampleKey is a hash of the client and the route. Each status of a refusal has its own, so that the other requests
// of a flooding client all count.
func (x *exchange) sampleKey(kind outcome.Kind) uint32 {
	key := outcome.AddressID(x.request.Client)
	if x.Route != nil {
		key ^= x.Route.nameHash
	}
	if name := x.request.Caller.Name; name != "" {
		key ^= outcome.NameID(name)
	}
	if kind == outcome.Refusal {
		const odd = 0x9e3779b1
		return key ^ uint32(1+x.relay.Outcome.Status)*odd
	}
	return key
}

func (g *Gateway) showJudge(x *exchange, cause outcome.Cause, showsWork bool, weight int) {
	w := &x.waited
	e := outcome.Event{Cause: cause, Group: g.groupOf(x), ShowsWork: showsWork, Weight: weight}
	e.Wait = w.Auth + w.Limits + w.Queue + w.Server
	if cause.Kind == outcome.Departure {
		e.Wait = cmp.Or(x.relay.Stalled, e.Wait-w.Limits) // A limit delays a client on purpose.
		e.Due = time.Second
		if x.Route != nil {
			e.Due = x.Route.cell(x.visit.Pool).OverdueAfter()
		}
	}
	x.locate(&e)
	if cause.Reason == outcome.Unanswered {
		e.CallerName = x.callerName(e.Proxy.IsValid() && e.Address == e.Claimed)
	}
	g.judge.Observe(&e)
}

// callerName names the caller that locate has identified, by a hash if the name is secret.
func (x *exchange) callerName(isClaimed bool) string {
	r := &x.request
	kind, name := "client ", r.Network()
	isSecret := r.Rules.HidesClient
	switch {
	case r.Caller.Name != "":
		kind, name = "customer ", r.Caller.Name
		isSecret = x.snapshot.secretCaller.customer
	case isClaimed:
		name = r.ClaimedClient().String()
	}
	if isSecret {
		name = string(r.Rules.AppendHash(nil, name)[:credential.ShortHash])
	}
	return kind + printable.Cut(name, maxCallerName)
}

// noteStream shows the judge a client whose response has begun, if that may last for days.
func (g *Gateway) noteStream(x *exchange) {
	h := x.relay.Response
	if h.Status == http.StatusSwitchingProtocols || (h.Length < 0 && x.visit.Result.Code == grpc.NoCall && tunnel.IsEventStream(h)) {
		var e outcome.Event
		x.locate(&e)
		g.judge.Observe(&e)
	}
}

// NoteFailedConn implements [tls.MuxOptions.OnFailure] for a listener.
func (g *Gateway) NoteFailedConn(listener string, client netip.Addr, reason, detail string) {
	e := outcome.Event{
		Place:   outcome.Place{Listener: listener},
		Cause:   outcome.Cause{Kind: outcome.Refusal, Reason: reason, Detail: detail},
		Address: outcome.AddressID(client),
	}
	if !client.IsValid() { // Each of a proxy's connections stands for another client.
		e.Address = rand.Uint32()
	}
	g.judge.Observe(&e)
}
