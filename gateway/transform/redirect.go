package transform

import (
	"bytes"
	"cmp"
	"regexp"
	"slices"
	"strings"

	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/config"
	"weir/internal/match/route"
	"weir/internal/net/http1"
)

// AppendLocation appends where the route redirects r to. It refuses a request that lacks what the URL's host is made of.
func (t *Route) AppendLocation(dst []byte, r *request.Request) ([]byte, verdict.Verdict) {
	if t.redirectsByHost && r.Host() == "" {
		return dst, verdict.Bad("cannot redirect because the request has no Host header")
	}
	normal, sent := r.NormalPath, r.SentPath
	if c := t.conf.Redirect; c != nil && c.ChangesPath() {
		normal, sent = redirectedPaths(c, normal, sent)
	}
	with := t.Redirect.appendTarget(dst, r, normal, sent)
	if lacksHost(http1.View(with[len(dst):])) {
		return dst, verdict.Bad("cannot redirect because the request is missing the value that determines the target host")
	}
	return with, verdict.Verdict{}
}

// appendTarget appends a redirect's URL. The text before the first group decides the host, whatever the groups hold.
func (t Template) appendTarget(dst []byte, r *request.Request, normal, sent string) []byte {
	first := slices.IndexFunc(t, func(p part) bool { return p.dim == partGroup })
	if first < 0 {
		return t.appendWithPath(dst, r, escaped, normal, sent)
	}
	url := t[:first].appendWithPath(nil, r, escaped, normal, sent)
	origin := originOfURL.Find(url)
	for i := first; i < len(t); i++ {
		form := escaped
		if t[i].dim == partGroup && !bytes.Contains(url, []byte("?")) {
			form = asSent
		}
		url = t[i:i+1].appendWithPath(url, r, form, normal, sent)
	}
	if path, query, _ := bytes.Cut(url, []byte("?")); len(query) == 0 {
		url = path
	}
	return append(append(dst, origin...), onSameHost("/"+string(url[len(origin):]))...)
}

var originOfURL = regexp.MustCompile(`^([A-Za-z][\w+.-]*:)?//[^/?#]*`)

// redirectedPaths changes both forms of a request's path. As in a rewrite, the normalised one decides, and the client's spelling
// is kept if it leads to the same.
func redirectedPaths(c *config.Redirect, normal, sent string) (newNormal, newSent string) {
	newNormal = redirectedPath(c, normal)
	if sent == normal {
		return newNormal, newNormal
	}
	newSent = redirectedPath(c, sent)
	want, _ := route.Normalize(nil, []byte(newNormal))
	if got, err := route.Normalize(nil, []byte(newSent)); err != nil || !bytes.Equal(got, want) {
		newSent = newNormal
	}
	return newNormal, newSent
}

// redirectedPath strips whole segments only. Unlike a rewrite, it adds no slash after the prefix if nothing follows.
func redirectedPath(c *config.Redirect, path string) string {
	if c.Path != "" {
		return onSameHost(c.Path)
	}
	if path == "*" { // The request is OPTIONS *.
		path = ""
	}
	rest := route.TrimPrefix(path, strings.TrimSuffix(c.StripPrefix, "/"))
	if n := len(route.EncodedSlash); len(rest) >= n && strings.EqualFold(rest[:n], route.EncodedSlash) {
		rest = "/" + rest[n:] // The router treated it as the separator after the prefix.
	}
	if rest != "" && rest[0] != '/' {
		rest = path
	}
	return onSameHost(cmp.Or(strings.TrimSuffix(c.Prefix, "/")+rest, "/"))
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
