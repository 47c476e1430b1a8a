package config

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"weir/internal/config/routekeys"
	"weir/internal/files/htpasswd"
	"weir/internal/match/expr"
)

var proofs = []string{"key", "jwt", "mtls", "basic", "forward"}

// findAuthFiles finds the input files of issuers and of the routes' auth.
func (c *Config) findAuthFiles(find fileFinder) {
	issuers := c.AuthSettings().Issuers
	for i := range issuers {
		s := &issuers[i]
		find(&s.JWKSFile, "auth.issuers[%d].jwks_file", i)
		find(&s.TokenFile, "auth.issuers[%d].token_file", i)
		find.tlsFiles(fmt.Sprintf("auth.issuers[%d].", i), &s.CA, &s.Cert, &s.Key)
	}
	for i := range c.Routes {
		a := c.Routes[i].Auth
		if a != nil && a.Basic != nil {
			find(&a.Basic.File, "routes[%d].auth.basic.file", i)
		}
		if a != nil && a.Forward != nil {
			find.tlsFiles(fmt.Sprintf("routes[%d].auth.forward.", i), &a.Forward.CA, &a.Forward.Cert, &a.Forward.Key)
		}
	}
}

// checkAuth checks the issuers, and what routes say about their callers.
func (k *checker) checkAuth() {
	issuers := k.c.AuthSettings().Issuers
	for i := range issuers {
		k.checkIssuer(&issuers[i], fmt.Sprintf("auth.issuers[%d].", i))
	}
	k.checkNames("auth.issuers", len(issuers), func(i int) string { return issuers[i].Name })

	ofCaller := k.c.dimensionsOfCaller()
	for i := range k.c.Routes {
		r, path := &k.c.Routes[i], fmt.Sprintf("routes[%d].", i)
		if name := k.c.FirstRead(r.Match.When, expr.Bool, ofCaller); name != "" {
			k.fault(path+"match.when", "%s is not available until the route is matched and the client is authenticated%s", name,
				inFile(": list the route in a plan's `routes`, or move the condition to a policy"))
		}
		if r.Auth != nil {
			k.checkRouteAuth(r.Auth, path+"auth.")
		}
	}
}

// dimensionsOfCaller returns the dimensions that only a route's auth fills, and those that are computed from them.
func (c *Config) dimensionsOfCaller() []string {
	names := slices.Concat(c.CallerDimensions(), c.IssuerDimensions())
	for _, d := range c.Dimensions {
		if source, ok := strings.CutPrefix(d.From, "expr:"); ok && c.FirstRead(strings.TrimSpace(source), expr.String, names) != "" {
			names = append(names, d.Name)
		}
	}
	return names
}

// IssuerDimensions returns the dimensions that only routes which require jwt have: the claims, if only auth.issuers verifies tokens.
func (c *Config) IssuerDimensions() (names []string) {
	if c.JWT.HasKeys() || len(c.AuthSettings().Issuers) == 0 {
		return nil
	}
	for _, d := range c.Dimensions {
		if strings.HasPrefix(d.From, "jwt:") {
			names = append(names, d.Name)
		}
	}
	return names
}

// FirstRead returns the first of the dimensions that an expression reads, or "". A broken expression reads none.
func (c *Config) FirstRead(source string, kind expr.Kind, dimensions []string) string {
	if source == "" || len(dimensions) == 0 || c.known.exprs.env == nil {
		return ""
	}
	program, err := c.known.exprs.env.Compile(source, kind)
	if err != nil {
		return ""
	}
	for _, i := range program.Uses() {
		if name := c.known.dimensions.list[i]; slices.Contains(dimensions, name) {
			return name
		}
	}
	return ""
}

