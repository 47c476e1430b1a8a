package configsecret

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"weir/internal/config"
	"weir/internal/config/bundle"
	"weir/internal/config/lint"
	"weir/internal/remote/kubeapi/kubetest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newSecret returns a Secret without a watch, whose handler the test calls.
func newSecret(t *testing.T) *Secret {
	t.Setenv("TMPDIR", t.TempDir())
	dir, err := newDirectory()
	must(t, err)
	t.Cleanup(dir.remove)
	return &Secret{name: "gateway", log: slog.New(slog.DiscardHandler), changed: make(chan struct{}, 1), dir: dir}
}

func put(s *Secret, packed []byte) {
	handler{s}.Changed(object{Data: map[string][]byte{bundle.SecretKey: packed}}, false)
}

// load applies the newest bundle if it is valid.
func load(s *Secret) (*config.Config, error) {
	conf, _, err := s.Load(config.Source{Name: s.File()})
	s.Settle(err == nil)
	return conf, err
}

// answering returns a bundle whose only response is in a file of that name. Its second route is unreachable.
func answering(name string) bundle.Files {
	return bundle.Files{name: []byte("hello"), bundle.Main: []byte(`
listeners: [{name: web, address: "127.0.0.1:0"}]
headers: {legacy_reset: unix}
routes:
  - {name: all, respond: {status: 200, file: ` + name + `}}
  - {name: hidden, match: {path: /x}, respond: {status: 200}}
`)}
}

func TestChangesAreCoalesced(t *testing.T) {
	s := newSecret(t)
	newest := answering("b.txt")
	put(s, answering("a.txt").Pack())
	put(s, newest.Pack())
	<-s.Changed()
	put(s, newest.Pack())
	handler{s}.Listed(nil, nil)
	if len(s.Changed()) > 0 {
		t.Error("the same bundle or a deletion is signaled as a change")
	}
	_, err := load(s)
	must(t, err)
	if got := s.Report(); got != (bundle.Report{Applied: newest.Revision()}) {
		t.Errorf("the report is %+v, want the revision %s", got, newest.Revision())
	}
}

func TestOnlyWarningsAboutRoutesAreSkipped(t *testing.T) {
	s := newSecret(t)
	put(s, answering("a.txt").Pack())
	delivered, err := load(s)
	must(t, err)
	plain, err := config.Source{Name: s.File()}.Load()
	must(t, err)
	const aboutRoute, aboutHeader = "no request reaches", "X-RateLimit-Reset"
	if all := lint.Warnings(plain, time.Now()).Error(); !strings.Contains(all, aboutRoute) {
		t.Fatalf("the file has no warning about a route: %s", all)
	}
	if all := lint.Warnings(delivered, time.Now()).Error(); strings.Contains(all, aboutRoute) || !strings.Contains(all, aboutHeader) {
		t.Errorf("the bundle has these warnings: %s", all)
	}
}

func TestRejectedBundles(t *testing.T) {
	s := newSecret(t)
	good := answering("a.txt")
	put(s, good.Pack())
	_, err := load(s)
	must(t, err)
	for want, packed := range map[string][]byte{
		"is missing or empty": nil,
		"invalid header":      []byte("this is not an archive"),
		"routez":              bundle.Files{bundle.Main: []byte("routez: []")}.Pack(),
	} {
		put(s, packed)
		_, err := load(s)
		if r := s.Report(); err == nil || !strings.Contains(err.Error(), want) || r.Applied != good.Revision() || r.Rejected == "" {
			t.Errorf("the error is %v, want %q; the report is %+v", err, want, r)
		}
	}
	put(s, good.Pack())
	if _, err := load(s); err != nil || s.Report().Rejected != "" {
		t.Errorf("the active bundle is delivered again: %v, %+v", err, s.Report())
	}
}

func TestSweepKeepsWhatIsNeeded(t *testing.T) {
	s := newSecret(t)
	now := time.Now()
	step := func(files bundle.Files, isApplied bool, after time.Duration, want string, wantMore bool) {
		t.Helper()
		if files != nil {
			put(s, files.Pack())
			must(t, s.unpack())
			s.Settle(isApplied)
		}
		now = now.Add(after)
		hasMore := s.Sweep(now)
		var got string
		paths, _ := filepath.Glob(s.dir.pathOf("?.txt"))
		for _, path := range paths {
			got += filepath.Base(path)[:1]
		}
		if got != want || hasMore != wantMore {
			t.Errorf("the files are %q, want %q; more to delete: %v", got, want, hasMore)
		}
	}
	step(answering("a.txt"), true, 0, "a", false)
	step(answering("b.txt"), false, time.Hour, "ab", false) // The active and the newest bundle need theirs.
	step(answering("c.txt"), true, 0, "abc", true)
	step(answering("a.txt"), true, KeepUnused/2, "abc", true)
	step(nil, false, KeepUnused/2, "ac", true)
	step(nil, false, KeepUnused/2, "a", false)
}

func TestStartRemovesOnlyAbandonedDirectories(t *testing.T) {
	running := newSecret(t).dir
	killed, err := newDirectory()
	must(t, err)
	for _, d := range []*directory{running, killed} {
		must(t, d.write(answering("a.txt")))
	}
	killed.lock.Close()
	removeAbandoned()
	if _, err := os.Stat(killed.path); err == nil {
		t.Error("the directory of a killed gateway remains")
	}
	if info, err := os.Stat(running.path); err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("the directory of a running gateway is %v: %v", info, err)
	}
}

func TestFollowWatchesOneSecret(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	api := kubetest.Start(t)
	log := slog.New(slog.DiscardHandler)
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	if _, err := Follow("gateway", api.Account, log); err == nil || !strings.Contains(err.Error(), "only in a Kubernetes pod") {
		t.Errorf("outside a pod: %v", err)
	}
	for name, value := range api.Env() {
		t.Setenv(name, value)
	}
	if _, err := Follow("gateway", t.TempDir(), log); err == nil || !strings.Contains(err.Error(), "automountServiceAccountToken") {
		t.Errorf("without a service account: %v", err)
	}

	s, err := Follow("gateway", api.Account, log)
	must(t, err)
	defer s.Close()
	ours := answering("a.txt")
	api.Put(kubetest.Secrets, kubetest.Secret("other", bundle.SecretKey, answering("b.txt").Pack()))
	api.Put(kubetest.Secrets, kubetest.Secret("gateway", bundle.SecretKey, ours.Pack()))
	<-s.Changed()
	if _, err := load(s); err != nil || s.Report().Applied != ours.Revision() {
		t.Errorf("%v, with the report %+v", err, s.Report())
	}
}
