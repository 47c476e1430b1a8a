// Package workload describes the Kubernetes objects that run one Gateway.
package workload

import (
	"fmt"
	"maps"
	"path"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/controller-runtime/pkg/client"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"weir/controller/internal/names"
	"weir/controller/internal/parameters"
	"weir/internal/config/bundle"
)

// These labels and annotations mark the objects that the controller manages.
const (
	// ControllerLabel has the value of [Installation.Label].
	ControllerLabel = names.Group + "/controller"
	// GatewayAnnotation has the Gateway's namespace/name.
	GatewayAnnotation = names.Group + "/gateway"
)

// Installation holds the settings of one controller.
type Installation struct {
	Controller    string // It is the controllerName of the GatewayClasses to serve.
	Image         string
	PullPolicy    string
	DiscoveryRole string // This ClusterRole permits watching EndpointSlices.
}

// Label returns the value of [ControllerLabel]. It keeps two controllers in a cluster from deleting each other's objects.
func (i Installation) Label() string { return names.Digest(i.Controller) }

// version returns the image's tag, or "" if it has none that fits into a label.
func (i Installation) version() string {
	name, _, _ := strings.Cut(path.Base(i.Image), "@")
	_, tag, _ := strings.Cut(name, ":")
	if len(validation.IsValidLabelValue(tag)) > 0 {
		return ""
	}
	return tag
}

// Fleet is the pods of one Gateway, with all that they need.
type Fleet struct {
	Installation
	Gateway    *gatewayv1.Gateway
	Parameters *parameters.Parameters

	Ports             []int32
	Address           string   // It is the IP address that the Gateway asks for, or empty.
	BackendNamespaces []string // The pods may watch the EndpointSlices there.
	Files             bundle.Files
}

// Name returns the name of a Gateway's Deployment and Service. Its other objects add a suffix.
func Name(gateway string) string {
	const suffix = "-weir"
	if len(validation.IsDNS1035Label(gateway)) > 0 {
		gateway = "gw-" + strings.ReplaceAll(gateway, ".", "-") + "-" + names.Digest(gateway)
	}
	return names.Fit(gateway, validation.DNS1035LabelMaxLength-len(suffix+peersSuffix)) + suffix
}

const (
	peersSuffix  = "-peers"
	configSuffix = "-config"
	keysSuffix   = "-keys"
)

func (f *Fleet) name() string { return Name(f.Gateway.Name) }

// Objects returns the fleet's objects, except for [Fleet.Keys], in the order in which to write them. Permissions precede the
// configuration that needs them.
func (f *Fleet) Objects() []client.Object {
	objects := f.permissions()
	objects = append(objects, f.configSecret(), f.peerService(), f.deployment(), f.disruptionBudget())
	// A Service needs a port. Without one, an existing Service stays as it is, so that the Gateway keeps its address.
	if len(f.Ports) > 0 {
		objects = append(objects, f.service())
	}
	return objects
}

// Has reports whether an object, such as a pod, belongs to the fleet.
func (f *Fleet) Has(object client.Object) bool {
	return object.GetNamespace() == f.Gateway.Namespace && labels.SelectorFromValidatedSet(f.selector()).Matches(labels.Set(object.GetLabels()))
}

// selector returns the labels that only this fleet's pods have.
func (f *Fleet) selector() map[string]string {
	return map[string]string{ControllerLabel: f.Label(), "app.kubernetes.io/instance": f.name()}
}

// metadata returns the labels and annotations of every object. The Gateway's infrastructure can't replace the controller's own.
func (f *Fleet) metadata() metav1.ObjectMeta {
	meta := metav1.ObjectMeta{Labels: map[string]string{}, Annotations: map[string]string{}}
	meta.Labels["app.kubernetes.io/component"] = "gateway"
	if version := f.version(); version != "" {
		meta.Labels["app.kubernetes.io/version"] = version
	}
	if infrastructure := f.Gateway.Spec.Infrastructure; infrastructure != nil {
		for key, value := range infrastructure.Labels {
			meta.Labels[string(key)] = string(value)
		}
		for key, value := range infrastructure.Annotations {
			meta.Annotations[string(key)] = string(value)
		}
	}
	maps.Copy(meta.Labels, f.selector())
	meta.Labels["app.kubernetes.io/name"] = "weir"
	meta.Labels["app.kubernetes.io/managed-by"] = "weir-controller"
	meta.Labels[gatewayv1.GatewayNameLabelKey] = names.Fit(f.Gateway.Name, validation.LabelValueMaxLength)
	meta.Labels[gatewayv1.GatewayClassNameLabelKey] = names.Fit(string(f.Gateway.Spec.GatewayClassName), validation.LabelValueMaxLength)
	meta.Annotations[GatewayAnnotation] = client.ObjectKeyFromObject(f.Gateway).String()
	return meta
}

// owned returns the metadata of an object that Kubernetes deletes with the Gateway.
func (f *Fleet) owned(suffix string) metav1.ObjectMeta {
	meta := f.metadata()
	meta.Namespace = f.Gateway.Namespace
	meta.Name = f.name() + suffix
	meta.OwnerReferences = []metav1.OwnerReference{{
		APIVersion: gatewayv1.GroupVersion.String(),
		Kind:       "Gateway",
		Name:       f.Gateway.Name,
		UID:        f.Gateway.UID,
		Controller: new(true),
	}}
	return meta
}

// Variables has examples of the variables that the pods set, for checking a configuration.
var Variables = map[string]string{"POD_NAME": "weir-0", "POD_IP": "192.0.2.1"}

// Config returns the owner's configuration, with the keys that the pods depend on.
func (f *Fleet) Config() map[string]any {
	type keys = map[string]any
	owners := f.Parameters.Config
	keyFile := func(name string) string { return "file:" + keysDir + "/" + name }

	config := keys{
		"control": keys{"seal_keys": []any{keyFile(sealKey)}},
		"usage":   keys{"hash_key": keyFile(hashKey)},
		"node":    keys{"buffer_dir": dataDir}, // The default is /tmp, which is in memory.
	}
	if parameters.Lookup(owners, "cluster.keys") == nil {
		config["cluster"] = keys{"key": keyFile(clusterKey)}
	}
	parameters.Merge(config, owners)

	tokens, _ := parameters.Lookup(owners, "admin.tokens").([]any)
	shutdown := f.Parameters.Workload.Shutdown
	parameters.Merge(config, keys{
		"node": keys{"name": "${POD_NAME}", "data_dir": dataDir},
		"admin": keys{
			"address":       adminAddress,
			"probe_address": fmt.Sprintf(":%d", ProbePort),
			"tokens":        append([]any{keys{"name": "kubectl", "role": "admin", "token": keyFile(adminToken)}}, tokens...),
		},
		"cluster": keys{
			"enabled":   true,
			"bind":      fmt.Sprintf(":%d", clusterPort),
			"advertise": "${POD_IP}",
			"join":      []any{fmt.Sprintf("%s%s.%s.svc:%d", f.name(), peersSuffix, f.Gateway.Namespace, clusterPort)},
		},
		"shutdown_delay":   fmt.Sprintf("%ds", shutdown.DelaySeconds),
		"shutdown_timeout": fmt.Sprintf("%ds", shutdown.TimeoutSeconds),
	})
	return config
}
