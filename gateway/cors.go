package gateway

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"weir/config"
)

// cors is a route's policy for scripts of other origins (the CORS protocol of the Fetch standard).
type cors struct {
	origins []string // in lower case; one * stands for any subdomains. nil: every origin
	methods []string // nil: every method
	headers []string // in lower case; nil: whatever a script asks for

	// Header lines for an origin that is allowed.
	onResponse, onPreflight string
}

// corsFields are the response fields that a route with cors takes away from its endpoints.
var corsFields = []string{"access-control-allow-origin", "access-control-allow-credentials", "access-control-allow-methods",
	"access-control-allow-headers", "access-control-max-age"}

// exposedFields are the fields of the gateway's own that scripts may read.
const exposedFields = "Retry-After, RateLimit, RateLimit-Policy, X-RateLimit-Limit, X-RateLimit-Remaining, X-RateLimit-Reset, Weir-Reason, Grpc-Status, Grpc-Message"

func compileCORS(c *config.CORS) *cors {
	list := func(from []string, spell func(string) string) (to []string) {
		if slices.Contains(from, "*") {
			return nil
		}
		for _, s := range from {
			to = append(to, spell(s))
		}
		return to
	}
	k := &cors{origins: list(c.Origins, strings.ToLower), methods: list(c.Methods, strings.ToUpper), headers: list(c.Headers, strings.ToLower)}
	if len(c.Methods) == 0 {
		k.methods = []string{"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE"}
	}
	credentials := ""
	if c.Credentials {
		credentials = "Access-Control-Allow-Credentials: true\r\n"
	}
	k.onResponse = fmt.Sprintf("%sAccess-Control-Expose-Headers: %s\r\n", credentials, strings.Join(append([]string{exposedFields}, c.ExposeHeaders...), ", "))
	k.onPreflight = fmt.Sprintf("%sAccess-Control-Max-Age: %d\r\n", credentials, c.MaxAge/time.Second)
	return k
}

// allowedOrigin returns the value of Access-Control-Allow-Origin for x, or "" if its origin is not allowed.
func (c *cors) allowedOrigin(x *Exchange) string {
	if c.origins == nil {
		return "*"
	}
	origin, _ := x.car.Field("origin")
	lower := strings.ToLower(origin)
	for _, pattern := range c.origins {
		scheme, domain, wild := strings.Cut(pattern, "*")
		sub, hasScheme := strings.CutPrefix(lower, scheme)
		sub, hasDomain := strings.CutSuffix(sub, domain)
		if hasScheme && hasDomain && wild == (sub != "") && !strings.ContainsAny(sub, "/:@?#\\, ") {
			return origin
		}
	}
	return ""
}

// appendFields appends the CORS fields of the response to x. A refused preflight gets none.
func (c *cors) appendFields(h []byte, x *Exchange) []byte {
	switch {
	case x.preflight:
		h = append(h, "Vary: Origin, Access-Control-Request-Method, Access-Control-Request-Headers\r\n"...)
	case c.origins != nil:
		h = append(h, "Vary: Origin\r\n"...)
	}
	origin := c.allowedOrigin(x)
	if origin == "" || x.preflight && x.verdict.Reason != Pass {
		return h
	}
	h = appendField(h, config.HeaderValue{Name: "Access-Control-Allow-Origin", Value: origin})
	if !x.preflight {
		return append(h, c.onResponse...)
	}
	method, _ := x.car.Field("access-control-request-method")
	if c.methods != nil {
		method = strings.Join(c.methods, ", ")
	}
	h = appendField(h, config.HeaderValue{Name: "Access-Control-Allow-Methods", Value: method})
	if names := x.announcedFields(); len(names) > 0 {
		h = appendField(h, config.HeaderValue{Name: "Access-Control-Allow-Headers", Value: strings.Join(names, ", ")})
	}
	return append(h, c.onPreflight...)
}

// judgePreflight sets x.preflight if the gateway answers this OPTIONS request itself, and then says how. The route that decides is
// that of the request to come, so a route that matches on methods or header fields needs no twin for OPTIONS.
func (x *Exchange) judgePreflight() Verdict {
	method, _ := x.car.Field("access-control-request-method")
	if _, ok := x.car.Field("origin"); !ok || method == "" {
		return Verdict{}
	}
	x.announced = method
	v := x.findRoute()
	x.announced = ""
	if x.route == nil || x.route.response.cors == nil {
		x.route = nil
		return Verdict{}
	}
	x.preflight = true
	refuse := func(what, key string) Verdict {
		return Verdict{Reason: BadRequest, Status: http.StatusForbidden, Detail: what + " is not among the route's cors." + key}
	}
	switch c := x.route.response.cors; {
	case c.allowedOrigin(x) == "":
		return refuse("the origin", "origins")
	case c.methods != nil && !slices.Contains(c.methods, method):
		return refuse("the method", "methods")
	case c.headers != nil && slices.ContainsFunc(x.announcedFields(), func(name string) bool { return !slices.Contains(c.headers, name) }):
		return refuse("a header field", "headers")
	}
	return v
}

// announcedFields returns the names, in lower case, of the header fields that a preflight asks to send.
func (x *Exchange) announcedFields() []string {
	list, _ := x.car.Field("access-control-request-headers")
	return strings.FieldsFunc(strings.ToLower(list), func(c rune) bool { return c == ',' || c == ' ' || c == '\t' })
}

// Announces implements route.Preflight.
func (x *Exchange) Announces(name string) bool {
	return x.announced != "" && slices.Contains(x.announcedFields(), name)
}
