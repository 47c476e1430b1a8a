package gateway

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"slices"
	"strings"
	"time"

	"weir/gateway/policy"
	"weir/gateway/request"
	"weir/gateway/rls"
	"weir/gateway/verdict"
	"weir/internal/base/credential"
	"weir/internal/base/mono"
	"weir/internal/base/printable"
	"weir/internal/config"
	"weir/internal/config/resolved"
	"weir/internal/net/grpc"
	"weir/internal/net/http1"
	"weir/internal/telemetry"
)

// This file answers Envoy's rate limit service on a listener with decide: rls.

// rlsDomain is a compiled domain.
type rlsDomain struct {
	*config.RLSDomain
	rules   *rls.Rules
	route   string // what metrics, the log and the usage store show as the route of its calls
	metrics *telemetry.Route
}

func (g *Gateway) compileRLS(c *config.Config) map[string]*rlsDomain {
	domains := make(map[string]*rlsDomain, len(c.RLS))
	for i := range c.RLS {
		d := &c.RLS[i]
		route := "rls:" + d.Domain
		domains[d.Domain] = &rlsDomain{RLSDomain: d, rules: rls.NewRules(d.Rules), route: route, metrics: g.hub.Route(route)}
	}
	return domains
}

// rlsCall is the memory of a call, which its exchange reuses.
type rlsCall struct {
	rls.Request
	body     []byte
	keys     []byte // holds the values of the dimension descriptor
	rules    []*config.RLSRule
	statuses []rls.Status
	hits     []*policy.Hit
	asked    []int // for each hit in use, its descriptor
	isReport bool  // a descriptor states a cost after the response

	// What a descriptor's request has in place of a connection's.
	head http1.Head
	peer request.PeerText
}

// keptHits is how many hits an exchange keeps for its next call.
const keptHits = 16

// reset follows the call's log entry, which reads its values.
func (c *rlsCall) reset() {
	for _, h := range c.hits {
		h.Reset()
	}
	if len(c.hits) > keptHits || cap(c.body) > http1.LargeBuffer {
		*c = rlsCall{}
	}
	c.keys = c.keys[:0]
	c.rules = c.rules[:0]
	c.statuses = c.statuses[:0]
	c.asked = c.asked[:0]
	c.isReport = false
}

// serveRLS answers a gRPC call. Envoy lets a request pass unlimited if its call fails, so the operator is told of that.
func (g *Gateway) serveRLS(x *exchange) verdict.Verdict {
	r := &x.request
	isForService := strings.Contains(r.NormalPath, "RateLimitService/")
	if !r.HTTP2 || !r.IsGRPC() || r.Method() != http.MethodPost {
		if isForService && !r.HTTP2 && r.Method() == http.MethodPost {
			g.unlimited.Note("", "the call used HTTP/1.1, but gRPC requires HTTP/2: set http2_protocol_options on Envoy's cluster for weir", r.Start)
		}
		return verdict.Verdict{Reason: verdict.NoRoute, Detail: "this listener serves only Envoy's rate limit service over gRPC"}
	}
	v := g.serveCall(x)
	failure := cmp.Or(v.Detail, x.relay.Failure)
	switch {
	case !isForService: // no Envoy has asked
	case v.Refuses():
		g.unlimited.Note("", cmp.Or(failure, v.Reason.Title()), r.Start)
	case x.relay.Code != grpc.OK:
		g.unlimited.Note("", failure, r.Start)
	case x.metrics == nil:
		g.unlimited.Note(x.call.Domain, failure, r.Start)
	}
	return v
}

// UnlimitedCalls returns why calls of Envoy have lately not been limited.
func (g *Gateway) UnlimitedCalls(now mono.Time) []rls.Trouble { return g.unlimited.Recent(now) }

// readCall reads the target of a call. Its authority means nothing: Envoy sends a cluster's name, such as outbound|8081||weir.
func (x *exchange) readCall() verdict.Verdict {
	r := &x.request
	authority, _ := r.Head.Get(http1.Host)
	r.SetHost(authority) // for the log, if it is a host
	if err := r.SetTarget(r.Head.Target()); err != nil {
		return verdict.Bad(err.Error())
	}
	return verdict.Verdict{}
}

