package server

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"weir/internal/admin/api"
	"weir/internal/config"
)

// tokens has one token for each role, which is named after it.
var tokens = []config.Token{
	{Name: "metrics", Role: "metrics", Token: "metrics-secret"},
	{Name: "customers", Role: "customers", Token: "customers-secret"},
	{Name: "viewer", Role: "viewer", Token: "viewer-secret"},
	{Name: "checker", Role: "checker", Token: "checker-secret"},
	{Name: "admin", Role: "admin", Token: "admin-secret"},
}

const asJSON = "Content-Type: application/json"

func tokenOf(role string) string { return "Authorization: Bearer " + role + "-secret" }

// fixture is a server with a read, a write for customers, and a write for admins.
type fixture struct {
	*Server
	log    bytes.Buffer
	writes int // that reached a handler
}

func newFixture(tokens []config.Token, more ...api.Route) *fixture {
	f := new(fixture)
	routes := []api.Route{
		api.Readiness(func() string { return "" }),
		api.Show(api.GetConfig, func() *api.Config { return new(api.Config) }),
		api.Handle(api.CreateCustomer, func(_ *api.Call, x api.CustomerCreation) (api.Customer, error) {
			f.writes++
			return api.Customer{Name: x.Body.Name}, nil
		}),
		api.Handle(api.Reload, func(*api.Call, api.None) (*api.Reloaded, error) {
			f.writes++
			return new(api.Reloaded), nil
		}),
	}
	f.Server = New(append(routes, more...), Options{
		Tokens:  tokens,
		Log:     slog.New(slog.NewTextHandler(&f.log, nil)),
		Metrics: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "up 1\n") }),
		Version: "1.2.3",
	})
	return f
}

// newRequest returns a request from root, on loopback. line is a method and a path.
func newRequest(line, body string, fields ...string) *http.Request {
	method, path, _ := strings.Cut(line, " ")
	ctx := context.WithValue(context.Background(), peerKey{}, func() api.Caller { return callerFor(0, nil) })
	r := httptest.NewRequestWithContext(ctx, method, path, strings.NewReader(body))
	r.Host = "127.0.0.1:9000"
	r.RemoteAddr = "127.0.0.1:50000"
	for _, field := range fields {
		name, value, _ := strings.Cut(field, ": ")
		r.Header.Add(name, value)
	}
	return r
}

func serve(s *http.Server, r *http.Request) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	s.Handler.ServeHTTP(w, r)
	return w
}

func (f *fixture) send(line, body string, fields ...string) *httptest.ResponseRecorder {
	return serve(f.HTTPServer(), newRequest(line, body, fields...))
}

// expect checks a response's status, its safety headers, and that a refusal is a problem document.
func expect(t *testing.T, what string, w *httptest.ResponseRecorder, status int) {
	t.Helper()
	if w.Code != status {
		t.Errorf("%s: status %d, want %d: %s", what, w.Code, status, w.Body)
		return
	}
	h := w.Header()
	if h.Get("Cache-Control") != "no-store" || h.Get("X-Content-Type-Options") != "nosniff" || h.Get("Content-Security-Policy") == "" {
		t.Errorf("%s: a safety header is missing: %v", what, h)
	}
	var p api.Problem
	if status >= 400 && (json.Unmarshal(w.Body.Bytes(), &p) != nil || p.Status != status || p.Detail == "") {
		t.Errorf("%s: the body is not a problem document: %s", what, w.Body)
	}
}

// TestOrderOfChecks starts with a request that fails every check, and fixes one fault after the other.
func TestOrderOfChecks(t *testing.T) {
	f := newFixture(tokens)
	const create = "POST /api/v1/customers"
	large := strings.Repeat(" ", api.MaxJSON+1)
	for _, c := range []struct {
		line, body string
		fields     []string
		want       int
	}{
		{"PUT /nothing", large, []string{"Sec-Fetch-Site: cross-site"}, 403},
		{"PUT /nothing", large, nil, 401},
		{"PUT /nothing", large, []string{tokenOf("viewer")}, 404},
		{"PUT /api/v1/customers", large, []string{tokenOf("viewer")}, 405},
		{create, large, []string{tokenOf("viewer")}, 403},
		{create, large, []string{tokenOf("admin")}, 415},
		{create, large, []string{tokenOf("admin"), asJSON}, 413},
		{create, "{", []string{tokenOf("admin"), asJSON}, 400},
		{create, `{"name":"acme"}`, []string{tokenOf("admin"), asJSON}, 201},
	} {
		expect(t, c.line+" "+strings.Join(c.fields, ", "), f.send(c.line, c.body, c.fields...), c.want)
	}
	if f.writes != 1 {
		t.Errorf("%d requests reached the handler, want only the last", f.writes)
	}
}

