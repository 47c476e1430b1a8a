package kubeapi

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"weir/internal/remote/kubeapi/kubetest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

type named struct{ Metadata Metadata }

func (n named) Meta() Metadata { return n.Metadata }

// recorder is a Handler that turns each call into a line.
type recorder struct {
	ctx   context.Context
	calls chan string
}

func (r recorder) Listed(all []named, _ error) { r.add("listed %d", len(all)) }
func (r recorder) Watching()                   { r.add("watching") }
func (r recorder) Failed(err error)            { r.add("failed %d", statusOf(err)) }

func (r recorder) Changed(n named, isDeleted bool) {
	r.add("changed %s, deleted %v", n.Metadata.Name, isDeleted)
}

func (r recorder) add(format string, args ...any) {
	select {
	case r.calls <- fmt.Sprintf(format, args...):
	case <-r.ctx.Done():
	}
}

func (r recorder) next(t *testing.T) string {
	t.Helper()
	select {
	case call := <-r.calls:
		return call
	case <-time.After(30 * time.Second):
		t.Fatal("the handler is not called")
		return ""
	}
}

func (r recorder) expect(t *testing.T, calls ...string) {
	t.Helper()
	for _, want := range calls {
		if got := r.next(t); got != want {
			t.Fatalf("got the call %q, want %q", got, want)
		}
	}
}

func (r recorder) skipTo(t *testing.T, want string) {
	t.Helper()
	for r.next(t) != want {
	}
}

// follow follows the EndpointSlices of a namespace until the test ends.
func follow(t *testing.T, s *kubetest.Server, namespace string, log *slog.Logger) recorder {
	r := recorder{t.Context(), make(chan string, 100)}
	w := Watch{
		Access: Access{Server: s.URL, TokenFile: filepath.Join(s.Account, "token"), CA: filepath.Join(s.Account, "ca.crt")},
		Path:   kubetest.Slices(namespace),
		Kind:   "EndpointSlice",
		Log:    log,
		Outage: "outage in " + namespace,
	}
	var running sync.WaitGroup
	running.Go(func() { Follow(t.Context(), w, r) })
	t.Cleanup(running.Wait)
	return r
}

var quiet = slog.New(slog.DiscardHandler)

func TestFollowListsInPagesAndThenWatches(t *testing.T) {
	t.Parallel()
	s := kubetest.Start(t)
	put := func(name string) { s.Put(kubetest.Slices("shop"), kubetest.Slice(name, "api", "10.0.0.1:80")) }
	for i := range 2*pageLength + 1 {
		put(fmt.Sprint("slice-", i))
	}
	r := follow(t, s, "shop", quiet)
	r.expect(t, "listed 401", "watching")
	if pages := s.Counts().Lists; pages != 3 {
		t.Errorf("the list has %d pages, want 3", pages)
	}
	put("new")
	s.Delete(kubetest.Slices("shop"), "slice-0")
	r.expect(t, "changed new, deleted false", "changed slice-0, deleted true")

	s.Expire()
	put("missed")
	r.expect(t, "listed 402", "watching")
}

func TestFollowersShareAConnectionAndLogAnOutageOnce(t *testing.T) {
	t.Parallel()
	s := kubetest.Start(t)
	var text strings.Builder // The handler's lock guards the writes, and the handler's calls order the read after them.
	log := slog.New(slog.NewTextHandler(&text, nil))
	var all []recorder
	for i := range 30 {
		all = append(all, follow(t, s, fmt.Sprint("team-", i), log))
	}
	allReach := func(call string) {
		t.Helper()
		for _, r := range all {
			r.skipTo(t, call)
		}
	}
	allReach("watching")
	if n := s.Counts().Connections; n != 1 {
		t.Errorf("30 followers have opened %d connections", n)
	}
	s.Refuse("", http.StatusServiceUnavailable)
	s.CloseClientConnections()
	allReach("failed 503")
	allReach("failed 503")
	s.Refuse("", 0)
	allReach("watching")
	if strings.Count(text.String(), "level=WARN") != 1 || strings.Count(text.String(), "level=INFO") != 1 {
		t.Errorf("want one line for the outage and one for its end:\n%s", &text)
	}
}

func TestMissingPermissionIsRetriedBeforeItFails(t *testing.T) {
	t.Parallel()
	s := kubetest.Start(t)
	s.Refuse(kubetest.Slices("shop"), http.StatusForbidden)
	began := time.Now()
	r := follow(t, s, "shop", quiet)
	r.expect(t, "failed 403")
	if waited := time.Since(began); waited < grantTime {
		t.Errorf("the failure is reported after %v, before the permission can have arrived", waited)
	}
	s.Refuse(kubetest.Slices("shop"), 0)
	r.skipTo(t, "watching")
}