// admitEnvoy applies the listener's ranges. Envoy names its own network address in X-Forwarded-For, also when it calls by loopback.
// So where loopback is a trusted proxy, it passes as what it is.
func (x *exchange) admitEnvoy() verdict.Verdict {
	r := &x.request
	ranges := x.snapshot.listenerRanges[x.client.Listener.Name]
	if passes(r, ranges) {
		return verdict.Verdict{}
	}
	peer := r.Conn.Remote.Addr().Unmap()
	if peer.IsLoopback() && ranges.Admits(peer) && !ranges.Denies(r.Client) {
		return verdict.Verdict{}
	}
	v := deniedAtListener
	if !r.Rules.HidesClient {
		v.Detail = "the address " + r.ClientText() + " is not allowed on this listener"
	}
	return v
}

// serveCall answers ShouldRateLimit or a health check. Health checks come from anywhere, so the listener's ranges don't apply to them.
func (g *Gateway) serveCall(x *exchange) verdict.Verdict {
	r := &x.request
	if r.NormalPath != rls.HealthCheck {
		if v := x.admitEnvoy(); v.Refuses() {
			return v
		}
		if r.NormalPath != rls.ShouldRateLimit {
			return verdict.Verdict{Reason: verdict.NoRoute, Detail: "this listener serves only " + rls.ShouldRateLimit + " and " + rls.HealthCheck}
		}
	}
	if x.call == nil {
		x.call = new(rlsCall)
	}
	c := x.call
	x.usesCall = true
	var v verdict.Verdict
	if c.body, v = x.readBody(c.body[:0], rls.MaxMessage); v.Refuses() {
		return v
	}
	if r.NormalPath == rls.HealthCheck {
		return g.answerHealthCheck(x)
	}
	if err := c.Decode(c.body); err != nil {
		return x.failCall(grpc.InvalidArgument, err)
	}

	x.head.Reset()
	c.statuses = append(c.statuses, make([]rls.Status, len(c.Descriptors))...)
	if d := x.snapshot.rls[c.Domain]; d != nil {
		r.Route, x.metrics = d.route, d.metrics
		blocked, err := x.planHits(d)
		if err != nil {
			return x.failCall(grpc.FailedPrecondition, err)
		}
		v = x.chargeHits(d, blocked)
	} else {
		x.relay.Failure = fmt.Sprintf("the `rls` section has no domain %.64q, so the call is not limited", c.Domain)
	}
	x.body = rls.AppendResponse(x.body[:0], c.statuses, &x.head)
	x.answerCall(x.body)
	if v.Refuses() && !c.isReport { // metrics and the log show what the client gets
		x.relay.Status, x.relay.Reason = v.HTTPStatus(), v.Reason
		x.limit = v.Limit
	}
	return verdict.Verdict{}
}

// readBody appends the whole request body to b.
func (x *exchange) readBody(b []byte, limit int64) ([]byte, verdict.Verdict) {
	x.client.SetBodyLimit(limit)
	for !x.client.Done() {
		piece, err := x.client.Next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return b, x.client.Fault(err)
		}
		b = append(b, piece...)
	}
	return b, verdict.Verdict{}
}

// planHits finds the rule of each descriptor, and makes a hit for each that has a policy. It reports whether one is blocked.
func (x *exchange) planHits(domain *rlsDomain) (isBlocked bool, err error) {
	c := x.call
	for i := range c.Descriptors {
		c.rules = append(c.rules, domain.rules.Match(c.Descriptors[i].Entries))
	}
	c.dropReplaced(domain)
	for i := range c.Descriptors {
		d, rule := &c.Descriptors[i], c.rules[i]
		ask := policy.Ask{Hits: d.Hits, Credit: d.Negative, Overdraw: true}
		if rule != nil && rule.Policy != "" {
			ask.Policy = rule.Policy
			ask.Overdraw = rule.Overdraw
			ask.PaysAfter = rule.AfterResponse
			ask.Served = rule.AfterResponse && d.StatesCost()
		}
		c.isReport = c.isReport || ask.Served
		if domain.RequestLimits && d.HasLimit() {
			ask.HasLimit, ask.Limit = true, int64(d.Limit)
			ask.Policy = x.snapshot.Policies.PolicyForLimit(ask.Policy, d.Window)
			if ask.Policy == "" {
				return false, fmt.Errorf("no policy has the %v window that the descriptor's limit requires: add one, using rls.1m as a template",
					printable.ExactDuration(d.Window))
			}
			if ask.PaysAfter && ask.Policy != rule.Policy { // prices and usage.units would miss the cost
				return false, fmt.Errorf("a descriptor limit per %v requires the same window in policy %s, "+
					"because the descriptor's rule sets after_response", printable.ExactDuration(d.Window), rule.Policy)
			}
			c.rules[i] = nil // the limit takes the rule's place
		}

		h := c.nextHit()
		c.statuses[i].Over = !x.describeHit(&h.Request, i, rule != nil)
		if c.statuses[i].Over && !ask.Served { // what was served is owed
			isBlocked = true
			h.Reset()
			continue
		}
		if ask.Policy == "" {
			if rule != nil && rule.Unlimited {
				c.statuses[i].Remaining = math.MaxUint32
			}
			h.Reset()
			continue
		}
		h.Ask = ask
		c.asked = append(c.asked, i)
	}
	return isBlocked, nil
}

