// Package transform writes the head that an endpoint gets, and the fields that a route adds to responses: rewrites, templates,
// forwarding fields and CORS. Every head is written anew, so a client's framing never reaches an endpoint. It does no I/O.
package transform

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"weir/gateway/policy"
	"weir/gateway/pool"
	"weir/gateway/request"
	"weir/gateway/request/servicecall"
	"weir/internal/config"
	"weir/internal/match/routing"
	"weir/internal/net/http1"
	"weir/internal/net/socket"
)

// Route is what one route changes in heads. It is immutable.
type Route struct {
	Request, Response Fields
	Refusal           Fields // the part of Response that the gateway's refusals get
	Reports           Fields // the part of Response that hides load reports; it also applies to 1xx responses
	CORS              *CORS  // nil: none
	Redirect          Template
	Dimensions        []int    // that its templates read
	QueryDimensions   []int    // those of them that go into the query
	UnseenParams      []string // removed query parameters that the endpoint can't learn in another way

	// LeadsAway reports whether another application serves a path and query. The gateway sets it for fix_location.
	LeadsAway func(listener, host, target string) bool

	conf *config.Route
	rewrite
	unwanted [len(ours)]bool // Request sets or removes it

	withheld     Fields // the client's credentials, and fields that would forge an identity
	guardsCaller bool   // the route has auth, or withholds fields
	keyCookie    string // the cookie that holds an API key; "": none

	credentialFields []string // in lower case; see Outgoing.RemovedCredential

	redirectsByHost bool // Redirect reads the request's host
}

// The fields that the gateway vouches for.
const (
	forwardedFor = iota
	forwardedProto
	forwardedHost
	requestID
	traceparent
	hops
	priority
	baggage
)

var ours = [...]string{"x-forwarded-for", "x-forwarded-proto", "x-forwarded-host", "x-request-id", "traceparent", "weir-hops", "weir-priority",
	servicecall.Header}

// refusalsOwn begin the names of the fields that would make a refusal untrue or cacheable.
var refusalsOwn = []string{"cache-control", "cdn-cache-control", "surrogate-control", "content-", "retry-after", "ratelimit", "x-ratelimit-",
	"weir-reason", "grpc-status", "grpc-message"}

// Compile compiles what a route changes, and has rules guard the request fields that it sets.
func Compile(c *config.Route, rules *request.Rules) (t *Route, err error) {
	t = &Route{conf: c}
	t.path = routing.PathRewrite{Strip: c.Rewrite.StripPrefix, Prefix: c.Rewrite.Prefix, To: c.Rewrite.To}
	template := func(s string) Template {
		return newTemplate(s, c.Match.Path, func(name string) int {
			switch _, isDimension := rules.Lookup(name); {
			case isDimension:
			case name == "client_ip":
				return partClient
			case name == "request_id":
				return partID
			}
			t.Dimensions = append(t.Dimensions, rules.Index(name))
			return rules.Index(name)
		})
	}
	if c.Rewrite.Regex != "" {
		if t.path.Regex, err = regexp.Compile(c.Rewrite.Regex); err != nil {
			return nil, err
		}
	}
	q := &c.Rewrite.Query
	t.dropParams = slices.Clone(q.Remove)
	for i, v := range slices.Concat(q.Set, q.Add) {
		t.addParams = append(t.addParams, field{string(appendQueryEscaped(nil, v.Name)), template(v.Value)})
		if i < len(q.Set) {
			t.dropParams = append(t.dropParams, v.Name)
		}
	}
	t.QueryDimensions = slices.Clone(t.Dimensions)
	if c.Redirect != nil {
		before := len(t.Dimensions)
		t.Redirect = template(c.Redirect.To)
		t.redirectsByHost = slices.Contains(t.Dimensions[before:], rules.Index("host"))
	}

	fields := func(c *config.Transform) (f Fields) {
		for _, name := range c.Remove {
			f.Drop = append(f.Drop, strings.ToLower(name))
		}
		for i, h := range slices.Concat(c.Set, c.Add) {
			f.add = append(f.add, field{h.Name, template(h.Value)})
			if i < len(c.Set) {
				f.Drop = append(f.Drop, strings.ToLower(h.Name))
			}
		}
		return f
	}
	t.Request, t.Response = fields(&c.Request), fields(&c.Response)
	passesQuery := func(f field) bool { return f.value.readsQuery(rules) }
	if !slices.ContainsFunc(slices.Concat(t.Request.add, t.addParams), passesQuery) {
		t.UnseenParams = q.Remove
	}
	if !c.Response.JSON.Empty() { // only a whole, unencoded response can be changed
		t.Request.Drop = append(t.Request.Drop, "accept-encoding", "range", "if-range")
		t.Request.add = append(t.Request.add, field{"Accept-Encoding", template("identity")})
	}
	if c.Rewrite.ForwardPrefix {
		t.Request.Drop = append(t.Request.Drop, forwardedPrefix)
	}
	for i, name := range ours {
		t.unwanted[i] = slices.Contains(t.Request.Drop, name)
	}
	for _, h := range t.Request.add {
		rules.GuardWritten(strings.ToLower(h.name))
	}
	if c.CORS != nil {
		t.CORS, t.Response.Drop = compileCORS(c.CORS), append(t.Response.Drop, corsFields...)
	}
	if c.Auth != nil {
		t.compileAuth(c.Auth)
	}
	t.credentialFields = t.findCredentialFields(rules.Secrets)

	for _, h := range t.Response.add {
		name := strings.ToLower(h.name)
		if slices.ContainsFunc(refusalsOwn, func(prefix string) bool { return strings.HasPrefix(name, prefix) }) {
			continue
		}
		t.Refusal.add = append(t.Refusal.add, h)
		if slices.Contains(t.Response.Drop, name) {
			t.Refusal.Drop = append(t.Refusal.Drop, name)
		}
	}
	if t.Refusal.adds("access-control-allow-origin") && !t.Refusal.adds("access-control-expose-headers") {
		// Otherwise a script would see the 429, but not when to come back.
		t.Refusal.add = append(t.Refusal.add, field{"Access-Control-Expose-Headers", template(exposedFields)})
	}
	return t, nil
}

