package cache

import (
	"slices"
	"strings"
)

// This file decides whether the response to one user may go to others.

// Credentials describes what identifies the user of a request. The zero value is an anonymous request.
type Credentials struct {
	// Unkeyed holds the lower-case names of the fields with a credential that the key doesn't include. A credential that is
	// no field, such as a client certificate, is listed as [NoField].
	Unkeyed []string

	Keyed   bool // whether the key includes a credential
	Grouped bool // whether the caller is authenticated, and the route lets it share responses with other callers
}

// NoField stands for a credential that Vary can't name.
const NoField = ""

// credentials returns the request's credentials, without a cookie that the policy ignores.
func (q *Query) credentials() (c Credentials) {
	if q.User != nil {
		c = q.User.Credentials()
	} else {
		for _, name := range [...]string{"authorization", "cookie"} {
			if has(q.Request, name) {
				c.Unkeyed = append(c.Unkeyed, name)
			}
		}
	}
	if q.Policy.IgnoreCookies {
		c.Unkeyed = slices.DeleteFunc(c.Unkeyed, func(name string) bool { return name == "cookie" })
	}
	return c
}

func (c *Credentials) isAnonymous() bool { return len(c.Unkeyed) == 0 && !c.Keyed && !c.Grouped }

// exposure says which credentials of a request neither the key nor Vary keeps apart.
type exposure uint8

const (
	noCredential exposure = iota
	cookieOnly
	otherCredential
)

// exposure returns what is left of c for a response that is selected by vary.
func (c *Credentials) exposure(vary []varyField) exposure {
	left := noCredential
	for _, name := range c.Unkeyed {
		switch {
		case varies(vary, name):
		case name == "cookie":
			left = cookieOnly
		default:
			return otherCredential
		}
	}
	return left
}

// sharing returns Stores if every request that selects s may get it, and otherwise the reason why not.
// Unlike RFC 9111, section 3.5, must-revalidate doesn't suffice: applications put it on personal responses.
func (f *Flight) sharing(s *variant) Fate {
	switch left := f.credentials.exposure(s.vary); {
	case left == otherCredential && !s.public:
		return Forbidden
	case left == cookieOnly && !s.public && !s.asset:
		return Cookie
	case f.mayBeOwn(s):
		return Cookie
	}
	return Stores
}

// mayBeOwn reports whether s may be one user's own, even if it is public. With max-age=0 or no-cache, the server
// expects to check each user, and Express sends that with private files too. Validation doesn't make such a response
// safe to store, because two users' files can have the same date or ETag.
func (f *Flight) mayBeOwn(s *variant) bool {
	if s.reusable(s.born) {
		return false
	}
	sharesWithGroup := f.credentials.Grouped && !varies(s.vary, "authorization")
	return sharesWithGroup || f.credentials.exposure(s.vary) != noCredential
}

// speaksForBase reports whether f's response shows what the other requests that select f.base would get.
func (f *Flight) speaksForBase() bool {
	return f.base != nil && f.credentials.exposure(f.base.vary) == noCredential
}

// refusesCookies reports whether r has a Set-Cookie that keeps it from being stored. RFC 9111 would allow that, but
// session middleware adds its cookie to responses that the application has marked public.
func (f *Flight) refusesCookies(r Response, d *directives) bool {
	return !f.policy.IgnoreCookies && has(r, "set-cookie") && !slices.Contains(d.withheld, "set-cookie")
}

// The media types of images, fonts, CSS and JavaScript, including those of older servers.
var (
	assetPrefixes = []string{"image/", "font/", "application/font-", "application/x-font-"}
	assetTypes    = []string{
		"text/css", "text/javascript", "application/javascript", "application/x-javascript", "text/ecmascript",
		"application/ecmascript", "application/vnd.ms-fontobject",
	}
)

// isAsset reports whether r is an image, a font, CSS or JavaScript. The URL's extension doesn't count, because many
// applications answer /account/x.css with the account page.
func isAsset(r Response) bool {
	media := mediaType(r)
	return slices.ContainsFunc(assetTypes, func(name string) bool { return is(media, name) }) ||
		slices.ContainsFunc(assetPrefixes, func(prefix string) bool { return begins(media, prefix) })
}

// mediaType returns Content-Type without its parameters.
func mediaType(r Response) string {
	media, _, _ := strings.Cut(first(r, "content-type"), ";")
	return trim(media)
}
