package request

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"weir/gateway/request/jwt"
	"weir/internal/base/identity"
	"weir/internal/config"
	"weir/internal/match/expr"
	"weir/internal/match/jsondoc"
	"weir/internal/match/route"
	"weir/internal/net/iprange"
	"weir/internal/telemetry"
	"weir/limiter"
)

// Rules says how requests are read under one configuration: which proxies are believed, which dimensions there are, and which parts
// of a request must be unambiguous because limits go by them. Compiling a configuration fills it; after that it is immutable.
type Rules struct {
	Env         *expr.Env // compiles expressions over the dimensions
	Dimensions  []Dimension
	Key         int                // the dimension `key`
	UsesTokens  bool               // some dimension comes from a token
	Tokens      *jwt.Verifier      // to be set by the caller if UsesTokens
	Errors      *telemetry.Counter // expressions that could not be evaluated
	Hasher      limiter.Hasher     // of dimension values
	HidesClient bool               // a dimension that holds the client's address is Hashed
	HasRawPaths bool               // some route has raw_path
	modelRoutes map[string]bool    // those with api
	Secrets     *config.Secrets

	// FindQuote sets Quote or Unpriced in the body of a model API's call. Compiling a policy that reads prices sets it.
	FindQuote func(*Request)

	// AppendHash appends the hash that stands for a secret value in every output. Compiling the policies sets it.
	AppendHash func(b []byte, value string) []byte

	clusterHasher limiter.Hasher // of dimension values that other gateways must recognize

	index       map[string]int // of Dimensions, by name
	ofCaller    uint64         // a bit for each dimension that the proof can change
	ofKey       uint64         // a bit for each dimension that an API key can change
	ofBody      uint64         // a bit for each dimension that depends on the body
	overruled   *Dimension     // what the client says of the dimension that yields; nil: none does
	routes      map[string]bool
	plans       []config.Plan
	trusted     iprange.Set
	tokenField  string
	keyHeaders  []string // the headers that routes name for API keys
	keepEscapes bool     // an expression looks for %40 or the like in the path, and would never find it decoded
	guarded     []string // header fields whose look-alikes are not sent on
	oddNames    bool     // some of them have characters other than letters, digits and -
	single      []string // header fields of which only the first is sent on
	params      []string // query parameters that limits go by
	cookies     []string // cookies that limits go by
	lists       []int    // the dimensions that list several sources outside the body

	trustedCustomer uint64 // the bit of the dimension in which a proxy names the customer, or 0
	ofPlan          uint64 // a bit for each dimension that depends on the caller's plan

	everywhere   expr.Reads // what is guarded for all requests; the rest is guarded only where something reads it
	limitHeaders []string   // the header fields that dimensions and policies read
	onlyJSON     uint64     // a bit for each dimension that can't be read from a form
	onlyForm     uint64     // a bit for each dimension that can't be read from JSON

	readsAuthorization bool // whether a dimension that may hold an API key reads that header

	matchReaders        []matchReader
	rewrites            map[string]*config.Rewrite // by route, for those that change paths
	hasInternalRewrites bool                       // whether one of those routes is internal

	// hasTeams is set if the routes have different owners. A guard affects every request, so one route's fields get none.
	hasTeams bool

	limits []guardedLimit
	claims uint64 // a bit for each dimension whose claim one of those limits reads
}

// maxDimensions lets a request remember its dimensions without a map.
const maxDimensions = 64

type source int8

const (
	fromParam source = iota - 4 // Meaning has fixed these numbers, so a new source goes first
	fromList
	fromForm
	fromJSON
	fromClientIP
	fromIP // the built-in ip: IPv6 by /64
	fromHeader
	fromCookie
	fromQuery
	fromCertCN
	fromHost
	fromPath
	fromMethod
	fromRoute
	fromExpr
	fromKey // no request has it: the caller's name in a check, or a descriptor
	fromJWT
	fromCustomer
	fromPlan
	fromKeyID
)

