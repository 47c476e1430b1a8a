package translate

import (
	"cmp"
	"slices"

	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"weir/controller/internal/workload"
)

// listener is a listener of a Gateway or of a ListenerSet.
type listener struct {
	gatewayv1.Listener
	owner     client.Object
	ownerKind string

	kinds        []string // These kinds of route can attach.
	certificates []*keyPair
	clientAuth   *clientAuth
	bindings     []*binding
	policies     []*policy // its own Policies, and then the Gateway's

	// ownsHost is set if the listener has won its port and host name. It keeps them if it has filters or a broken
	// certificate, so that its requests never reach another listener's routes.
	ownsHost     bool
	isConflicted bool
	refusal      *problem // It says why the listener is not accepted.
	unresolved   *problem // It names a broken reference.
}

func (l *listener) host() string { return string(ptr.Deref(l.Hostname, "")) }

func (l *listener) isHTTPS() bool { return l.Protocol == gatewayv1.HTTPSProtocolType }

func (l *listener) isSupported() bool { return l.isHTTPS() || l.Protocol == gatewayv1.HTTPProtocolType }

// serves reports whether the listener is in the configuration.
func (l *listener) serves() bool {
	return l.refusal == nil && (!l.isHTTPS() || len(l.certificates) > 0)
}

// resolveListeners decides about each listener, in order of precedence.
func (x *index) resolveListeners(g *gateway) {
	for i, l := range g.listeners {
		l.readKinds()
		l.refusal = g.conflictOf(i)
		l.isConflicted = l.refusal != nil
		l.refusal = cmp.Or(l.refusal, l.unsupported())
		l.ownsHost = l.refusal == nil
		// A filter may be a guard, so the listener must not serve without it.
		if l.ownsHost && l.Filters != nil && len(l.Filters.Requests) > 0 {
			l.refusal = problemf(gatewayv1.ListenerReasonUnsupportedValue, "filters on a listener are not supported: use a Policy")
		}
		if l.isHTTPS() {
			x.resolveCertificates(l)
			x.resolveClientAuth(g, l)
		}
	}
}

func (l *listener) readKinds() {
	if !l.isSupported() {
		return
	}
	supported := []string{kindHTTPRoute, kindGRPCRoute}
	if l.AllowedRoutes == nil || len(l.AllowedRoutes.Kinds) == 0 {
		l.kinds = supported
		return
	}
	for _, k := range l.AllowedRoutes.Kinds {
		switch kind := string(k.Kind); {
		case ptr.Deref(k.Group, gatewayv1.GroupName) != gatewayv1.GroupName || !slices.Contains(supported, kind):
			l.unresolved = problemf(gatewayv1.ListenerReasonInvalidRouteKinds, "the kind %s is not supported: use HTTPRoute or GRPCRoute", kind)
		case !slices.Contains(l.kinds, kind):
			l.kinds = append(l.kinds, kind)
		}
	}
}

// conflictOf returns the conflict that keeps the listener at an index from serving. An earlier object's listener wins. Between
// HTTP and HTTPS in one object, neither does.
func (g *gateway) conflictOf(index int) *problem {
	l := g.listeners[index]
	for _, other := range g.listeners {
		if other == l || other.Port != l.Port || l.Protocol == gatewayv1.UDPProtocolType {
			continue
		}
		isSibling := other.owner == l.owner && other.isSupported() && l.isSupported()
		if other.Protocol != l.Protocol && (other.ownsHost || isSibling) {
			return problemf(gatewayv1.ListenerReasonProtocolConflict, "another listener uses the port %d for %s", l.Port, other.Protocol)
		}
		if other.ownsHost && other.host() == l.host() {
			return problemf(gatewayv1.ListenerReasonHostnameConflict, "an older listener has the same port and host name")
		}
	}
	return nil
}

func (l *listener) unsupported() *problem {
	switch {
	case !l.isSupported():
		return problemf(gatewayv1.ListenerReasonUnsupportedProtocol, "the protocol %s is not supported: use HTTP or HTTPS", l.Protocol)
	case workload.IsReserved(l.Port):
		return problemf(gatewayv1.ListenerReasonPortUnavailable, "weir needs the port %d for itself: use another one", l.Port)
	}
	if err := checkHost(l.host()); err != nil {
		return problemf(gatewayv1.ListenerReasonUnsupportedValue, "%v", err)
	}
	return nil
}

// overlaps reports whether a client could use one TLS connection for this listener and for another one.
func (g *gateway) overlaps(l *listener) bool {
	return l.isHTTPS() && l.serves() && slices.ContainsFunc(g.listeners, func(other *listener) bool {
		return other != l && other.Port == l.Port && other.serves() && (covers(l.host(), other.host()) || covers(other.host(), l.host()))
	})
}
