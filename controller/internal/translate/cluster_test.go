package translate

import (
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/big"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	"sigs.k8s.io/yaml"

	"weir/controller/internal/names"
	"weir/controller/internal/policyapi"
	"weir/controller/internal/workload"
	"weir/internal/config/bundle"
)

var epoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// cluster stands in for Kubernetes: it holds objects, and gives each fleet an address and a pod.
type cluster struct {
	t       testing.TB
	objects []client.Object
	input   Input
}

const weirClass = `{kind: GatewayClass, metadata: {name: weir}, spec: {controllerName: weir.dev/gateway-controller}}`

// newCluster reads YAML documents, which need no apiVersion. Each object is a second younger than the one before it.
func newCluster(t testing.TB, documents ...string) *cluster {
	c := &cluster{t: t, input: Input{
		Installation: workload.Installation{Controller: names.DefaultController, Image: "weir:1", PullPolicy: "IfNotPresent", DiscoveryRole: "discovery"},
		Reports:      map[types.UID]bundle.Report{},
		Now:          epoch,
		Check:        Check,
	}}
	scheme := runtime.NewScheme()
	builder := runtime.NewSchemeBuilder(corev1.AddToScheme, gatewayv1.Install, policyapi.Install)
	c.must(builder.AddToScheme(scheme))
	for i, document := range strings.Split(strings.Join(documents, "\n---\n"), "\n---\n") {
		u := &unstructured.Unstructured{}
		c.must(yaml.Unmarshal([]byte(withKeys(document)), &u.Object))
		u.SetAPIVersion(apiVersionOf(u.GetKind()))
		u.SetCreationTimestamp(metav1.NewTime(epoch.Add(time.Duration(i) * time.Second)))
		u.SetGeneration(1)
		u.SetUID(types.UID(fmt.Sprint("uid-", i)))
		c.objects = append(c.objects, c.decode(scheme, u))
	}
	return c
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func apiVersionOf(kind string) string {
	switch kind {
	case "Namespace", kindService, kindSecret, kindConfigMap:
		return "v1"
	case "Policy":
		return policyapi.GroupVersion.String()
	}
	return gatewayv1.GroupVersion.String()
}

func (c *cluster) decode(scheme *runtime.Scheme, u *unstructured.Unstructured) client.Object {
	if kind := u.GetKind(); kind == kindHTTPRoute || kind == kindGRPCRoute {
		route, err := DecodeRoute(u)
		c.must(err)
		return route
	}
	object, err := scheme.New(u.GroupVersionKind())
	c.must(err)
	text, err := u.MarshalJSON()
	c.must(err)
	c.must(yaml.UnmarshalStrict(text, object))
	if secret, ok := object.(*corev1.Secret); ok {
		secret.Data = map[string][]byte{}
		for key, value := range secret.StringData {
			secret.Data[key] = []byte(value)
		}
	}
	return object.(client.Object)
}

var keyReference = regexp.MustCompile(`@(crt|key):\w+`)

// withKeys replaces @crt:NAME and @key:NAME with a certificate and its key, which depend only on NAME.
func withKeys(text string) string {
	return keyReference.ReplaceAllStringFunc(text, func(reference string) string {
		kind, name, _ := strings.Cut(reference, ":")
		seed := sha256.Sum256([]byte(name))
		key := ed25519.NewKeyFromSeed(seed[:])
		block := &pem.Block{Type: "PRIVATE KEY"}
		block.Bytes, _ = x509.MarshalPKCS8PrivateKey(key)
		if kind == "@crt" {
			cert := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: epoch, NotAfter: epoch.AddDate(1, 0, 0), DNSNames: []string{name}}
			block.Type = "CERTIFICATE"
			block.Bytes, _ = x509.CreateCertificate(nil, cert, cert, key.Public(), key)
		}
		return fmt.Sprintf("%q", pem.EncodeToMemory(block))
	})
}

func (c *cluster) translate() *Result {
	c.input.Objects = &Objects{}
	for _, object := range c.objects {
		if route, ok := object.(Route); ok {
			c.input.Objects.Routes = append(c.input.Objects.Routes, route)
		} else {
			c.input.Objects.Add(object)
		}
	}
	return Translate(c.input)
}

