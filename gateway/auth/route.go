package auth

import (
	"cmp"
	"slices"
	"strings"

	"weir/gateway/request"
	"weir/gateway/request/modelapi"
	"weir/internal/base/credential"
	"weir/internal/config"
)

// Route is the auth of one route. It is immutable.
type Route struct {
	set      *Set
	conf     *config.RouteAuth
	withheld []string // see Set.Withheld

	// The proofs that it accepts.
	keyHeader   string   // in lower case; "": none
	sdkHeaders  []string // where the SDKs of the route's model APIs send a key, in lower case
	keyParams   []string // none, or one
	keyAsBearer bool
	anyScheme   bool               // a key in Authorization need not be a bearer value
	places      *request.KeyPlaces // all of the above; nil without keys
	issuers     []*issuer
	certificate bool
	passwords   *passwordFile
	service     *service

	passesPreflights bool
	missing          string // the detail of a refusal for no proof
	challenges       challenges
}

// challenges are the values of WWW-Authenticate (RFC 9110, section 11.6.1; RFC 6750, section 3), by the cause of a refusal.
type challenges struct{ missing, invalid, scope []string }

func (s *Set) compileRoute(c *config.Config, conf *config.Route, rules *request.Rules, previous *Set) (r *Route, err error) {
	a := conf.Auth
	r = &Route{set: s, conf: a, certificate: a.Accepts("mtls")}

	// Only an endpoint can answer a preflight, and a rewritten method would make it another request.
	r.passesPreflights = (conf.Pool != "" || len(conf.Split) > 0) && conf.Rewrite.Method == ""

	if a.Accepts("key") {
		r.compileKey(&a.Key, modelapi.Named(conf.APIs()))
		rules.NoteKeyPlaces(r.places)
	}
	if a.Accepts("jwt") {
		r.issuers = slices.DeleteFunc(s.allIssuers(), func(from *issuer) bool { return !c.AcceptsIssuer(a, from.name) })
		rules.GuardHeader(strings.ToLower(c.JWT.Header)) // an endpoint must not read a second token, which nobody has verified
	}
	if a.Accepts("basic") {
		if r.passwords, err = s.passwordFile(a.Basic.File, previous); err != nil {
			return nil, err
		}
	}
	if a.Accepts("forward") {
		if r.service, err = s.service(a.Forward, previous); err != nil {
			return nil, err
		}
		for _, name := range r.service.sent {
			if credential.Named(name) { // the service sees only the first
				rules.GuardHeader(name)
			}
			rules.NeverSpare(name)
		}
	}
	if a.KeepCredentials { // an endpoint must not read a second key or user, which nobody has checked
		if r.keyHeader != "" {
			rules.GuardHeader(r.keyHeader)
		}
		for _, name := range r.sdkHeaders {
			rules.GuardHeader(name)
		}
		rules.GuardHeader("authorization")
	}
	r.withheld = append(r.withheld, vouchedFields(c, conf)...)
	r.describeProofs()
	return r, nil
}

func (r *Route) compileKey(k *config.KeyAuth, apis modelapi.Set) {
	switch header := strings.ToLower(k.Header); {
	case *k == config.KeyAuth{}:
		r.keyHeader, r.keyAsBearer = "x-api-key", true
		for _, api := range apis {
			if api.KeyHeader != "" {
				r.sdkHeaders = append(r.sdkHeaders, api.KeyHeader)
			}
			if api.KeyParam != "" {
				r.keyParams = []string{api.KeyParam}
			}
		}
	case header == "authorization":
		r.keyAsBearer, r.anyScheme = true, true
	default:
		r.keyHeader = header
	}
	if k.Query != "" {
		r.keyParams = []string{k.Query}
	}
	r.places = &request.KeyPlaces{Params: r.keyParams, Cookie: k.Cookie}
	if r.keyHeader != "" {
		r.places.Headers = append([]string{r.keyHeader}, r.sdkHeaders...)
	}
	if r.keyAsBearer {
		r.places.Headers = append(r.places.Headers, "authorization")
	}
	if r.keyHeader != "" && !r.conf.KeepCredentials {
		r.withheld = append(r.withheld, r.keyHeader)
		r.withheld = append(r.withheld, r.sdkHeaders...)
	}
}

