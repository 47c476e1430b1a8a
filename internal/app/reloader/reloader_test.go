package reloader

import (
	"context"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"weir/gateway"
	"weir/internal/admin/api"
	"weir/internal/app/component"
	"weir/internal/app/counts"
	"weir/internal/config"
	"weir/internal/control"
	"weir/internal/control/overlay"
	"weir/internal/telemetry"
)

// fixture is a Reloader with a real gateway and control store, and one more component that prepares after it.
type fixture struct {
	*Reloader
	t       *testing.T
	dataDir string
	stop    func() // begins the shutdown

	refusesVanished bool

	onPrepare func() error // runs when the other component prepares
	steps     []string     // the other component's commits and undos
	reported  []string     // the subjects that OnChange got
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// openStore returns a store on a shared log, or in memory if that is nil.
func openStore(t *testing.T, shared control.Log) *control.Store {
	s := control.Open(control.Options{Shared: shared, Log: slog.New(slog.DiscardHandler)})
	t.Cleanup(func() { s.Close() })
	return s
}

// newFixture starts a gateway without a disk, whose file has the route "a".
func newFixture(t *testing.T) *fixture {
	t.Helper()
	return start(t, openStore(t, nil), "", routes("a"))
}

func start(t *testing.T, store *control.Store, dataDir, file string) *fixture {
	t.Helper()
	f := &fixture{t: t, dataDir: dataDir, onPrepare: func() error { return nil }}
	source := config.Source{Name: filepath.Join(t.TempDir(), "weir.yaml")}
	must(t, os.WriteFile(source.Name, f.complete(file), 0o600))
	must(t, f.boot(source, store))
	must(t, f.Start(t.Context()))
	f.steps = nil
	return f
}

// boot gives f a new Reloader and gateway, and activates the configuration.
func (f *fixture) boot(source config.Source, store *control.Store) error {
	t := f.t
	conf, err := source.Load()
	must(t, err)
	p := component.Process{Conf: conf, Log: slog.New(slog.DiscardHandler), Life: t.Context(), Tasks: new(sync.WaitGroup)}
	p.Stopping, f.stop = context.WithCancel(t.Context())
	identity, err := counts.ReadIdentity(conf, p.Log)
	must(t, err)
	gw := gateway.New(gateway.Options{Hub: telemetry.NewHub(), Log: p.Log, Secret: identity.Secret})
	t.Cleanup(gw.Close)
	f.Reloader = New(p, Options{
		Source:  source,
		Gateway: gw,
		Store:   store,
		Quotas:  counts.NewDir(p, gw, nil, identity),
		Secret:  identity.Secret,
		PrepareAll: func(c *config.Config) (component.Change, error) {
			return component.PrepareAll(c, f.Prepare, f.prepareOther)
		},
		Validate: func(*config.Config) (config.Faults, error) { return nil, nil },
	})
	f.OnChange(func(subject, _ string, _ overlay.Change) { f.reported = append(f.reported, subject) })
	return f.Activate()
}

func (f *fixture) prepareOther(*config.Config) (component.Change, error) {
	return component.Change{
		Commit: func() { f.steps = append(f.steps, "commit") },
		Undo:   func() { f.steps = append(f.steps, "undo") },
	}, f.onPrepare()
}

func routes(names ...string) string {
	text := "routes:\n"
	for _, name := range names {
		text += fmt.Sprintf("  - {name: %s, match: {path: /%[1]s}, respond: {}}\n", name)
	}
	return text
}

// complete adds the sections that every file needs.
func (f *fixture) complete(file string) []byte {
	const format = "node: {name: here, data_dir: %q, refuse_vanished_files: %t}\nlisteners: [{name: web, address: \"127.0.0.1:8000\"}]\n%s"
	return fmt.Appendf(nil, format, f.dataDir, f.refusesVanished, file)
}

func (f *fixture) save(file string) {
	f.t.Helper()
	must(f.t, os.WriteFile(f.options.Source.Name, f.complete(file), 0o600))
}

func (f *fixture) reload(file string) error {
	f.t.Helper()
	f.save(file)
	_, err := f.reloadOnRequest(&api.Write{Who: "ann"})
	return err
}

// expect checks the names of the routes and policies that are active, and that the gateway serves the same configuration.
func (f *fixture) expect(want string) {
	f.t.Helper()
	var names []string
	for _, r := range f.Conf().Routes {
		names = append(names, r.Name)
	}
	for _, p := range f.Conf().Policies {
		names = append(names, fmt.Sprint(p.Name, "=", p.Limit))
	}
	if got := strings.Join(names, " "); got != want {
		f.t.Errorf("%q is active, want %q", got, want)
	}
	if f.options.Gateway.Snapshot().Conf != f.Conf() {
		f.t.Error("the gateway serves another configuration than the active one")
	}
}

// call sends a request to a route as an admin.
func call(route api.Route, query, body string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	r := httptest.NewRequest(route.Method(), route.Path()+"?"+query, strings.NewReader(body))
	route.Serve(w, r, api.Caller{Name: "ann", Role: api.Admin}, slog.New(slog.DiscardHandler))
	return w
}

func (f *fixture) route(spec *api.Spec) api.Route {
	all := f.Routes()
	return all[slices.IndexFunc(all, func(r api.Route) bool { return r.Spec == spec })]
}

func TestValidateChangesNothing(t *testing.T) {
	f := newFixture(t)
	for file, want := range map[string]int{routes("b"): 200, routes("b", "b"): 422, "routes: [": 422} {
		if w := call(f.route(api.Validate.Spec), "", string(f.complete(file))); w.Code != want {
			t.Errorf("%q: status %d, want %d: %s", file, w.Code, want, w.Body)
		}
	}
	f.expect("a")
}

func TestFleetHashIgnoresARelativeDataDir(t *testing.T) {
	hashWith := func(dataDir string) string {
		file := filepath.Join(t.TempDir(), "config.yaml")
		text := "listeners: [{name: web, address: ':8000'}]\nnode: {data_dir: '" + dataDir + "'}"
		must(t, os.WriteFile(file, []byte(text), 0o600))
		conf, err := config.Source{Name: file}.Load()
		must(t, err)
		return fleetHash(conf)
	}
	if relative, absolute := hashWith("gw-1.data"), hashWith("/var/lib/weir"); relative != absolute {
		t.Errorf("the fleet's hash is %s with a relative data_dir, want %s as with an absolute one", relative, absolute)
	}
}

func TestFleetHashIgnoresAGatewaysOwnSections(t *testing.T) {
	f := newFixture(t)
	first := f.Active()
	must(t, f.reload(routes("a")+"shutdown_timeout: 7s"))
	if now := f.Active(); now.Hash() == first.Hash() || now.FleetHash() != first.FleetHash() {
		t.Error("shutdown_timeout must change the hash, and not the fleet's hash")
	}
	must(t, f.reload(routes("b")))
	if f.Active().FleetHash() == first.FleetHash() {
		t.Error("another route left the fleet's hash as it was")
	}
}