var sources = map[string]source{"client_ip": fromClientIP, "header": fromHeader, "cookie": fromCookie, "query": fromQuery, "cert": fromCertCN,
	"host": fromHost, "path": fromPath, "method": fromMethod, "route": fromRoute, "expr": fromExpr, "jwt": fromJWT,
	"json": fromJSON, "form": fromForm, config.DescriptorDimension: fromKey}

var callerSources = map[string]source{"customer": fromCustomer, "plan": fromPlan, "key_id": fromKeyID}

// Dimension is a named property of a request.
type Dimension struct {
	Name   string
	Secret bool // its values are never shown
	Hashed bool // logs and spans show its values as keyed hashes

	Omittable bool // see config.Dimension.IsOmittable

	from source
	arg  string
	prog *expr.Program
	bits [2]int // fromClientIP: the prefix lengths that count, for IPv4 and IPv6
	def  string

	path       *[]jsondoc.Step // fromJSON
	sources    *[]Dimension    // fromList
	param      *pathParam      // fromParam
	listed     *[]string       // sorted; nil: any value
	readsBody  bool            // by itself, rather than through another dimension
	formats    Formats         // that the body must have, also for the dimensions that it uses
	normalizes bool
	mayHoldKey bool // it reads a place where some route looks for API keys

	yields  bool // to the owner of the request's API key
	trusted bool // only requests from a trusted proxy have a value

	namesCustomer bool // whether it is the trusted dimension customer
}

// IsVerified reports whether d's values come from checked credentials, so that a client can't make them up.
func (d *Dimension) IsVerified() bool {
	return slices.Contains([]source{fromCustomer, fromPlan, fromKeyID, fromJWT, fromCertCN}, d.from)
}

// MayReadQuery reports whether d's value may come from the request's query.
func (d *Dimension) MayReadQuery() bool {
	return slices.Contains([]source{fromQuery, fromExpr, fromList, fromForm}, d.from)
}

// ClusterHasher returns the hasher that all gateways of the named cluster use. Stored counts depend on it, so it must never change.
func ClusterHasher(name string) limiter.Hasher {
	return limiter.NewHasher([16]byte([]byte(identity.Of("weir cluster", name))))
}

// NewRules compiles the dimensions and trusted proxies of c.
func NewRules(c *config.Config, hasher limiter.Hasher, errs *telemetry.Counter) (s *Rules, err error) {
	s = &Rules{Errors: errs, Hasher: hasher, index: map[string]int{}, trusted: iprange.NewSet(c.Trusted()), tokenField: strings.ToLower(c.JWT.Header),
		Dimensions: []Dimension{{Name: "ip", from: fromIP}, {Name: "host", from: fromHost}, {Name: "path", from: fromPath},
			{Name: "method", from: fromMethod}, {Name: "route", from: fromRoute}}}
	s.clusterHasher = ClusterHasher(c.Cluster.Name)
	s.routes = make(map[string]bool, len(c.Routes))
	s.modelRoutes = map[string]bool{}
	for i := range c.Routes {
		s.routes[c.Routes[i].Name] = true
		s.HasRawPaths = s.HasRawPaths || c.Routes[i].RawPath
		if c.Routes[i].API != "" {
			s.modelRoutes[c.Routes[i].Name] = true
		}
	}
	s.noteRewrites(c.Routes)
	s.keyHeaders = keyHeadersOf(c.Routes)
	s.plans = c.Plans
	s.hasTeams = c.HasGeneratedRoutes
	if !slices.ContainsFunc(c.Dimensions, func(d config.Dimension) bool { return d.Name == "key" }) {
		s.Dimensions = append(s.Dimensions, Dimension{Name: "key", from: fromKey})
	}
	for _, name := range c.CallerDimensions() {
		s.Dimensions = append(s.Dimensions, Dimension{Name: name, from: callerSources[name]})
	}
	builtIn := len(s.Dimensions)
	if builtIn+len(c.Dimensions) > maxDimensions {
		return nil, fmt.Errorf("dimensions: %d are defined, but the maximum is %d", len(c.Dimensions), maxDimensions-builtIn)
	}
	for _, d := range c.Dimensions {
		s.Dimensions = append(s.Dimensions, Dimension{Name: d.Name})
	}
	var names []string
	for i, d := range s.Dimensions {
		names, s.index[d.Name] = append(names, d.Name), i
	}
	if s.Env, err = expr.NewEnv(names); err != nil {
		return nil, err
	}
	for i := range c.Dimensions {
		d, err := s.NewDimension(&c.Dimensions[i])
		if err != nil {
			return nil, fmt.Errorf("dimension %s: %w", d.Name, err)
		}
		if routes := c.RoutesWithParam(&c.Dimensions[i]); routes != nil {
			d.compileParam(routes)
		}
		if s.ReadsBody(d) {
			s.ofBody |= 1 << (builtIn + i)
		}
		if d.formats&OnlyJSON != 0 {
			s.onlyJSON |= 1 << (builtIn + i)
		}
		if d.formats&OnlyForm != 0 {
			s.onlyForm |= 1 << (builtIn + i)
		}
		if d.hasRivalSources() {
			s.lists = append(s.lists, builtIn+i)
		}
		s.Dimensions[builtIn+i] = *d
		s.guardSource(d)
	}
	s.findOverruled()
	s.findTrustedCustomer()
	s.findCallerDimensions()
	s.Secrets = c.Secrets()
	for i := range s.Dimensions {
		d := &s.Dimensions[i]
		d.Secret = s.Secrets.Dimension(d.Name)
		d.Hashed = d.Secret
		s.HidesClient = s.HidesClient || d.Hashed && (d.from == fromIP || d.from == fromClientIP)
	}
	s.Key, s.keepEscapes = s.index["key"], comparesEscapes(c)
	return s, nil
}

