package translate

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"weir/controller/internal/names"
)

// parent is a parentRef that names one of this controller's Gateways or ListenerSets.
type parent struct {
	ref     gatewayv1.ParentReference
	binding *binding // It is nil if there is a refusal.
	refusal *problem
}

// binding is a route on one Gateway.
type binding struct {
	*route
	gateway   *gateway
	listeners []*listener

	// Validation fills these.
	failures map[*rule]failure
	dropped  map[*match]bool // Not even a response with 500 is valid for these.
	tooLarge *problem
}

// failure is weir's error for a rule.
type failure struct {
	message  string
	culprits []*policy // Policies whose settings cause it, or nil if the rule itself is wrong
}

// attachRoutes returns all routes, oldest first. It reads the rules only of those that name a parent of this controller.
func (t *translation) attachRoutes() []*route {
	var routes []*route
	for _, source := range oldestFirst(t.Objects.Routes) {
		r := newRoute(source)
		routes = append(routes, r)
		for _, ref := range r.parentRefs {
			if g, listeners := t.findParent(r, ref); g != nil {
				r.parents = append(r.parents, t.index.attach(r, ref, g, listeners))
			}
		}
		if len(r.parents) > 0 {
			t.readRules(r)
		}
	}
	return routes
}

// findParent returns the Gateway behind a parentRef, and the listeners of the object that it names.
func (t *translation) findParent(r *route, ref gatewayv1.ParentReference) (*gateway, []*listener) {
	key := referenced(r.GetNamespace(), ref.Namespace, ref.Name)
	switch kind := ptr.Deref(ref.Kind, kindGateway); {
	case ptr.Deref(ref.Group, gatewayv1.GroupName) != gatewayv1.GroupName:
	case kind == kindGateway && t.gateways[key] != nil:
		g := t.gateways[key]
		return g, g.listeners[:len(g.Spec.Listeners)]
	case kind == kindListenerSet && t.sets[key] != nil:
		return t.sets[key].parent, t.sets[key].listeners
	}
	return nil, nil
}

func (x *index) attach(r *route, ref gatewayv1.ParentReference, g *gateway, listeners []*listener) parent {
	refuse := func(reason gatewayv1.RouteConditionReason, message string) parent {
		return parent{ref: ref, refusal: problemf(reason, "%s", message)}
	}
	if len(listeners) == 0 {
		return refuse(gatewayv1.RouteReasonNoMatchingParent, "the ListenerSet is not accepted")
	}
	listeners = slices.DeleteFunc(slices.Clone(listeners), func(l *listener) bool {
		return ptr.Deref(ref.SectionName, l.Name) != l.Name || ptr.Deref(ref.Port, l.Port) != l.Port
	})
	if len(listeners) == 0 {
		return refuse(gatewayv1.RouteReasonNoMatchingParent, "no listener has this sectionName and port")
	}
	listeners = slices.DeleteFunc(listeners, func(l *listener) bool { return !x.allows(l, r) })
	if len(listeners) == 0 {
		return refuse(gatewayv1.RouteReasonNotAllowedByListeners, "no listener's allowedRoutes includes this namespace and kind")
	}
	listeners = slices.DeleteFunc(listeners, func(l *listener) bool { return len(intersect(l.host(), r.hostnames)) == 0 })
	if len(listeners) == 0 {
		return refuse(gatewayv1.RouteReasonNoMatchingListenerHostname, "no listener serves any of the route's host names")
	}

	// Routes are attached one after the other, so the route's binding is the last one, if it exists.
	if len(g.bindings) == 0 || g.bindings[len(g.bindings)-1].route != r {
		g.bindings = append(g.bindings, &binding{route: r, gateway: g, failures: map[*rule]failure{}, dropped: map[*match]bool{}})
	}
	b := g.bindings[len(g.bindings)-1]
	for _, l := range listeners {
		if !slices.Contains(b.listeners, l) {
			b.listeners = append(b.listeners, l)
			l.bindings = append(l.bindings, b)
		}
	}
	return parent{ref: ref, binding: b}
}

func (x *index) allows(l *listener, r *route) bool {
	allowed := ptr.Deref(ptr.Deref(l.AllowedRoutes, gatewayv1.AllowedRoutes{}).Namespaces, gatewayv1.RouteNamespaces{})
	from := ptr.Deref(allowed.From, gatewayv1.NamespacesFromSame)
	return slices.Contains(l.kinds, r.kind) && x.admits(from, allowed.Selector, l.owner.GetNamespace(), r.GetNamespace())
}

// pools yields the pool of each backend and mirror of the route. It may repeat one.
func (r *route) pools() iter.Seq[*pool] {
	return func(yield func(*pool) bool) {
		for _, rule := range r.rules {
			for _, b := range rule.backends {
				if b.pool != nil && !yield(b.pool) {
					return
				}
			}
			for _, m := range rule.mirrors {
				if !yield(m.pool) {
					return
				}
			}
		}
	}
}

// pools returns the pools that the Gateway's routes name.
func (g *gateway) pools() map[*pool]bool {
	all := map[*pool]bool{}
	for _, b := range g.bindings {
		for p := range b.pools() {
			all[p] = true
		}
	}
	return all
}

