// Package explain shows the routes in force, and what would become of a request. It spends nothing and sends nothing.
package explain

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"weir/gateway"
	"weir/gateway/auth"
	"weir/gateway/pace"
	"weir/gateway/policy"
	"weir/gateway/pool"
	"weir/gateway/request"
	"weir/gateway/request/blocklist"
	"weir/gateway/request/switches"
	"weir/gateway/transform"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/internal/match/route"
	"weir/internal/net/grpc"
	"weir/internal/net/http1"
	"weir/internal/telemetry/responses"
	"weir/tls"
)

// Question is a request to be explained.
type Question struct {
	Method string
	URL    string // absolute, or a path
	Header http.Header
	Body   []byte
	Remote string // address of the client; empty is 127.0.0.1

	Listener string // default: the one with the URL's port, or else the first

	// One of these, if set, stands in for the request's proof.
	Customer, APIKey string
}

// Explanation is what would become of a request.
type Explanation struct {
	Verdict    string                     `json:"verdict" doc:"The outcome: pass, or the Weir-Reason value that the request would be rejected with."`
	Status     int                        `json:"status,omitempty" doc:"The HTTP status of the rejection. Omitted if the request would pass."`
	Detail     string                     `json:"detail,omitempty" doc:"Why the request would be rejected."`
	Method     string                     `json:"method" doc:"The request's HTTP method."`
	Host       string                     `json:"host" doc:"The request's host."`
	Path       string                     `json:"path" doc:"The request's normalized path."`
	Client     string                     `json:"client" doc:"The client's IP address."`
	Route      string                     `json:"route,omitempty" doc:"The name of the matching route, if any."`
	DefinedIn  string                     `json:"defined_in,omitempty" doc:"The file and line that define the route. Present only if the configuration includes other files."`
	Uses       []config.SharedUse         `json:"uses,omitempty" doc:"The route_settings entries that the route uses."`
	Considered []Rule                     `json:"considered,omitempty" doc:"The routes that match the host and path, in the order they were tried."`
	Caller     *Caller                    `json:"caller,omitempty" doc:"The authentication result. Present only if the route uses authentication, or a trusted proxy has named a known customer."`
	Block      *blocklist.View            `json:"block,omitempty" doc:"The block that would reject the request, if any."`
	DeniedBy   []string                   `json:"denied_by,omitempty" doc:"The listeners whose allow or deny lists reject the client."`
	Dimensions map[string]string          `json:"dimensions,omitempty" doc:"The request's dimension values, with secrets redacted."`
	Priority   string                     `json:"priority,omitempty" doc:"The request's priority."`
	Inherits   *pool.ExplainedInheritance `json:"service_call,omitempty" doc:"What the request inherits from the one that it is made for. Present only if the configuration has service_calls."`
	Target     float64                    `json:"latency_target_ms,omitempty" doc:"The request's latency target in milliseconds, from its plan or its route."`
	Switches   map[string]switches.State  `json:"switches,omitempty" doc:"The state of each feature flag for this request."`
	Policies   []policy.Explained         `json:"policies,omitempty" doc:"The route's policies, and the decision that each would make."`
	Pools      []pool.Explained           `json:"pools,omitempty" doc:"The pools that the request could be sent to."`
	Stream     *Stream                    `json:"stream,omitempty" doc:"The limits on streaming responses and tunnels. Present only if the route has a pool."`
	Bandwidth  *pace.Explained            `json:"bandwidth,omitempty" doc:"The bandwidth of the request's flow. Present only if a shaping rule applies."`
	Cache      string                     `json:"cache,omitempty" doc:"The cache result: hit, stale, miss or pass. Present only if the route has a cache."`
	Refusal    string                     `json:"grpc_refusal,omitempty" doc:"The gRPC status and retry delay (pushback) used to reject the call. Present only for gRPC calls."`
	Changes    []string                   `json:"changes,omitempty" doc:"Descriptions of how the route would transform the method and the request or response body."`
	Answer     string                     `json:"answer,omitempty" doc:"A description of the response, if the gateway would respond directly."`
	Upstream   string                     `json:"upstream,omitempty" doc:"The method, target and host that the endpoint would receive."`
	HTTP3      []string                   `json:"http3,omitempty" doc:"The listeners that also serve HTTP/3. Present only for https URLs."`
}

