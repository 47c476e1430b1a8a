package transform

import (
	"cmp"
	"crypto/sha256"
	"slices"
	"strings"

	"weir/config"
	"weir/gateway/request"
	"weir/internal/net/http1"
	"weir/limiter"
)

// This file tells the cache about the credentials that an endpoint does not get.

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