// errorOf returns what is wrong with a rule itself, or "".
func (b *binding) errorOf(r *rule) string {
	err := r.err
	for i := range r.matches {
		err = cmp.Or(err, r.matches[i].err)
	}
	if err != nil {
		return err.Error()
	}
	if f := b.failures[r]; f.culprits == nil {
		return f.message
	}
	return ""
}

// policyProblemOf returns why a rule's own or inherited Policies can't be applied, or nil.
func (b *binding) policyProblemOf(r *rule, inherited []*policy) *problem {
	if f := b.failures[r]; f.culprits != nil {
		return problemf(gatewayv1.PolicyReasonInvalid, "the settings of the Policy %s don't fit: %s", keyOf(f.culprits[0]), f.message)
	}
	return cmp.Or(r.missing, b.gateway.firstBroken(r.policies), b.gateway.firstBroken(inherited))
}

// ruleErrors returns a message for each invalid rule.
func (b *binding) ruleErrors() (messages []string) {
	for _, r := range b.rules {
		if message := b.errorOf(r); message != "" {
			messages = append(messages, r.label+": "+message)
		}
	}
	return messages
}

// refusal returns why the route is not accepted, or nil. A broken Policy is no reason, because external-dns would then remove
// the route's host names.
func (b *binding) refusal() *problem {
	if messages := b.ruleErrors(); len(messages) > 0 && len(messages) == len(b.rules) {
		return problemf(gatewayv1.RouteReasonUnsupportedValue, "%s", strings.Join(messages, "; "))
	}
	return b.tooLarge
}

// policiesApplied is the type of a condition that a route has only while it is false.
const policiesApplied = names.Group + "/PoliciesApplied"

func (t *translation) routeConditions(b *binding) []metav1.Condition {
	unresolved := b.unresolved
	for p := range b.pools() {
		unresolved = cmp.Or(unresolved, b.gateway.problemOfPool(p))
		// The pods may lack the right to find the backend's endpoints. That concerns only the routes to that namespace.
		place := Place{Gateway: keyOf(b.gateway), Namespace: p.Discovery.Kubernetes.Namespace}
		if failure := t.Failures[place]; failure != "" && place.Namespace != b.gateway.Namespace {
			unresolved = cmp.Or(unresolved, problemf(gatewayv1.RouteReasonBackendNotFound, "%s", failure))
		}
	}
	refusal := b.refusal()
	conditions := []metav1.Condition{outcome(accepted, refusal), outcome(resolvedRefs, unresolved)}
	if messages := b.ruleErrors(); refusal == nil && len(messages) > 0 {
		// The Gateway API prescribes the first two words.
		partial := problemf(gatewayv1.RouteReasonUnsupportedValue, "Dropped Rule, which now answers 500: %s", strings.Join(messages, "; "))
		conditions = append(conditions, partial.condition(string(gatewayv1.RouteConditionPartiallyInvalid), metav1.ConditionTrue))
	}
	if p := cmp.Or(b.unappliedPolicy(), t.policies.lostOn(b.kind, keyOf(b))); p != nil {
		conditions = append(conditions, outcome(policiesApplied, p))
	}
	return append(conditions, b.gateway.warnings.conditionsOf(b)...)
}

// unappliedPolicy names a Policy that stops one of the route's rules, or else one that is ignored. It returns nil if all apply.
func (b *binding) unappliedPolicy() (ignored *problem) {
	inherited := policiesOf(b.listeners)
	for _, r := range b.rules {
		if p := b.policyProblemOf(r, inherited); p != nil {
			return problemf(p.reason, "%s answers 500, because %s", r.label, p.message)
		}
		for _, p := range slices.Concat(r.policies, inherited) {
			if ignored == nil && b.gateway.problemOf(p) != nil {
				ignored = problemf(gatewayv1.PolicyReasonInvalid, "the Policy %s is ignored, because it is invalid: see its status", keyOf(p))
			}
		}
	}
	return ignored
}

// maxParents is how many entries the status of a route can have.
const maxParents = 32

func (t *translation) reportRoutes(routes []*route) {
	isOwn := func(s gatewayv1.RouteParentStatus) bool { return string(s.ControllerName) == t.Controller }
	for _, r := range routes {
		before := *parentsOf(r.Object)
		var own []gatewayv1.RouteParentStatus
		for _, p := range r.parents {
			conditions := []metav1.Condition{outcome(accepted, p.refusal), outcome(resolvedRefs, r.unresolved)}
			if p.binding != nil {
				conditions = t.routeConditions(p.binding)
			}
			var old []metav1.Condition
			isSame := func(s gatewayv1.RouteParentStatus) bool {
				return isOwn(s) && equality.Semantic.DeepEqual(s.ParentRef, p.ref)
			}
			if i := slices.IndexFunc(before, isSame); i >= 0 {
				old = before[i].Conditions
			}
			own = append(own, gatewayv1.RouteParentStatus{
				ParentRef:      p.ref,
				ControllerName: gatewayv1.GatewayController(t.Controller),
				Conditions:     t.stamp(r, old, conditions...),
			})
		}
		setStatus(t, r.Object, parentsOf, replaceOwn(before, own, isOwn, maxParents))
	}
}

func parentsOf(route client.Object) *[]gatewayv1.RouteParentStatus {
	if grpc, ok := route.(*gatewayv1.GRPCRoute); ok {
		return &grpc.Status.Parents
	}
	return &route.(*gatewayv1.HTTPRoute).Status.Parents
}
