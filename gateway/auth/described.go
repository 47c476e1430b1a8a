package auth

import (
	"cmp"
	"fmt"
	"slices"

	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/base/credential"
	"weir/internal/base/identity"
	"weir/internal/config"
	"weir/internal/customer"
)

// This file proves the callers of requests that are only described: by a check, by Envoy, or for an explanation.

// Entrance is how a request came. The zero value is a listener that proxies.
type Entrance struct {
	APIKey   string // stands in for a key in the request
	Customer string // the asker vouches for this caller, unless there is a key

	Decides         bool // the asker sends the request on as it is, so nothing can be removed from it
	NoPreflights    bool // a CORS preflight is a request like any other
	ProofDecides    bool // A field for a credential overrules Customer, even if its value is empty or unknown.
	Looks           bool // the use of a key is not noted
	Explains        bool // besides, no service is called, and no failure counted
	AtProxyListener bool // The explanation is about a listener that proxies, so a route without a target gets 404.
}

// NamesCaller reports whether the asker has given a key or a customer.
func (e *Entrance) NamesCaller() bool { return e.APIKey != "" || e.Customer != "" }

// Open returns what proves a key or a customer where no route asks for one.
func (s *Set) Open() *Route { return s.open }

// Vouch sets the customer that Envoy names, which the directory may lack, and says whether it may call.
func (s *Set) Vouch(req *request.Request, name string) verdict.Verdict {
	a := attempt{Route: s.open, req: req}
	v := a.admitNamed(request.Assumed, name)
	req.SetCaller(a.caller)
	return v
}

// proveNamed proves the key or customer that the asker has given. A key means nothing to a route that takes none.
func (a *attempt) proveNamed() (v verdict.Verdict, named bool) {
	switch {
	case a.by.APIKey != "" && a.conf.Accepts("key"):
		return a.proveGivenKey(), true
	case a.by.APIKey != "" || a.by.Customer == "":
	case a.by.ProofDecides && a.hasCredentialField():
	case !a.by.Decides || !a.carriesKnownKey():
		return a.assume(a.by.Customer), true
	}
	return verdict.Verdict{}, false
}

// carriesKnownKey reports whether the request has a key that weir has issued, even a revoked one. Such a key decides who calls.
// Any other value may be a credential of the asker's own.
func (a *attempt) carriesKnownKey() bool {
	key := cmp.Or(a.placedKey(), a.authorizationKey(a.authorization()))
	if key == "" {
		return false
	}
	_, result := a.lookUp(key)
	return result != customer.Unknown
}

// proveGivenKey counts a wrong key only if a check names its client. Otherwise all of an application's users would share a count.
func (a *attempt) proveGivenKey() verdict.Verdict {
	if !a.dry && a.req.Client.IsValid() {
		if v, known := a.proveKey(a.by.APIKey); known {
			return v
		}
		return a.guessedWrong(unknownKey)
	}
	key, result := a.lookUp(a.by.APIKey)
	switch {
	case result != customer.Unknown:
		a.req.Credentials.Key = a.by.APIKey
		return a.admitKey(key, result)
	case a.set.registry.customers.Incomplete():
		return unavailable(notLoaded)
	}
	return a.invalid(unknownKey)
}

func (a *attempt) assume(name string) verdict.Verdict {
	customers := a.set.registry.customers
	onlyKeys := a.issuers == nil && a.passwords == nil && a.service == nil && !a.certificate
	if onlyKeys && customers.Customer(name) == nil {
		if customers.Incomplete() {
			return unavailable(notLoaded)
		}
		return forbidden("there is no such customer")
	}
	return a.admitNamed(request.Assumed, name)
}

// findDistinct returns the first route of each different auth.
func (s *Set) findDistinct(c *config.Config) (distinct []*Route) {
	seen := map[string]bool{}
	for i := range c.Routes {
		r := s.routes[c.Routes[i].Name]
		if r == nil {
			continue
		}
		conf := *r.conf
		conf.Basic, conf.Forward = nil, nil // routes with the same settings share a file or a service
		if id := identity.Of(conf, fmt.Sprintf("%p %p", r.passwords, r.service)); !seen[id] {
			seen[id] = true
			distinct = append(distinct, r)
		}
	}
	return distinct
}

// ProveAnywhere proves a request whose route is unknown. If it has a field that some route reads credentials from, then one
// route must admit that credential. It reports false if there is no such field.
func (s *Set) ProveAnywhere(req *request.Request, by Entrance) (v verdict.Verdict, hasField bool) {
	var refused *attempt
	for _, r := range s.distinct() {
		a := attempt{Route: r, req: req, by: by, tentative: true}
		if !a.hasCredentialField() {
			continue
		}
		hasField = true
		switch got := a.run(); {
		case !got.Refuses() && a.caller.Proof != request.Anonymous:
			return got, true
		case !got.Refuses():
		case refused == nil, refused.caller.Name == "" && a.caller.Name != "": // a route that knows the caller has the better reason
			refused, v = &a, got
		}
	}
	switch {
	case !hasField:
		return v, false
	case refused == nil:
		return s.ProveNobody(req), true
	case refused.guessed:
		refused.tentative = false
		v = refused.guessedWrong(v.Detail)
	case refused.revoked:
		refused.tentative = false
		refused.noteRevokedKey()
	}
	req.SetCaller(refused.caller)
	return v, true
}

// hasCredentialField reports whether the request has a field, even an empty one, that the route reads credentials from.
func (a *attempt) hasCredentialField() bool {
	has := func(name string) bool { return a.req.Next(name, 0) >= 0 }
	isSent := func(name string) bool { return credential.Named(name) && has(name) }
	return a.placedKey() != "" ||
		a.keyHeader != "" && has(a.keyHeader) ||
		slices.ContainsFunc(a.sdkHeaders, has) ||
		(a.keyAsBearer || a.passwords != nil) && has("authorization") ||
		a.issuers != nil && a.req.TokenField() != "" ||
		a.service != nil && slices.ContainsFunc(a.service.sent, isSent)
}

// ProveNobody judges a request that has neither a route with auth nor a credential, although its asker had a field for one.
func (s *Set) ProveNobody(req *request.Request) verdict.Verdict {
	routes := s.distinct()
	if len(routes) > 0 && !slices.ContainsFunc(routes, func(r *Route) bool { return !r.conf.Optional }) {
		req.SetCaller(request.Caller{Proof: request.Anonymous, Plan: routes[0].conf.AnonymousPlan})
		return verdict.Verdict{}
	}
	if len(routes) == 0 && !s.hasPlans && len(s.registry.customers.Plans()) == 0 { // nobody could have a credential
		return verdict.Verdict{}
	}
	return verdict.Verdict{Reason: verdict.Unauthenticated, Detail: "the check must include a credential, or specify an endpoint that does not require one"}
}

// GuardsRoutes reports whether some route has auth.
func (s *Set) GuardsRoutes() bool { return len(s.routes) > 0 }
