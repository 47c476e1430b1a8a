package discovery

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// start returns a watcher whose first look-up has ended.
func start(t *testing.T, source Source) *Watcher {
	w := NewWatcher(source, slog.New(slog.DiscardHandler), func() {})
	t.Cleanup(w.Stop)
	w.Start()
	w.Await(t.Context())
	return w
}

func addresses(endpoints []Endpoint) string {
	var all []string
	for _, e := range endpoints {
		all = append(all, e.Address.String())
	}
	return strings.Join(all, " ")
}

// becomes waits for a state with those addresses, and with a problem that has the given text or is empty like it.
func becomes(t *testing.T, w *Watcher, want string, stale bool, problem string) {
	t.Helper()
	var s State
	for end := time.Now().Add(30 * time.Second); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
		s = w.State()
		hasProblem := strings.Contains(s.Problem, problem) && (problem == "") == (s.Problem == "")
		if addresses(s.Endpoints) == want && s.Stale == stale && hasProblem {
			return
		}
	}
	t.Fatalf("%+v, want %q, stale: %v, problem %q", s, want, stale, problem)
}
