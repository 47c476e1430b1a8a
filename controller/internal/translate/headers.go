package translate

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"weir/controller/internal/weirconf"
	"weir/internal/config/routekeys"
)

// readHeaderFilter reports whether the filter changes headers, and if so adds it to headers.
func readHeaderFilter(headers *weirconf.Headers, filter gatewayv1.HTTPRouteFilter) bool {
	switch {
	case filter.RequestHeaderModifier != nil:
		headers.Request = readHeaderChanges(filter.RequestHeaderModifier)
	case filter.ResponseHeaderModifier != nil:
		headers.Response = readHeaderChanges(filter.ResponseHeaderModifier)
	default:
		return false
	}
	return true
}

func readHeaderChanges(spec *gatewayv1.HTTPHeaderFilter) *weirconf.HeaderChanges {
	// Only the first entry for a name counts, whatever its letter case.
	convert := func(headers []gatewayv1.HTTPHeader) (converted []weirconf.Header) {
		for _, h := range headers {
			isRepeated := slices.ContainsFunc(converted, func(c weirconf.Header) bool { return strings.EqualFold(c.Name, string(h.Name)) })
			if !isRepeated && !isManaged(string(h.Name)) {
				converted = append(converted, weirconf.Header{Name: string(h.Name), Value: h.Value})
			}
		}
		return converted
	}
	changes := &weirconf.HeaderChanges{
		Set:    convert(spec.Set),
		Add:    convert(spec.Add),
		Remove: slices.DeleteFunc(slices.Clone(spec.Remove), isManaged),
	}
	if len(changes.Set)+len(changes.Add)+len(changes.Remove) == 0 {
		return nil
	}
	return changes
}

// isManaged reports whether weir writes a header itself. Filters for Connection and Upgrade come from nginx, which needs them.
func isManaged(name string) bool {
	return routekeys.IsWireHeader(name) || strings.EqualFold(name, "host")
}

// clientHosts are the variables for the client's own Host header in ingress-nginx.
var clientHosts = []string{"$host", "$http_host", "$best_http_host"}

// hostOf returns the Host header that a filter sends to the backend, or "".
func hostOf(filter gatewayv1.HTTPRouteFilter) string {
	if filter.URLRewrite != nil {
		return string(ptr.Deref(filter.URLRewrite.Hostname, ""))
	}
	changes := ptr.Deref(filter.RequestHeaderModifier, gatewayv1.HTTPHeaderFilter{})
	for _, h := range slices.Concat(changes.Set, changes.Add) {
		if strings.EqualFold(string(h.Name), "host") && !slices.Contains(clientHosts, h.Value) {
			return h.Value
		}
	}
	return ""
}

// readHost sets the Host header that the rule's backends get. The last filter wins.
func (r *rule) readHost(filters []gatewayv1.HTTPRouteFilter) {
	var shared string
	for _, filter := range filters {
		shared = cmp.Or(hostOf(filter), shared)
	}
	for i, b := range r.backends {
		host := cmp.Or(b.host, shared)
		if i > 0 && host != r.settings.Rewrite.Host {
			r.fail(errors.New("the backendRefs of a rule must get the same Host header: set it in the rule's filters"))
		}
		r.settings.Rewrite.Host = host
	}
}
