package workload

import (
	"fmt"
	"maps"
	"regexp"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"weir/controller/internal/names"
	"weir/controller/internal/parameters"
	"weir/controller/internal/weirconf"
	"weir/internal/config"
)

// SecretsDir has a directory for each Secret that the Gateway's owner mounts.
const SecretsDir = "/etc/weir/secrets"

const (
	keysDir = "/var/run/secrets/weir"
	dataDir = "/var/lib/weir"

	imageUser = 65532

	restartAnnotation = names.Group + "/restart-settings"
)

// serviceAnnotation matches the annotations that load balancers and external-dns read from a Service. The pods go without them, so
// that an edit replaces no pod. They get all others, because the Gateway API's conformance suite and sidecar injectors need that.
var serviceAnnotation = regexp.MustCompile(`(?i)load-?balanc|^(service|alb|external-dns|metallb|lbipam|kube-vip)\.|` +
	`^io\.cilium/lb-|^cloud\.google\.com/(neg|backend-config|app-protocols|l4-rbs|network-tier)`)

func (f *Fleet) deployment() *appsv1.Deployment {
	template := corev1.PodTemplateSpec{ObjectMeta: f.metadata(), Spec: f.pod()}
	maps.DeleteFunc(template.Annotations, func(key, _ string) bool { return serviceAnnotation.MatchString(key) })
	template.Annotations[restartAnnotation] = f.restartDigest()
	return &appsv1.Deployment{ObjectMeta: f.owned(""), Spec: appsv1.DeploymentSpec{
		Replicas: f.Parameters.Workload.Replicas,
		Selector: &metav1.LabelSelector{MatchLabels: f.selector()},
		Template: template,
		// A load balancer takes as long to notice a new pod as to notice that an old one is stopping.
		MinReadySeconds: int32(f.Parameters.Workload.Shutdown.DelaySeconds),
		// Each new pod copies the counts from the others before an old one stops.
		Strategy: appsv1.DeploymentStrategy{
			Type:          appsv1.RollingUpdateDeploymentStrategyType,
			RollingUpdate: &appsv1.RollingUpdateDeployment{MaxSurge: new(intstr.FromInt32(1)), MaxUnavailable: new(intstr.FromInt32(0))},
		},
	}}
}

// restartDigest changes with every setting that weir can't reload, so that such a change replaces the pods.
func (f *Fleet) restartDigest() string {
	settings := map[string]any{}
	for _, path := range append(config.RestartKeys(), "cluster.name", "cluster.interval", "control", "usage.postgres", "admin.cert") {
		if value := parameters.Lookup(f.Parameters.Config, path); value != nil {
			settings[path] = value
		}
	}
	return names.Digest(string(weirconf.Literal(settings)))
}

// pod meets the restricted Pod Security Standard.
func (f *Fleet) pod() corev1.PodSpec {
	w := &f.Parameters.Workload
	pod := corev1.PodSpec{
		ServiceAccountName: f.name(),
		EnableServiceLinks: new(false), // weir reads WEIR_* variables as settings.
		// A gateway ends within a second of its timeout.
		TerminationGracePeriodSeconds: new(int64(w.Shutdown.DelaySeconds) + int64(w.Shutdown.TimeoutSeconds) + 5),
		SecurityContext: &corev1.PodSecurityContext{
			RunAsNonRoot:   new(true),
			SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
			Sysctls:        []corev1.Sysctl{{Name: "net.ipv4.ip_unprivileged_port_start", Value: "0"}},
		},
		Containers:        []corev1.Container{f.container()},
		ImagePullSecrets:  w.ImagePullSecrets,
		NodeSelector:      w.NodeSelector,
		Tolerations:       w.Tolerations,
		Affinity:          w.Affinity,
		PriorityClassName: w.PriorityClassName,
	}
	if !w.OpenShift {
		pod.SecurityContext.RunAsUser = new(int64(imageUser))
		pod.SecurityContext.RunAsGroup = new(int64(imageUser))
		pod.SecurityContext.FSGroup = new(int64(imageUser))
	}
	for _, topology := range []string{corev1.LabelHostname, corev1.LabelTopologyZone} {
		pod.TopologySpreadConstraints = append(pod.TopologySpreadConstraints, corev1.TopologySpreadConstraint{
			TopologyKey:       topology,
			MaxSkew:           1,
			WhenUnsatisfiable: corev1.ScheduleAnyway,
			LabelSelector:     &metav1.LabelSelector{MatchLabels: f.selector()},
		})
	}

	mount := func(name, path string, source corev1.VolumeSource) {
		pod.Volumes = append(pod.Volumes, corev1.Volume{Name: name, VolumeSource: source})
		container := &pod.Containers[0]
		container.VolumeMounts = append(container.VolumeMounts, corev1.VolumeMount{Name: name, MountPath: path, ReadOnly: source.Secret != nil})
	}
	mount("data", dataDir, corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}})
	// weir unpacks its private keys here, so they must stay in memory.
	mount("tmp", "/tmp", corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{Medium: corev1.StorageMediumMemory}})
	mount("keys", keysDir, secretVolume(f.name()+keysSuffix))
	for i, name := range w.Secrets {
		mount(fmt.Sprint("secret-", i), SecretsDir+"/"+name, secretVolume(name))
	}
	return pod
}

