// Package parameters reads the ConfigMaps that the parametersRef of a GatewayClass and of a Gateway name.
package parameters

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"
)

// These are the keys of the ConfigMap.
const (
	workloadKey = "workload.yaml"
	configKey   = "config.yaml"
	listenerKey = "listener.yaml"
)

// Keys lists the keys that the ConfigMap can have.
var Keys = []string{workloadKey, configKey, listenerKey}

// Parameters are the settings of a Gateway's owner.
type Parameters struct {
	Workload Workload
	Config   map[string]any // It holds top-level keys of weir's configuration.
	Listener map[string]any // It holds keys for every listener.
}

// Workload shapes a Gateway's Deployment and Service. It offers no image, volume or service account, because the right to
// create a Gateway must not become the right to run any pod.
type Workload struct {
	Replicas  *int32                      `json:"replicas"` // It is nil if an autoscaler decides.
	Resources corev1.ResourceRequirements `json:"resources"`
	Service   Service                     `json:"service"`
	Shutdown  Shutdown                    `json:"shutdown"`
	Secrets   []string                    `json:"secrets"` // The pods mount these Secrets of their own namespace.
	OpenShift bool                        `json:"openShift"`

	ImagePullSecrets  []corev1.LocalObjectReference `json:"imagePullSecrets"`
	NodeSelector      map[string]string             `json:"nodeSelector"`
	Tolerations       []corev1.Toleration           `json:"tolerations"`
	Affinity          *corev1.Affinity              `json:"affinity"`
	PriorityClassName string                        `json:"priorityClassName"`
}

// Service shapes the Service that clients use.
type Service struct {
	Type                     corev1.ServiceType                  `json:"type"`
	ExternalTrafficPolicy    corev1.ServiceExternalTrafficPolicy `json:"externalTrafficPolicy"`
	IPFamilyPolicy           *corev1.IPFamilyPolicy              `json:"ipFamilyPolicy"`
	LoadBalancerClass        *string                             `json:"loadBalancerClass"`
	LoadBalancerSourceRanges []string                            `json:"loadBalancerSourceRanges"`
	Annotations              map[string]string                   `json:"annotations"`
}

// Shutdown gives the two phases in which a pod stops.
type Shutdown struct {
	DelaySeconds   uint16 `json:"delaySeconds"`
	TimeoutSeconds uint16 `json:"timeoutSeconds"`
}

var defaults = &corev1.ConfigMap{Data: map[string]string{
	workloadKey: `
replicas: 3
resources: {requests: {cpu: 100m, memory: 256Mi}, limits: {memory: 1Gi}}
service: {type: LoadBalancer, externalTrafficPolicy: Local}
shutdown: {delaySeconds: 25}`,
	configKey: `backpressure: {concurrency: {scope: cluster}}`,
}}

// reserved has the keys that the owner can't set, by file, each with what to do instead.
var reserved = map[string]map[string]string{
	configKey: {
		"listeners":           "use the Gateway's listeners, and " + listenerKey,
		"routes":              "use an HTTPRoute or a GRPCRoute",
		"pools":               "use a route's backendRefs",
		"include":             "write the content here",
		"tls.certificates":    "use a listener's certificateRefs",
		"tls.acme":            "use cert-manager and a listener's certificateRefs",
		"tls.client_auth":     "use the Gateway's tls.frontend",
		"control.members":     "use control.postgres, because the pods have no persistent disks for Raft",
		"shutdown_delay":      "use shutdown in " + workloadKey,
		"shutdown_timeout":    "use shutdown in " + workloadKey,
		"node.name":           "remove it",
		"node.data_dir":       "remove it",
		"admin.address":       "remove it",
		"admin.probe_address": "remove it",
		"cluster.enabled":     "remove it",
		"cluster.bind":        "remove it",
		"cluster.advertise":   "remove it",
		"cluster.join":        "remove it",
	},
	listenerKey: {
		"name":           "remove it",
		"address":        "remove it",
		"tls":            "use the listener's protocol",
		"virtual_hosts":  "use the listener's hostname and certificateRefs",
		"client_auth":    "use the Gateway's tls.frontend",
		"redirect_https": "use an HTTPRoute with a RequestRedirect filter",
		"decide":         "remove it",
		"http3":          "remove it, because the Service has no UDP ports",
	},
}

// Read merges the ConfigMaps over the defaults, in order. Mappings are merged, other values are replaced, and null removes a key.
func Read(sources ...*corev1.ConfigMap) (*Parameters, error) {
	merged := map[string]map[string]any{workloadKey: {}, configKey: {}, listenerKey: {}}
	for _, source := range append([]*corev1.ConfigMap{defaults}, sources...) {
		for _, key := range slices.Sorted(maps.Keys(source.Data)) {
			values, err := readFile(key, source.Data[key])
			if err != nil {
				return nil, fmt.Errorf("ConfigMap %s/%s: %s: %w", source.Namespace, source.Name, key, err)
			}
			Merge(merged[key], values)
		}
	}
	p := &Parameters{Config: merged[configKey], Listener: merged[listenerKey]}
	p.Workload.Shutdown.TimeoutSeconds = defaultShutdownSeconds(p.Config)
	if err := p.Workload.read(merged[workloadKey]); err != nil {
		return nil, fmt.Errorf("%s: %w", workloadKey, err)
	}
	return p, nil
}

func readFile(key, text string) (map[string]any, error) {
	if !slices.Contains(Keys, key) {
		return nil, errors.New("unknown key: use " + strings.Join(Keys, ", "))
	}
	// weir reads 1.10 and 2026-01-01 as they are written, but Kubernetes expects numbers.
	values, err := parse(text, key != workloadKey)
	if err != nil {
		return nil, err
	}
	for _, path := range slices.Sorted(maps.Keys(reserved[key])) {
		if Lookup(values, path) != nil {
			return nil, fmt.Errorf("%s cannot be set here: %s", path, reserved[key][path])
		}
	}
	return values, nil
}

func (w *Workload) read(values map[string]any) error {
	text, err := json.Marshal(values)
	if err != nil {
		return err
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(w); err != nil {
		return errors.New(strings.TrimPrefix(err.Error(), "json: "))
	}
	if w.Replicas != nil && *w.Replicas < 0 {
		return errors.New("replicas cannot be negative")
	}
	types := []corev1.ServiceType{corev1.ServiceTypeLoadBalancer, corev1.ServiceTypeNodePort, corev1.ServiceTypeClusterIP}
	if !slices.Contains(types, w.Service.Type) {
		return fmt.Errorf("service.type is %q: use LoadBalancer, NodePort or ClusterIP", w.Service.Type)
	}
	for _, name := range w.Secrets {
		if len(validation.IsDNS1123Subdomain(name)) > 0 {
			return fmt.Errorf("secrets: %q is not the name of a Secret", name)
		}
	}
	return nil
}