// Withheld returns the client's header fields that the endpoints of a route must not get. The route need not have auth.
func (s *Set) Withheld(c *config.Config, route *config.Route) []string {
	if r := s.routes[route.Name]; r != nil {
		names := r.withheld
		for _, name := range route.GuardsOf {
			if other := s.routes[name]; other != nil {
				names = slices.Concat(names, other.withheld)
			}
		}
		return names
	}
	if len(s.services) == 0 {
		return nil
	}
	return vouchedFields(c, route)
}

// vouchedFields returns the fields in which forward-auth services tell a route's endpoints who called. An endpoint can't see by
// which route a request came, so the fields of all routes to its pool count.
func vouchedFields(c *config.Config, route *config.Route) []string {
	own := poolsOf(route)
	return ServiceFields(c, func(other *config.Route) bool {
		return slices.ContainsFunc(poolsOf(other), func(p string) bool { return slices.Contains(own, p) })
	})
}

// ServiceFields returns the fields in which the forward-auth services of some routes say who called.
func ServiceFields(c *config.Config, counts func(*config.Route) bool) (names []string) {
	isBorrowed := map[string]bool{}
	for i := range c.Routes {
		for _, name := range c.Routes[i].GuardsOf {
			isBorrowed[name] = isBorrowed[name] || counts(&c.Routes[i])
		}
	}
	for i := range c.Routes {
		other := &c.Routes[i]
		if !other.Auth.Accepts("forward") || (!isBorrowed[other.Name] && !counts(other)) {
			continue
		}
		for _, name := range append([]string{other.Auth.Forward.Customer}, other.Auth.Forward.ResponseHeaders...) {
			// Credentials prove themselves, and are replaced only if the service sends its own.
			isCredential := strings.EqualFold(name, "authorization") || strings.EqualFold(name, "cookie")
			if name != "" && !isCredential && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	return names
}

func poolsOf(r *config.Route) []string {
	pools := []string{r.Pool, r.Fallback.Pool}
	for _, mirror := range r.AllMirrors() {
		pools = append(pools, mirror.Pool)
	}
	for _, part := range r.Split {
		pools = append(pools, part.Pool)
	}
	return slices.DeleteFunc(pools, func(name string) bool { return name == "" })
}

// describeProofs prepares what refusals say about the accepted proofs.
func (r *Route) describeProofs() {
	var wanted, schemes []string
	if r.passwords != nil { // first, as some clients read only one challenge
		wanted = append(wanted, "a username and password")
		schemes = append(schemes, `Basic realm="`+r.conf.Basic.Realm+`", charset="UTF-8"`)
	}
	if r.conf.Accepts("key") {
		wanted = append(wanted, "an API key ("+strings.Join(r.keyPlaces(), ", or ")+")")
	}
	if r.issuers != nil {
		wanted = append(wanted, "a bearer token")
	}
	if r.certificate {
		wanted = append(wanted, "a client certificate")
	}
	r.missing = "the request requires " + strings.Join(wanted, ", or ")

	const realm = ` realm="weir"`
	takesBearer := r.keyAsBearer || r.issuers != nil
	if !takesBearer && r.conf.Accepts("key") {
		schemes = append(schemes, "ApiKey"+realm)
	}
	if len(schemes) == 0 && !takesBearer && r.service == nil {
		schemes = append(schemes, "Certificate"+realm)
	}
	r.challenges = challenges{missing: schemes, invalid: schemes}
	if takesBearer || len(schemes) == 0 {
		r.challenges.missing = append(slices.Clip(schemes), "Bearer"+realm)
		r.challenges.invalid = append(slices.Clip(schemes), "Bearer"+realm+`, error="invalid_token"`)
		r.challenges.scope = []string{"Bearer" + realm + `, error="insufficient_scope", scope="` + strings.Join(r.conf.Scopes, " ") + `"`}
	}
}

func (r *Route) keyPlaces() (places []string) {
	if k := r.conf.Key; r.keyHeader != "" {
		places = append(places, "the header "+cmp.Or(k.Header, "X-Api-Key"))
	}
	for _, name := range r.sdkHeaders {
		places = append(places, "the header "+name)
	}
	if r.keyAsBearer {
		places = append(places, "Authorization: Bearer")
	}
	if r.keyParams != nil {
		places = append(places, "the parameter "+r.keyParams[0])
	}
	if name := r.conf.Key.Cookie; name != "" {
		places = append(places, "the cookie "+name)
	}
	return places
}
