package transform

import (
	"net/url"
	"regexp"
	"strings"

	"weir/gateway/pool"
	"weir/internal/base/mono"
	"weir/internal/match/route"
	"weir/internal/net/http1"
)

// This file lets an application work below a prefix that the route strips.

const forwardedPrefix = "x-forwarded-prefix"

// strippedPrefix returns what the route takes off this request's path, without a trailing slash.
func (o *Outgoing) strippedPrefix() string {
	if path := o.Request.NormalPath; route.TrimPrefix(path, o.Route.path.Strip) == path {
		return ""
	}
	return strings.TrimSuffix(o.Route.path.Strip, "/")
}

var plainPrefix = regexp.MustCompile(`^(/[\w~-][\w.~%-]*)+/?$`)

// ForwardedPrefix returns the X-Forwarded-Prefix that the route sends, or "". It begins with that of a trusted proxy.
func (o *Outgoing) ForwardedPrefix() string {
	if !o.Route.conf.Rewrite.ForwardPrefix {
		return ""
	}
	outer := ""
	if o.Request.Trusted {
		outer, _ = o.Request.Header(forwardedPrefix)
	}
	if !plainPrefix.MatchString(outer) { // The proxy may have passed on a client's, such as //evil.example.
		outer = ""
	}
	return strings.TrimSuffix(outer, "/") + o.strippedPrefix()
}

// mount says where an application's paths are for one client.
type mount struct {
	clientHost, sentHost string
	stripped, added      string
	forwarded            string
	endpoint             string // It is empty before one is chosen.
	isHTTPS              bool   // whether the client uses HTTPS

	listener  string
	leadsAway func(listener, host, target string) bool // see Route.LeadsAway; may be nil
}

func (o *Outgoing) mount() mount {
	return mount{
		clientHost: o.Request.Authority,
		sentHost:   o.Route.conf.Rewrite.Host,
		stripped:   o.strippedPrefix(),
		added:      strings.TrimSuffix(o.Route.path.Prefix, "/"),
		forwarded:  o.ForwardedPrefix(),
		isHTTPS:    o.Request.HTTPS,
		listener:   o.Request.Listener,
		leadsAway:  o.Route.LeadsAway,
	}
}

// FixingLocation returns a receiver that applies FixLocation, if the route asks for that. It may outlive the request.
func (o *Outgoing) FixingLocation(next pool.Receiver) pool.Receiver {
	if !o.Route.conf.Rewrite.FixLocation {
		return next
	}
	m := o.mount()
	m.clientHost = strings.Clone(m.clientHost)
	m.forwarded = strings.Clone(m.forwarded)
	return &locationFixer{next, m}
}

type locationFixer struct {
	pool.Receiver
	mount mount
}

// From tells the fixer which endpoint responds.
func (f *locationFixer) From(endpoint string) { f.mount.endpoint = endpoint }

func (f *locationFixer) Head(h *http1.Head, at mono.Time) {
	f.mount.fix(h)
	f.Receiver.Head(h, at)
}

// FixLocation undoes the route's prefixes in the Location and the cookies of an endpoint's response.
func (o *Outgoing) FixLocation(response *http1.Head) {
	m := o.mount()
	m.endpoint = o.Visit.Endpoint
	m.fix(response)
}

func (m mount) fix(response *http1.Head) {
	if i := response.Next("location", 0); i >= 0 {
		response.SetValue(i, m.publicLocation(string(response.Value(i))))
	}
	for i := response.Next("set-cookie", 0); i >= 0; i = response.Next("set-cookie", i+1) {
		cookie := string(response.Value(i))
		if public := m.publicCookie(cookie); public != cookie {
			response.SetValue(i, public)
		}
	}
}

// publicCookie maps the Path of a Set-Cookie value. A cookie for the whole site stays, as other applications may share it, and a
// __Host- cookie needs Path=/.
func (m mount) publicCookie(cookie string) string {
	parts := strings.Split(cookie, ";")
	for i := 1; i < len(parts); i++ { // The first part is the cookie itself, whose name may be path.
		name, path, _ := strings.Cut(parts[i], "=")
		path = strings.Trim(path, " \t")
		isPath := strings.EqualFold(strings.Trim(name, " \t"), "path") && strings.HasPrefix(path, "/")
		if !isPath || path == "/" || m.isPublicCookiePath(path) {
			continue
		}
		if public, ok := m.publicPath(path); ok {
			parts[i] = name + "=" + public
		}
	}
	return strings.Join(parts, ";")
}

// isPublicCookiePath reports whether a cookie's path has the route's prefix already. Applications are often configured with it.
func (m mount) isPublicCookiePath(path string) bool {
	isEndpoints := len(m.added) > len(m.stripped) && isBelow(path, m.added)
	return m.stripped != "" && isBelow(path, m.stripped) && !isEndpoints
}