func (k *checker) checkIssuer(s *Issuer, path string) {
	if n := len(s.Secret); n > 0 && n < MinSecret {
		k.fault(path+"secret", "the secret has %d characters, but needs at least %d: generate one with openssl rand -hex 32", n, MinSecret)
	}
	if s.JWKSFile != "" && !k.c.source.renewal {
		k.report(path+"jwks_file", keySetProblem(s.JWKSFile))
	}
	fetched := s.JWKSURL
	if fetched != "" {
		k.report(path+"jwks_url", keyURLProblem(fetched))
	} else if s.Discovers() && s.Issuer != "" && !k.faultyBelow(path) {
		fetched = s.Issuer
		if keyURLProblem(fetched) != "" || strings.ContainsAny(fetched, "?#") {
			k.fault(path+"issuer", "OpenID discovery requires an https URL (or http on 127.0.0.1) with no username or "+
				"query: use one such as https://login.example.com, or add `jwks_url`, `jwks_file` or `secret`")
		}
	}
	if !strings.HasPrefix(strings.ToLower(fetched), "https://") && cmp.Or(s.CA, s.Cert, s.Key, s.ServerName) != "" {
		k.fault(path+"issuer", "`ca`, `cert`, `key` and `server_name` apply only when keys are fetched over HTTPS: use an https:// URL, or remove them")
	}
	if s.Customer == "" {
		k.fault(path+"customer", "is empty: specify the claim that identifies the customer, such as sub")
	}
	k.checkTenants(s, path)
	k.checkTokenFile(path, s.TokenFile, s.JWKSURL != "" || s.Discovers(), s.Headers)
	k.checkText(path+"prefix", s.Prefix)
	k.checkOutboundHeaders(path, s.Headers, false)
	k.checkClientTLS(path, s.CA, s.Cert, s.Key, s.ServerName)
}

func (k *checker) checkRouteAuth(a *RouteAuth, path string) {
	if len(a.Require) == 0 && !k.faultyBelow(path) {
		k.fault(path+"require", "is empty: use one or more of %s", strings.Join(proofs, ", "))
	}
	for i, proof := range a.Require {
		if !slices.Contains(proofs, proof) {
			advice := cmp.Or(didYouMean(proof, proofs), ": use one of "+strings.Join(proofs, ", "))
			k.fault(fmt.Sprintf("%srequire[%d]", path, i), "%s is not a valid authentication method%s", quote(proof), advice)
		}
	}
	configured := map[string]bool{
		"key":     a.Key != KeyAuth{},
		"jwt":     len(a.JWT.Issuers)+len(a.JWT.Claims) > 0 || a.JWT.Customer != "",
		"mtls":    a.MTLS.Customer != "cn",
		"basic":   a.Basic != nil,
		"forward": a.Forward != nil,
	}
	for _, proof := range proofs {
		if configured[proof] && !a.Accepts(proof) && !k.faultyBelow(path+"require") {
			k.fault(path+proof, "this section has no effect because `require` does not list %s%s", proof,
				inFile(": add that method to `require`, or remove the section"))
		}
	}
	k.checkScopes(a, path)
	k.checkAuthPlans(a, path)
	k.checkFieldName(path+"key.header", a.Key.Header)
	if a.Key.Cookie != "" && !isToken(a.Key.Cookie) {
		k.fault(path+"key.cookie", "%s is not a valid cookie name: use letters, digits, _ and -", quote(a.Key.Cookie))
	}
	if strings.EqualFold(a.Key.Header, "cookie") {
		k.fault(path+"key.header", "the Cookie header can contain several cookies; select one with `cookie: NAME`")
	}
	if a.Accepts("jwt") {
		k.checkTokenAuth(&a.JWT, path)
	}
	if a.Accepts("mtls") && !k.c.hasClientAuth(ClientAuth.Verifies) {
		k.fault(path+"require", "client certificates are not enabled%s", inFile("; add `tls: {client_auth: {mode: request, ca: …}}`"))
	}
	if a.Accepts("basic") {
		k.checkBasicAuth(a.Basic, path+"basic")
	}
	if a.Accepts("forward") {
		k.checkForwardAuth(a.Forward, path+"forward")
	}
}

func (k *checker) checkScopes(a *RouteAuth, path string) {
	for i, scope := range a.Scopes {
		if scope == "" || strings.ContainsFunc(scope, func(c rune) bool { return c <= ' ' || c > '~' || c == '"' || c == '\\' }) {
			k.fault(fmt.Sprintf("%sscopes[%d]", path, i), "%s is not a valid scope: list one scope per item, in ASCII without spaces or quotes", quote(scope))
		}
	}
	if len(a.Scopes) > 0 && !a.Accepts("key") && !a.Accepts("jwt") && !k.faultyBelow(path+"require") {
		k.fault(path+"scopes", "only API keys and JWTs have scopes%s", inFile(": add `key` or `jwt` to `require`, or remove `scopes`"))
	}
}

