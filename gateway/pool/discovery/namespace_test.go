package discovery

import (
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"weir/internal/remote/kubeapi"
	"weir/internal/remote/kubeapi/kubetest"
)

func TestChangeWakesOnlyItsService(t *testing.T) {
	n := &namespace{subscribers: map[string][]chan struct{}{}}
	sliceOf := func(service string) endpointSlice {
		return endpointSlice{Metadata: kubeapi.Metadata{Name: "slice", Labels: map[string]string{serviceLabel: service}}}
	}
	subscribers := map[string]chan struct{}{"a": n.subscribe("a"), "b": n.subscribe("b"), "c": n.subscribe("c")}
	expect := func(when, wantWoken, wantOwner string) {
		t.Helper()
		var woken, owner string
		for _, service := range []string{"a", "b", "c"} {
			if len(subscribers[service]) > 0 {
				<-subscribers[service]
				woken += service
			}
			if all, _, _ := n.slicesOf(service); len(all) > 0 {
				owner += service
			}
		}
		if woken != wantWoken || owner != wantOwner {
			t.Errorf("%s wakes %q and leaves the slice with %q, want %q and %q", when, woken, owner, wantWoken, wantOwner)
		}
	}
	n.Listed(nil, nil)
	expect("a list", "abc", "")
	n.Watching()
	expect("a new watch", "", "")
	n.Changed(sliceOf("a"), false)
	expect("a new slice", "a", "a")
	n.Changed(sliceOf("b"), false)
	expect("a new label", "ab", "b")
	n.Changed(sliceOf("b"), true)
	expect("a deletion", "b", "")
}

func serviceAt(s *kubetest.Server, namespace, name string) Source {
	return Kubernetes(KubernetesOptions{
		Service:   name,
		Namespace: namespace,
		APIServer: s.URL,
		TokenFile: filepath.Join(s.Account, "token"),
		CA:        filepath.Join(s.Account, "ca.crt"),
	})
}

func awaitWatches(t *testing.T, s *kubetest.Server, want int) {
	t.Helper()
	for end := time.Now().Add(30 * time.Second); s.Counts().Watches != want; time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("%d watches are open, want %d", s.Counts().Watches, want)
		}
	}
}

func TestServicesShareTheWatchOfTheirNamespace(t *testing.T) {
	t.Parallel()
	s := kubetest.Start(t)
	s.Put(kubetest.Slices("shop"), kubetest.Slice("a-1", "a", "10.0.0.1:80"))
	s.Put(kubetest.Slices("shop"), kubetest.Slice("b-1", "b", "10.0.0.2:80"))
	a := start(t, serviceAt(s, "shop", "a"))
	b := start(t, serviceAt(s, "shop", "b"))
	if got := addresses(b.State().Endpoints); got != "10.0.0.2:80" || s.Counts().Lists != 1 {
		t.Errorf("the second Service starts with %q after %d lists", got, s.Counts().Lists)
	}
	awaitWatches(t, s, 1)

	a.Stop()
	s.Put(kubetest.Slices("shop"), kubetest.Slice("b-1", "b", "10.0.0.3:80"))
	becomes(t, b, "10.0.0.3:80", false, "")
	b.Stop()
	awaitWatches(t, s, 0)
}

func TestForbiddenNamespaceIsNotAwaitedAgain(t *testing.T) {
	t.Parallel()
	s := kubetest.Start(t)
	s.Refuse(kubetest.Slices("shop"), http.StatusForbidden)
	becomes(t, start(t, serviceAt(s, "shop", "a")), "", true, "returned 403")

	// If the second Service had a grace period of its own, it would make many requests before its first answer.
	before := s.Counts().Refusals
	b := start(t, serviceAt(s, "shop", "b"))
	if requests := s.Counts().Refusals - before; requests > 4 || !b.State().Stale {
		t.Errorf("the second Service has %+v after %d more requests", b.State(), requests)
	}
	s.Put(kubetest.Slices("shop"), kubetest.Slice("b-1", "b", "10.0.0.2:80"))
	s.Refuse(kubetest.Slices("shop"), 0)
	becomes(t, b, "10.0.0.2:80", false, "")
}