func secretVolume(name string) corev1.VolumeSource {
	return corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: name, DefaultMode: new(int32(0o440))}}
}

// container lists no listener's port, because a new listener would then replace the pods.
func (f *Fleet) container() corev1.Container {
	return corev1.Container{
		Name:            "weir",
		Image:           f.Image,
		ImagePullPolicy: corev1.PullPolicy(f.PullPolicy),
		Args:            []string{"run", "--config-secret", f.name() + configSuffix},
		Env: []corev1.EnvVar{
			fieldVariable("POD_NAME", "metadata.name"),
			fieldVariable("POD_IP", "status.podIP"),
			// These two are for the commands that kubectl exec runs.
			{Name: "WEIR_ADMIN", Value: "http://" + adminAddress},
			{Name: "WEIR_TOKEN", ValueFrom: &corev1.EnvVarSource{SecretKeyRef: &corev1.SecretKeySelector{
				LocalObjectReference: corev1.LocalObjectReference{Name: f.name() + keysSuffix},
				Key:                  adminToken,
			}}},
		},
		Ports:     []corev1.ContainerPort{{Name: "metrics", ContainerPort: ProbePort, Protocol: corev1.ProtocolTCP}},
		Resources: f.Parameters.Workload.Resources,
		// A start may take a minute to read the quotas, and another to copy the fleet's counts.
		StartupProbe:   &corev1.Probe{ProbeHandler: get("/livez"), PeriodSeconds: 1, FailureThreshold: 180},
		ReadinessProbe: &corev1.Probe{ProbeHandler: get("/readyz"), PeriodSeconds: 2, TimeoutSeconds: 3},
		LivenessProbe:  &corev1.Probe{ProbeHandler: get("/livez"), PeriodSeconds: 10, TimeoutSeconds: 5, FailureThreshold: 6},
		SecurityContext: &corev1.SecurityContext{
			ReadOnlyRootFilesystem:   new(true),
			AllowPrivilegeEscalation: new(false),
			Capabilities:             &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
		},
		TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
	}
}

func fieldVariable(name, path string) corev1.EnvVar {
	return corev1.EnvVar{Name: name, ValueFrom: &corev1.EnvVarSource{FieldRef: &corev1.ObjectFieldSelector{FieldPath: path}}}
}

func get(path string) corev1.ProbeHandler {
	return corev1.ProbeHandler{HTTPGet: &corev1.HTTPGetAction{Path: path, Port: intstr.FromString("metrics")}}
}

func (f *Fleet) disruptionBudget() *policyv1.PodDisruptionBudget {
	return &policyv1.PodDisruptionBudget{ObjectMeta: f.owned(""), Spec: policyv1.PodDisruptionBudgetSpec{
		Selector:       &metav1.LabelSelector{MatchLabels: f.selector()},
		MaxUnavailable: new(intstr.FromInt32(1)),
		// A pod that never became ready must not block the draining of a node.
		UnhealthyPodEvictionPolicy: new(policyv1.AlwaysAllow),
	}}
}
