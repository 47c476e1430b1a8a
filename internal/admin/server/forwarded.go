package server

import (
	"net/http"
	"slices"
	"strings"

	"weir/internal/admin/api"
)

// The request headers that proxies add, in net/http's spelling.
// X-Request-Id and tracing headers are not among them, because direct clients send those too.
var (
	forwardingPrefixes = []string{"X-Forwarded", "X-Original-", "X-Envoy-"}
	forwardingHeaders  = []string{
		"Forwarded", "Via", "Weir-Hops", "X-Real-Ip", "X-Client-Ip", "True-Client-Ip", "Cf-Connecting-Ip", "Cdn-Loop", "X-Varnish",
	}
)

// forwarded says why r must be refused as a call through a proxy, or returns "". Such a call comes from loopback, but
// anybody may have sent it.
func (n *settings) forwarded(r *http.Request) string {
	if len(n.tokens) > 0 || IsProbe(r.URL.Path) {
		return ""
	}
	const rule = "Because admin.tokens is not set, requests through a proxy are not accepted. "
	var found []string
	for name := range r.Header {
		hasPrefix := func(prefix string) bool { return strings.HasPrefix(name, prefix) }
		if slices.Contains(forwardingHeaders, name) || slices.ContainsFunc(forwardingPrefixes, hasPrefix) {
			found = append(found, name)
		}
	}
	switch {
	case len(found) > 0:
		return rule + "This request has the header " + api.Quote(slices.Min(found)) +
			". Connect directly, or set admin.tokens and send a token."
	case !r.ProtoAtLeast(1, 1):
		return rule + "This request uses HTTP/1.0, as nginx does by default. Connect directly with HTTP/1.1, or set admin.tokens and send a token."
	}
	return ""
}