// Caller is who the request has proven to be. The customer and the key's id are also set for a key that is no longer valid.
type Caller struct {
	Accepted []string `json:"accepted" doc:"The authentication methods that the route accepts."`
	Proof    string   `json:"proof,omitempty" doc:"How the request was authenticated: one of the accepted methods, anonymous, or assumed."`
	Customer string   `json:"customer,omitempty" doc:"The customer's name. Also present if the API key is no longer valid."`
	Plan     string   `json:"plan,omitempty" doc:"The customer's plan."`
	KeyID    string   `json:"key_id,omitempty" doc:"The API key's ID. Also present if the key is no longer valid."`
	Note     string   `json:"note,omitempty" doc:"Additional information about the authentication result."`

	FromProxy bool `json:"from_proxy,omitempty" doc:"True if a trusted proxy has named the customer. That does not authenticate the request."`
}

// Rule is a route that was considered.
type Rule struct {
	Route   string `json:"route" doc:"The route's name."`
	Matched bool   `json:"matched" doc:"Whether the route matched the request."`
	Why     string `json:"why,omitempty" doc:"Why the route did not match."`
}

// Stream says how long-lived responses and tunnels are bounded.
type Stream struct {
	Seat     string `json:"seat" doc:"A description of how long the request counts toward the pool's concurrency limit."`
	Idle     string `json:"idle_timeout" doc:"A description of how long the stream can be idle before it is closed."`
	Lifetime string `json:"max_lifetime" doc:"The maximum duration of the stream, or none."`
}

// Request says what g would do with a request under s, by the same code that serves it. An error means that the question is malformed.
func Request(g *gateway.Gateway, s *gateway.Snapshot, q Question) (*Explanation, error) {
	sent, repaired := q.repairPath(s.Rules)
	head, from, err := q.wire()
	if err != nil {
		return nil, err
	}
	head = strings.Replace(head, repaired, sent, 1)
	r, v := request.Parse(s.Rules, from, head)
	listener, isCertain, err := q.listener(s.Conf.Listeners)
	if err != nil {
		return nil, err
	}
	r.Listener = listener
	if isCertain {
		q.Listener = listener
	}
	upgrade := http1.UpgradeKindOf(q.Header.Get("Upgrade"))
	r.Upgrade = upgrade == http1.PlainUpgrade
	r.UpgradeIfListed = upgrade == http1.VersionedUpgrade
	e := &Explanation{Verdict: "pass", Method: cmp.Or(q.Method, "GET"), Host: r.Host(), Path: r.NormalPath, Client: r.Client.String()}
	for i := range s.Conf.Listeners {
		if l := &s.Conf.Listeners[i]; l.HTTP3 && from.Secure {
			e.HTTP3 = append(e.HTTP3, l.Name)
		}
	}
	if !v.Refuses() {
		v = e.follow(s, &q, &pool.Visit{Request: r, Begun: r.Start, Degraded: g.Pools.Load.Degraded()})
	}
	if v.Refuses() {
		e.Verdict, e.Status, e.Detail = v.Reason.String(), v.HTTPStatus(), v.Detail
	}
	switch wait, spread, ok := v.RetryWait(); {
	case !r.IsGRPC():
	case !v.Refuses():
		e.Refusal = "grpc-status 8 if over a limit, 14 if no permit or endpoint is available; includes grpc-retry-pushback-ms"
	case !ok:
		e.Refusal = fmt.Sprintf("grpc-status %d, no pushback", v.GRPCStatus().Number())
	case wait < 0, wait > grpc.MaxPushback, mono.Now().Add(wait) >= pool.ClientDeadline(r):
		e.Refusal = fmt.Sprintf("grpc-status %d, pushback -1", v.GRPCStatus().Number())
	default:
		e.Refusal = fmt.Sprintf("grpc-status %d, pushback %d to %d", v.GRPCStatus().Number(), policy.Millis(wait), policy.Millis(wait+spread))
	}
	return e, nil
}

