package caching

import (
	"slices"
	"strings"

	"weir/gateway/request"
	"weir/gateway/transform"
	"weir/internal/config"
)

// This file finds the dimensions in a route's key.

// A keySource is a header or cookie that a dimension in the key reads.
type keySource struct {
	name      string
	dimension int
	isSession bool // whether the cookie or its dimension is named like a session
}

// compileKey sets the dimensions in r's key, and returns their names in its order.
func (r *Route) compileKey(c *config.Route, rules *request.Rules, t *transform.Route) (names []string) {
	for _, name := range c.Cache.Key {
		r.Key = append(r.Key, rules.Index(name))
	}
	groupsCallers := func(d int) bool { return rules.IsCallerDimension(d) && rules.Dimensions[d].Name != "key_id" }
	r.private = c.Auth != nil && !c.Cache.Shared && !slices.ContainsFunc(r.Key, groupsCallers)
	r.sendsAuthorization = t.SendsAuthorization()
	r.Key = append(r.Key, t.QueryDimensions...) // another query gets another response

	if c.PoolBy != "" { // and so does another pool
		r.Key = append(r.Key, rules.Index(c.PoolBy))
	}
	for i := range rules.Dimensions {
		d := &rules.Dimensions[i]
		reachesEndpoint := d.IsTrusted() || t.SendsInHeader(i)
		if !reachesEndpoint || d.IsAddressOrID() {
			continue
		}
		r.implied = append(r.implied, i)
		if d.IsTrusted() {
			r.trustedHeaders = append(r.trustedHeaders, d.SourceHeaders()...)
		}
	}
	for _, i := range slices.Concat(r.Key, r.implied) {
		r.noteSources(i, &rules.Dimensions[i])
		names = append(names, rules.Dimensions[i].Name)
	}
	return names
}

// noteSources notes the credentials that dimension i can bring into the key.
func (r *Route) noteSources(i int, d *request.Dimension) {
	for _, name := range d.ReadHeaders() {
		r.keyedHeaders = append(r.keyedHeaders, keySource{name: name, dimension: i})
	}
	for _, name := range d.SourceCookies() {
		isSession := namesSession(name) || namesSession(d.Name)
		r.keyedCookies = append(r.keyedCookies, keySource{name: name, dimension: i, isSession: isSession})
	}
	if d.IsCommonName() {
		r.keyedNames = append(r.keyedNames, i)
	}
}

// namesSession reports whether a cookie's name says that its value identifies a user. This is narrower than being named like a
// credential, as cookie_consent and sort_key are.
func namesSession(name string) bool {
	name = strings.ToLower(name)
	return strings.Contains(name, "sess") || strings.HasSuffix(name, "sid") ||
		strings.Contains(name, "token") || strings.Contains(name, "jwt")
}

// addDimensions adds the request's dimensions to the key.
func (l *Lookup) addDimensions(r *request.Request) {
	for _, d := range l.Route.Key {
		l.key.Add(r.SentDimension(d))
	}
	for _, d := range l.Route.implied {
		l.key.Add(r.PayerValue(d)) // It leaves out the customer of an anonymous caller, which is the client's address.
	}
	// The endpoint gets these headers even if the dimension rejects the value or its sender.
	for _, name := range l.Route.trustedHeaders {
		l.key.Add(r.Header(name))
	}
}
