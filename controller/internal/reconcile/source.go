package reconcile

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	gatewayv1beta1 "sigs.k8s.io/gateway-api/apis/v1beta1"

	"weir/controller/internal/parameters"
	"weir/controller/internal/policyapi"
	"weir/controller/internal/translate"
	"weir/controller/internal/workload"
)

// newScheme returns the kinds that the controller reads and writes.
func newScheme() (*runtime.Scheme, error) {
	scheme := runtime.NewScheme()
	builder := runtime.NewSchemeBuilder(corev1.AddToScheme, appsv1.AddToScheme, policyv1.AddToScheme, rbacv1.AddToScheme,
		gatewayv1.Install, gatewayv1beta1.Install, policyapi.Install)
	return scheme, builder.AddToScheme(scheme)
}

// watchedKind is a kind whose changes start a pass.
type watchedKind struct {
	object     client.Object
	isOptional bool // Older releases of the Gateway API lack it.
	isOutput   bool // The controller only writes it, and watches it to repair it.
}

func watchedKinds() []watchedKind {
	// Routes stay unstructured, so that a field from a newer CRD is not lost.
	route := func(kind string) client.Object {
		u := &unstructured.Unstructured{}
		u.SetGroupVersionKind(schema.GroupVersion(gatewayv1.GroupVersion).WithKind(kind))
		return u
	}
	return []watchedKind{
		{object: &gatewayv1.GatewayClass{}},
		{object: &gatewayv1.Gateway{}},
		{object: route("HTTPRoute")},
		{object: route("GRPCRoute"), isOptional: true},
		{object: &gatewayv1.ListenerSet{}, isOptional: true},
		{object: &gatewayv1.BackendTLSPolicy{}, isOptional: true},
		{object: &gatewayv1beta1.ReferenceGrant{}}, // Every release serves this version.
		{object: &policyapi.Policy{}},
		{object: &corev1.Namespace{}},
		{object: &corev1.Service{}},
		{object: &corev1.Secret{}},
		{object: &corev1.ConfigMap{}},
		{object: &corev1.Pod{}},
		{object: &appsv1.Deployment{}},
		{object: &corev1.ServiceAccount{}, isOutput: true},
		{object: &rbacv1.Role{}, isOutput: true},
		{object: &rbacv1.RoleBinding{}, isOutput: true},
		{object: &policyv1.PodDisruptionBudget{}, isOutput: true},
	}
}

// cacheOptions keeps out of memory what the controller never reads: other programs' workloads, and the rest of their Secrets.
func cacheOptions(i workload.Installation) cache.Options {
	own := cache.ByObject{Label: labels.SelectorFromSet(labels.Set{workload.ControllerLabel: i.Label()})}
	options := cache.Options{
		DefaultTransform:             cache.TransformStripManagedFields(),
		DefaultUnsafeDisableDeepCopy: new(true), // Nothing here changes an object that it has read.
		ReaderFailOnMissingInformer:  true,
		ByObject: map[client.Object]cache.ByObject{
			&corev1.Secret{}:     {Transform: trimData},
			&corev1.ConfigMap{}:  {Transform: trimData},
			&corev1.Pod{}:        own,
			&appsv1.Deployment{}: own,
		},
	}
	for _, kind := range watchedKinds() {
		if kind.isOutput {
			options.ByObject[kind.object] = own
		}
	}
	return options
}

// trimData empties the values of a Secret or ConfigMap that no translation reads. Their keys stay, to find misspelled parameters.
func trimData(object any) (any, error) {
	switch object := object.(type) {
	case *corev1.Secret:
		object.ManagedFields = nil
		delete(object.Annotations, corev1.LastAppliedConfigAnnotation)
		keepOnly(object.Data, corev1.TLSCertKey, corev1.TLSPrivateKeyKey, translate.CAKey)
	case *corev1.ConfigMap:
		object.ManagedFields = nil
		object.Annotations = nil
		object.BinaryData = nil
		keepOnly(object.Data, append(slices.Clip(parameters.Keys), translate.CAKey)...)
	}
	return object, nil
}

func keepOnly[V any](data map[string]V, keys ...string) {
	var empty V
	for key := range data {
		if !slices.Contains(keys, key) {
			data[key] = empty
		}
	}
}