// urlParts splits a URL before and after its path.
var urlParts = regexp.MustCompile(`(?s)^((?:[a-zA-Z]+://[^/?#]*)?)(/[^?#]*)(.*)$`)

// repairPath escapes a path that only raw_path accepts, because net/url would refuse or change it. It returns the path before
// and after that, or two empty strings.
func (q *Question) repairPath(rules *request.Rules) (sent, repaired string) {
	parts := urlParts.FindStringSubmatch(q.URL)
	if parts == nil || policy.CheckEndpoint(parts[2]) == nil || !rules.MayPassRaw(parts[2]) {
		return "", ""
	}
	sent = parts[2]
	repaired = (&url.URL{Path: sent}).EscapedPath()
	q.URL = parts[1] + repaired + parts[3]
	return sent, repaired
}

// wire returns the question as an HTTP/1 head, and the connection that it would come over.
func (q *Question) wire() (string, *tls.Conn, error) {
	u, err := url.Parse(q.URL)
	remote, ok := request.ParseAddr(cmp.Or(q.Remote, "127.0.0.1"))
	switch {
	case err != nil:
		return "", nil, err
	case u.Scheme != "" && u.Scheme != "http" && u.Scheme != "https":
		return "", nil, fmt.Errorf("scheme %q must be http or https", u.Scheme)
	case u.User != nil:
		return "", nil, errors.New("the URL must not contain a username or password: use an Authorization header instead")
	case !ok:
		return "", nil, fmt.Errorf("remote address %q is not a valid IP address", q.Remote)
	}
	host := cmp.Or(q.Header.Get("Host"), u.Host)
	if host == "" && u.Scheme == "" {
		host = "localhost"
	} else if host != "" && !new(request.Request).SetHost([]byte(host)) {
		return "", nil, fmt.Errorf("host %q is malformed", host)
	}
	target := cmp.Or(u.EscapedPath(), "/")
	if _, err := route.Normalize(nil, []byte(u.RawPath)); err == nil { // net/url would escape | and ^
		target = u.RawPath
	}
	if u.RawQuery != "" || u.ForceQuery {
		target += "?" + unsendable.ReplaceAllStringFunc(u.RawQuery, url.PathEscape)
	}
	head := fmt.Sprintf("%s %s HTTP/1.1\r\nHost: %s\r\n", unsendable.ReplaceAllString(cmp.Or(q.Method, "GET"), "?"), target, host)
	for name, values := range q.Header {
		for _, v := range values {
			switch {
			case !http1.Token(name):
				return "", nil, fmt.Errorf("%q is not a valid header name", name)
			case strings.ContainsFunc(v, func(r rune) bool { return r < ' ' && r != '\t' || r == 0x7f }):
				return "", nil, fmt.Errorf("header %s contains a control character", name)
			case name != "Host":
				head += name + ": " + v + "\r\n"
			}
		}
	}
	return head + "\r\n", &tls.Conn{Remote: netip.AddrPortFrom(remote, 0), Secure: u.Scheme == "https"}, nil
}

// listener returns the name of the listener that the question is about, and whether its name or port singles it out.
func (q *Question) listener(all []config.Listener) (name string, isCertain bool, err error) {
	if q.Listener != "" && !slices.ContainsFunc(all, func(l config.Listener) bool { return l.Name == q.Listener }) {
		return "", false, fmt.Errorf("there is no listener %q", q.Listener)
	}
	u, err := url.Parse(q.URL)
	if err != nil || q.Listener != "" || len(all) == 0 {
		return q.Listener, true, err
	}
	port := ":" + cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme])
	hasPort := func(l config.Listener) bool { return strings.HasSuffix(l.Address, port) }
	i := slices.IndexFunc(all, hasPort)
	isCertain = i >= 0 && !slices.ContainsFunc(all[i+1:], hasPort)
	return all[max(0, i)].Name, isCertain, nil
}

