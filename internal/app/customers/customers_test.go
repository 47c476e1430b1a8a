package customers

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"weir/gateway"
	"weir/gateway/policy"
	"weir/internal/admin/api"
	"weir/internal/app/component"
	"weir/internal/app/controlstore"
	"weir/internal/app/counts"
	"weir/internal/app/reloader"
	"weir/internal/config"
	"weir/internal/control"
	"weir/internal/customer"
	"weir/internal/monitor/events"
	"weir/internal/telemetry"
	"weir/internal/telemetry/event"
	"weir/internal/usage/invoice"
)

const (
	customersPath = "/api/v1/customers"
	keysPath      = "/api/v1/api-keys"

	fileKey = "the-key-of-the-listed-customer"
)

// file returns a configuration with the plans free and pro, and the customer "listed".
func file(dataDir string) string {
	return fmt.Sprintf(`
node: {name: here, data_dir: %q}
listeners: [{name: web, address: "127.0.0.1:8000"}]
routes: [{name: api, respond: {}, auth: {require: [key]}}]
policies:
  - {name: rate, dimensions: [customer], limit: 10}
  - {name: daily, dimensions: [customer], limit: 100, algorithm: fixed_window, window: 24h}
usage: {by: [customer]}
plans: [{name: free}, {name: pro}]
customers: [{name: listed, plan: free, keys: [{sha256: "%x"}]}]
`, dataDir, customer.HashOf(fileKey))
}

// fixture is a Registry with a real gateway, reloader and control store.
type fixture struct {
	*Registry
	t      *testing.T
	mux    *http.ServeMux
	stop   func()
	events []string // their types
	onEmit func()
}

// noCredit is the Credit of customers without top-ups. Package credit tests both components together.
type noCredit struct{}

func (noCredit) Record(*api.Call, string, *customer.Customer) []string            { return nil }
func (noCredit) Doubts(*customer.Customer, time.Time) []string                    { return nil }
func (noCredit) SharedName(policy string) string                                  { return policy }
func (noCredit) Thresholds(context.Context, func() []*customer.Customer) []Notice { return nil }

func (noCredit) Describe(context.Context, *control.State, *customer.Customer, *api.CustomerDetails) {}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func parse(t *testing.T, text string) *config.Config {
	t.Helper()
	conf, err := config.Parse("test", []byte(text), func(string) (string, bool) { return "", false })
	must(t, err)
	return conf
}

// start starts a gateway. With an empty dataDir it keeps nothing on disk.
func start(t *testing.T, dataDir string) *fixture {
	t.Helper()
	return startWith(t, file(dataDir))
}

func startWith(t *testing.T, text string) *fixture {
	t.Helper()
	f := &fixture{t: t, mux: http.NewServeMux(), onEmit: func() {}}
	log := slog.New(slog.DiscardHandler)
	p := component.Process{Conf: parse(t, text), Log: log, Life: t.Context(), Stopping: t.Context(), Tasks: new(sync.WaitGroup)}
	gw := gateway.New(gateway.Options{Hub: telemetry.NewHub(), Log: log})
	store, err := controlstore.Open(p, nil)
	must(t, err)
	var active *reloader.Reloader
	active = reloader.New(p, reloader.Options{
		Gateway:    gw,
		Store:      store.Control(),
		Quotas:     counts.NewDir(p, gw, nil, counts.Identity{}),
		PrepareAll: func(c *config.Config) (component.Change, error) { return active.Prepare(c) },
	})
	f.Registry = New(p, Sources{
		Gateway: gw,
		Config:  active,
		Store:   store,
		Invoices: func(context.Context, url.Values) (*invoice.Statement, error) {
			return nil, fmt.Errorf("%w: the usage store is down", api.ErrUnavailable)
		},
		History:  func(context.Context, string) ([]customer.Period, error) { return nil, nil },
		Refusals: func(context.Context, string) api.Refusals { return api.Refusals{} },
		Emit: func(e event.Event, _ events.Data) {
			f.events = append(f.events, e.Type)
			f.onEmit()
		},
	})
	f.SetCredit(noCredit{})
	f.SetLimits(func(*customer.Customer) []policy.CustomerLimit { return nil })
	for _, route := range f.Routes() {
		f.mux.HandleFunc(route.Pattern, func(w http.ResponseWriter, r *http.Request) {
			route.Serve(w, r, api.Caller{Name: "ann", Role: api.Admin}, log)
		})
	}
	must(t, active.Activate())
	must(t, store.Start(t.Context()))
	must(t, f.Start(t.Context()))
	f.stop = sync.OnceFunc(func() {
		for _, step := range f.Shutdown() {
			must(t, step.Do(component.Deadline{Time: time.Now().Add(time.Minute)}))
		}
		must(t, f.store.Close())
		must(t, gw.Policies.Quotas.Close(context.Background()))
		gw.Close()
	})
	t.Cleanup(f.stop)
	return f
}