// Fields are the header fields that a route removes and adds in one direction. A field that it sets is both.
type Fields struct {
	Drop []string // in lower case
	add  []field
}

// Drops reports whether fields of that name are removed.
func (f *Fields) Drops(name []byte) bool {
	for _, d := range f.Drop {
		if http1.EqualFold(name, d) {
			return true
		}
	}
	return false
}

func (f *Fields) dropsField(h *http1.Head, i int) bool { return len(f.Drop) > 0 && f.Drops(h.Name(i)) }

func (f *Fields) adds(name string) bool {
	return slices.ContainsFunc(f.add, func(h field) bool { return http1.EqualFold(h.name, name) })
}

// AddTo adds the new fields to h.
func (f *Fields) AddTo(h *http1.Head, r *request.Request) {
	for i := range f.add {
		h.End(f.add[i].value.Append(h.Open(f.add[i].name), r))
	}
}

// AddVia adds the gateway's Via, if the route asks for it, to a message that came by that HTTP version.
func (t *Route) AddVia(h *http1.Head, http2 bool, minor uint8) {
	switch {
	case !t.conf.Via:
	case http2:
		h.Add("Via", "2 weir")
	default:
		h.End(append(append(h.Open("Via"), '1', '.', '0'+minor), " weir"...))
	}
}

// Outgoing is a request as its endpoint gets it.
type Outgoing struct {
	Route     *Route
	Request   *request.Request
	Visit     *pool.Visit  // for the endpoint's name, the time left and what is degraded
	Bill      *policy.Bill // for the limits that only tag
	WantsJSON bool         // a policy reads the response's JSON, which must not be compressed then
}

// SentMethod returns the method that the endpoint gets. An upgrade and OPTIONS * keep theirs, as no other would mean anything.
func (o *Outgoing) SentMethod() string {
	if m := o.Route.conf.Rewrite.Method; m != "" && o.Request.NormalPath != "*" && !o.Request.Upgrade {
		return m
	}
	return o.Request.Method()
}

// sentHost returns the Host that the endpoint gets.
func (o *Outgoing) sentHost() string {
	switch {
	case o.Route.conf.Rewrite.Host != "":
		return o.Route.conf.Rewrite.Host
	case o.Request.Authority != "":
		return o.Request.Authority
	}
	return socket.Authority(o.Visit.Endpoint)
}