// guardSource guards the parts of a request that d comes from.
func (s *Rules) guardSource(d *Dimension) {
	switch d.from {
	case fromHeader:
		s.GuardWhereRead(expr.Reads{Headers: []string{d.arg}})
	case fromQuery:
		s.GuardWhereRead(expr.Reads{Query: []string{d.arg}})
	case fromCookie:
		s.cookies = appendNew(s.cookies, d.arg)
	case fromExpr:
		s.GuardWhereRead(d.prog.Reads())
	case fromJWT:
		s.UsesTokens = true
		s.GuardHeader(s.tokenField)
	case fromForm:
		s.GuardName("content-type")
	case fromList:
		for i := range *d.sources {
			s.guardSource(&(*d.sources)[i])
		}
	}
}

// NewDimension compiles a dimension without adding it to s.
func (s *Rules) NewDimension(c *config.Dimension) (d *Dimension, err error) {
	kind, arg, _ := strings.Cut(c.From, ":")
	d = &Dimension{Name: c.Name, Secret: c.Secret, from: sources[kind], arg: strings.TrimSpace(arg), def: c.Default}
	d.trusted = c.Trusted
	d.Omittable = c.IsOmittable()
	d.normalizes = c.Normalize
	if c.Values != nil {
		d.listed = new(slices.Sorted(slices.Values(*c.Values)))
	}
	if list := c.Sources(); len(list) > 1 {
		return d, s.compileList(d, list)
	}
	switch d.from {
	case fromClientIP:
		d.bits = [2]int{32, 128}
		if v4, v6, ok := config.ClientIPPrefix(d.arg); d.arg != "" && ok {
			d.bits = [2]int{v4, v6}
		}
	case fromHeader:
		d.arg = strings.ToLower(d.arg)
	case fromExpr:
		if d.prog, err = s.Env.Compile(d.arg, expr.String); err == nil {
			d.readsBody = d.prog.Reads().Body
			d.formats = s.FormatsOf(d.prog.Parts())
		}
	case fromForm:
		d.readsBody = true
		d.formats = OnlyForm
	case fromJSON:
		d.readsBody = true
		d.formats = OnlyJSON
		d.path = new([]jsondoc.Step)
		*d.path, err = jsondoc.ParsePath(d.arg)
	}
	return d, err
}

