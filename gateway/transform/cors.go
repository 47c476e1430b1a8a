package transform

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/config"
	"weir/internal/net/http1"
)

// CORS is a route's policy for scripts of other origins (the CORS protocol of the Fetch standard).
type CORS struct {
	conf    *config.CORS
	origins []string // in lower case; one * stands for any subdomains. nil: every origin
	methods []string // nil: every method
	headers []string // in lower case; nil: whatever a script asks for
	exposed string
}

// corsFields are the response fields that a route with cors takes away from its endpoints.
var corsFields = []string{"access-control-allow-origin", "access-control-allow-credentials", "access-control-allow-methods",
	"access-control-allow-headers", "access-control-max-age"}

// exposedFields are the fields of the gateway's own that scripts may read.
const exposedFields = "Retry-After, RateLimit, RateLimit-Policy, X-RateLimit-Limit, X-RateLimit-Remaining, X-RateLimit-Reset, Weir-Reason, Grpc-Status, Grpc-Message, Grpc-Status-Details-Bin"

func compileCORS(c *config.CORS) *CORS {
	list := func(from []string, spell func(string) string) (to []string) {
		if slices.Contains(from, "*") {
			return nil
		}
		for _, s := range from {
			to = append(to, spell(s))
		}
		return to
	}
	k := &CORS{origins: list(c.Origins, strings.ToLower), methods: list(c.Methods, strings.ToUpper), headers: list(c.Headers, strings.ToLower)}
	if len(c.Methods) == 0 {
		k.methods = []string{"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE"}
	}
	k.conf, k.exposed = c, strings.Join(append([]string{exposedFields}, c.ExposeHeaders...), ", ")
	return k
}

// allowedOrigin returns the value of Access-Control-Allow-Origin for r, or "" if its origin is not allowed.
func (c *CORS) allowedOrigin(r *request.Request) string {
	if c.origins == nil {
		return "*"
	}
	origin, _ := r.Header("origin")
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

// allow adds the fields that admit the origin of r, and reports whether it is allowed.
func (c *CORS) allow(h *http1.Head, r *request.Request) bool {
	origin := c.allowedOrigin(r)
	if origin == "" {
		return false
	}
	h.Add("Access-Control-Allow-Origin", origin)
	if c.conf.Credentials {
		h.Add("Access-Control-Allow-Credentials", "true")
	}
	return true
}

// AddFields adds the CORS fields of the response to a request that is no preflight.
func (c *CORS) AddFields(h *http1.Head, r *request.Request) {
	if c.origins != nil {
		h.Add("Vary", "Origin")
	}
	if c.allow(h, r) {
		h.Add("Access-Control-Expose-Headers", c.exposed)
	}
}

// JudgePreflight refuses a preflight that announces a request which c does not allow.
func (c *CORS) JudgePreflight(r *request.Request) verdict.Verdict {
	refuse := func(what string) verdict.Verdict {
		return verdict.Verdict{Reason: verdict.BadRequest, Status: http.StatusForbidden, Detail: what + " is not allowed by the route's CORS settings"}
	}
	switch method, _ := r.Header("access-control-request-method"); {
	case c.allowedOrigin(r) == "":
		return refuse("the origin")
	case c.methods != nil && !slices.Contains(c.methods, method):
		return refuse("the method")
	case c.headers != nil && slices.ContainsFunc(r.AnnouncedFields(), func(name string) bool { return !slices.Contains(c.headers, name) }):
		return refuse("a requested header")
	}
	return verdict.Verdict{}
}

// AddPreflightFields adds the CORS fields of the response to a preflight.
func (c *CORS) AddPreflightFields(h *http1.Head, r *request.Request, allowed bool) {
	h.Add("Vary", "Origin, Access-Control-Request-Method, Access-Control-Request-Headers")
	if !allowed || !c.allow(h, r) {
		return
	}
	methods, _ := r.Header("access-control-request-method")
	if c.methods != nil {
		methods = strings.Join(c.methods, ", ")
	}
	h.Add("Access-Control-Allow-Methods", methods)
	if names := r.AnnouncedFields(); len(names) > 0 {
		h.Add("Access-Control-Allow-Headers", strings.Join(names, ", "))
	}
	if names := c.conf.ExposeHeaders; len(names) > 0 { // Browsers ignore it here, but the Gateway API requires it.
		h.Add("Access-Control-Expose-Headers", strings.Join(names, ", "))
	}
	h.AddInt("Access-Control-Max-Age", int64(c.conf.MaxAge/time.Second))
}
