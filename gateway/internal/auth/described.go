package auth

import (
	"weir/config"
	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/customer"
)

// Assume sets the caller of a request that is only described. It is the owner of key if that is not empty, or else the customer
// of that name. The scopes of the request's route apply to a key. No failure is counted. With spends, the key's use is noted.
func (s *Set) Assume(req *request.Request, name, key string, spends bool) verdict.Verdict {
	route := s.routes[req.Route]
	if route == nil {
		route = &Route{set: s, conf: &noAuth}
	}
	a := attempt{Route: route, req: req, dry: !spends}
	a.caller.Proof = request.Unproven
	v := a.assume(name, key)
	req.SetCaller(a.caller)
	return v
}

var noAuth config.RouteAuth

func (a *attempt) assume(name, secret string) verdict.Verdict {
	customers := a.set.registry.customers
	if secret != "" {
		key, result := a.lookUp(secret)
		switch {
		case result != customer.Unknown:
			return a.admitKey(key, result)
		case customers.Incomplete():
			return unavailable(notLoaded)
		}
		return a.invalid(unknownKey)
	}
	onlyKeys := a.issuers == nil && a.passwords == nil && a.service == nil && !a.certificate
	if onlyKeys && customers.Customer(name) == nil {
		if customers.Incomplete() {
			return unavailable(notLoaded)
		}
		return forbidden("there is no such customer")
	}
	return a.admitNamed(request.Assumed, name)
}