// publicLocation returns a URL of the endpoint as the client must ask for it. Relative paths and other sites' URLs stay.
func (m mount) publicLocation(location string) string {
	origin, host, path := splitOrigin(location)
	switch {
	case origin == "" && !strings.HasPrefix(path, "/"):
		return location
	case origin == "":
	case isSameHost(host, m.clientHost):
		if m.isHTTPS && strings.EqualFold(origin, "http://"+host) {
			origin = "https://" + m.clientHost
		}
		location = origin + path
	case isSameHost(host, m.sentHost), isSameHost(host, m.endpoint), m.isRewrittenHost(host):
		origin = ""
	case m.hasEndpointsPort(origin, host):
		origin = m.publicOrigin(strings.TrimSuffix(origin, host))
		location = origin + path
	default:
		return location
	}
	if origin != "" && m.isOtherApplication(path) {
		return location
	}
	if public, ok := m.publicPath(path); ok {
		return origin + public
	}
	return location
}

// publicPath returns a path of the endpoint as the client must ask for it, or false if the route doesn't lead there.
func (m mount) publicPath(path string) (_ string, ok bool) {
	if !m.hasPrefix(path) {
		if !isBelow(path, m.added) {
			return "", false
		}
		path = path[len(m.added):]
		if !m.hasPrefix(path) {
			path = m.stripped + path
		}
	}
	return "/" + strings.TrimLeft(path, "/\\\t"), true // Browsers would read two slashes as the start of a host.
}

// hasPrefix reports whether an application that was told its prefix has used it, with or without the part of a proxy in front.
func (m mount) hasPrefix(path string) bool {
	if m.forwarded == "" {
		return false
	}
	path = decodedPath(path)
	return isBelow(path, decodedPath(m.forwarded)) || (m.stripped != "" && isBelow(path, decodedPath(m.stripped)))
}

// isOtherApplication reports whether a path and query on the client's host belong to other servers than the route's.
func (m mount) isOtherApplication(target string) bool {
	host := strings.TrimSuffix(m.clientHost, ":"+(&url.URL{Host: m.clientHost}).Port())
	return m.leadsAway != nil && m.leadsAway(m.listener, strings.ToLower(host), target)
}

// isRewrittenHost reports whether a host is the one from rewrite.host, with the endpoint's port.
func (m mount) isRewrittenHost(host string) bool {
	client, endpoint := url.URL{Host: m.clientHost}, url.URL{Host: m.endpoint}
	return !strings.EqualFold(m.sentHost, client.Hostname()) && strings.EqualFold(host, m.sentHost+":"+endpoint.Port())
}

// hasEndpointsPort reports whether a URL has the client's host name with the endpoint's own port, which the client's can replace.
func (m mount) hasEndpointsPort(origin, host string) bool {
	named := url.URL{Host: host}
	client := url.URL{Host: m.clientHost}
	endpoint := url.URL{Host: m.endpoint}
	port := named.Port()
	if port == "" && strings.EqualFold(origin, "http://"+host) {
		port = "80"
	}
	if !m.isHTTPS && client.Port() != "" && strings.EqualFold(origin, "https://"+host) {
		return false // The client's port doesn't speak HTTPS.
	}
	return port != "" && port == endpoint.Port() && strings.EqualFold(named.Hostname(), client.Hostname())
}

// publicOrigin returns the client's host behind a scheme such as http://. It upgrades the scheme, but never downgrades it.
func (m mount) publicOrigin(scheme string) string {
	if m.isHTTPS && strings.EqualFold(scheme, "http://") {
		scheme = "https://"
	}
	return scheme + m.clientHost
}

// isSameHost compares two hosts, and ignores the default ports of both HTTP and HTTPS. An endpoint may not know the client's scheme.
func isSameHost(a, b string) bool {
	withoutPort := func(host string) string { return strings.TrimSuffix(strings.TrimSuffix(host, ":80"), ":443") }
	return b != "" && strings.EqualFold(withoutPort(a), withoutPort(b))
}

// splitOrigin splits a web URL before its path. Any other text is returned as rest.
func splitOrigin(text string) (origin, host, rest string) {
	scheme, after, found := strings.Cut(text, "//")
	if !found || !isWebScheme(scheme) {
		return "", "", text
	}
	end := strings.IndexAny(after+"/", "/?#")
	return scheme + "//" + after[:end], after[:end], after[end:]
}

// decodedPath returns a path without its query and percent-encoding. An invalid encoding stays as it is.
func decodedPath(path string) string {
	path = path[:strings.IndexAny(path+"?", "?#")]
	if decoded, err := url.PathUnescape(path); err == nil {
		return decoded
	}
	return path
}

// isBelow reports whether a path, which may have a query or ;parameters, begins with the whole segments of prefix.
func isBelow(path, prefix string) bool {
	rest, ok := strings.CutPrefix(path, prefix)
	return ok && (rest == "" || strings.IndexByte("/?#;", rest[0]) >= 0)
}