// describeFixed describes the targets that are fixed responses, and returns the others. If poolBy names a dimension, the targets
// are those for all its values, so their shares mean nothing.
func describeFixed(all []gateway.Target, poolBy string) (pools []gateway.Target, fixed string) {
	var texts []string
	for _, t := range all {
		switch {
		case t.Respond == nil:
			pools = append(pools, t)
		case poolBy != "":
			if text := fmt.Sprintf("respond %d depending on %s", t.Respond.Status, poolBy); !slices.Contains(texts, text) {
				texts = append(texts, text)
			}
		case len(all) == 1:
			texts = append(texts, fmt.Sprintf("respond %d", t.Respond.Status))
		default:
			texts = append(texts, fmt.Sprintf("respond %d for %.3g%% of requests", t.Respond.Status, 100*t.Share))
		}
	}
	return pools, strings.Join(texts, ", ")
}

// describeCache returns what the caches of the targets would do. It is a hit only if the request finds one at every target.
func describeCache(targets []gateway.Target, out transform.Outgoing) string {
	for _, t := range targets {
		out.Route = t.Transform
		if result := t.Cache.Explain(&out); result != "hit" {
			return result
		}
	}
	return "hit"
}

const mayForward = "the calling proxy is allowed to forward the request"

// unsendable finds what can't stand in a request line.
var unsendable = regexp.MustCompile(`[^!-~]`)

