package reconcile

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"weir/controller/internal/parameters"
	"weir/controller/internal/translate"
	"weir/controller/internal/workload"
	"weir/internal/config/bundle"
)

var (
	public    = types.NamespacedName{Namespace: "edge", Name: "public"}
	configKey = types.NamespacedName{Namespace: "edge", Name: "public-weir-config"}
)

func at(namespace string) translate.Place {
	return translate.Place{Gateway: public, Namespace: namespace}
}

// testWriter is a writer for a cluster in memory.
type testWriter struct {
	*writer
	t       *testing.T
	applies int
	refuse  func(runtime.ApplyConfiguration) error
}

func newTestWriter(t *testing.T, existing ...client.Object) *testWriter {
	scheme, err := newScheme()
	must(t, err)
	w := &testWriter{t: t, refuse: func(runtime.ApplyConfiguration) error { return nil }}
	cluster := fake.NewClientBuilder().WithScheme(scheme).WithObjects(existing...).WithInterceptorFuncs(interceptor.Funcs{
		Apply: func(ctx context.Context, c client.WithWatch, object runtime.ApplyConfiguration, options ...client.ApplyOption) error {
			w.applies++
			if err := w.refuse(object); err != nil {
				return err
			}
			return c.Apply(ctx, object, options...)
		},
	}).Build()
	w.writer = &writer{client: cluster, live: cluster, label: workload.Installation{}.Label(), log: slog.New(slog.DiscardHandler), written: map[objectID]record{}}
	return w
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// deploy writes a fleet, and returns how many objects it has applied.
func (w *testWriter) deploy(config string, backends ...string) int {
	defaults, err := parameters.Read()
	must(w.t, err)
	f := &workload.Fleet{
		Gateway:           &gatewayv1.Gateway{ObjectMeta: metav1.ObjectMeta{Namespace: public.Namespace, Name: public.Name, UID: "1"}},
		Parameters:        defaults,
		Ports:             []int32{80},
		BackendNamespaces: backends,
		Files:             bundle.Files{bundle.Main: []byte(config)},
	}
	before := w.applies
	w.write(w.t.Context(), &translate.Result{Fleets: []translate.Fleet{{Gateway: public, Keys: f.Keys(), Objects: f.Objects()}}})
	return w.applies - before
}

func (w *testWriter) secret(key types.NamespacedName) *corev1.Secret {
	secret := &corev1.Secret{}
	must(w.t, w.client.Get(w.t.Context(), key, secret))
	return secret
}

// expect wants objects of a kind in just these namespaces.
func (w *testWriter) expect(kind client.ObjectList, namespaces ...string) {
	w.t.Helper()
	var got []string
	must(w.t, each(w.t.Context(), w.client, kind, func(o client.Object) { got = append(got, o.GetNamespace()) }))
	if slices.Sort(got); !slices.Equal(got, namespaces) {
		w.t.Errorf("%T has objects in %v, want %v", kind, got, namespaces)
	}
}

func TestWritesOnlyDifferences(t *testing.T) {
	w := newTestWriter(t)
	w.deploy("a")
	keysKey := types.NamespacedName{Namespace: "edge", Name: "public-weir-keys"}
	key := string(w.secret(keysKey).Data["cluster-key"])
	if unchanged, changed := w.deploy("a"), w.deploy("b"); unchanged != 0 || changed != 1 {
		t.Errorf("it has written %d objects without a change, and %d for a new configuration", unchanged, changed)
	}

	edited := w.secret(configKey)
	edited.Data[bundle.SecretKey] = []byte("edited")
	must(t, w.client.Update(t.Context(), edited))
	w.deploy("b")
	if files, err := bundle.Unpack(w.secret(configKey).Data[bundle.SecretKey]); err != nil || string(files[bundle.Main]) != "b" {
		t.Errorf("an edit was not undone: %q, %v", files, err)
	}
	if now := string(w.secret(keysKey).Data["cluster-key"]); len(key) != 44 || now != key {
		t.Errorf("the key was %q, and is %q", key, now)
	}
}

func TestLeavesForeignObjectsAlone(t *testing.T) {
	w := newTestWriter(t, &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: configKey.Namespace, Name: configKey.Name}})
	w.deploy("a")
	if !strings.Contains(w.failures[at("edge")], "does not belong to the Gateway") {
		t.Errorf("the failure is %q", w.failures)
	}
	w.write(t.Context(), &translate.Result{})
	if data := w.secret(configKey).Data; len(data) > 0 {
		t.Errorf("the Secret has %q", data)
	}
}

func TestOneRefusalHoldsUpNothingElse(t *testing.T) {
	w := newTestWriter(t)
	w.refuse = func(object runtime.ApplyConfiguration) error {
		if object.(client.Object).GetNamespace() == "closing" {
			return errors.New("the namespace is being deleted")
		}
		return nil
	}
	w.deploy("a", "closing", "shop")
	w.expect(&rbacv1.RoleBindingList{}, "edge", "shop")
	w.secret(configKey)
	if !strings.Contains(w.failures[at("closing")], "being deleted") {
		t.Errorf("the failure is %q", w.failures)
	}
	if w.deploy("a", "shop"); len(w.failures) > 0 {
		t.Errorf("the failures remain: %v", w.failures)
	}
}

func TestPrunes(t *testing.T) {
	w := newTestWriter(t)
	w.deploy("a", "shop", "stock")
	w.deploy("a", "shop")
	w.expect(&rbacv1.RoleBindingList{}, "edge", "shop")

	w.write(t.Context(), &translate.Result{Frozen: []types.NamespacedName{public}})
	w.expect(&rbacv1.RoleBindingList{}, "edge", "shop")
	w.expect(&corev1.SecretList{}, "edge", "edge")

	w.write(t.Context(), &translate.Result{})
	w.expect(&rbacv1.RoleBindingList{})
	w.expect(&corev1.ServiceList{})
	w.expect(&corev1.SecretList{}, "edge") // The keys stay.
}
