package transform

import (
	"strings"

	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/http1"
)

// AppendLocation appends where the route redirects r to. It refuses a request that lacks what the URL's host is made of.
func (t *Route) AppendLocation(dst []byte, r *request.Request) ([]byte, verdict.Verdict) {
	if t.redirectsByHost && r.Host() == "" {
		return dst, verdict.Bad("cannot redirect because the request has no Host header")
	}
	with := t.Redirect.appendAs(dst, r, escaped)
	if lacksHost(http1.View(with[len(dst):])) {
		return dst, verdict.Bad("cannot redirect because the request is missing the value that determines the target host")
	}
	return with, verdict.Verdict{}
}

// lacksHost reports whether a web URL has a place for a host, and that host or its first label is empty. Browsers would take
// the start of the path for the host. Other schemes, such as those of apps, need none.
func lacksHost(url string) bool {
	scheme, rest, found := strings.Cut(url, "//")
	return found && isWebScheme(scheme) && (rest == "" || strings.IndexByte("/?#:.", rest[0]) >= 0)
}

// isWebScheme reports whether the text before a URL's // stands for HTTP or HTTPS.
func isWebScheme(scheme string) bool {
	return scheme == "" || strings.EqualFold(scheme, "http:") || strings.EqualFold(scheme, "https:")
}