// follow describes each stage of the request's way, and returns the first refusal. It goes on after one where it can.
func (e *Explanation) follow(s *gateway.Snapshot, q *Question, visit *pool.Visit) verdict.Verdict {
	r := visit.Request
	if s.Conf.ServiceCalls != nil {
		s.ReadChain(r)
		e.Inherits = s.Pools.ExplainInheritance(r)
	}

	// Route.
	for _, step := range s.Table.Explain(r) {
		c := s.Routes[step.Rule].Conf
		if names := c.Match.Listeners; len(names) > 0 && !slices.Contains(names, r.Listener) {
			step.Why = fmt.Sprintf("listener %s is not one of %s", r.Listener, strings.Join(names, ", "))
			step.Field = ""
		}
		e.Considered = append(e.Considered, Rule{c.Name, step.Matched, whyNot(s, &c.Match, step)})
	}
	var m gateway.Admission
	proxies := func(l config.Listener) bool { return l.Name == q.Listener && l.Decide == "" }
	by := auth.Entrance{Customer: q.Customer, APIKey: q.APIKey, Explains: true, AtProxyListener: slices.ContainsFunc(s.Conf.Listeners, proxies)}
	if s.Rules.TrustsCustomer() { // The question's customer then applies on routes without auth too.
		r.Assume(s.Rules.Index(config.CustomerDimension), q.Customer)
	}
	v := s.Admit(r, by, &m)
	if !v.Refuses() && !m.Preflight {
		v = cmp.Or(s.AdmitBody(r, q.Body, &m), m.Route.RequirePool(r))
	}
	e.Route = r.Route
	if r.Irregular != nil { // The route decides how the path is read.
		e.Path = r.NormalPath
	}
	e.DefinedIn, e.Uses = s.Conf.RouteOrigin(r.Route)
	if m.Internal != nil {
		v.Detail = fmt.Sprintf("the path matches route %s, which listener %s does not serve", m.Internal.Conf.Name, r.Listener)
	}
	if path, ok := m.Respelled(); ok {
		e.describeSpelling(s.Rules.Secrets.Hider(&m.Route.Conf.Match)(path))
	}
	if denied := e.admitAtListeners(s, r); denied.Refuses() {
		return denied
	}
	if denied := cmp.Or(s.AdmitAtListener(r, q.Listener), s.AdmitHost(r, q.Listener)); denied.Refuses() {
		return denied
	}

	// Caller.
	e.Block = m.Block.View(s.Rules)
	if r.Caller.Proof != request.NotAsked || r.Caller.IsFromProxy {
		e.describeCaller(s, m.Route, &r.Caller)
	}
	if m.Identified {
		e.describeDimensions(r)
	}
	if v.Refuses() {
		return v
	}
	if m.Preflight {
		e.Answer = "204 for a CORS preflight, which does not count against any limit"
		return v
	}
	rt, c := m.Route, m.Route.Conf
	hide := s.Rules.Secrets.Hider(c)

	// Limits.
	limits := s.Policies.Explain(r)
	e.Policies, e.Priority, v = limits.Policies, r.Priority.String(), limits.Verdict
	e.Target = millis(r.LatencyTarget)
	e.Bandwidth = s.Shaping.ForRoute(c.Name).Explain(r)
	isForwardAuth := slices.ContainsFunc(s.Conf.Listeners, func(l config.Listener) bool { return l.Name == r.Listener && l.ForwardAuth() })
	switch {
	case m.LastHop:
		e.Answer = "204, because Max-Forwards is 0"
	case c.OnlyDecides(), isForwardAuth && c.Respond != nil && c.Respond.Status < http.StatusMultipleChoices:
		e.Answer = mayForward
	case c.Usage:
		e.Answer = "the caller's usage"
	case c.Respond != nil:
		e.Answer = fmt.Sprintf("respond %d", c.Respond.Status)
	case c.Redirect != nil:
		to, refusal := rt.Transform.AppendLocation(nil, r)
		if refusal.Refuses() {
			return cmp.Or(v, refusal)
		}
		e.Answer = fmt.Sprintf("redirect %d to %s", c.Redirect.Status, hide(string(to)))
	}
	if e.Answer != "" {
		return v
	}

	// Fixed responses of a split.
	targets, fixed := describeFixed(rt.TargetsFor(r), "")
	if isForwardAuth && fixed != "" { // Forward auth picks no entry.
		e.Answer = mayForward
		if refusal := rt.CertainRefusal(r); refusal != nil {
			e.Answer = fmt.Sprintf("respond %d", refusal.Status)
		}
		return v
	}
	e.Answer = fixed
	if len(targets) == 0 {
		return v
	}
	isCertain := len(targets) == 1 && fixed == ""

	// Switches, cache and pools.
	sendsSwitches := func(t gateway.Target) bool { return !t.Transform.Request.Drops([]byte("weir-switches")) }
	if slices.ContainsFunc(targets, sendsSwitches) {
		rt.Switches.Decide(r)
		e.Switches = s.Switches.Explain(r)
	}
	out := &transform.Outgoing{Route: targets[0].Transform, Request: r, Visit: visit, Bill: new(policy.Bill), WantsJSON: limits.WantsJSON}
	if rt.Cache != nil && m.HasOtherRoutes() {
		e.Cache = "pass"
	} else if rt.Cache != nil && !v.Refuses() {
		e.Cache = describeCache(targets, *out)
	}
	v = cmp.Or(v, visit.SetDeadline(c.Timeout))
	visit.Overrides = rt.Overrides
	for _, t := range targets {
		p, miss := visit.Explain(t.Pool, rt.FallsBack[verdict.BreakerOpen])
		p.Share = t.Share
		if isCertain {
			p.Share = 1
		}
		if isCertain && e.Cache != "hit" { // A stored response needs nothing from the pool.
			v = cmp.Or(v, miss)
		}
		e.Pools = append(e.Pools, p)
	}

	// What the endpoint gets, and what is changed.
	var sent http1.Head
	out.Build(&sent, transform.Fields{})
	host, _ := sent.Get(http1.Host)
	e.Upstream = fmt.Sprintf("%s %s (Host: %s)", sent.Method(), hide(string(sent.Target())), host)
	if out.SentMethod() != r.Method() {
		e.Changes = []string{fmt.Sprintf("method %s becomes %s", r.Method(), out.SentMethod())}
	}
	if rt.Recode != nil {
		e.Changes = append(e.Changes, rt.Recode.Describe()...)
	}

	// How long the response may go on.
	isShaped := e.Bandwidth != nil && e.Bandwidth.Download > 0
	e.Stream = &Stream{"until the response is sent", orNone(c.IdleTimeout(targets[0].Pool.Conf)) + ", set by the pool", orNone(c.Stream.MaxLifetime)}
	if r.Upgrade {
		e.Stream.Seat, e.Stream.Idle = "until the 101 response; then the connection counts as one of the pool's tunnels", "set by the listener's limits.idle_timeout"
	} else if c.Hold == "request" {
		e.Stream.Seat = "until the request has an endpoint"
	} else if isShaped && rt.Overrides.HoldsBody() {
		e.Stream.Seat = "until the response is sent, or the shaping rule delays it"
	} else if isShaped && c.Hold == "body" && r.Method() == http.MethodPost {
		e.Stream.Seat = "until the response begins, or for a model's stream until it is sent or the shaping rule delays it"
	} else if !rt.HoldsSeat || isShaped {
		e.Stream.Seat = "until the response begins"
	}
	if p := targets[0].Pool; r.IsGRPC() && p.Conf.Protocol != "http1" {
		call := pool.Visit{Pool: p, Overrides: rt.Overrides}
		e.Stream.Idle = orNone(call.CallIdleTimeout()) + ", set by the pool"
	}
	if d := c.Stream.IdleTimeout; d != nil {
		e.Stream.Idle = orNone(*d)
	}
	return v
}

