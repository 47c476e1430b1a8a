package translate

import (
	"cmp"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	gatewayv1beta1 "sigs.k8s.io/gateway-api/apis/v1beta1"

	"weir/controller/internal/policyapi"
)

// Objects holds the objects of a cluster, in any order.
type Objects struct {
	Classes            []*gatewayv1.GatewayClass
	Gateways           []*gatewayv1.Gateway
	ListenerSets       []*gatewayv1.ListenerSet
	Routes             []Route
	Grants             []*gatewayv1.ReferenceGrant
	BackendTLSPolicies []*gatewayv1.BackendTLSPolicy
	Policies           []*policyapi.Policy

	Namespaces  []*corev1.Namespace
	Services    []*corev1.Service
	Secrets     []*corev1.Secret
	ConfigMaps  []*corev1.ConfigMap
	Pods        []*corev1.Pod
	Deployments []*appsv1.Deployment
}

// Add adds an object that is not a route. It ignores kinds that a translation doesn't read.
func (o *Objects) Add(object client.Object) {
	switch object := object.(type) {
	case *gatewayv1.GatewayClass:
		o.Classes = append(o.Classes, object)
	case *gatewayv1.Gateway:
		o.Gateways = append(o.Gateways, object)
	case *gatewayv1.ListenerSet:
		o.ListenerSets = append(o.ListenerSets, object)
	case *gatewayv1.ReferenceGrant:
		o.Grants = append(o.Grants, object)
	case *gatewayv1beta1.ReferenceGrant:
		o.Grants = append(o.Grants, (*gatewayv1.ReferenceGrant)(object))
	case *gatewayv1.BackendTLSPolicy:
		o.BackendTLSPolicies = append(o.BackendTLSPolicies, object)
	case *policyapi.Policy:
		o.Policies = append(o.Policies, object)
	case *corev1.Namespace:
		o.Namespaces = append(o.Namespaces, object)
	case *corev1.Service:
		o.Services = append(o.Services, object)
	case *corev1.Secret:
		o.Secrets = append(o.Secrets, object)
	case *corev1.ConfigMap:
		o.ConfigMaps = append(o.ConfigMaps, object)
	case *corev1.Pod:
		o.Pods = append(o.Pods, object)
	case *appsv1.Deployment:
		o.Deployments = append(o.Deployments, object)
	}
}

// These are the kinds that references name.
const (
	kindGateway     = "Gateway"
	kindListenerSet = "ListenerSet"
	kindHTTPRoute   = "HTTPRoute"
	kindGRPCRoute   = "GRPCRoute"
	kindPolicy      = "Policy"
	kindService     = "Service"
	kindSecret      = "Secret"
	kindConfigMap   = "ConfigMap"
)

// index finds the objects that others refer to.
type index struct {
	namespaces map[types.NamespacedName]*corev1.Namespace
	services   map[types.NamespacedName]*corev1.Service
	secrets    map[types.NamespacedName]*corev1.Secret
	configMaps map[types.NamespacedName]*corev1.ConfigMap
	grants     map[string][]*gatewayv1.ReferenceGrant // The keys are namespaces.
}

func newIndex(o *Objects) *index {
	x := &index{
		namespaces: byKey(o.Namespaces),
		services:   byKey(o.Services),
		secrets:    byKey(o.Secrets),
		configMaps: byKey(o.ConfigMaps),
		grants:     map[string][]*gatewayv1.ReferenceGrant{},
	}
	for _, grant := range o.Grants {
		x.grants[grant.Namespace] = append(x.grants[grant.Namespace], grant)
	}
	return x
}

func byKey[T client.Object](objects []T) map[types.NamespacedName]T {
	found := make(map[types.NamespacedName]T, len(objects))
	for _, object := range objects {
		found[keyOf(object)] = object
	}
	return found
}

func keyOf(object client.Object) types.NamespacedName { return client.ObjectKeyFromObject(object) }

// referenced returns the key of what a reference names. The namespace defaults to that of the referring object.
func referenced(from string, namespace *gatewayv1.Namespace, name gatewayv1.ObjectName) types.NamespacedName {
	return types.NamespacedName{Namespace: cmp.Or(string(ptr.Deref(namespace, "")), from), Name: string(name)}
}

// byAge is the Gateway API's order of precedence: the oldest object first, and then by namespace/name.
func byAge[T client.Object](a, b T) int {
	if order := a.GetCreationTimestamp().Compare(b.GetCreationTimestamp().Time); order != 0 {
		return order
	}
	return cmp.Compare(keyOf(a).String(), keyOf(b).String())
}

func oldestFirst[T client.Object](objects []T) []T {
	return slices.SortedFunc(slices.Values(objects), byAge)
}

// referrer is a Gateway API object that refers to a core object.
type referrer struct{ kind, namespace string }

// checkGrant returns why from may not refer to an object, or nil. Call it before looking the object up, so that a status doesn't
// reveal what another namespace holds.
func (x *index) checkGrant(from referrer, kind string, to types.NamespacedName) *problem {
	if from.namespace == to.Namespace {
		return nil
	}
	isFrom := func(f gatewayv1.ReferenceGrantFrom) bool {
		return f.Group == gatewayv1.GroupName && string(f.Kind) == from.kind && string(f.Namespace) == from.namespace
	}
	isTo := func(t gatewayv1.ReferenceGrantTo) bool {
		return t.Group == corev1.GroupName && string(t.Kind) == kind && (t.Name == nil || string(*t.Name) == to.Name)
	}
	for _, grant := range x.grants[to.Namespace] {
		if slices.ContainsFunc(grant.Spec.From, isFrom) && slices.ContainsFunc(grant.Spec.To, isTo) {
			return nil
		}
	}
	return problemf(gatewayv1.RouteReasonRefNotPermitted, "no ReferenceGrant in %s lets %ss in %s use the %s %s",
		to.Namespace, from.kind, from.namespace, kind, to.Name)
}

// admits reports whether an object in the namespace owner lets objects from another namespace attach.
func (x *index) admits(from gatewayv1.FromNamespaces, selector *metav1.LabelSelector, owner, other string) bool {
	switch from {
	case gatewayv1.NamespacesFromAll:
		return true
	case gatewayv1.NamespacesFromSame:
		return owner == other
	case gatewayv1.NamespacesFromSelector:
		matcher, err := metav1.LabelSelectorAsSelector(selector)
		namespace := x.namespaces[types.NamespacedName{Name: other}]
		return err == nil && namespace != nil && matcher.Matches(labels.Set(namespace.Labels))
	}
	return false
}

// problem is the reason and the message of a condition that reports a failure.
type problem struct {
	reason, message string
	parts           []string // errors that message joins, if it can have several
}

func problemf[R ~string](reason R, format string, args ...any) *problem {
	return &problem{reason: string(reason), message: fmt.Sprintf(format, args...)}
}

func asStrings[T ~string](items []T) []string {
	var texts []string
	for _, item := range items {
		texts = append(texts, string(item))
	}
	return texts
}
