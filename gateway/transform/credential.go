package transform

import (
	"cmp"
	"crypto/sha256"
	"slices"
	"strings"

	"weir/gateway/request"
	"weir/internal/config"
	"weir/internal/net/http1"
	"weir/limiter"
)

// This file tells the cache what an endpoint learns of the client, and which credentials it does not get.

// SendsInHeader reports whether a request header that the route sets or adds has dimension i in it.
func (t *Route) SendsInHeader(i int) bool {
	return slices.ContainsFunc(t.Request.add, func(f field) bool {
		return slices.ContainsFunc(f.value, func(p part) bool { return p.dim == i })
	})
}

// SendsAuthorization reports whether the route sets or adds an Authorization header of its own.
func (t *Route) SendsAuthorization() bool {
	return slices.ContainsFunc(t.Request.add, func(f field) bool { return strings.EqualFold(f.name, "authorization") })
}

// ClientCookies returns the client's cookies that the endpoint gets, as one list.
func (o *Outgoing) ClientCookies() string {
	r := o.Request
	if slices.Contains(o.Route.Request.Drop, "cookie") {
		return ""
	}
	if o.Route.keyCookie != "" {
		return http1.View(r.AppendCookiesExcept(nil, o.Route.keyCookie))
	}
	if i := r.Next("cookie", 0); i < 0 || !o.Forwards(i) {
		return ""
	}
	list, _ := r.Header("cookie")
	return list
}

// findCredentialFields returns the fields by which the endpoint can say that a response depends on a removed credential. There
// are none if it learns nothing of the caller, by auth or by a template.
func (t *Route) findCredentialFields(secrets *config.Secrets) (names []string) {
	a := t.conf.Auth
	if a == nil && len(t.Dimensions) == 0 {
		return nil
	}
	if a != nil {
		names = append(names, "authorization")
		if a.Accepts("key") {
			names = append(names, cmp.Or(strings.ToLower(a.Key.Header), "x-api-key"))
		}
		if a.Key.Cookie != "" {
			names = append(names, "cookie")
		}
	}
	for _, name := range t.Request.Drop {
		// Operators remove cookies in order to share responses. They prove something only to a forward-auth service.
		if secrets.Field(name) && (name != "cookie" || a.Accepts("forward")) {
			names = append(names, name)
		}
	}
	return names
}

// RemovedCredential implements cache.Credentialed. An API key or a user counts under each field that takes credentials,
// wherever the client has put it: the endpoint can't know the place, and Vary can't name a query parameter.
func (o *Outgoing) RemovedCredential(name string) (digest [sha256.Size]byte) {
	if !slices.Contains(o.Route.credentialFields, name) {
		return digest
	}
	r := o.Request
	text := r.Scratch[:0]
	if c := &r.Caller; c.Proof == request.ByKey || c.Proof == request.ByPassword {
		text = limiter.AppendPart(text, c.Name)
		text = limiter.AppendPart(text, c.KeyID)
	} else {
		for i := r.Next(name, 0); i >= 0; i = r.Next(name, i+1) {
			if !o.Forwards(i) {
				text = limiter.AppendPart(text, http1.View(r.Head.Value(i)))
			}
		}
	}
	if len(text) == 0 {
		return digest
	}
	r.Scratch = append(text, byte(r.Caller.Proof))
	return sha256.Sum256(r.Scratch)
}