// admitAtListeners applies the listeners' ranges. A question need not name one, so they refuse only if all do.
func (e *Explanation) admitAtListeners(s *gateway.Snapshot, r *request.Request) (v verdict.Verdict) {
	for i := range s.Conf.Listeners {
		name := s.Conf.Listeners[i].Name
		if v = s.AdmitAtListener(r, name); v.Refuses() {
			e.DeniedBy = append(e.DeniedBy, name)
		}
	}
	if len(e.DeniedBy) < len(s.Conf.Listeners) {
		return verdict.Verdict{}
	}
	return v
}

// describeSpelling says why the request does not have the route that its path matches.
func (e *Explanation) describeSpelling(path string) {
	if last := len(e.Considered) - 1; last >= 0 && e.Considered[last].Matched {
		e.Considered[last].Matched = false
		e.Considered[last].Why = "the endpoint may interpret the path as " + path + ", which another route protects or limits"
	}
	e.Considered = append(e.Considered, Rule{Route: e.Route, Matched: true})
}

func (e *Explanation) describeDimensions(r *request.Request) {
	e.Dimensions = map[string]string{}
	for i, d := range r.Rules.Dimensions {
		if value, ok := r.Dimension(i); ok && d.Secret {
			e.Dimensions[d.Name] = "[redacted]"
		} else if ok {
			e.Dimensions[d.Name] = value
		}
	}
}

func (e *Explanation) describeCaller(s *gateway.Snapshot, rt *gateway.Route, c *request.Caller) {
	e.Caller = &Caller{Accepted: []string{}, Proof: c.Proof.String(), Customer: c.CustomerName(), Plan: c.Plan, KeyID: c.KeyID}
	e.Caller.FromProxy = c.IsFromProxy
	if rt.Auth != nil { // otherwise the path is a spelling of another route, which has
		e.Caller.Accepted = rt.Conf.Auth.Require
	}
	if e.Caller.Customer != "" && s.Rules.Secrets.Dimension("customer") {
		e.Caller.Customer = "[redacted]"
	}
	switch {
	case c.Proof == request.ByService:
		e.Caller.Note = "the forward-auth service would decide whether to allow the request, but was not called"
	case c.Proof == request.Preflight:
		e.Caller.Note = "a CORS preflight needs no credentials"
	case c.Proof > request.Anonymous && c.Customer == nil:
		e.Caller.Note = "there is no customer with that name"
	}
}

// whyNot returns why a route did not match, without the secret that a header or parameter should have been.
func whyNot(s *gateway.Snapshot, m *config.Match, step route.Step) string {
	if step.Field != "" && s.Rules.Secrets.Field(step.Field) {
		return step.Redacted
	}
	return s.Rules.Secrets.Hider(m)(step.Why)
}

