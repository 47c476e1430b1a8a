package auth

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"weir/gateway/request"
	"weir/gateway/request/jwt"
	"weir/gateway/verdict"
	"weir/internal/base/identity"
	"weir/internal/config"
	"weir/internal/remote/outbound"
	"weir/internal/telemetry"
)

// issuer is one of auth.issuers, or the top-level jwt section.
type issuer struct {
	name       string // "" for the top-level section
	claim      string // that names the customer
	prefix     string
	hasTenants bool
	verifier   *jwt.Verifier
	identity   string // of the verifier's settings
}

// allIssuers returns a new list, with the top-level section last.
func (s *Set) allIssuers() []*issuer {
	all := slices.Clone(s.issuers)
	if s.topLevel != nil {
		all = append(all, s.topLevel)
	}
	return all
}

func (s *Set) compileIssuers(c *config.Config, rules *request.Rules, previous *Set) (err error) {
	for _, conf := range c.AuthSettings().Issuers {
		var old *issuer
		if i := slices.IndexFunc(previous.issuers, func(o *issuer) bool { return o.name == conf.Name }); i >= 0 {
			old = previous.issuers[i]
		}
		from, err := s.compileIssuer(&conf, old, c.IsRenewal())
		if err != nil {
			return fmt.Errorf("issuer %s: %w", conf.Name, err)
		}
		s.issuers = append(s.issuers, from)
	}

	required := slices.ContainsFunc(c.Routes, func(r config.Route) bool { return r.Auth.Accepts("jwt") })
	if !c.HasTokenKeys() || !required && !rules.UsesTokens {
		return nil
	}
	if s.topLevel, err = s.compileIssuer(asIssuer(&c.JWT), previous.topLevel, c.IsRenewal()); err != nil {
		return fmt.Errorf("jwt: %w", err)
	}
	rules.Tokens = s.topLevel.verifier
	return nil
}

// asIssuer returns the top-level jwt section in the form of an issuer.
func asIssuer(j *config.JWT) *config.Issuer {
	conf := &config.Issuer{
		Issuer:     j.Issuer,
		Audience:   j.Audience,
		Customer:   "sub",
		JWKSURL:    j.JWKSURL,
		JWKSFile:   j.JWKSFile,
		Secret:     j.Secret,
		Refresh:    j.Refresh,
		TokenFile:  j.TokenFile,
		CA:         j.CA,
		Cert:       j.Cert,
		Key:        j.Key,
		ServerName: j.ServerName,
	}
	if j.Headers != nil {
		conf.Headers = *j.Headers
	}
	return conf
}

// compileIssuer keeps the verifier of old, which may be nil, if its settings are unchanged.
func (s *Set) compileIssuer(c *config.Issuer, old *issuer, renewal bool) (from *issuer, err error) {
	o := jwt.Options{
		Secret:    string(c.Secret),
		JWKSFile:  c.JWKSFile,
		JWKSURL:   c.JWKSURL,
		Refresh:   c.Refresh,
		Issuer:    c.Issuer,
		Audience:  c.Audience,
		Header:    config.HTTPHeader(c.Headers),
		TokenFile: c.TokenFile,
	}
	for _, tenant := range c.Tenants {
		o.Tenants = append(o.Tenants, strings.ToLower(tenant)) // as tokens spell it
	}
	if c.Discovers() {
		o.Discover, o.JWKSURL = true, jwt.DiscoveryURL(c.Issuer)
	}
	client := outbound.TLSOptions{CA: c.CA, Cert: c.Cert, Key: c.Key, ServerName: c.ServerName}
	from = &issuer{
		name:       c.Name,
		claim:      c.Customer,
		prefix:     c.Prefix,
		hasTenants: len(c.Tenants) > 0,
		identity:   identity.Of(o, client),
	}
	if old != nil && old.identity == from.identity {
		from.verifier = old.verifier
		return from, nil
	}
	if old != nil && renewal {
		o.Previous = old.verifier
	}
	o.Log = s.registry.log
	if c.Name != "" {
		o.Log = o.Log.With("issuer", c.Name)
	}
	client.Log = o.Log
	if o.TLS, err = outbound.TLSConfig(client); err != nil {
		return nil, err
	}
	if from.verifier, err = jwt.New(o); err != nil {
		return nil, err
	}
	if old != nil { // the issuer may be down, or refuse a renewed header
		from.verifier.Inherit(old.verifier)
	}
	return from, nil
}