func (k *checker) checkAuthPlans(a *RouteAuth, path string) {
	plans := namesOf(k.c.Plans, func(p *Plan) string { return p.Name })
	if a.AnonymousPlan != "" {
		k.checkReference(path+"anonymous_plan", "plan", a.AnonymousPlan, &plans)
		if !a.admitsAnonymous() {
			k.fault(path+"anonymous_plan", "the route does not allow anonymous clients%s",
				inFile("; add `optional: true`, or remove anonymous_plan"))
		}
	}
	if a.DefaultPlan != "" {
		k.checkReference(path+"default_plan", "plan", a.DefaultPlan, &plans)
	}
}

// checkFieldName checks the name of a header field that proof is read from or written to. It may be empty.
func (k *checker) checkFieldName(path, name string) {
	switch lower := strings.ToLower(name); {
	case name == "":
	case !isToken(name):
		k.fault(path, "%s is not a valid header name: use letters, digits and -", quote(name))
	case lower == "host" || routekeys.IsWireHeader(lower):
		k.fault(path, "%s is reserved for message framing or connection handling: use another header", quote(name))
	}
}

func (k *checker) checkTokenAuth(t *TokenAuth, path string) {
	issuers := namesOf(k.c.tokenIssuers(), func(s *Issuer) string { return s.Name })
	if len(issuers.list) == 0 && !k.faultyBelow("jwt") && !k.faultyBelow("auth") {
		k.fault(path+"require", "no JWT issuer is configured%s",
			inFile("; add `auth: {issuers: [{name: …, issuer: https://…, audience: …}]}` at the top level"))
		return
	}
	for i, claim := range t.Claims {
		if slices.Contains(claim.Values, "") {
			k.fault(fmt.Sprintf("%sjwt.claims[%d].values", path, i), "contains an empty value, which never matches a claim: remove it")
		}
	}
	for i, name := range t.Issuers {
		k.checkReference(fmt.Sprintf("%sjwt.issuers[%d]", path, i), "issuer", name, &issuers)
	}
}

func (k *checker) checkBasicAuth(b *BasicAuth, path string) {
	if b == nil {
		k.fault(path, "is missing%s", inFile("; set `basic: {file: …}`, with a file from htpasswd -B"))
		return
	}
	if strings.ContainsFunc(b.Realm, func(c rune) bool { return c < ' ' || c > '~' || c == '"' || c == '\\' }) {
		k.fault(path+".realm", "%s can't be sent to clients: use ASCII without quotes or backslashes", quote(b.Realm))
	}
	if b.File == "" || k.c.source.renewal || k.faultyBelow(path+".file") {
		return
	}
	if _, problem := readBounded(b.File, htpasswd.MaxSize); problem != "" {
		k.report(path+".file", problem)
	} else if hashes, err := htpasswd.Load(b.File); err != nil {
		k.fault(path+".file", "%v", err)
	} else if weakness := htpasswd.Weakness(hashes); weakness != "" {
		k.c.source.weakHashes[path+".file"] = weakness
	}
}

func (k *checker) checkForwardAuth(f *ForwardAuth, path string) {
	if f == nil {
		k.fault(path, "is missing%s", inFile("; set `forward: {url: …}`"))
		return
	}
	path += "."
	switch u, err := url.Parse(f.URL); {
	case f.URL == "": // recorded as missing
	case err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https":
		k.fault(path+"url", "is not a valid URL: use one such as http://auth.internal:4180/verify")
	case u.User != nil:
		k.fault(path+"url", "the URL contains a username or password, which would not be redacted: send credentials in the `headers` setting")
	case u.Scheme == "http":
		k.report(path+"url", plainURLProblem(f.CA, f.Cert, f.ServerName))
	}
	for i, name := range f.RequestHeaders {
		k.checkFieldName(fmt.Sprintf("%srequest_headers[%d]", path, i), name)
	}
	for i, name := range f.ResponseHeaders {
		at := fmt.Sprintf("%sresponse_headers[%d]", path, i)
		k.checkFieldName(at, name)
		if lower := strings.ToLower(name); strings.HasPrefix(lower, "weir-") {
			k.fault(at, "weir sets %s itself; to identify the customer, set `customer: HEADER`", name)
		} else if lower == "set-cookie" {
			k.fault(at, "Set-Cookie is always forwarded to the client: remove it from this list")
		}
	}
	k.checkFieldName(path+"customer", f.Customer)
	k.checkOutboundHeaders(path, f.Headers, false)
	k.checkClientTLS(path, f.CA, f.Cert, f.Key, f.ServerName)
}
