// Package request says who is asking and for what. It turns a parsed head into host, path, client address, trace and dimensions, and
// refuses what an endpoint could read differently than the limits do. It does no I/O.
package request

import (
	"bytes"
	"cmp"
	"errors"
	"math/bits"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"weir/gateway/request/jwt"
	"weir/gateway/request/modelapi"
	"weir/gateway/request/servicecall"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/internal/net/grpc"
	"weir/internal/net/http1"
	"weir/internal/telemetry"
	"weir/limiter"
	"weir/tls"
)

// Request is a request as routes, limits and endpoints see it, whatever protocol it came by. It implements route.Head and
// expr.Request. Its strings are views that die when the request ends. It belongs to one goroutine, and can be reused after Reset.
type Request struct {
	Facts
	Scratch  []byte  // for any stage to use between two calls
	Switches []byte  // the names of those that are on, as Weir-Switches lists them
	Stages   []Stage // valid while Trace.Recording

	Credentials Credentials

	query     []byte // holds RawQuery after RemoveParams
	values    [maxDimensions]string
	lastHost  checkedHost
	bearerKey []byte // the API key after "Bearer ", if a dimension reads Authorization
	rewritten []byte // holds host and path if they are not as sent
}

// Facts is the part of a Request that Reset clears.
type Facts struct {
	// Set by the caller first.
	Rules    *Rules
	Tracing  *config.Tracing // nil without a collector
	Head     *http1.Head
	Conn     *tls.Conn // only its addresses and TLS state are used
	Peer     *PeerText
	Start    mono.Time
	Listener string // its name; "" for a check at the admin address
	HTTP2    bool
	Upgrade  bool // the client asks for a tunnel
	Bodiless bool
	Bare     bool // forward auth, which can't tell Bodiless, has found no sign of content or credentials
	NoSpans  bool // load has switched tracing off

	UpgradeIfListed bool // a request for a tunnel that sets Upgrade only on a route that lists its protocol

	// Set by Identify and ReadTarget.
	Client     netip.Addr // behind trusted proxies
	FromClient bool       // the request is a client's, and not a check or one of Envoy's calls
	Trusted    bool       // the connection comes from a trusted proxy
	Hidden     bool       // A trusted proxy reported something other than an address, so Client is that proxy.
	HTTPS      bool       // the client speaks TLS, with the gateway or with a trusted proxy
	Hops       uint8      // weir gateways that the request has passed
	Authority  string     // Host as sent
	SentPath   string     // as sent, without dot segments: for the endpoint
	NormalPath string     // for logs, rewrites and purges; see also Path
	RawQuery   string     // without the question mark
	HasQuery   bool       // there is a question mark
	Trace      Trace

	// Irregular is nil unless some route has raw_path, and the path needs that. Matching then sets the paths again.
	Irregular *IrregularPath

	// Set by the pipeline.
	Route     string // "" until it is known
	Respelled string // the path as the route spells it, if it matches only that way
	Caller    Caller
	Body      *Body          // nil unless it was read
	ModelCall *modelapi.Call // nil unless the route has api
	Resumed   mono.Time      // when its wait for a paused pool ended; 0 if it has not waited
	Buffered  mono.Time      // when buffer_requests had its whole body; 0 if the body was not buffered
	Priority  Priority
	Weight    uint16 // in a pool's fair queue; 0: the default

	ShadowRefusals []string // policies that would have refused it; see NoteShadowRefusal

	Chain servicecall.Context // what the request inherits, and passes on to its calls

	LatencyTarget time.Duration     // for the response head, from Arrived or Buffered; 0: none
	Targets       *telemetry.Target // the route's record; nil if none of its requests can have a target

	host, path string
	sentQuery  string // RawQuery before RemoveParams changed it, or ""
	announced  string // the method of the request to come, while the route of a preflight is looked for
	method     string // set by ReadTarget, or another one in a copy from WithMethod
	id         [40]byte
	idLen      int
	known, has uint64 // of values, a bit each
	assumed    uint64 // of values, a bit for each that a check has set
	isKeyed    bool   // see IsKeyed
	token      bearer
	spared     *headerNames // See Doubt.Spare. The pointer keeps Facts comparable.

	guardProofs *[]guardProof // nil before KeepProof
}