// CompileMatch compiles a route's conditions, and returns the dimensions that they read. It guards what they read, or a request
// could have one route's limits and be another's to the endpoint.
func (s *Rules) CompileMatch(m *config.Match) (rule route.Rule, dims []int, err error) {
	rule = route.Rule{Hosts: m.Hosts, Path: m.Path, Methods: m.Methods}
	for _, f := range m.Headers {
		rule.Headers = append(rule.Headers, route.FieldMatch{Name: f.Name, Value: f.Value, Regex: f.Regex, Exact: f.Value != ""})
		if !s.hasTeams {
			s.GuardHeader(strings.ToLower(f.Name))
		}
	}
	for _, f := range m.Query {
		rule.Query = append(rule.Query, route.FieldMatch{Name: f.Name, Value: f.Value, Regex: f.Regex, Exact: f.Value != ""})
		if !s.hasTeams {
			s.addMatchReader(m, []string{guardedParam(f.Name, f.Value != "" || f.Regex != "")}, 0)
		}
	}
	atListener := func(h route.Head) bool {
		return len(m.Listeners) == 0 || slices.Contains(m.Listeners, h.(*Request).Listener)
	}
	if len(m.Listeners) > 0 {
		rule.When = atListener
		rule.Exempts = true
	}
	if m.When == "" {
		return rule, nil, nil
	}
	when, err := s.Env.Compile(m.When, expr.Bool)
	if err != nil {
		return rule, nil, fmt.Errorf("when: %w", err)
	}
	s.Guard(expr.Reads{Headers: when.Reads().Headers})
	s.addMatchReader(m, when.Reads().Query, when.Parts().Dimensions)
	rule.Exempts = negatesPath.MatchString(m.When)
	rule.When = func(h route.Head) bool {
		if !atListener(h) {
			return false
		}
		holds, err := when.Bool(h.(*Request))
		if err != nil {
			s.Errors.Inc()
		}
		return holds
	}
	return rule, when.Uses(), nil
}

// negatesPath finds conditions such as request.path != "/login" and !request.path.startsWith("/docs/").
var negatesPath = regexp.MustCompile(`![\s(]*request\.path|request\.path\s*!=|!=\s*request\.path`)

// Lookup returns the index of a dimension.
func (s *Rules) Lookup(name string) (int, bool) {
	i, ok := s.index[name]
	return i, ok
}

// Index returns the index of a dimension that validation has seen, or -1 for "".
func (s *Rules) Index(name string) int {
	if i, ok := s.index[name]; ok {
		return i
	} else if name != "" {
		panic("BUG: dimension " + name + " passed validation")
	}
	return -1
}

// Meaning describes where dimensions are read from. It is part of the identity of stored and shared state, so it must never change.
func (s *Rules) Meaning(names ...string) string {
	var b strings.Builder
	for _, n := range names {
		d := s.Dimensions[s.Index(n)]
		fmt.Fprintf(&b, "%q=%d:%q:%q%v;", n, d.from, d.arg, d.def, d.bits)
		if d.normalizes {
			b.WriteString("normalized;")
		}
	}
	return b.String()
}

// FromToken reports whether any of the dimensions depends on a token. Negative indices are skipped.
func (s *Rules) FromToken(dims ...int) bool {
	return slices.ContainsFunc(dims, func(i int) bool { return i >= 0 && s.ReadsToken(&s.Dimensions[i]) })
}

// ReadsToken is FromToken for a dimension that need not be one of s.
func (s *Rules) ReadsToken(d *Dimension) bool {
	return d.from == fromJWT || d.prog != nil && s.FromToken(d.prog.Uses()...)
}

// Guard guards the header fields and query parameters that an expression reads.
func (s *Rules) Guard(r expr.Reads) {
	for _, name := range r.Headers {
		s.GuardHeader(name)
	}
	for _, name := range r.Query {
		s.GuardParam(name, true)
	}
}