// withAcme starts a gateway without a disk, and stores the customer acme.
func withAcme(t *testing.T) *fixture {
	t.Helper()
	f := start(t, "")
	f.create("acme", "free")
	f.events = nil
	return f
}

// send makes a request, checks its status, and returns the body. line is a method and a target.
func (f *fixture) send(line, body string, status int) string {
	f.t.Helper()
	method, target, _ := strings.Cut(line, " ")
	r := httptest.NewRequest(method, target, strings.NewReader(body))
	r.Header.Set("Content-Type", "application/json")
	w := httptest.NewRecorder()
	f.mux.ServeHTTP(w, r)
	if w.Code != status {
		f.t.Fatalf("%s %.200s: status %d, want %d: %.500s", line, body, w.Code, status, w.Body)
	}
	return w.Body.String()
}

// call is send with a decoded response.
func call[Response any](f *fixture, line, body string, status int) (response Response) {
	f.t.Helper()
	must(f.t, json.Unmarshal([]byte(f.send(line, body, status)), &response))
	return response
}

// refuses checks that a request gets a status and a message, and commits nothing.
func (f *fixture) refuses(line, body string, status int, message string) {
	f.t.Helper()
	before := f.store.State()
	if p := call[api.Problem](f, line, body, status); !strings.Contains(p.Detail, message) {
		f.t.Errorf("%s %s: the message is %q, want %q", line, body, p.Detail, message)
	}
	if f.store.State().Revision != before.Revision {
		f.t.Errorf("%s %s was refused, and committed", line, body)
	}
}

func (f *fixture) create(name, plan string) {
	f.t.Helper()
	f.send("POST "+customersPath, fmt.Sprintf(`{"name":%q,"plan":%q}`, name, plan), 201)
}

func (f *fixture) issueKey(owner, expires string) api.IssuedKey {
	f.t.Helper()
	return call[api.IssuedKey](f, "POST "+keysPath, fmt.Sprintf(`{"customer":%q,"expires":%q}`, owner, expires), 201)
}

func idOf(secret string) string { return customer.HashOf(secret).ID() }

// expectKey checks what the request path makes of a key, after some time from now.
func (f *fixture) expectKey(secret string, after time.Duration, want customer.Result) {
	f.t.Helper()
	if _, got := f.directory.Peek(secret, time.Now().Add(after)); got != want {
		names := []string{"valid", "unknown", "expired", "revoked"}
		f.t.Errorf("after %v the key %s is %s, want %s", after, idOf(secret), names[got], names[want])
	}
}

func (f *fixture) expectEvents(want ...string) {
	f.t.Helper()
	if !slices.Equal(slices.Sorted(slices.Values(f.events)), slices.Sorted(slices.Values(want))) {
		f.t.Errorf("the events are %q, want %q", f.events, want)
	}
	f.events = nil
}

// expectNoWarning ignores the warning that every change gets in a fixture without a data directory.
func expectNoWarning(t *testing.T, warnings []string) {
	t.Helper()
	for _, warning := range warnings {
		if !strings.HasSuffix(warning, "node.data_dir is empty") {
			t.Errorf("unexpected warning: %s", warning)
		}
	}
}

func expectWarning(t *testing.T, warnings []string, part string) {
	t.Helper()
	if !strings.Contains(strings.Join(warnings, "\n"), part) {
		t.Errorf("the warnings %q lack %q", warnings, part)
	}
}