// Priority is how much a request matters. The zero value is Normal.
type Priority int8

// The priorities.
const (
	Unspecified Priority = iota - 2
	Low
	Normal
	High
	Critical
)

var priorityNames = []string{"", "low", "normal", "high", "critical"}

// ParsePriority returns the priority of that name, in any letter case, or Unspecified.
func ParsePriority(name string) Priority {
	return Unspecified + Priority(max(0, slices.IndexFunc(priorityNames, func(n string) bool { return strings.EqualFold(n, name) })))
}

// String returns the priority's name.
func (p Priority) String() string { return priorityNames[p-Unspecified] }

// Reset makes r ready for another request.
func (r *Request) Reset() {
	clear(r.values[:bits.Len64(r.has)])
	if r.Caller.Proof != NotAsked {
		r.Credentials = Credentials{Scopes: r.Credentials.Scopes[:0]}
	}
	r.Facts = Facts{}
	r.Switches = r.Switches[:0]
}

// NoteShadowRefusal adds policies to ShadowRefusals. It may keep the list, and never changes it.
func (r *Request) NoteShadowRefusal(policies []string) {
	if r.ShadowRefusals == nil {
		r.ShadowRefusals = policies
		return
	}
	for _, name := range policies {
		if !slices.Contains(r.ShadowRefusals, name) {
			r.ShadowRefusals = append(slices.Clip(r.ShadowRefusals), name)
		}
	}
}

// Detach copies the request out of the connection's read buffer, which can then be released.
func (r *Request) Detach() {
	r.Head.Buf = bytes.Clone(r.Head.Buf)
	views := [...]*string{&r.method, &r.host, &r.path, &r.Authority, &r.SentPath, &r.NormalPath, &r.RawQuery, &r.sentQuery, &r.Credentials.Key}
	for _, s := range views {
		*s = strings.Clone(*s)
	}
	for i := range bits.Len64(r.has) {
		r.values[i] = strings.Clone(r.values[i])
	}
}

// Method returns the request's method.
func (r *Request) Method() string {
	if r.announced != "" {
		return r.announced
	}
	if r.method != "" {
		return r.method
	}
	return http1.View(r.Head.Method())
}

// UpgradeProtocol returns the value of the Upgrade field, or "".
func (r *Request) UpgradeProtocol() string {
	protocol, _ := r.Head.Get(http1.Upgrade)
	return http1.View(protocol)
}

// Host returns the host in lower case, without port.
func (r *Request) Host() string { return r.host }

// Path returns the path that limits go by: NormalPath with the escapes decoded that a server may decode, so that no spelling has a
// bucket of its own.
func (r *Request) Path() string { return r.path }

// ClientText returns Client as text, which is made once for a connection.
func (r *Request) ClientText() string { return r.Peer.of(r.Client).full }

// ID returns the request id.
func (r *Request) ID() string { return http1.View(r.id[:r.idLen]) }

// IsHTTP3 reports whether the request came by HTTP/3. The field HTTP2 is set for both protocols.
func (r *Request) IsHTTP3() bool { return r.HTTP2 && r.Conn != nil && r.Conn.Protocol == "h3" }

// Proto returns the protocol's name.
func (r *Request) Proto() string {
	switch {
	case r.IsHTTP3():
		return "HTTP/3.0"
	case r.HTTP2:
		return "HTTP/2.0"
	case r.Head.Minor == 0:
		return "HTTP/1.0"
	}
	return "HTTP/1.1"
}

// Query returns the first query parameter of that name, decoded.
func (r *Request) Query(name string) (string, bool) {
	return queryParam(cmp.Or(r.sentQuery, r.RawQuery), name)
}

// Header returns the first header field of that lower-case name; for Cookie all of them, as one list.
func (r *Request) Header(name string) (string, bool) {
	i := r.Next(name, 0)
	if i < 0 {
		return "", false
	}
	v := http1.View(r.Head.Value(i))
	if name == "cookie" {
		for i = r.Next(name, i+1); i >= 0; i = r.Next(name, i+1) {
			v += "; " + http1.View(r.Head.Value(i))
		}
	}
	return v, true
}

// Known is Header for a field that the parser has indexed.
func (r *Request) Known(k http1.Known) (string, bool) {
	if i := r.Head.First(k); i >= 0 && !r.withdrawn(i) {
		return http1.View(r.Head.Value(i)), true
	}
	return "", false
}

