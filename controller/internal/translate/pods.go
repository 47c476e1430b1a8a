package translate

import (
	"cmp"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"weir/controller/internal/workload"
)

func isServing(pod *corev1.Pod) bool {
	isReady := func(c corev1.PodCondition) bool { return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue }
	return pod.DeletionTimestamp == nil && slices.ContainsFunc(pod.Status.Conditions, isReady)
}

// checkPods returns nil if there are serving pods, and all of them have reported the fleet's revision.
func (t *translation) checkPods(fleet Fleet, cannotStart *problem) *problem {
	if failure := t.Failures[Place{Gateway: fleet.Gateway, Namespace: fleet.Gateway.Namespace}]; failure != "" {
		return problemf(gatewayv1.GatewayReasonNoResources, "%s", failure)
	}
	if len(fleet.Pods) == 0 {
		starting := problemf(gatewayv1.GatewayReasonPending, "the Deployment %s has no ready pod", workload.Name(fleet.Gateway.Name))
		return cmp.Or(cannotStart, starting)
	}
	var pending *problem
	for _, pod := range oldestFirst(fleet.Pods) {
		switch report := t.Reports[pod.UID]; {
		case report.Applied == fleet.Revision:
		case report.Rejected == fleet.Revision:
			return problemf(gatewayv1.GatewayReasonInvalid, "the pod %s has rejected the configuration: run weir status there", pod.Name)
		case report.Applied == "":
			pending = problemf(gatewayv1.GatewayReasonPending, "the pod %s has not answered the controller on port %d", pod.Name, workload.ProbePort)
		case pending == nil:
			pending = problemf(gatewayv1.GatewayReasonPending, "the pod %s does not run the newest configuration yet", pod.Name)
		}
	}
	return pending
}

// checkStart returns why one of a fleet's pods can't be created or started, or nil.
func (t *translation) checkStart(fleet *workload.Fleet) *problem {
	for _, d := range t.Objects.Deployments {
		for _, c := range d.Status.Conditions {
			if c.Type == appsv1.DeploymentReplicaFailure && c.Status == corev1.ConditionTrue && fleet.Has(d) {
				return problemf(gatewayv1.GatewayReasonNoResources, "the Deployment %s cannot create pods: %s", d.Name, c.Message)
			}
		}
	}
	for _, pod := range oldestFirst(t.Objects.Pods) {
		if why := whyWaiting(pod); why != "" && pod.DeletionTimestamp == nil && fleet.Has(pod) {
			return problemf(gatewayv1.GatewayReasonNoResources, "the pod %s cannot start: %s", pod.Name, why)
		}
	}
	return nil
}

// whyWaiting returns what keeps a pod from running, or "" if it runs or starts normally.
func whyWaiting(pod *corev1.Pod) string {
	for _, c := range pod.Status.Conditions {
		if c.Type == corev1.PodScheduled && c.Reason == corev1.PodReasonUnschedulable {
			return c.Message
		}
	}
	for _, container := range pod.Status.ContainerStatuses {
		// Normal steps, such as ContainerCreating, have no message.
		if waiting := container.State.Waiting; waiting != nil && waiting.Message != "" {
			return fmt.Sprintf("%s: %s", waiting.Reason, waiting.Message)
		}
	}
	return ""
}