func TestBodies(t *testing.T) {
	const acme = `{"name":"acme"}`
	largest := acme + strings.Repeat(" ", api.MaxJSON-len(acme))
	for name, c := range map[string]struct {
		media, body string
		chunked     bool
		want        int
	}{
		"at the limit":               {"application/json", largest, false, 201},
		"over the limit":             {"application/json", largest + " ", false, 413},
		"chunked and at the limit":   {"application/json", largest, true, 201},
		"chunked and over the limit": {"application/json", largest + " ", true, 413},
		"with a charset":             {"application/json; charset=utf-8", acme, false, 201},
		"as a form":                  {"application/x-www-form-urlencoded", acme, false, 415},
		"as text":                    {"text/plain", acme, false, 415},
		"an unknown field":           {"application/json", `{"nme":"acme"}`, false, 400},
		"a wrong type":               {"application/json", `{"name":1}`, false, 400},
		"two values":                 {"application/json", acme + acme, false, 400},
	} {
		r := newRequest("POST /api/v1/customers", c.body, "Content-Type: "+c.media)
		if c.chunked {
			r.ContentLength = -1
		}
		expect(t, name, serve(newFixture(nil).HTTPServer(), r), c.want)
	}
}

func TestMethods(t *testing.T) {
	f := newFixture(nil)
	expect(t, "HEAD", f.send("HEAD /api/v1/config", ""), 200)
	w := f.send("DELETE /api/v1/config", "")
	expect(t, "DELETE", w, 405)
	if got := w.Header().Get("Allow"); got != "GET, HEAD" {
		t.Errorf("Allow is %q", got)
	}
}

func TestOwnRoutes(t *testing.T) {
	f := newFixture(nil)
	for path, want := range map[string]string{
		"/":                    "POST   /api/v1/customers\n",
		"/livez":               "ok\n",
		"/metrics":             "up 1\n",
		"/whoami":              `"role": "admin"`,
		"/api/v1/version":      `"version": "1.2.3"`,
		"/api/v1/openapi.json": `"/api/v1/customers"`,
	} {
		if w := f.send("GET "+path, ""); w.Code != 200 || !strings.Contains(w.Body.String(), want) {
			t.Errorf("%s: %d without %q: %.200s", path, w.Code, want, w.Body)
		}
	}
	f.Reconfigure(Options{})
	expect(t, "metrics without a handler", f.send("GET /metrics", ""), 404)
}

func panicOf(f func()) (value any) {
	defer func() { value = recover() }()
	f()
	return nil
}

func TestTwoRoutesForOnePattern(t *testing.T) {
	second := api.Show(api.Live, func() api.Text { return "" })
	if got := panicOf(func() { newFixture(nil, second) }); got != "BUG: two routes for GET /livez" {
		t.Errorf("the panic is %v", got)
	}
}

func TestPanicOfAHandler(t *testing.T) {
	for name, c := range map[string]struct {
		handler        http.HandlerFunc
		aborts, logged bool
	}{
		"before the response": {func(http.ResponseWriter, *http.Request) { panic("a secret") }, false, true},
		"after the status":    {func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(200); panic("a secret") }, true, true},
		"in the body":         {func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "a"); panic("a secret") }, true, true},
		"a deliberate abort":  {func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, true, false},
	} {
		var log bytes.Buffer
		s := New(nil, Options{Metrics: c.handler, Log: slog.New(slog.NewTextHandler(&log, nil))})
		for _, server := range []*http.Server{s.HTTPServer(), s.ProbeServer()} {
			log.Reset()
			var w *httptest.ResponseRecorder
			aborted := panicOf(func() { w = serve(server, newRequest("GET /metrics", "")) }) == http.ErrAbortHandler
			if logged := strings.Contains(log.String(), "a secret"); aborted != c.aborts || logged != c.logged {
				t.Fatalf("%s: aborted is %v, and the log is %q", name, aborted, &log)
			}
			if !aborted && (w.Code != 500 || strings.Contains(w.Body.String(), "a secret")) {
				t.Errorf("%s: %d %s", name, w.Code, w.Body)
			}
		}
	}
}

func TestProbeServer(t *testing.T) {
	probes := newFixture(tokens).ProbeServer()
	for line, want := range map[string]int{
		"GET /livez":                 200,
		"GET /readyz":                200,
		"GET /metrics":               200,
		"GET /whoami":                404,
		"GET /console/":              404,
		"GET /metrics/../whoami":     404,
		"POST /api/v1/config/reload": 404,
	} {
		expect(t, line, serve(probes, newRequest(line, "")), want)
		expect(t, line+" as admin", serve(probes, newRequest(line, "", tokenOf("admin"))), want)
	}
}
