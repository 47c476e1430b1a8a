package workload

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"weir/controller/internal/parameters"
)

func TestNamesAreValidAndDistinct(t *testing.T) {
	long := strings.Repeat("a", 252)
	owners := map[string]string{}
	for _, gateway := range []string{"public", "a.b", "a-b", "1st", "a", "a-weir", "a-weir-peers", long + "a", long + "b", long[:63]} {
		for _, name := range []string{Name(gateway), Name(gateway) + peersSuffix} {
			if problems := validation.IsDNS1035Label(name); len(problems) > 0 || owners[name] != "" {
				t.Errorf("%s gets the Service %s, which has the problems %q and the owner %q", gateway, name, problems, owners[name])
			}
			owners[name] = gateway
		}
	}
}

func TestOnlySettingsThatNeedARestartReplaceThePods(t *testing.T) {
	digest := func(config string) string {
		p, err := parameters.Read(&corev1.ConfigMap{Data: map[string]string{"config.yaml": config}})
		if err != nil {
			t.Fatal(err)
		}
		return (&Fleet{Parameters: p}).restartDigest()
	}
	for config, restarts := range map[string]bool{
		"dimensions: [{name: a, from: host}]": false,
		"usage: {by: [host]}":                 false,
		"usage: {timezone: Europe/Berlin}":    true,
		"cluster: {interval: 1s}":             true,
		"usage: {postgres: 'file:/a'}":        true,
		"control: {postgres: 'file:/a'}":      true,
	} {
		if got := digest(config) != digest(""); got != restarts {
			t.Errorf("%s: the pods are replaced: %t", config, got)
		}
	}
}

func TestServiceAnnotationsStayOffThePods(t *testing.T) {
	p, err := parameters.Read(&corev1.ConfigMap{Data: map[string]string{"workload.yaml": "service: {annotations: {own: a}}"}})
	if err != nil {
		t.Fatal(err)
	}
	for key, isOnPods := range map[string]bool{
		"service.beta.kubernetes.io/aws-load-balancer-type": false,
		"external-dns.alpha.kubernetes.io/hostname":         false,
		"networking.gke.io/load-balancer-type":              false,
		"metallb.io/address-pool":                           false,
		"linkerd.io/inject":                                 true,
	} {
		f := &Fleet{Parameters: p, Gateway: &gatewayv1.Gateway{}}
		f.Gateway.Spec.Infrastructure = &gatewayv1.GatewayInfrastructure{
			Annotations: map[gatewayv1.AnnotationKey]gatewayv1.AnnotationValue{gatewayv1.AnnotationKey(key): "a"},
		}
		if got := f.service().Annotations; got[key] != "a" || got["own"] != "a" {
			t.Errorf("the Service has %v", got)
		}
		if got := f.deployment().Spec.Template.Annotations; (got[key] != "") != isOnPods || got["own"] != "" {
			t.Errorf("with %s, the pods have %v", key, got)
		}
	}
}
