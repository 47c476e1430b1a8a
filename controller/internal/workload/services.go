package workload

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// The pods' own ports are unusual ones, because a Gateway's listeners use their real ports inside the pod.
const (
	adminPort = 19000
	// ProbePort serves probes, metrics and the report of the active configuration.
	ProbePort   = 19001
	clusterPort = 19002
	// SparePort is for a listener on loopback that no client uses.
	SparePort = 19003
)

var adminAddress = fmt.Sprintf("127.0.0.1:%d", adminPort)

// IsReserved reports whether the pods need a port for themselves.
func IsReserved(port int32) bool { return adminPort <= port && port <= SparePort }

func (f *Fleet) service() *corev1.Service {
	wanted := f.Parameters.Workload.Service
	service := &corev1.Service{
		ObjectMeta: f.owned(""),
		Spec:       corev1.ServiceSpec{Type: wanted.Type, Selector: f.selector(), IPFamilyPolicy: wanted.IPFamilyPolicy},
	}
	for key, value := range wanted.Annotations {
		if key != GatewayAnnotation {
			service.Annotations[key] = value
		}
	}
	for _, port := range f.Ports {
		// The name has no protocol, because a service mesh would then terminate that protocol.
		service.Spec.Ports = append(service.Spec.Ports, tcpPort(fmt.Sprintf("port-%d", port), port))
	}
	if wanted.Type != corev1.ServiceTypeClusterIP {
		service.Spec.ExternalTrafficPolicy = wanted.ExternalTrafficPolicy
	}
	if wanted.Type == corev1.ServiceTypeLoadBalancer {
		service.Spec.LoadBalancerIP = f.Address // The field is deprecated, but has no portable replacement.
		service.Spec.LoadBalancerClass = wanted.LoadBalancerClass
		service.Spec.LoadBalancerSourceRanges = wanted.LoadBalancerSourceRanges
	}
	return service
}

// peerService lets the pods find each other before they are ready. Prometheus finds them there too.
func (f *Fleet) peerService() *corev1.Service {
	meta := f.owned(peersSuffix)
	// The Gateway's annotations are meant for its load balancer, and external-dns would publish the pods' addresses.
	meta.Annotations = map[string]string{GatewayAnnotation: meta.Annotations[GatewayAnnotation]}
	return &corev1.Service{ObjectMeta: meta, Spec: corev1.ServiceSpec{
		ClusterIP:                corev1.ClusterIPNone,
		PublishNotReadyAddresses: true,
		Selector:                 f.selector(),
		Ports:                    []corev1.ServicePort{tcpPort("cluster", clusterPort), tcpPort("metrics", ProbePort)},
	}}
}

func tcpPort(name string, port int32) corev1.ServicePort {
	return corev1.ServicePort{Name: name, Protocol: corev1.ProtocolTCP, Port: port, TargetPort: intstr.FromInt32(port)}
}
