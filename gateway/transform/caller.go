package transform

import (
	"slices"
	"strings"

	"weir/gateway/request"
	"weir/internal/config"
	"weir/internal/net/http1"
)

// This file tells the endpoint who called, and keeps credentials and forged identities from it.

// Withhold keeps a client's header fields and trailers of these names from the endpoint, in every spelling. Call it while the
// route is compiled.
func (t *Route) Withhold(names []string, rules *request.Rules) {
	for _, name := range names {
		name = strings.ToLower(name)
		rules.GuardName(name)
		t.guardsCaller = true
		t.withheld.Drop = append(t.withheld.Drop, name)
	}
}

// compileAuth sets what a route with auth changes.
func (t *Route) compileAuth(a *config.RouteAuth) {
	t.guardsCaller = true
	if !a.KeepCredentials {
		t.keyCookie = a.Key.Cookie
	}
	if t.keyCookie != "" {
		t.withheld.Drop = append(t.withheld.Drop, "cookie")
	}
	if t.CORS != nil {
		t.CORS.exposed += ", WWW-Authenticate"
	}
}

// withholds reports whether a client's field is a credential, or would forge an identity.
func (o *Outgoing) withholds(name []byte) bool {
	r := o.Request
	if r.Caller.UsedAuthorization && http1.EqualFold(name, "authorization") {
		return true
	}
	if s := r.Credentials.Service; s != nil {
		for _, f := range s.Endpoint {
			if strings.EqualFold(http1.View(name), f.Name) {
				return true
			}
		}
	}
	return o.Route.withheld.Drops(name)
}

// FilterTrailers marks the request's trailers that must not be sent on, and returns them.
func (o *Outgoing) FilterTrailers(trailers *http1.Head) *http1.Head {
	for i := range trailers.Fields {
		if o.withholds(trailers.Name(i)) {
			trailers.Fields[i].Hop = true
		}
	}
	return trailers
}

// addCaller adds the fields that name the caller. A field that the route removes or sets is left out.
func (o *Outgoing) addCaller(h *http1.Head) {
	t, r := o.Route, o.Request
	add := func(name, value string) {
		dropped := slices.ContainsFunc(t.Request.Drop, func(d string) bool { return strings.EqualFold(d, name) })
		if value != "" && !dropped {
			h.Add(name, value)
		}
	}
	add("Weir-Auth", r.Caller.Proof.String())
	add("Weir-Customer", r.Caller.Name)
	add("Weir-Plan", r.Caller.Plan)
	add("Weir-Key-Id", r.Caller.KeyID)
	if scopes := r.Credentials.Scopes; len(scopes) > 0 && !slices.Contains(t.Request.Drop, "weir-scopes") {
		b := append(h.Open("Weir-Scopes"), scopes[0]...)
		for _, scope := range scopes[1:] {
			b = append(append(b, ' '), scope...)
		}
		h.End(b)
	}

	cookiesReplaced := false
	if s := r.Credentials.Service; s != nil {
		for _, f := range s.Endpoint {
			add(f.Name, f.Value)
			cookiesReplaced = cookiesReplaced || f.Name == "Cookie"
		}
	}
	if t.keyCookie != "" && !cookiesReplaced {
		r.Scratch = r.AppendCookiesExcept(r.Scratch[:0], t.keyCookie)
		add("Cookie", http1.View(r.Scratch))
	}
}

// AddServiceFields adds to a response what a forward-auth service has for the client, such as Set-Cookie.
func (o *Outgoing) AddServiceFields(h *http1.Head) {
	if s := o.Request.Credentials.Service; s != nil {
		for _, f := range s.Client {
			h.Add(f.Name, f.Value)
		}
	}
}