// AppendPath appends the path that the endpoint gets.
func (o *Outgoing) AppendPath(b []byte) []byte {
	r := o.Request
	if !o.Route.path.ChangesPath() || r.SentPath == "*" {
		return append(b, r.SentPath...)
	}
	return o.Route.appendSentPath(b, r.NormalPath, r.SentPath)
}

// Build writes the head into h. It leaves out the client's hop-by-hop fields, and those that without removes.
func (o *Outgoing) Build(h *http1.Head, without Fields) {
	t, r, in := o.Route, o.Request, o.Request.Head

	// The request line and Host.
	method := o.SentMethod()
	b := o.AppendPath(h.BeginRequest(method))
	if len(t.dropParams)+len(t.addParams) > 0 {
		b = t.appendQuery(b, r)
	} else if r.HasQuery {
		b = append(append(b, '?'), r.RawQuery...)
	}
	h.EndTarget(b, o.sentHost())

	// The client's fields.
	h.AddSome(in, func(i int) bool { return o.Forwards(i) && !without.dropsField(in, i) })

	// What the gateway vouches for. A trusted proxy's word stands.
	if !t.unwanted[forwardedFor] {
		b, peer := h.Open("X-Forwarded-For"), r.Conn.Remote.Addr().Unmap()
		if r.Trusted && in.First(http1.XForwardedFor) < 0 && r.Client != peer { // Forwarded named the client
			b = append(r.Client.AppendTo(b), ", "...)
		}
		for i := 0; r.Trusted && i < len(in.Fields); i++ {
			if in.Fields[i].Known == http1.XForwardedFor && len(in.Value(i)) > 0 {
				b = append(append(b, in.Value(i)...), ", "...)
			}
		}
		if peer == r.Client {
			h.End(append(b, r.ClientText()...))
		} else {
			h.End(peer.AppendTo(b))
		}
	}
	if !t.unwanted[forwardedProto] && (!r.Trusted || in.First(http1.XForwardedProto) < 0) {
		h.Add("X-Forwarded-Proto", o.Scheme())
	}
	if !t.unwanted[forwardedHost] && r.Authority != "" && (!r.Trusted || in.First(http1.XForwardedHost) < 0) {
		h.Add("X-Forwarded-Host", r.Authority)
	}
	if prefix := o.ForwardedPrefix(); prefix != "" {
		h.Add("X-Forwarded-Prefix", prefix)
	}
	if !t.unwanted[requestID] {
		h.Add("X-Request-Id", r.ID())
	}
	if !t.unwanted[hops] { // Via could end loops too, but servers stop compressing for it
		h.End(append(h.Open("Weir-Hops"), '1'+r.Hops))
	}
	if r.Tracing != nil && !t.unwanted[traceparent] {
		h.End(r.AppendTraceparent(h.Open("traceparent")))
	}

	// What only some requests get.
	if r.Chain.Source != servicecall.Off && !t.unwanted[baggage] {
		h.End(r.Chain.AppendBaggage(h.Open(servicecall.Header), in, o.Forwards))
	}
	if v := o.Visit; v.TimeoutField != http1.Other && !slices.Contains(t.Request.Drop, v.TimeoutName()) {
		v.AddTimeout(h, v.Begun)
	}
	if n, counts := r.MaxForwards(); counts && !slices.Contains(t.Request.Drop, "max-forwards") {
		h.End(strconv.AppendUint(h.Open("Max-Forwards"), n-1, 10))
	}
	if t.conf.Via && r.IsHTTP3() {
		h.Add("Via", "3 weir")
	} else {
		t.AddVia(h, r.HTTP2, in.Minor)
	}
	if r.Priority != request.Normal && !t.unwanted[priority] {
		h.Add("Weir-Priority", r.Priority.String())
	}
	o.AddDecision(h)
	if o.WantsJSON && t.conf.Response.JSON.Empty() {
		h.Add("Accept-Encoding", "identity")
	}
	t.Request.AddTo(h, r)

	// Framing. A method that usually has a body must say that it has none (RFC 9110, section 8.6).
	h.Length, h.Chunked, h.UpgradeOpt = in.Length, in.Chunked, r.Upgrade
	if h.Length < 0 && !h.Chunked && t.conf.Rewrite.Method != "" && (method == "POST" || method == "PUT" || method == "PATCH") {
		h.Length = 0
	}
	if r.Upgrade {
		protocol, _ := in.Get(http1.Upgrade)
		options := "Upgrade"
		if in.Length > 0 { // A server that declines the upgrade may leave the body unread, and take it for the next request.
			options = "Upgrade, close"
		}
		h.Add("Connection", options)
		h.Add("Upgrade", http1.View(protocol))
	}
}

