package caching

import (
	"slices"
	"strings"

	"weir/gateway/cache"
	"weir/gateway/request"
	"weir/internal/base/credential"
	"weir/internal/net/http1"
)

// This file finds a request's credentials, and which of them the key keeps apart.

// Credentials implements cache.Query.User. A header or cookie counts if it comes from the client and reaches the
// endpoint. Of those that the route sets, only Authorization counts.
func (l *Lookup) Credentials() (c cache.Credentials) {
	note := func(name string, isKeyed bool) {
		if isKeyed {
			c.Keyed = true
		} else {
			c.Unkeyed = append(c.Unkeyed, name)
		}
	}
	r, route := l.out.Request, l.Route

	// What the gateway has verified.
	if r.Caller.Proof > request.Anonymous {
		c.Keyed = route.private
		c.Grouped = !route.private
	}
	if r.Caller.Proof == request.ByService { // the service may know more of the caller than it has said
		note(cache.NoField, route.private)
	}
	if r.Conn.ClientCert != nil {
		note(cache.NoField, l.keysCertificate())
	}
	if r.VerifiedToken() != nil || r.Credentials.Spare != nil {
		note(r.Rules.TokenHeader(), l.keysHeader(r.Rules.TokenHeader(), r.TokenField()))
	}

	// An endpoint that gets Authorization need not mark its responses private, whoever has set the header.
	if route.sendsAuthorization && !route.shared {
		note(cache.NoField, route.private && r.Caller.Proof > request.Anonymous)
	}

	// What only the endpoint can verify.
	for i := range r.Head.Fields {
		name := http1.View(r.Head.Name(i))
		if http1.EqualFold(name, "cookie") || !r.Rules.IsCredentialHeader(name) || !l.out.Forwards(i) {
			continue
		}
		if route.shared && !http1.EqualFold(name, "authorization") {
			continue
		}
		name = strings.Clone(strings.ToLower(name)) // A background refresh outlives the request.
		note(name, l.keysHeader(name, http1.View(r.Head.Value(i))))
	}
	if cookies := l.out.ClientCookies(); cookies != "" {
		note("cookie", l.keysCookies(cookies))
	}
	return c
}

// keysCertificate reports whether the key includes the client's certificate, or its common name.
func (l *Lookup) keysCertificate() bool {
	r := l.out.Request
	if l.Route.private && r.Caller.Proof == request.ByCertificate {
		return true
	}
	return slices.ContainsFunc(l.Route.keyedNames, func(d int) bool { return l.holds(d, r.Conn.ClientCert.Subject.CommonName) })
}

// keysHeader reports whether the key includes this value of a header, with or without a scheme such as Bearer.
func (l *Lookup) keysHeader(name, value string) bool {
	_, afterScheme, _ := strings.Cut(value, " ")
	if l.isProof(name, value) {
		return true
	}
	// An endpoint that gets Authorization may rely on caches not to share its response, even within a customer.
	isSharedAuthorization := name == "authorization" && !l.Route.private
	if !isSharedAuthorization && (l.isAPIKey(value) || l.isAPIKey(afterScheme)) {
		return true
	}
	return slices.ContainsFunc(l.Route.keyedHeaders, func(s keySource) bool {
		return s.name == name && (l.holds(s.dimension, value) || l.holds(s.dimension, afterScheme))
	})
}

// isProof reports whether addCaller has put this value of a header into the key.
func (l *Lookup) isProof(name, value string) bool {
	r := l.out.Request
	if checked, _ := r.Header(name); !l.Route.private || value != checked {
		return false
	}
	hasToken := r.Caller.Proof == request.ByToken || r.Credentials.Spare != nil
	switch {
	case hasToken && name == r.Rules.TokenHeader():
		return true
	case r.Caller.Proof == request.ByPassword:
		return name == "authorization"
	case r.Caller.Proof == request.ByService:
		return slices.ContainsFunc(l.Route.serviceHeaders, func(sent string) bool { return strings.EqualFold(sent, name) })
	}
	return false
}

// isAPIKey reports whether value is the API key that auth has accepted, and that keep_credentials passes on. The route
// decides who shares that key's responses.
func (l *Lookup) isAPIKey(value string) bool {
	r := l.out.Request
	return r.Caller.Proof == request.ByKey && value == r.Credentials.Key
}

// keysCookies reports whether the key keeps apart the users of a list of cookies. It does if it includes all of them.
// If it includes a session cookie, only the cookies that are named like a credential or session matter. A language
// cookie in the key says nothing about the others.
func (l *Lookup) keysCookies(list string) bool {
	if all, _ := l.out.Request.Header("cookie"); l.keysHeader("cookie", all) {
		return true
	}
	var hasSession, hasOthers bool
	var keyed []string
	for pair := range strings.SplitSeq(list, ";") {
		name, _, _ := strings.Cut(strings.TrimSpace(pair), "=")
		switch isKeyed, isSession := l.keysCookie(name); {
		case slices.Contains(keyed, name): // The key has only the first value.
			return false
		case isKeyed:
			keyed = append(keyed, name)
			hasSession = hasSession || isSession
		case credential.Named(name) || namesSession(name):
			return false
		case strings.TrimSpace(pair) != "":
			hasOthers = true
		}
	}
	return hasSession || !hasOthers
}

// keysCookie reports whether the key includes the first cookie of that name, and whether that cookie identifies a user.
func (l *Lookup) keysCookie(name string) (isKeyed, isSession bool) {
	if name == l.Route.keyCookie && l.isAPIKey(l.out.Request.Cookie(name)) {
		return true, false
	}
	for _, s := range l.Route.keyedCookies {
		if s.name == name && l.holds(s.dimension, l.out.Request.Cookie(name)) {
			return true, s.isSession
		}
	}
	return false, false
}

// holds reports whether a dimension has exactly this value. It doesn't if `values`, `trusted`, `normalize` or an
// expression has replaced the value by one that other clients have too.
func (l *Lookup) holds(dimension int, value string) bool {
	got, ok := l.out.Request.SentDimension(dimension)
	return ok && got == value
}
