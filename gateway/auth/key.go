package auth

import (
	"cmp"
	"strings"
	"time"

	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/customer"
	"weir/internal/net/http1"
)

// strongKey is the length from which a key is taken to be beyond guessing. Those that weir makes are longer.
const strongKey = 20

const (
	unknownKey = "the API key is not recognized"
	notLoaded  = "the gateway has not loaded its customers yet"
)

// placedKey returns the key from the header, parameter or cookie that is meant for keys alone, or "".
func (a *attempt) placedKey() (key string) {
	if a.keyHeader != "" {
		key, _ = a.req.Header(a.keyHeader)
	}
	for i := 0; key == "" && i < len(a.sdkHeaders); i++ {
		key, _ = a.req.Header(a.sdkHeaders[i])
	}
	if key == "" && a.keyParams != nil {
		key, _ = a.req.Query(a.keyParams[0])
	}
	if key == "" && a.conf.Key.Cookie != "" {
		key = a.req.Cookie(a.conf.Key.Cookie)
	}
	return key
}

// authorizationKey returns what may be a key in the two parts of the Authorization field, or "".
func (a *attempt) authorizationKey(scheme, credential string) string {
	switch {
	case a.keyAsBearer && http1.EqualFold(scheme, "bearer"):
		return credential
	case a.anyScheme && !http1.EqualFold(scheme, "basic"):
		return cmp.Or(credential, scheme)
	}
	return ""
}

// proveKey checks an API key. It reports false for an unknown one, which the caller must count if nothing else proves the request.
func (a *attempt) proveKey(secret string) (v verdict.Verdict, known bool) {
	guard := a.set.registry.guard
	guessable := len(secret) < strongKey && !guard.knows(secret)
	var turn turn
	if guessable {
		if v = turn.await(guard.keyGuesses, a.address()); v.Refuses() {
			return v, true
		}
	}
	key, result := a.lookUp(secret)
	if result == customer.Unknown && a.set.registry.customers.Incomplete() && !a.mayBeToken(secret) {
		return unavailable(notLoaded), true
	}
	if result == customer.Unknown {
		return verdict.Verdict{Reason: verdict.Unauthenticated, Detail: unknownKey}, false
	}
	if guessable {
		turn.refund()
		guard.remember(secret)
	}
	a.req.Credentials.Key = secret
	return a.admitKey(key, result), true
}

func (a *attempt) lookUp(secret string) (customer.Key, customer.Result) {
	if a.dry || a.by.Looks {
		return a.set.registry.customers.Peek(secret, time.Now())
	}
	return a.set.registry.customers.Verify(secret, time.Now())
}

// mayBeToken reports whether the route accepts tokens, and text has their three parts.
func (a *attempt) mayBeToken(text string) bool {
	return a.issuers != nil && strings.Count(text, ".") == 2
}

// noteRevokedKey counts a failure, so that the sender of a leaked key is listed. The sender still learns why it is refused.
func (a *attempt) noteRevokedKey() {
	a.revoked = true
	if !a.dry && !a.tentative {
		_ = a.set.registry.guard.fail(a.address(), &a.set.failures)
	}
}

// admitKey judges a key that the directory knows.
func (a *attempt) admitKey(key customer.Key, result customer.Result) verdict.Verdict {
	a.caller.Name, a.caller.KeyID = key.Customer.Name, key.ID
	switch result {
	case customer.Valid:
	case customer.Expired:
		return a.invalid("the API key has expired")
	default:
		a.noteRevokedKey()
		return a.invalid("the API key has been revoked")
	}
	a.caller.Proof = request.ByKey
	a.req.Credentials.KeyPlaces = a.places
	a.caller.Customer, a.caller.Plan = key.Customer, cmp.Or(key.Customer.Plan, a.conf.DefaultPlan)
	a.req.Credentials.Scopes = append(a.req.Credentials.Scopes, key.Scopes...)
	if v := a.checkSuspension(); v.Refuses() {
		return v
	}
	return a.checkScopes()
}
