package auth

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"weir/gateway/request"
)

// authService is a forward-auth service that does what a request's path says: /STATUS, or /STATUS/CUSTOMER.
type authService struct {
	url   string
	calls atomic.Int64
	last  atomic.Pointer[http.Header]
}

// withService returns a route that asks a new service, which adds fields to its responses.
func withService(t *testing.T, routeSettings, serviceSettings string, fields http.Header) (*fixture, *authService) {
	t.Helper()
	s := new(authService)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.calls.Add(1)
		s.last.Store(&r.Header)
		code, name, _ := strings.Cut(r.Header.Get("X-Forwarded-Uri")[1:], "/")
		status, _ := strconv.Atoi(code)
		for name, values := range fields {
			w.Header()[name] = values
		}
		w.Header().Set("X-Customer", name)
		w.WriteHeader(status)
	}))
	t.Cleanup(server.Close)
	s.url = server.URL
	return fixtureWith(t, s.auth(serviceSettings)+routeSettings), s
}

func (s *authService) auth(settings string) string {
	return fmt.Sprintf("require: [forward], forward: {url: %q, timeout: 1m, customer: X-Customer%s}", s.url, settings)
}

func (f *fixture) getPath(path string, fields ...string) *request.Request {
	return f.request("192.0.2.1", "GET "+path, fields...)
}

func TestServiceDecides(t *testing.T) {
	const optional, token = ", optional: true, anonymous_plan: free", "Authorization: Bearer x"
	for _, c := range []struct{ name, route, service, path, field, want string }{
		{"a customer", "", "", "/200/acme", token, "pass acme/pro"},
		{"no name", ", default_plan: free", "", "/204", token, "pass /free"},
		{"no name, denied", ", unknown_customer: deny", "", "/200", token, "403 the authentication service did not identify a customer"},
		{"unknown", "", "", "/401/acme", token, "401"},
		{"forbidden", "", "", "/403/acme", token, "403"},
		{"a redirect", "", "", "/302", "", "401"},
		{"optional and missing", optional, "", "/401", "", "pass /free"},
		{"optional and wrong", optional, "", "/401", token, "401"},
		{"optional and forbidden", optional, "", "/403", "", "403"},
		{"an outage", "", "", "/500/acme", token, "503"},
		{"an outage, open", "", ", on_outage: open", "/500/acme", token, "pass /"},
	} {
		t.Run(c.name, func(t *testing.T) {
			f, _ := withService(t, c.route, c.service, nil)
			f.expect(f.getPath(c.path, c.field), c.want)
		})
	}
}

func TestOnlyListedFieldsAreExchanged(t *testing.T) {
	f, s := withService(t, "", ", response_headers: [X-Role]", http.Header{"X-Role": {"reader"}, "X-Internal": {"1"}})
	r := f.getPath("/200", "Cookie: a=b", "X-Other: 1", "X-Forwarded-Method: PUT")
	f.expect(r, "pass /")
	if h := *s.last.Load(); h.Get("Cookie") != "a=b" || h.Get("X-Other") != "" || h.Get("X-Forwarded-Method") != "GET" {
		t.Errorf("the service got %v", h)
	}
	if got := r.Credentials.Service.Endpoint; !slices.Equal(got, []request.Field{{Name: "X-Role", Value: "reader"}}) {
		t.Errorf("the endpoint gets %v", got)
	}
	for _, route := range f.conf.Routes { // the open route has the same pool
		if got := f.set.Withheld(f.conf, &route); !slices.Equal(got, []string{"X-Customer", "X-Role"}) {
			t.Errorf("the route %s withholds %q", route.Name, got)
		}
	}
}

func TestWhatIsCached(t *testing.T) {
	for _, c := range []struct {
		name, path, secondToken string
		fields                  http.Header
		calls                   int64
	}{
		{"the same call", "/200", "a", nil, 1},
		{"another credential", "/200", "b", nil, 2},
		{"a refusal", "/403", "a", nil, 2},
		{"no-store", "/200", "a", http.Header{"Cache-Control": {"private, No-Store"}}, 2},
		{"a cookie", "/200", "a", http.Header{"Set-Cookie": {"s=1"}}, 2},
	} {
		f, s := withService(t, "", ", cache: 1h", c.fields)
		f.route.ProveAt(f.getPath(c.path, "Authorization: Bearer a"), Entrance{})
		must(t, f.reload(s.auth(", cache: 1h"))) // the cache outlives it
		f.route.ProveAt(f.getPath(c.path, "Authorization: Bearer "+c.secondToken), Entrance{})
		if got := s.calls.Load(); got != c.calls {
			t.Errorf("%s: %d calls, want %d", c.name, got, c.calls)
		}
	}
}

func TestOutageIsReportedUntilTheServiceAnswers(t *testing.T) {
	f, _ := withService(t, "", "", nil)
	f.expect(f.getPath("/503"), "503")
	if s := f.set.Sources()[0]; s.Error != "the service returned status 503" || !s.Refuses || s.Failures != 1 {
		t.Errorf("during the outage: %+v", s)
	}
	f.expect(f.getPath("/403"), "403")
	if s := f.set.Sources()[0]; s.Error != "" || s.Refuses || s.Failures != 1 {
		t.Errorf("after the outage: %+v", s)
	}
}

func TestExplainCallsNoService(t *testing.T) {
	f, s := withService(t, "", "", nil)
	if v := f.route.ProveAt(f.getPath("/403"), Entrance{Explains: true}); v.Refuses() || s.calls.Load() != 0 {
		t.Errorf("%+v after %d calls", v, s.calls.Load())
	}
}

func TestServiceMustAllowAMethodOverride(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Forwarded-Method") == http.MethodDelete {
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	t.Cleanup(server.Close)
	f := fixtureWith(t, (&authService{url: server.URL}).auth(""))
	f.expect(f.request("192.0.2.1", "POST /1", "X-HTTP-Method-Override: PUT"), "pass /")
	f.expect(f.request("192.0.2.1", "POST /1", "X-HTTP-Method-Override: DELETE"), "403")
	f.expect(f.request("192.0.2.1", "POST /1?_method=delete"), "403")
	f.expect(f.request("192.0.2.1", "POST /1?_method=GET", "X-HTTP-Method: PUT"), "400")
	f.expect(f.request("192.0.2.1", "DELETE /1", "X-HTTP-Method-Override: GET"), "403")
}
