package reconcile

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"weir/controller/internal/translate"
	"weir/internal/config/bundle"
)

func TestPollerAsksOnlyPodsThatLag(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var running atomic.Value
		var healthyCalls, silentCalls, changes atomic.Int32
		p := newPoller(func(_ context.Context, ip string) (bundle.Report, error) {
			if ip == "silent" {
				silentCalls.Add(1)
				time.Sleep(pollTimeout)
				return bundle.Report{}, errors.New("timeout")
			}
			healthyCalls.Add(1)
			return bundle.Report{Applied: running.Load().(string)}, nil
		}, func() { changes.Add(1) })
		follow := func(revision string) {
			fleets := []translate.Fleet{{Revision: revision}}
			for _, name := range []string{"silent", "healthy"} {
				fleets[0].Pods = append(fleets[0].Pods, &corev1.Pod{ObjectMeta: metav1.ObjectMeta{UID: types.UID(name)}, Status: corev1.PodStatus{PodIP: name}})
			}
			p.follow(fleets)
		}
		ctx, stop := context.WithCancel(t.Context())
		stopped := make(chan struct{})
		go func() {
			defer close(stopped)
			p.run(ctx)
		}()

		running.Store("a")
		follow("a")
		time.Sleep(time.Minute)
		if healthyCalls.Load() != 1 || changes.Load() != 1 || silentCalls.Load() > 20 {
			t.Errorf("in a minute: %d and %d calls, and %d changes", healthyCalls.Load(), silentCalls.Load(), changes.Load())
		}

		follow("b")
		time.Sleep(time.Second / 4)
		if !p.isLoading(p.reports()) {
			t.Error("statuses don't wait for the healthy pod")
		}
		running.Store("b")
		time.Sleep(time.Second / 4)
		if got := p.reports()["healthy"].Applied; got != "b" {
			t.Errorf("the silent pod has delayed the other one, whose report is %q", got)
		}
		if p.isLoading(p.reports()) {
			t.Error("statuses wait for a pod that has been silent for a minute")
		}
		stop()
		<-stopped
	})
}