// dropReplaced forgets the rules that others replace. A descriptor with its own limit neither replaces nor is replaced.
func (c *rlsCall) dropReplaced(domain *rlsDomain) {
	hasOwn := func(i int) bool { return domain.RequestLimits && c.Descriptors[i].HasLimit() }
	for i := range c.rules {
		if hasOwn(i) {
			c.rules[i] = nil
		}
	}
	rls.DropReplaced(c.rules)
	for i := range c.rules {
		if hasOwn(i) {
			c.rules[i] = domain.rules.Match(c.Descriptors[i].Entries)
		}
	}
}

// nextHit returns the first hit that is not in use.
func (c *rlsCall) nextHit() *policy.Hit {
	if len(c.asked) == len(c.hits) {
		c.hits = append(c.hits, new(policy.Hit))
	}
	return c.hits[len(c.asked)]
}

// describeHit gives r the dimensions of descriptor i. The call's own request gets those that it lacks, for the log and the usage
// store. It reports whether the descriptor is admitted. It has neither a route nor a credential, so the other steps decide that.
func (x *exchange) describeHit(r *request.Request, i int, hasRule bool) (admitted bool) {
	c, call := x.call, &x.request
	entries := c.Descriptors[i].Entries
	r.Facts = request.Facts{Rules: call.Rules, Head: &c.head, Conn: call.Conn, Peer: &c.peer, Start: call.Start, Route: call.Route}
	var v verdict.Verdict
	for _, e := range entries {
		if d, ok := r.Rules.Lookup(e.Key); ok && e.Key == "customer" && e.Value != "" && r.Rules.IsCallerDimension(d) {
			v = x.snapshot.Auth.Vouch(r, e.Value)
		}
	}
	if call.Caller.Name == "" && r.Caller.Name != "" {
		call.SetCaller(r.Caller)
	}
	for j, e := range entries {
		d, ok := r.Rules.Lookup(config.RLSDimension(e.Key))
		if ok && e.Value != "" && d != x.snapshot.descriptor {
			r.Assume(d, e.Value)
			value, _ := r.Dimension(d)
			call.Offer(d, value)
		}
		if !hasRule && credential.Named(e.Key) { // no rule has made the dimension secret
			entries[j].Value = string(r.Rules.AppendHash(nil, e.Value))
		}
	}
	at := len(c.keys)
	c.keys = rls.AppendKey(c.keys, c.Domain, entries, c.rules[i])
	key := http1.View(c.keys[at:])
	r.SetDimension(x.snapshot.descriptor, key)
	call.Offer(x.snapshot.descriptor, key)

	var a Admission
	if !v.Refuses() && r.Client.IsValid() {
		v = x.snapshot.admitAddress(r, &a)
	}
	if !v.Refuses() {
		v = x.snapshot.authorize(r, &a)
	}
	if r.Caller.IsFromProxy && call.NameFromProxy() == r.Caller.Customer.Name {
		call.SetCustomerFromProxy(r.Caller.Customer)
	}
	return !v.Refuses()
}

