package translate

import (
	"cmp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"weir/controller/internal/workload"
)

func (t *translation) reportGateway(g *gateway) {
	own := g.listeners[:len(g.Spec.Listeners)]
	status := gatewayv1.GatewayStatus{Addresses: t.addressesOf(g), AttachedListenerSets: new(int32)}
	for _, set := range g.sets {
		if set.problem() == nil {
			*status.AttachedListenerSets++
		}
	}
	for _, l := range own {
		var before []metav1.Condition
		if i := slices.IndexFunc(g.Status.Listeners, func(s gatewayv1.ListenerStatus) bool { return s.Name == l.Name }); i >= 0 {
			before = g.Status.Listeners[i].Conditions
		}
		status.Listeners = append(status.Listeners, t.listenerStatus(g, l, before))
	}

	serving := outcome(programmed, cmp.Or(g.withoutListener(), g.checkAddresses(status.Addresses), g.pending))
	if serving.Status == metav1.ConditionTrue && g.cannotStart != nil {
		notice := problemf(gatewayv1.GatewayReasonProgrammed, "the ready pods serve, but %s", g.cannotStart.message)
		serving = notice.condition(programmed, metav1.ConditionTrue)
	}
	conditions := []metav1.Condition{g.acceptance(own), serving, outcome(resolvedRefs, cmp.Or(g.unresolved, firstUnresolved(own)))}
	if g.admitsUnverifiedClients() {
		notice := problemf(gatewayv1.GatewayReasonConfigurationChanged, "clients without a valid certificate are allowed")
		conditions = append(conditions, notice.condition(string(gatewayv1.GatewayConditionInsecureFrontendValidationMode), metav1.ConditionTrue))
	}
	status.Conditions = withForeign(t.stamp(g, g.Status.Conditions, conditions...), g.Status.Conditions)
	setStatus(t, g.Gateway, func(o *gatewayv1.Gateway) *gatewayv1.GatewayStatus { return &o.Status }, status)
}

// acceptance returns the Gateway's Accepted condition, which stays true while any of its listeners is accepted.
func (g *gateway) acceptance(own []*listener) metav1.Condition {
	var refused []string
	for _, l := range own {
		if l.refusal != nil {
			refused = append(refused, string(l.Name))
		}
	}
	if g.refusal != nil || refused == nil {
		return outcome(accepted, g.refusal)
	}
	p := problemf(gatewayv1.GatewayReasonListenersNotValid, "these listeners are not accepted: %s", strings.Join(refused, ", "))
	if slices.ContainsFunc(g.listeners, func(l *listener) bool { return l.refusal == nil }) {
		return p.condition(accepted, metav1.ConditionTrue)
	}
	return outcome(accepted, p)
}

func (g *gateway) withoutListener() *problem {
	if slices.ContainsFunc(g.listeners, (*listener).serves) {
		return nil
	}
	return problemf(gatewayv1.GatewayReasonInvalid, "no listener is usable: see the status of each")
}

func firstUnresolved(listeners []*listener) *problem {
	for _, l := range listeners {
		if l.unresolved != nil {
			return problemf(gatewayv1.GatewayReasonListenersNotResolved, "listener %s: %s", l.Name, l.unresolved.message)
		}
	}
	return nil
}

// maxAddresses is how many addresses the status of a Gateway can have.
const maxAddresses = 16

// addressesOf returns the addresses of a Gateway's Service.
func (t *translation) addressesOf(g *gateway) []gatewayv1.GatewayStatusAddress {
	service := t.index.services[types.NamespacedName{Namespace: g.Namespace, Name: workload.Name(g.Name)}]
	if service == nil || !g.fleet.Has(service) {
		return nil
	}
	var addresses []gatewayv1.GatewayStatusAddress
	add := func(kind gatewayv1.AddressType, value string) {
		if value != "" && len(addresses) < maxAddresses {
			addresses = append(addresses, gatewayv1.GatewayStatusAddress{Type: &kind, Value: value})
		}
	}
	if service.Spec.Type != corev1.ServiceTypeLoadBalancer {
		for _, ip := range service.Spec.ClusterIPs {
			add(gatewayv1.IPAddressType, ip)
		}
	}
	for _, ingress := range service.Status.LoadBalancer.Ingress {
		add(gatewayv1.IPAddressType, ingress.IP)
		add(gatewayv1.HostnameAddressType, ingress.Hostname)
	}
	return addresses
}

// checkAddresses returns nil if the Gateway has an address, and has all those that it asks for.
func (g *gateway) checkAddresses(assigned []gatewayv1.GatewayStatusAddress) *problem {
	if g.isStuck() {
		return nil // That problem may be the cause of this one.
	}
	for _, wanted := range g.Spec.Addresses {
		isWanted := func(a gatewayv1.GatewayStatusAddress) bool { return a.Value == wanted.Value }
		if wanted.Value != "" && !slices.ContainsFunc(assigned, isWanted) {
			return problemf(gatewayv1.GatewayReasonAddressNotUsable, "no load balancer has assigned the address %s to the Service %s",
				wanted.Value, workload.Name(g.Name))
		}
	}
	if len(assigned) == 0 {
		return problemf(gatewayv1.GatewayReasonAddressNotAssigned, "the Service %s has no address yet. If the cluster has no load "+
			"balancer, set service.type to ClusterIP or NodePort in the Gateway's parameters", workload.Name(g.Name))
	}
	return nil
}

func (t *translation) listenerStatus(g *gateway, l *listener, before []metav1.Condition) gatewayv1.ListenerStatus {
	pending := g.pending
	switch {
	case l.isConflicted:
		pending = l.refusal
	case !l.serves():
		pending = problemf(gatewayv1.ListenerReasonInvalid, "%s", cmp.Or(l.refusal, l.unresolved).message)
	case pending != nil:
		pending = problemf(gatewayv1.ListenerReasonPending, "%s", pending.message)
	}
	conditions := []metav1.Condition{outcome(accepted, l.refusal), outcome(programmed, pending), outcome(resolvedRefs, l.unresolved)}
	if l.isConflicted {
		conditions = append(conditions, l.refusal.condition(string(gatewayv1.ListenerConditionConflicted), metav1.ConditionTrue))
	}
	if g.overlaps(l) {
		notice := problemf(gatewayv1.ListenerReasonOverlappingHostnames,
			"the host name overlaps another listener's on this port. A client that reuses a connection for both gets 421")
		conditions = append(conditions, notice.condition(string(gatewayv1.ListenerConditionOverlappingTLSConfig), metav1.ConditionTrue))
	}

	status := gatewayv1.ListenerStatus{Name: l.Name, Conditions: withForeign(t.stamp(l.owner, before, conditions...), before)}
	for _, kind := range l.kinds {
		group := new(gatewayv1.Group(gatewayv1.GroupName))
		status.SupportedKinds = append(status.SupportedKinds, gatewayv1.RouteGroupKind{Group: group, Kind: gatewayv1.Kind(kind)})
	}
	for _, b := range l.bindings {
		if b.refusal() == nil {
			status.AttachedRoutes++
		}
	}
	return status
}