// AddDecision adds the fields that tell an endpoint what the gateway has found: the caller, tags, degradation and switches.
func (o *Outgoing) AddDecision(h *http1.Head) {
	r := o.Request
	if r.Caller.Proof != request.NotAsked {
		o.addCaller(h)
	}
	o.Bill.AddTags(h)
	if off := o.Visit.Degraded; off != 0 {
		h.Add("Weir-Degraded", off.String())
	}
	if len(r.Switches) > 0 {
		h.Add("Weir-Switches", http1.View(r.Switches))
	}
}

// Scheme returns the scheme by which the client came.
func (o *Outgoing) Scheme() string {
	if o.Request.HTTPS {
		return "https"
	}
	return "http"
}

// Forwards reports whether field i of the request is sent on as it is.
func (o *Outgoing) Forwards(i int) bool {
	r, f := o.Request, &o.Request.Head.Fields[i]
	if f.Hop {
		return f.Known == http1.Trailer && r.Head.Chunked
	}
	replaced := false
	switch f.Known {
	case http1.Host, http1.ContentLength, http1.Expect, http1.XRequestID, http1.XForwardedFor,
		http1.WeirLimited, http1.WeirDegraded, http1.WeirSwitches, http1.WeirPriority, http1.WeirHops, http1.WeirCaller:
		return false
	case http1.Traceparent: // a gateway without a collector takes no part in the trace
		replaced = r.Tracing != nil || !r.Trace.Continued
	case http1.Tracestate: // it belongs to the client's trace
		replaced = !r.Trace.HasState || o.Route.unwanted[traceparent]
	case http1.MaxForwards:
		_, replaced = r.MaxForwards()
	case http1.GRPCTimeout, http1.XRequestTimeout:
		replaced = f.Known == o.Visit.TimeoutField
	case http1.XForwardedProto, http1.XForwardedHost, http1.XForwardedOther, http1.Forwarded:
		replaced = !r.Trusted
	default:
		replaced = (o.WantsJSON && http1.EqualFold(r.Head.Name(i), "accept-encoding")) ||
			(r.Chain.Source != servicecall.Off && http1.EqualFold(r.Head.Name(i), servicecall.Header))
	}
	if o.Route.guardsCaller && o.withholds(r.Head.Name(i)) {
		return false
	}
	return !replaced && !r.Deceives(i) && !o.Route.Request.dropsField(r.Head, i)
}

// Method returns the client's method. With FieldValue it implements cache.Request.
func (o *Outgoing) Method() string { return o.Request.Method() }

// FieldValue returns value n of the fields of that lower-case name that the endpoint gets.
func (o *Outgoing) FieldValue(name string, n int) (string, bool) {
	// The gateway's own member is new in each request, so no stored response would ever match it.
	if name == servicecall.Header && o.Request.Chain.Source != servicecall.Off && !o.Route.unwanted[baggage] {
		if n == 0 {
			return servicecall.Others(o.Request.Head, o.Forwards), true
		}
		n--
	}

	// A field that the gateway may write itself is read from the finished head. That is slow, and few responses vary by one.
	h, known := o.Request.Head, http1.KnownName(name)
	built := known != http1.Other && known != http1.Accept || name == "via" || o.WantsJSON && name == "accept-encoding"
	built = built || o.Request.Credentials.Service != nil || o.Route.keyCookie != "" && name == "cookie"
	if built {
		h = new(http1.Head)
		o.Build(h, Fields{})
	}
	for i := h.Next(name, 0); i >= 0; i = h.Next(name, i+1) {
		if built || o.Forwards(i) {
			if n == 0 {
				return http1.View(h.Value(i)), true
			}
			n--
		}
	}
	for _, f := range o.Route.Request.add {
		if !built && http1.EqualFold(f.name, name) {
			if n == 0 {
				return http1.View(f.value.Append(nil, o.Request)), true
			}
			n--
		}
	}
	return "", false
}