func (i *issuer) stats() telemetry.AuthSourceStats {
	s := i.verifier.Stats()
	stats := telemetry.AuthSourceStats{
		Kind:     "issuer",
		Name:     i.name,
		Failures: s.RefreshFailures,
		Error:    cmp.Or(s.URLError, s.FileError),
		Outcome:  "the previous keys remain active, and tokens signed with a new key are rejected",
	}
	if stats.Error != "" && s.Keys == 0 {
		stats.Outcome, stats.Refuses = "requests with this issuer's tokens get a 503", true
	}
	return stats
}

// token returns the request's token if the route accepts any, or "".
func (a *attempt) token() string {
	if a.issuers == nil {
		return ""
	}
	return a.req.Token()
}

// proveToken checks a token. It reports false for what is no token of the route's issuers, which the caller must count if nothing
// else proves the request.
func (a *attempt) proveToken(text string) (v verdict.Verdict, known bool) {
	token, from, err := a.verify(text)
	switch {
	case err == nil:
		return a.admitToken(token, from), true
	case errors.Is(err, errNoToken), errors.Is(err, errOtherIssuer):
		return verdict.Verdict{Reason: verdict.Unauthenticated, Detail: err.Error()}, false
	}
	return a.refuseToken(err), true
}

var (
	errNoToken     = errors.New("the bearer token is not a signed JWT")
	errOtherIssuer = errors.New("the token is from a different issuer")
)

// verify returns a valid token, and the route's issuer entry that names its customer.
func (r *Route) verify(text string) (*jwt.Token, *issuer, error) {
	token, from, err := r.verifyAtAny(text)
	if err != nil {
		return nil, nil, err
	}
	return r.chooseEntry(token, from, func(v *jwt.Verifier) (*jwt.Token, error) { return v.Verify(text) })
}

// chooseEntry returns the first entry that accepts a token and whose customer claim the token has, or else valid, which has
// verified the token. One issuer may have several entries, such as one for people and one for machines. The choice must not
// depend on which of them remembers the token.
func (r *Route) chooseEntry(token *jwt.Token, valid *issuer, verify func(*jwt.Verifier) (*jwt.Token, error)) (*jwt.Token, *issuer, error) {
	if len(r.issuers) == 1 {
		return token, valid, nil
	}
	iss, _ := token.Claim("iss")
	for _, from := range r.issuers {
		claim := r.customerClaim(from)
		if _, hasClaim := token.Claim(claim); !hasClaim && !token.IsCompound(claim) {
			continue
		}
		if from == valid {
			break
		}
		namesAlike := claim == r.customerClaim(valid) && from.prefix == valid.prefix
		if namesAlike || !from.verifier.AcceptsIssuer(iss) {
			continue
		}
		// While an entry has no keys, its callers must not pass as the customers of a later entry.
		if verified, err := verify(from.verifier); err == nil || errors.Is(err, jwt.ErrNoKeys) {
			return verified, from, err
		}
	}
	return token, valid, nil
}

// customerClaim returns the claim that names the customer in the tokens of an issuer.
func (r *Route) customerClaim(from *issuer) string { return cmp.Or(r.conf.JWT.Customer, from.claim) }

// verifyAtAny returns a valid token of one of the route's issuers.
func (r *Route) verifyAtAny(text string) (*jwt.Token, *issuer, error) {
	for _, from := range r.issuers {
		if token := from.verifier.Remembered(text); token != nil {
			return token, from, nil
		}
	}
	iss, ok := jwt.ClaimedIssuer(text)
	if !ok {
		return nil, nil, errNoToken
	}
	var first error
	for _, from := range r.issuers { // several may have one iss, with different audiences
		if !from.verifier.AcceptsIssuer(iss) {
			continue
		}
		token, err := from.verifier.Verify(text)
		if err == nil {
			return token, from, nil
		}
		first = cmp.Or(first, err)
	}
	return nil, nil, cmp.Or(first, errOtherIssuer)
}