func millis(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

// orNone is d in words.
func orNone(d time.Duration) string {
	if d <= 0 {
		return "none"
	}
	return d.String()
}

// RouteView is a route as the admin API shows it.
type RouteView struct {
	Name     string   `json:"name" doc:"The route's name."`
	Hosts    []string `json:"hosts,omitempty" doc:"The hosts that the route matches. Omitted if it matches any host."`
	Path     string   `json:"path,omitempty" doc:"The path pattern that the route matches."`
	Methods  []string `json:"methods,omitempty" doc:"The HTTP methods that the route matches. Omitted if it matches any method."`
	When     string   `json:"when,omitempty" doc:"The CEL condition that a request must meet, if any."`
	Pools    []string `json:"pools,omitempty" doc:"The pools that the route forwards to."`
	Answers  string   `json:"answers,omitempty" doc:"What the route returns if it has no pool: respond STATUS, redirect STATUS, decision or usage. For a split, it lists the fixed responses with their shares."`
	Policies []string `json:"policies,omitempty" doc:"The policies that apply to the route."`
	Timeout  string   `json:"timeout" doc:"The route's timeout, as a duration such as 30s. 0s means no timeout."`
	Auth     []string `json:"auth,omitempty" doc:"The authentication methods that the route accepts."`
	Guards   []string `json:"guards,omitempty" doc:"What else decides who may use the route, in words: listeners, address lists, and the conditions on credentials."`

	Target   float64      `json:"latency_target_ms,omitempty" doc:"The route's latency target in milliseconds. A plan's target overrides it."`
	Target1m *TargetShare `json:"latency_target_1m,omitempty" doc:"How requests with a latency target have fared on all gateways in about the last minute. Omitted if there were none."` // set by the caller

	Recent *responses.View `json:"recent,omitempty" doc:"What clients got on all gateways in the last 30 seconds. Omitted if there were no requests."` // set by the caller

	PathGroups []PathGroup `json:"path_groups,omitempty" doc:"The five path groups with the most failures, and then the five slowest, on all gateways in the last 30 seconds."` // set by the caller
}

// PathGroup is the recent requests of one kind on a route.
type PathGroup struct {
	Name     string  `json:"name" doc:"The method and the first segments of the path, with identifiers collapsed, such as GET /api/orders/*."`
	Requests int     `json:"requests" doc:"The number of requests, without early cancellations."`
	Failed   int     `json:"failed" doc:"The number of requests that got an error, or whose response didn't come or end."`
	Refused  int     `json:"refused" doc:"The number of requests that weir refused, or that got a 4xx other than 429 from the application."`
	P50      float64 `json:"p50_ms" doc:"The median wait for the response headers, in milliseconds. 0 if no wait was measured."`
	P99      float64 `json:"p99_ms" doc:"The 99th percentile of that wait, in milliseconds."`
}

// TargetShare says how many of a route's requests met their latency target.
type TargetShare struct {
	Requests uint64 `json:"requests" doc:"The number of requests that had a latency target, including those that were shed or rejected by the queue."`
	Met      uint64 `json:"met" doc:"The number of those requests whose response began in time and was not a server error."`
}

// Routes returns the routes of s, in the order in which they are tried.
func Routes(s *gateway.Snapshot) []RouteView {
	views := make([]RouteView, 0, len(s.Routes))
	for _, r := range s.Routes {
		c, m := r.Conf, &r.Conf.Match
		v := RouteView{
			Name:     c.Name,
			Hosts:    m.Hosts,
			Path:     s.Rules.Secrets.Path(m.Path),
			Methods:  m.Methods,
			When:     s.Rules.Secrets.Expression(m.When),
			Policies: s.Policies.Names(c.Name),
			Guards:   guardsOf(c),
			Timeout:  c.Timeout.String(),
			Target:   millis(c.LatencyTarget),
		}
		if c.Auth != nil {
			v.Auth = c.Auth.Require
		}
		targets, fixed := describeFixed(r.Targets, c.PoolBy)
		for _, t := range targets {
			if !slices.Contains(v.Pools, t.Pool.Name) {
				v.Pools = append(v.Pools, t.Pool.Name)
			}
		}
		v.Answers = fixed
		if c.Respond != nil {
			v.Answers = fmt.Sprintf("respond %d", c.Respond.Status)
		} else if c.OnlyDecides() {
			v.Answers = "decision"
		} else if c.Usage {
			v.Answers = "usage"
		} else if c.Redirect != nil {
			v.Answers = fmt.Sprintf("redirect %d", c.Redirect.Status)
		}
		views = append(views, v)
	}
	return views
}