// Next returns the index of the next field of that lower-case name from i on, or -1.
func (r *Request) Next(name string, i int) int {
	i = r.Head.Next(name, i)
	for i >= 0 && r.withdrawn(i) {
		i = r.Head.Next(name, i+1)
	}
	return i
}

// withdrawn reports whether Connection names field i. No endpoint gets it then, so nothing may be counted by it.
func (r *Request) withdrawn(i int) bool {
	f := &r.Head.Fields[i]
	return f.Hop && !f.Known.HopByHop()
}

// IsGRPC reports whether the request is a gRPC call.
func (r *Request) IsGRPC() bool {
	v, _ := r.Header("content-type")
	return grpc.IsType(v)
}

// MaxForwards returns how many more proxies an OPTIONS request may pass, if it says so (RFC 9110, section 7.6.2).
func (r *Request) MaxForwards() (n uint64, ok bool) {
	v, ok := r.Known(http1.MaxForwards)
	if !ok || r.Method() != "OPTIONS" {
		return 0, false
	}
	n, err := strconv.ParseUint(v, 10, 64)
	return n, err == nil
}

// Dimension returns the value of dimension i, and whether the request has one. It is worked out once, except that values which may
// change with the route are not remembered until the route is known.
func (r *Request) Dimension(i int) (string, bool) {
	if r.known&(1<<i) != 0 {
		return r.values[i], r.has&(1<<i) != 0
	}
	d := &r.Rules.Dimensions[i]
	v := r.Value(d)
	isFinal := r.Route != "" || !d.dependsOnRoute()
	if isFinal && !r.AwaitsBody(i) {
		r.SetDimension(i, v)
	}
	return v, v != ""
}

// dependsOnRoute reports whether d's value may change when the route is found.
func (d *Dimension) dependsOnRoute() bool {
	return d.from == fromParam || (d.from >= fromPath && d.from <= fromExpr)
}

// SetDimension fixes the value of dimension i.
func (r *Request) SetDimension(i int, v string) {
	if r.known |= 1 << i; v != "" {
		r.has |= 1 << i
		r.values[i] = v
	}
}

// Hash returns the keyed hash of a dimension's value.
func (r *Request) Hash(value string) limiter.Key {
	r.Scratch = limiter.AppendPart(r.Scratch[:0], value)
	return r.Rules.Hasher.Sum(r.Scratch)
}

// ClusterHash is like Hash, but gives the same result on every gateway of the cluster. It does not allocate.
func (r *Request) ClusterHash(value string) limiter.Key {
	r.Scratch = limiter.AppendPart(r.Scratch[:0], value)
	return r.Rules.clusterHasher.Sum(r.Scratch)
}

// Value works out a dimension. An empty value counts as none, or a client could leave its bucket by sending an empty header.
func (r *Request) Value(d *Dimension) (v string) {
	if d.trusted {
		if d.namesCustomer && r.Caller.Customer != nil {
			return r.Caller.Customer.Name
		}
		if !r.Trusted {
			return d.def
		}
	}
	if d.readsBody && r.Body == nil && d.from != fromList {
		return d.def
	}
	switch r.sourceOf(d) {
	case fromJSON:
		v = r.Body.label(d)
	case fromForm:
		v = d.formField(r)
	case fromList:
		var isAgreed bool
		if v, isAgreed = d.listValue(r); !isAgreed && d.readsBody && r.Body != nil {
			r.Body.Fail(errors.New(d.disagreement()))
		}
	case fromClientIP:
		if v = r.Peer.of(r.Client).full; d.bits != [2]int{32, 128} {
			v = prefixText(r.Client, d.bits)
		}
	case fromIP:
		v = r.Peer.of(r.Client).prefix
	case fromHeader:
		v, _ = r.Header(d.arg)
	case fromCookie:
		v = r.Cookie(d.arg)
	case fromQuery:
		v, _ = r.Query(d.arg)
	case fromCertCN:
		if c := r.Conn.ClientCert; c != nil {
			v = c.Subject.CommonName
		}
	case fromHost:
		v = r.host
	case fromPath:
		v = r.path
	case fromParam:
		v = d.param.value(r)
	case fromMethod:
		v = r.Method()
	case fromRoute:
		v = r.Route
	case fromJWT:
		if r.verifyToken(); r.token.claims != nil {
			v, _ = r.token.claims.Claim(d.arg)
		}
	case fromCustomer:
		v = r.customerValue()
	case fromPlan:
		v = r.Caller.Plan
	case fromKeyID:
		v = r.Caller.KeyID
	case fromExpr:
		var err error
		if v, err = d.prog.String(r); err != nil {
			r.Rules.Errors.Inc()
		}
	}
	if r.isKeyed {
		v = cmp.Or(r.keyAs(d), v)
	}
	return d.orDefault(d.Normalize(v))
}