// GuardWhereRead is Guard for parts that matter only in the requests that a limit or a route reads them from. See [Rules.Doubts].
func (s *Rules) GuardWhereRead(r expr.Reads) {
	for _, name := range r.Headers {
		s.limitHeaders = appendNew(s.limitHeaders, name)
		s.watchName(name)
		s.watchRepeats(name)
	}
	for _, name := range r.Query {
		s.params = appendNew(s.params, name)
	}
}

// GuardParam notes that limits go by a query parameter: by its value, or only by its presence. See [Request.Ambiguity].
func (s *Rules) GuardParam(name string, byValue bool) {
	name = guardedParam(name, byValue)
	s.params = appendNew(s.params, name)
	s.everywhere.Query = appendNew(s.everywhere.Query, name)
}

func guardedParam(name string, byValue bool) string {
	if byValue {
		return name
	}
	return presence + name
}

func appendNew(names []string, name string) []string {
	if slices.Contains(names, name) {
		return names
	}
	return append(names, name)
}

// repeatable are header fields that may be repeated: each adds to the first.
var repeatable = []string{"cookie", "accept", "accept-charset", "accept-encoding", "accept-language", "cache-control", "connection", "content-encoding",
	"content-language", "expect", "forwarded", "if-match", "if-none-match", "link", "pragma", "prefer", "sec-websocket-extensions",
	"sec-websocket-protocol", "te", "trailer", "transfer-encoding", "upgrade", "via", "x-forwarded-for"}

// GuardHeader notes that limits go by a header field, named in lower case. See [Request.Deceives].
func (s *Rules) GuardHeader(name string) {
	s.GuardName(name)
	s.watchRepeats(name)
}

// GuardName notes a header field, named in lower case, that clients must not imitate.
func (s *Rules) GuardName(name string) {
	s.everywhere.Headers = appendNew(s.everywhere.Headers, name)
	s.watchName(name)
}

// GuardWritten is GuardName for a header field that one route writes. Among teams, it skips a name such as x_api_key, whose guard
// would drop X-Api-Key from every other team's requests.
func (s *Rules) GuardWritten(name string) {
	if !s.hasTeams || !isOddName(name) {
		s.GuardName(name)
	}
}

// NeverSpare says that if a dimension or a policy reads a header field, its repeats and look-alikes are dropped from all requests.
func (s *Rules) NeverSpare(name string) { s.everywhere.Headers = appendNew(s.everywhere.Headers, name) }

func (s *Rules) watchRepeats(name string) {
	if !slices.Contains(repeatable, name) {
		s.single = appendNew(s.single, name)
	}
}

func (s *Rules) watchName(name string) {
	s.guarded = appendNew(s.guarded, name)
	s.oddNames = s.oddNames || isOddName(name)
}

func isOddName(name string) bool {
	return strings.ContainsFunc(name, func(c rune) bool { return !plainSign(byte(c)) })
}

// comparesEscapes reports whether an expression looks for an escaped reserved character, such as %40, in the path. It would never
// find one in a folded path.
func comparesEscapes(c *config.Config) (found bool) {
	look := func(expressions ...string) {
		for _, e := range expressions {
			found = found || strings.Contains(e, "path") && route.Fold(e) != e
		}
	}
	for i := range c.Dimensions {
		look(c.Dimensions[i].From)
	}
	for i := range c.Routes {
		look(c.Routes[i].Match.When, c.Routes[i].Priority.From)
	}
	for i := range c.Policies {
		for _, e := range c.Policies[i].Expressions() {
			look(e)
		}
	}
	for i := range c.Shaping {
		for _, o := range c.Shaping[i].Overrides {
			look(o.When)
		}
	}
	return found
}

// HasRoute reports whether the configuration has a route of that name. Envoy's calls have the route rls:DOMAIN.
func (s *Rules) HasRoute(name string) bool { return s.routes[name] || strings.HasPrefix(name, "rls:") }

// HasPlan reports whether the configuration has a plan of that name.
func (s *Rules) HasPlan(name string) bool {
	return slices.ContainsFunc(s.plans, func(p config.Plan) bool { return p.Name == name })
}