// matters reports whether an update can change a translation. Some programs rewrite a ConfigMap or a Secret every second.
func matters(before, after any) bool {
	switch after := after.(type) {
	case *corev1.ConfigMap:
		return !equality.Semantic.DeepEqual(before.(*corev1.ConfigMap).Data, after.Data)
	case *corev1.Secret:
		return !equality.Semantic.DeepEqual(before.(*corev1.Secret).Data, after.Data)
	}
	return true
}

// isEcho reports whether an update looks like one of the controller's own writes: of its Secret, or of a route's status.
func isEcho(before, after any) bool {
	switch after := after.(type) {
	case *corev1.Secret:
		return after.Labels[workload.ControllerLabel] != ""
	case *unstructured.Unstructured:
		return versionOf(after) == versionOf(before.(*unstructured.Unstructured))
	}
	return false
}

// source reads the translation's input from the manager's cache.
type source struct {
	cache  cache.Cache
	log    *slog.Logger
	lists  []client.ObjectList // It has an empty list of each kind.
	routes map[types.UID]translate.Route
}

// newSource starts to watch every kind that the cluster has.
func newSource(ctx context.Context, m manager.Manager, log *slog.Logger, handler toolscache.ResourceEventHandler) (*source, error) {
	s := &source{cache: m.GetCache(), log: log}
	for _, kind := range watchedKinds() {
		gvk, err := m.GetClient().GroupVersionKindFor(kind.object)
		if err != nil {
			return nil, err
		}
		informer, err := s.cache.GetInformer(ctx, kind.object)
		switch {
		case meta.IsNoMatchError(err) && kind.isOptional:
			log.Warn("the cluster lacks a kind; restart the controller after you install its CRD", "kind", gvk.Kind, "version", gvk.Version)
			continue
		case meta.IsNoMatchError(err):
			return nil, fmt.Errorf("the cluster has no CRD for %s in %s: install it first", gvk.Kind, gvk.GroupVersion())
		case err != nil:
			return nil, fmt.Errorf("watch %s: %w", gvk.Kind, err)
		}
		if _, err := informer.AddEventHandler(handler); err != nil {
			return nil, fmt.Errorf("watch %s: %w", gvk.Kind, err)
		}
		if kind.isOutput {
			continue
		}
		list, err := newList(m.GetScheme(), kind.object, gvk)
		if err != nil {
			return nil, err
		}
		s.lists = append(s.lists, list)
	}
	return s, nil
}

func newList(scheme *runtime.Scheme, object client.Object, gvk schema.GroupVersionKind) (client.ObjectList, error) {
	gvk.Kind += "List"
	if _, isUnstructured := object.(*unstructured.Unstructured); isUnstructured {
		list := &unstructured.UnstructuredList{}
		list.SetGroupVersionKind(gvk)
		return list, nil
	}
	list, err := scheme.New(gvk)
	if err != nil {
		return nil, err
	}
	return list.(client.ObjectList), nil
}

// each calls visit with every cached object of a kind. empty stays empty.
func each(ctx context.Context, from client.Reader, empty client.ObjectList, visit func(client.Object), options ...client.ListOption) error {
	list := empty.DeepCopyObject().(client.ObjectList)
	if err := from.List(ctx, list, options...); err != nil {
		return err
	}
	return meta.EachListItem(list, func(object runtime.Object) error {
		visit(object.(client.Object))
		return nil
	})
}

func (s *source) list(ctx context.Context) (*translate.Objects, error) {
	objects := &translate.Objects{}
	decoded := make(map[types.UID]translate.Route, len(s.routes))
	add := func(object client.Object) {
		u, isRoute := object.(*unstructured.Unstructured)
		if !isRoute {
			objects.Add(object)
			return
		}
		route, err := s.decode(u)
		if err != nil {
			s.log.Error("cannot read a route", "kind", u.GetKind(), "route", client.ObjectKeyFromObject(u), "error", err)
			return
		}
		decoded[u.GetUID()] = route
		objects.Routes = append(objects.Routes, route)
	}
	var err error
	for _, list := range s.lists {
		err = errors.Join(err, each(ctx, s.cache, list, add))
	}
	s.routes = decoded
	return objects, err
}

// decode reuses the last pass's result if the route is unchanged.
func (s *source) decode(u *unstructured.Unstructured) (translate.Route, error) {
	if known, ok := s.routes[u.GetUID()]; ok && known.GetResourceVersion() == u.GetResourceVersion() {
		return known, nil
	}
	return translate.DecodeRoute(u)
}
