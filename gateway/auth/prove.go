package auth

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/base/printable"
	"weir/internal/net/http1"
)

// maxName is the length limit of a customer's name from a token, certificate, user or service, in bytes.
const maxName = 256

// attempt is the proof of one request.
type attempt struct {
	*Route
	req    *request.Request
	by     Entrance
	caller request.Caller
	dry    bool // the request is only explained: no service is called, and no failure counted

	tentative bool // other routes are tried as well, so a wrong guess is only noted
	guessed   bool
	revoked   bool
}

// ProveAt finds out who calls, sets the request's Caller and Credentials, and says whether that caller may use the route. It may
// wait: for new token keys, for a turn to check a password, or for a forward-auth service.
func (r *Route) ProveAt(req *request.Request, by Entrance) verdict.Verdict {
	a := attempt{Route: r, req: req, by: by, dry: by.Explains}
	return a.run()
}

func (a *attempt) run() verdict.Verdict {
	// The request may have passed another route's auth already.
	hidesAuthorization := a.req.Caller.UsedAuthorization
	earlierGrant := a.req.Credentials.Service

	a.caller.Proof = request.Unproven
	a.req.Caller = a.caller // so that Reset clears the credentials also after a panic
	a.req.Credentials.Scopes = a.req.Credentials.Scopes[:0]
	v := a.prove()
	if !v.Refuses() {
		v = a.checkUnscoped()
	}
	if a.issuers != nil && a.caller.Proof != request.ByToken && !v.Refuses() {
		v = a.checkSpareToken()
	}
	if a.keyParams != nil && !a.conf.KeepCredentials {
		a.req.RemoveParams(a.keyParams)
	}
	if a.caller.UsedAuthorization {
		a.req.IgnoreAuthorization()
	}
	a.caller.UsedAuthorization = hidesAuthorization || (a.caller.UsedAuthorization && !a.conf.KeepCredentials)
	if earlierGrant != nil && !earlierGrant.Refuses() && !v.Refuses() {
		a.req.Credentials.Service = joinGrants(earlierGrant, a.req.Credentials.Service)
	}
	a.req.SetCaller(a.caller)
	return v
}

// joinGrants returns the fields of two forward-auth services that have both admitted a request. The later one names the customer,
// and wins if both have the same field for the endpoint.
func joinGrants(earlier, later *request.ServiceResponse) *request.ServiceResponse {
	if later == nil || later == earlier {
		return earlier
	}
	isReplaced := func(f request.Field) bool {
		return slices.ContainsFunc(later.Endpoint, func(other request.Field) bool { return strings.EqualFold(f.Name, other.Name) })
	}
	joined := *later
	joined.Endpoint = append(slices.DeleteFunc(slices.Clone(earlier.Endpoint), isReplaced), later.Endpoint...)
	joined.Client = slices.Concat(earlier.Client, later.Client)
	return &joined
}

// prove tries the proofs in a fixed order. The first that the request carries decides.
func (a *attempt) prove() verdict.Verdict {
	if v, named := a.proveNamed(); named {
		return v
	}
	scheme, credential := a.authorization()
	hasPassword := a.passwords != nil && http1.EqualFold(scheme, "basic")
	a.caller.UsedAuthorization = hasPassword // also if another proof decides
	if key := a.placedKey(); key != "" {
		if credential == key || scheme == key { // some SDKs send it twice
			a.caller.UsedAuthorization = true
		}
		if v, known := a.proveKey(key); known {
			return v
		}
		return a.guessedWrong(unknownKey)
	}

	// A bearer value that is no known key or token may still be meant for a forward-auth service, or for the endpoint.
	var unknown verdict.Verdict
	if key := a.authorizationKey(scheme, credential); key != "" {
		v, known := a.proveKey(key)
		if known {
			a.caller.UsedAuthorization = true
			return v
		}
		unknown = v
	}
	if token := a.token(); token != "" {
		v, known := a.proveToken(token)
		if known {
			return v
		}
		if !unknown.Refuses() || a.mayBeToken(token) {
			unknown = v
		}
	}

	switch {
	case hasPassword:
		return a.provePassword(credential)
	case a.certificate && a.req.Conn.ClientCert != nil:
		return a.proveCertificate(a.req.Conn.ClientCert)
	case !unknown.Refuses() && a.isPreflight():
		a.caller.Proof = request.Preflight
		return verdict.Verdict{}
	case a.service != nil:
		return a.askService()
	case unknown.Refuses():
		return a.guessedWrong(unknown.Detail)
	case a.conf.Optional:
		return a.admitAnonymous()
	}
	a.req.Credentials.Challenge = a.challenges.missing
	return verdict.Verdict{Reason: verdict.Unauthenticated, Detail: a.missing}
}