func (a *attempt) refuseToken(err error) verdict.Verdict {
	switch {
	case errors.Is(err, jwt.ErrNoKeys):
		return unavailable(err.Error())
	case errors.Is(err, jwt.ErrExpired):
		return a.invalid(err.Error())
	}
	return a.guessedWrong(err.Error())
}

// checkSpareToken verifies a token that the request carries although it passes without. The route takes tokens, so its endpoint
// may believe any that arrives, after whatever scheme.
func (a *attempt) checkSpareToken() verdict.Verdict {
	field := a.req.TokenField()
	if strings.Count(field, ".") < 2 {
		return verdict.Verdict{}
	}
	text := strings.TrimSpace(field)
	if scheme, rest, spaced := strings.Cut(text, " "); spaced && !strings.Contains(scheme, ".") {
		text = strings.TrimSpace(rest)
	}
	if text == a.req.Credentials.Key {
		return verdict.Verdict{}
	}
	token, from, err := a.verify(text)
	if err == nil {
		claim := a.customerClaim(from)
		value, _ := token.Claim(claim)
		a.req.Credentials.Spare, a.req.Credentials.SpareName = token, from.customerName(token, claim, value)
		a.req.SetToken(token)
		return cmp.Or(a.set.checkSpareName(a.req), a.checkClaims(token))
	}

	// A service may know other tokens. It can't say that it has checked this one, so only keep_credentials sends it on.
	authorization, _ := a.req.Header("authorization")
	if a.caller.Proof == request.ByService && field == authorization && (a.conf.KeepCredentials || !a.by.Decides) {
		a.caller.UsedAuthorization = true
		return verdict.Verdict{}
	}
	return a.refuseToken(err)
}

// checkSpareName refuses a valid token whose customer has lost its right. The other proof answers for the scopes and the plan.
func (s *Set) checkSpareName(req *request.Request) verdict.Verdict {
	name, customers := req.Credentials.SpareName, s.registry.customers
	if c := customers.Customer(name); c != nil && c.Suspended || customers.Deleted(name) {
		return forbidden("the token's customer is suspended or deleted")
	}
	return verdict.Verdict{}
}

// customerName returns the customer that the value of a claim names. Each tenant has names of its own, because a tenant's
// administrator can choose most claims.
func (i *issuer) customerName(token *jwt.Token, claim, value string) string {
	if !i.hasTenants || claim == jwt.TenantClaim {
		return i.prefix + value
	}
	tenant, _ := token.Claim(jwt.TenantClaim)
	return i.prefix + tenant + "/" + value
}

// admitToken judges a valid token.
func (a *attempt) admitToken(token *jwt.Token, from *issuer) verdict.Verdict {
	a.req.SetToken(token)
	a.req.Credentials.Scopes = token.AppendScopes(a.req.Credentials.Scopes)
	claim := a.customerClaim(from)
	name, ok := token.Claim(claim)
	if !ok && token.IsCompound(claim) {
		return forbidden("the claim " + claim + " identifies the customer, so it must have one value: " +
			"request a token for a single customer, and configure the provider to send a string or a one-item list, not an object")
	}
	if !ok {
		return forbidden("the token is missing the claim " + claim + ", which identifies the customer")
	}
	if v := a.admitNamed(request.ByToken, from.customerName(token, claim, name)); v.Refuses() {
		return v
	}
	if v := a.checkClaims(token); v.Refuses() {
		return v
	}
	return a.checkScopes()
}

func (a *attempt) checkClaims(token *jwt.Token) verdict.Verdict {
	for _, want := range a.conf.JWT.Claims {
		has := func(value string) bool { return token.Has(want.Name, value) }
		if len(want.Values) == 0 && !has("") || len(want.Values) > 0 && !slices.ContainsFunc(want.Values, has) {
			return forbidden("the token's claim " + want.Name + " has no value that this route accepts")
		}
	}
	return verdict.Verdict{}
}
