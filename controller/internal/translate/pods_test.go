package translate

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"
)

func TestStatusSaysWhyPodsAreMissing(t *testing.T) {
	for status, object := range map[string]client.Object{
		`conditions: [{type: ReplicaFailure, status: "True", message: the reason}]`:                &appsv1.Deployment{},
		`conditions: [{type: PodScheduled, reason: Unschedulable, message: the reason}]`:           &corev1.Pod{},
		`containerStatuses: [{state: {waiting: {reason: ImagePullBackOff, message: the reason}}}]`: &corev1.Pod{},
	} {
		c := newCluster(t, sharedGateway)
		c.must(yaml.Unmarshal([]byte("status: {"+status+"}"), object))
		object.SetNamespace("edge")
		object.SetLabels(c.translate().Fleets[0].Objects[0].GetLabels())
		c.objects = append(c.objects, object)
		expect := func(result *Result, condition string) {
			if text := c.describe(result, false); !strings.Contains(text, condition) || !strings.Contains(text, "the reason") {
				t.Errorf("want %s with the reason:\n%s", condition, text)
			}
		}
		expect(c.translate(), "Programmed=False NoResources")
		expect(c.settle(), "Programmed=True")
	}
}
