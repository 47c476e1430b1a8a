package translate

import (
	"cmp"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
)

// listenerSet is a ListenerSet whose parent is one of this controller's Gateways.
type listenerSet struct {
	*gatewayv1.ListenerSet
	parent    *gateway
	isAllowed bool
	listeners []*listener // It is empty unless the set is allowed.
}

// readListenerSets adds the listeners of allowed sets to their Gateways.
func (t *translation) readListenerSets() {
	for _, object := range oldestFirst(t.Objects.ListenerSets) {
		ref := object.Spec.ParentRef
		g := t.gateways[referenced(object.Namespace, ref.Namespace, ref.Name)]
		if g == nil || ptr.Deref(ref.Group, gatewayv1.GroupName) != gatewayv1.GroupName || ptr.Deref(ref.Kind, kindGateway) != kindGateway {
			continue
		}
		allowed := ptr.Deref(ptr.Deref(g.Spec.AllowedListeners, gatewayv1.AllowedListeners{}).Namespaces, gatewayv1.ListenerNamespaces{})
		set := &listenerSet{ListenerSet: object, parent: g}
		set.isAllowed = t.index.admits(ptr.Deref(allowed.From, gatewayv1.NamespacesFromNone), allowed.Selector, g.Namespace, object.Namespace)
		t.sets[keyOf(object)] = set
		if !set.isAllowed {
			continue
		}
		for _, entry := range object.Spec.Listeners {
			l := &listener{Listener: gatewayv1.Listener(entry), owner: object, ownerKind: kindListenerSet, policies: g.policies}
			set.listeners = append(set.listeners, l)
		}
		g.sets = append(g.sets, set)
		g.listeners = append(g.listeners, set.listeners...)
	}
}

// problem returns why the set is not accepted, or nil.
func (s *listenerSet) problem() *problem {
	switch {
	case !s.isAllowed:
		return problemf(gatewayv1.ListenerSetReasonNotAllowed, "the Gateway's allowedListeners does not include this namespace")
	case s.parent.refusal != nil:
		return problemf(gatewayv1.ListenerSetReasonParentNotAccepted, "the Gateway is not accepted")
	case !slices.ContainsFunc(s.listeners, (*listener).serves):
		return problemf(gatewayv1.ListenerSetReasonListenersNotValid, "no listener is usable: see the status of each")
	}
	return nil
}

func (t *translation) reportListenerSets() {
	for _, object := range oldestFirst(t.Objects.ListenerSets) {
		set := t.sets[keyOf(object)]
		if set == nil {
			continue
		}
		var pending *problem
		if p := set.parent.pending; p != nil {
			pending = problemf(gatewayv1.ListenerSetReasonPending, "%s", p.message)
		}
		refusal := set.problem()
		before := object.Status.Conditions
		conditions := t.stamp(object, before, outcome(accepted, refusal), outcome(programmed, cmp.Or(refusal, pending)))
		status := gatewayv1.ListenerSetStatus{Conditions: withForeign(conditions, before)}
		for _, l := range set.listeners {
			var before []metav1.Condition
			if i := slices.IndexFunc(object.Status.Listeners, func(s gatewayv1.ListenerEntryStatus) bool { return s.Name == l.Name }); i >= 0 {
				before = object.Status.Listeners[i].Conditions
			}
			status.Listeners = append(status.Listeners, gatewayv1.ListenerEntryStatus(t.listenerStatus(set.parent, l, before)))
		}
		setStatus(t, object, func(o *gatewayv1.ListenerSet) *gatewayv1.ListenerSetStatus { return &o.Status }, status)
	}
}
