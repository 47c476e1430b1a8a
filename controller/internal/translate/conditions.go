package translate

import (
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"weir/controller/internal/names"
)

// All kinds share these condition types. Each is also the reason of its own success.
const (
	accepted     = "Accepted"
	programmed   = "Programmed"
	resolvedRefs = "ResolvedRefs"
)

// maxMessage is far below the API's limit, since a message may quote a user's text and an object has many conditions.
const maxMessage = 1000

// outcome returns a condition that is true unless there is a problem.
func outcome(conditionType string, p *problem) metav1.Condition {
	if p == nil {
		return metav1.Condition{Type: conditionType, Status: metav1.ConditionTrue, Reason: conditionType}
	}
	return p.condition(conditionType, metav1.ConditionFalse)
}

func (p *problem) condition(conditionType string, status metav1.ConditionStatus) metav1.Condition {
	message := p.message
	if len(message) > maxMessage {
		message = strings.ToValidUTF8(message[:maxMessage], "") + "…"
	}
	return metav1.Condition{Type: conditionType, Status: status, Reason: p.reason, Message: message}
}

// warnings says, for each route or Policy, where weir serves requests otherwise than the object asks.
type warnings map[client.Object][]string

func (a warnings) add(object client.Object, message string) {
	if !slices.Contains(a[object], message) {
		a[object] = append(a[object], message)
	}
}

// conditionsOf returns the condition that lists an object's warnings, if it has any.
func (a warnings) conditionsOf(object client.Object) []metav1.Condition {
	if len(a[object]) == 0 {
		return nil
	}
	notice := problemf("NotAsWritten", "%s", strings.Join(a[object], "; "))
	return []metav1.Condition{notice.condition(names.Group+"/Warning", metav1.ConditionTrue)}
}

// stamp completes conditions for an object's generation. A condition keeps its time if its status is as before.
func (t *translation) stamp(object client.Object, before []metav1.Condition, conditions ...metav1.Condition) []metav1.Condition {
	for i := range conditions {
		c := &conditions[i]
		c.ObservedGeneration = object.GetGeneration()
		c.LastTransitionTime = metav1.NewTime(t.Now)
		if old := meta.FindStatusCondition(before, c.Type); old != nil && old.Status == c.Status {
			c.LastTransitionTime = old.LastTransitionTime
		}
	}
	return conditions
}

// withForeign adds the conditions that other programs have set. Their types have a domain as a prefix.
func withForeign(conditions, before []metav1.Condition) []metav1.Condition {
	for _, c := range before {
		if strings.Contains(c.Type, "/") {
			conditions = append(conditions, c)
		}
	}
	return conditions
}

// setStatus adds a copy of object to the result if its status must change. field returns where an object keeps that status.
func setStatus[T client.Object, S any](t *translation, object T, field func(T) *S, status S) {
	if equality.Semantic.DeepEqual(*field(object), status) {
		return
	}
	changed := object.DeepCopyObject().(T)
	*field(changed) = status
	t.result.Statuses = append(t.result.Statuses, changed)
}

// replaceOwn returns a status list in which own replaces this controller's entries. Other controllers' entries keep their
// places, so that two controllers never reorder the list in turn. The result has at most limit entries, and is not nil.
func replaceOwn[E any](before, own []E, isOwn func(E) bool, limit int) []E {
	entries := []E{}
	for _, entry := range before {
		switch {
		case !isOwn(entry):
			entries = append(entries, entry)
		case len(own) > 0:
			entries = append(entries, own[0])
			own = own[1:]
		}
	}
	room := max(limit-len(entries), 0)
	return append(entries, own[:min(len(own), room)]...)
}

// maxAncestors is how many entries the status of a policy can have.
const maxAncestors = 16

// ancestor is a policy's conditions with respect to one object.
type ancestor struct {
	ref        gatewayv1.ParentReference
	conditions []metav1.Condition
}

func (t *translation) policyStatus(object client.Object, before gatewayv1.PolicyStatus, ancestors []ancestor) gatewayv1.PolicyStatus {
	isOwn := func(s gatewayv1.PolicyAncestorStatus) bool { return string(s.ControllerName) == t.Controller }
	var own []gatewayv1.PolicyAncestorStatus
	for _, a := range ancestors {
		var old []metav1.Condition
		isSame := func(s gatewayv1.PolicyAncestorStatus) bool {
			return isOwn(s) && equality.Semantic.DeepEqual(s.AncestorRef, a.ref)
		}
		if i := slices.IndexFunc(before.Ancestors, isSame); i >= 0 {
			old = before.Ancestors[i].Conditions
		}
		own = append(own, gatewayv1.PolicyAncestorStatus{
			AncestorRef:    a.ref,
			ControllerName: gatewayv1.GatewayController(t.Controller),
			Conditions:     t.stamp(object, old, a.conditions...),
		})
	}
	return gatewayv1.PolicyStatus{Ancestors: replaceOwn(before.Ancestors, own, isOwn, maxAncestors)}
}

func referenceTo(g *gatewayv1.Gateway) gatewayv1.ParentReference {
	return gatewayv1.ParentReference{
		Group:     new(gatewayv1.Group(gatewayv1.GroupName)),
		Kind:      new(gatewayv1.Kind(kindGateway)),
		Namespace: new(gatewayv1.Namespace(g.Namespace)),
		Name:      gatewayv1.ObjectName(g.Name),
	}
}