// bearer is the result of checking a request's token.
type bearer struct {
	checked bool
	claims  *jwt.Token // nil: the request has no good token
	fault   error
}

// TokenField returns the value of the header field that tokens come in, or "".
func (r *Request) TokenField() string {
	v, _ := r.Header(r.Rules.tokenField)
	return v
}

// Token returns the request's token, unchecked, or "".
func (r *Request) Token() string {
	v := strings.TrimSpace(r.TokenField())
	switch scheme, rest, spaced := strings.Cut(v, " "); {
	case spaced && strings.EqualFold(scheme, "bearer"):
		return strings.TrimSpace(rest)
	case spaced && r.Rules.tokenField == "authorization": // another scheme
		return ""
	}
	return v
}

// verifyToken fills r.token, once.
func (r *Request) verifyToken() {
	t := &r.token
	if !t.checked && r.Rules.Tokens != nil {
		t.checked = true
		if v := r.Token(); v != "" {
			if r.Trace.Recording && r.Stage().Name == StageLimits {
				r.TimeStages()
				r.EnterNow(StageToken)
				defer r.EnterNow(StageLimits)
			}
			if t.claims, t.fault = r.Rules.Tokens.Verify(v); t.fault != nil {
				t.claims = nil
			}
		}
	}
}

// Authenticate checks the request's token, once. A request without one passes. See also [Rules.GuardClaims].
func (r *Request) Authenticate() verdict.Verdict {
	r.verifyToken()
	t := &r.token
	if t.fault == nil {
		return r.checkClaims()
	}
	v := verdict.Verdict{Reason: verdict.Unauthenticated, Detail: t.fault.Error()}
	if errors.Is(t.fault, jwt.ErrNoKeys) { // the token may be good
		v.Status = http.StatusServiceUnavailable
	}
	return v
}

// Ambiguity says why servers could read a query parameter or cookie that limits go by differently than the gateway; "" if they can't.
func (r *Request) Ambiguity() string {
	if doubts := r.Rules.valueDoubts(r); doubts != nil {
		return doubts[0].Why
	}
	return ""
}

// Deceives reports whether field i could make an endpoint see a different caller than the limits did. It must not be sent on then.
func (r *Request) Deceives(i int) bool {
	f := &r.Head.Fields[i]
	return (f.Underscore || r.Rules.oddNames) && r.spoofs(r.Head.Name(i)) || f.Again && r.repeats(i)
}

// repeats reports whether field i repeats a field that limits read. Only the first was counted, so an endpoint that reads the last
// would serve one client at the expense of another.
func (r *Request) repeats(i int) bool {
	name := r.Head.Name(i)
	for _, single := range r.Rules.single {
		if http1.EqualFold(name, single) {
			return r.Head.Next(single, 0) < i && !r.spared.has(single)
		}
	}
	return false
}

// spoofs reports whether name imitates a field that the gateway sets or reads, to an endpoint that reads _ and other punctuation as -.
func (r *Request) spoofs(name []byte) bool {
	var b [64]byte // fits every known name, except those matched by prefix
	n := copy(b[:], name)
	odd := false
	for i, c := range b[:n] {
		if !plainSign(c) {
			b[i], odd = '-', true
		}
	}
	if odd {
		switch http1.KnownName(http1.View(b[:n])) {
		case http1.Other, http1.Accept, http1.Date:
		default:
			return true
		}
	}
	found := false
	for _, s := range r.Rules.guarded {
		if len(s) == len(name) && http1.EqualFold(name, s) {
			return false // it is that field
		}
		found = found || mistakable(name, s) && !r.spared.has(s)
	}
	return found
}
