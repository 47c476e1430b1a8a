package auth

import (
	"errors"
	"time"

	"weir/gateway/request"
	"weir/gateway/request/jwt"
	"weir/gateway/verdict"
	"weir/internal/customer"
)

// This file checks the caller of an open tunnel or stream again. That happens every second, so it goes by what the first proof
// has found: it never waits, runs bcrypt, calls a service or counts a failure.

// Holds reports whether the caller of a request that was admitted earlier still passes route, which may be nil. If so, it gives
// the request its caller's current customer and plan. A proof that can't be checked now, as while the issuer is down, holds.
func (s *Set) Holds(req *request.Request, route *Route) bool {
	if spare := req.Credentials.Spare; spare != nil && (spare.Expired(time.Now()) || s.checkSpareName(req).Refuses()) {
		return false
	}
	if route == nil {
		return s.holdsWithoutAuth(req)
	}
	a := attempt{Route: route, req: req}
	v := a.reprove()
	if !v.Refuses() {
		v = a.checkUnscoped()
	}
	switch {
	case v.Refuses() && v.Status != 0:
		return true
	case v.Refuses(), req.Caller.ProvenCustomer() != nil && a.caller.Customer == nil: // the customer has been deleted
		return false
	}
	req.SetCaller(a.caller)
	return true
}

// holdsWithoutAuth is Holds for a route that has no auth, or is gone. It may have had auth when the request came.
func (s *Set) holdsWithoutAuth(req *request.Request) bool {
	customers, caller := s.registry.customers, &req.Caller
	switch {
	case caller.Name == "":
		return true
	case caller.Proof == request.ByKey:
		key, result := customers.Verify(req.Credentials.Key, time.Now())
		return result == customer.Valid && !key.Customer.Suspended
	case caller.Proof == request.ByToken && req.VerifiedToken().Expired(time.Now()):
		return false
	}
	if c := customers.Customer(caller.Name); c != nil {
		return !c.Suspended
	}
	return caller.ProvenCustomer() == nil && !customers.Deleted(caller.Name) // a token may name a customer that never existed
}

// reprove checks the proof that admitted the request, if the route still accepts its kind.
func (a *attempt) reprove() verdict.Verdict {
	switch proof := a.req.Caller.Proof; {
	case proof == request.ByKey && a.conf.Accepts("key"):
		if key, result := a.lookUp(a.req.Credentials.Key); result != customer.Unknown {
			return a.admitKey(key, result)
		}
	case proof == request.ByToken:
		return a.reproveToken(a.req.VerifiedToken())
	case proof == request.ByPassword && a.passwords != nil:
		if u := a.passwords.users.Get().byName[a.req.Caller.Name]; u != nil && u.hash == a.req.Credentials.Password {
			return a.admitUser(u)
		}
	case proof == request.ByCertificate && a.certificate:
		if c := a.req.Conn.ClientCert; !time.Now().After(c.NotAfter) {
			return a.proveCertificate(c)
		}
	case proof == request.ByService && a.service != nil:
		return a.admitGranted(a.req.Credentials.Service)
	case proof == request.Anonymous && a.service != nil && a.conf.Forward.OnOutage == "open":
		return a.admitAnonymous()
	case (proof == request.Anonymous || proof == request.NotAsked) && a.conf.Optional:
		return a.admitAnonymous()
	}
	return a.invalid("the credential is no longer valid")
}

// reproveToken verifies the signature again only if the issuer's keys or settings have changed.
func (a *attempt) reproveToken(token *jwt.Token) verdict.Verdict {
	if token.Expired(time.Now()) {
		return a.invalid(jwt.ErrExpired.Error())
	}
	for _, from := range a.issuers {
		if from.verifier.Verified(token) {
			return a.readmitToken(token, from)
		}
	}
	iss, _ := token.Claim("iss")
	v := a.invalid("the token is not valid for any of the route's issuers")
	for _, from := range a.issuers {
		if !from.verifier.AcceptsIssuer(iss) {
			continue
		}
		verified, err := from.verifier.Recheck(a.req.Token())
		if err == nil {
			return a.readmitToken(verified, from)
		}
		if errors.Is(err, jwt.ErrNoKeys) {
			v = unavailable(err.Error())
		}
	}
	return v
}

// readmitToken judges a token that is still valid for one issuer entry. It chooses among the entries as the first proof did.
func (a *attempt) readmitToken(token *jwt.Token, valid *issuer) verdict.Verdict {
	chosen, from, err := a.chooseEntry(token, valid, func(v *jwt.Verifier) (*jwt.Token, error) {
		if v.Verified(token) {
			return token, nil
		}
		return v.Recheck(a.req.Token())
	})
	if err != nil {
		return unavailable(err.Error())
	}
	return a.admitToken(chosen, from)
}