// settle translates, starts the fleets, and translates again.
func (c *cluster) settle() *Result {
	for _, fleet := range c.translate().Fleets {
		for _, object := range fleet.Objects {
			service, ok := object.(*corev1.Service)
			if !ok || service.Name != workload.Name(fleet.Gateway.Name) {
				continue
			}
			service.Spec.ClusterIPs = []string{"192.0.2.1"}
			if service.Spec.Type == corev1.ServiceTypeLoadBalancer {
				service.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "203.0.113.1"}}
			}
			pod := &corev1.Pod{ObjectMeta: *service.ObjectMeta.DeepCopy()}
			pod.UID = types.UID(fleet.Gateway.String())
			pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
			c.objects = append(c.objects, service, pod)
			c.input.Reports[pod.UID] = bundle.Report{Applied: fleet.Revision}
		}
	}
	return c.translate()
}

// store writes the statuses of a result.
func (c *cluster) store(result *Result) {
	for _, changed := range result.Statuses {
		i := slices.IndexFunc(c.objects, func(o client.Object) bool { return o.GetUID() == changed.GetUID() })
		if route, ok := c.objects[i].(Route); ok {
			route.Object = changed
			changed = route
		}
		c.objects[i] = changed
	}
}

// expectNoChange checks that a translation agrees with an earlier one, whose statuses have been stored.
func (c *cluster) expectNoChange(earlier *Result) {
	c.t.Helper()
	result := c.translate()
	for _, object := range result.Statuses {
		c.t.Errorf("a status is written again:\n%s", describeStatus(object))
	}
	if !slices.EqualFunc(result.Fleets, earlier.Fleets, func(a, b Fleet) bool { return a.Revision == b.Revision }) {
		c.t.Errorf("the configuration has changed:\n%.3000s", c.describe(result, false))
	}
}

func (c *cluster) filesOf(fleet Fleet) bundle.Files {
	for _, object := range fleet.Objects {
		if secret, ok := object.(*corev1.Secret); ok {
			files, err := bundle.Unpack(secret.Data[bundle.SecretKey])
			c.must(err)
			return files
		}
	}
	c.t.Fatal("the fleet has no Secret")
	return nil
}

// describeStatus returns an object's status, with one condition on each line. It leaves out the reason of a plain success.
func describeStatus(object client.Object) string {
	var text strings.Builder
	section := func(title string, conditions []metav1.Condition) {
		var fine, others []string
		for _, c := range conditions {
			if c.Status == metav1.ConditionTrue && c.Reason == c.Type && c.Message == "" {
				fine = append(fine, c.Type)
			} else {
				others = append(others, fmt.Sprintf("    %s=%s %s: %s\n", c.Type, c.Status, c.Reason, c.Message))
			}
		}
		fmt.Fprintf(&text, "  %s: %v\n%s", title, fine, strings.Join(others, ""))
	}
	listener := func(l gatewayv1.ListenerStatus) {
		section(fmt.Sprintf("listener %s, %d kinds, %d routes", l.Name, len(l.SupportedKinds), l.AttachedRoutes), l.Conditions)
	}
	ancestors := func(status gatewayv1.PolicyStatus) {
		for _, a := range status.Ancestors {
			section(fmt.Sprint("on ", *a.AncestorRef.Kind, " ", a.AncestorRef.Name), a.Conditions)
		}
	}
	fmt.Fprintf(&text, "%s %s\n", object.GetObjectKind().GroupVersionKind().Kind, strings.TrimPrefix(keyOf(object).String(), "/"))
	switch o := object.(type) {
	case *gatewayv1.GatewayClass:
		section("class", o.Status.Conditions)
	case *gatewayv1.Gateway:
		var addresses []string
		for _, a := range o.Status.Addresses {
			addresses = append(addresses, a.Value)
		}
		section(fmt.Sprintf("at %v with %d sets", addresses, *o.Status.AttachedListenerSets), o.Status.Conditions)
		for _, l := range o.Status.Listeners {
			listener(l)
		}
	case *gatewayv1.ListenerSet:
		section("set", o.Status.Conditions)
		for _, l := range o.Status.Listeners {
			listener(gatewayv1.ListenerStatus(l))
		}
	case *gatewayv1.BackendTLSPolicy:
		ancestors(o.Status)
	case *policyapi.Policy:
		ancestors(o.Status)
	default:
		for _, p := range *parentsOf(object) {
			section(fmt.Sprint("on ", p.ParentRef.Name, " by ", p.ControllerName), p.Conditions)
		}
	}
	return text.String()
}
