package reconcile

import (
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"weir/controller/internal/workload"
	"weir/internal/config/bundle"
)

func TestWhichUpdatesStartAPassWhilePodsLoad(t *testing.T) {
	route := func(uid types.UID, generation int64) any {
		u := &unstructured.Unstructured{}
		u.SetUID(uid)
		u.SetGeneration(generation)
		return u
	}
	secret := func(controller, key string) any {
		s := &corev1.Secret{Data: map[string][]byte{corev1.TLSPrivateKeyKey: []byte(key)}}
		s.Labels = map[string]string{workload.ControllerLabel: controller}
		return s
	}
	for _, test := range []struct {
		name          string
		before, after any
		isLoading     bool
		wait          time.Duration
	}{
		{"an edited route", route("a", 1), route("a", 2), true, 0},
		{"a replaced route", route("a", 1), route("b", 1), true, 0},
		{"a renewed certificate", secret("", "old"), secret("", "new"), true, 0},
		{"a route's status", route("a", 1), route("a", 1), true, maxStatusDelay},
		{"the controller's Secret", secret("weir", "old"), secret("weir", "new"), true, maxStatusDelay},
		{"a route's status after the load", route("a", 1), route("a", 1), false, 0},
		{"the controller's Secret after the load", secret("weir", ""), secret("weir", ""), false, 0},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				pod := &polledPod{wanted: "new", lagsFrom: began}
				if !test.isLoading {
					pod.report = bundle.Report{Applied: "new"}
				}
				c := &controller{changed: newSignal(), progressed: newSignal(), waitingSince: began}
				c.poller = &poller{pods: map[types.UID]*polledPod{"pod": pod}}

				c.handler().OnUpdate(test.before, test.after)
				c.awaitPass(t.Context(), time.After(maxStatusDelay))

				if got := time.Since(began); got != test.wait {
					t.Errorf("the pass starts after %v, want %v", got, test.wait)
				}
			})
		})
	}
}