// chargeHits charges the call's hits, and sets their statuses and the header fields for Envoy.
func (x *exchange) chargeHits(domain *rlsDomain, isBlocked bool) verdict.Verdict {
	c, r := x.call, &x.request
	hits := c.hits[:len(c.asked)]
	forPeers, forStore := x.callDeadlines()
	for _, h := range hits {
		h.StoreDeadline = forStore
	}
	v := x.bill.ChargeHits(x.snapshot.Policies, hits, isBlocked, forPeers)
	if isBlocked {
		v = cmp.Or(v, blocked)
	}

	if c.counts() {
		x.bill.Open(x.snapshot.Policies, r)
		x.bill.FindPayer()
	}
	for n, h := range hits {
		r.NoteShadowRefusal(h.Request.ShadowRefusals)
		i := c.asked[n]
		switch {
		case !h.Applies:
		case h.Allows == policy.Unlimited:
			c.statuses[i].Remaining = math.MaxUint32
		default:
			c.statuses[i] = rls.Status{Over: h.Over || c.statuses[i].Over, Remaining: h.Left, HasLimit: true, Limit: h.Allows, Window: h.Window, Reset: h.ResetIn}
			c.statuses[i].Multiplies = domain.UnitMultiplier || c.Descriptors[i].HasMultiplier()
			if rule := c.rules[i]; rule != nil {
				c.statuses[i].Name = rule.Name
			}
		}
	}
	if domain.Headers {
		x.bill.AddFields(&x.head)
		if seconds := v.RetryAfter(); seconds > 0 {
			x.head.AddInt("Retry-After", seconds)
			x.bill.DelayReset(&x.head, seconds)
		}
	}
	return v
}

// counts reports whether the usage store counts the call. A look does only if it stands for a request whose cost will be reported.
func (c *rlsCall) counts() bool {
	spends := func(d rls.Descriptor) bool { return d.Hits > 0 && !d.Negative }
	paysAfter := func(h *policy.Hit) bool { return h.PaysAfter && !h.Credit }
	return slices.ContainsFunc(c.Descriptors, spends) || slices.ContainsFunc(c.hits[:len(c.asked)], paysAfter)
}

// callDeadlines returns when to stop waiting for other gateways and for Redis, so that the response is still in time. Either may be 0.
func (x *exchange) callDeadlines() (forPeers, forStore mono.Time) {
	text, _ := x.request.Known(http1.GRPCTimeout)
	timeout, ok := grpc.ParseTimeout(text)
	if !ok {
		return 0, 0
	}
	if resolved.RedisOf(x.snapshot.Conf).KeepsDeadlines {
		forStore = x.request.Start.Add(min(timeout, time.Hour) / 4 * 3)
	}
	return x.request.Start.Add(min(timeout/2, x.snapshot.Conf.Cluster.MaxWait)), forStore
}

// answerHealthCheck says what /readyz says. Besides its own names, the service has the one that envoyproxy/ratelimit answers to.
func (g *Gateway) answerHealthCheck(x *exchange) verdict.Verdict {
	service, err := rls.DecodeHealthCheck(x.call.body)
	switch {
	case err != nil:
		return x.failCall(grpc.InvalidArgument, err)
	case service != "" && service != rls.Service && service != "ratelimit":
		return x.failCall(grpc.NotFound, errors.New("there is no such service"))
	}
	x.body = rls.AppendHealth(x.body[:0], g.deciding.Unready() == "")
	x.answerCall(x.body)
	return verdict.Verdict{}
}

var callSucceeded = func() (trailers http1.Head) {
	trailers.Add("grpc-status", "0")
	return trailers
}()

// answerCall ends a gRPC call with a message.
func (x *exchange) answerCall(body []byte) {
	x.head.BeginResponse(http.StatusOK, "")
	x.head.Add("content-type", "application/grpc")
	out := &x.relay.Outcome
	out.Status, out.Code = http.StatusOK, grpc.OK
	if x.client.RespondWithTrailers(&x.head, body, &callSucceeded) == nil {
		out.BytesOut = int64(len(body))
	}
}

// failCall ends a gRPC call that can't be served as it is.
func (x *exchange) failCall(code grpc.Code, err error) verdict.Verdict {
	if errors.Is(err, rls.ErrCompressed) {
		code = grpc.Unimplemented
	}
	out := &x.relay.Outcome
	out.Reason, out.Code = verdict.BadRequest, code
	out.Failure = err.Error()
	h := x.begin(http.StatusOK)
	h.Add("Content-Type", "application/grpc")
	h.AddInt("Grpc-Status", int64(code.Number()))
	h.End(grpc.AppendMessage(h.Open("Grpc-Message"), out.Failure))
	return x.reply(h, nil)
}