// authorization returns the two parts of the Authorization field.
func (a *attempt) authorization() (scheme, credential string) {
	field, _ := a.req.Header("authorization")
	scheme, credential, _ = strings.Cut(field, " ")
	return scheme, strings.TrimSpace(credential)
}

// isPreflight reports whether the request is a CORS preflight that the endpoint answers. Browsers send those without proof.
func (a *attempt) isPreflight() bool {
	r := a.req
	if !a.passesPreflights || r.Method() != http.MethodOptions || !r.Bodiless || r.Upgrade {
		return false
	}
	has := func(name string) bool { return r.Next(name, 0) >= 0 }
	return has("origin") && has("access-control-request-method") && !r.OverridesMethod()
}

func (a *attempt) admitAnonymous() verdict.Verdict {
	a.caller.Proof, a.caller.Plan = request.Anonymous, a.conf.AnonymousPlan
	return verdict.Verdict{}
}

// admitNamed admits the customer that a valid token, certificate or password, or a service, has named.
func (a *attempt) admitNamed(proof request.Proof, name string) verdict.Verdict {
	plain := len(name) <= maxName && printable.Text(name) == name && strings.TrimSpace(name) == name
	if !plain || strings.HasPrefix(name, request.AnonymousPrefix) {
		return forbidden("the caller's name is not a valid customer name: it is too long, is reserved, or contains invisible characters")
	}
	a.caller.Proof, a.caller.Name = proof, name
	customers := a.set.registry.customers
	switch c := customers.Customer(name); {
	case c != nil:
		a.caller.Customer, a.caller.Plan = c, cmp.Or(c.Plan, a.conf.DefaultPlan)
	case customers.Deleted(name):
		return deleted
	case customers.Incomplete() && (a.set.hasPlans || a.conf.UnknownCustomer == "deny"):
		return unavailable(notLoaded)
	case a.conf.UnknownCustomer == "deny":
		return forbidden("the caller is not a known customer")
	default:
		a.caller.Plan = a.conf.DefaultPlan
	}
	return a.checkSuspension()
}

func (a *attempt) checkSuspension() verdict.Verdict {
	if c := a.caller.Customer; c != nil && c.Suspended {
		return suspended
	}
	return verdict.Verdict{}
}

// checkScopes refuses a key or token that lacks one of the route's scopes.
func (a *attempt) checkScopes() verdict.Verdict {
	for _, scope := range a.conf.Scopes {
		if !slices.Contains(a.req.Credentials.Scopes, scope) {
			a.req.Credentials.Challenge = a.challenges.scope
			return forbidden("the route requires the scope " + scope)
		}
	}
	return verdict.Verdict{}
}

// invalid refuses a proof that is no guess, such as an expired one. It is never limited, so its owner always learns why.
func (a *attempt) invalid(detail string) verdict.Verdict {
	a.req.Credentials.Challenge = a.challenges.invalid
	return verdict.Verdict{Reason: verdict.Unauthenticated, Detail: detail}
}

// guessedWrong refuses a wrong proof, and counts it for the client's address.
func (a *attempt) guessedWrong(detail string) verdict.Verdict {
	a.guessed = true
	if !a.dry && !a.tentative {
		if v := a.set.registry.guard.fail(a.address(), &a.set.failures); v.Refuses() {
			return v
		}
	}
	return a.invalid(detail)
}

var (
	deleted   = forbidden("the customer was deleted")
	suspended = forbidden("the customer is suspended")
)

func forbidden(detail string) verdict.Verdict {
	return verdict.Verdict{Reason: verdict.Forbidden, Detail: detail}
}

// unavailable refuses a request whose proof can't be checked now. It may be valid.
func unavailable(detail string) verdict.Verdict {
	return verdict.Verdict{Reason: verdict.Unauthenticated, Status: http.StatusServiceUnavailable, Detail: detail}
}
