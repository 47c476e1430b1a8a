package cli

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"weir/internal/admin/api"
)

func TestPrintCheck(t *testing.T) {
	f := func(r api.CheckResult, want string) {
		t.Helper()
		r.Key = "k"
		var b strings.Builder
		if err := printCheck(&b, &r); err != nil {
			t.Fatal(err)
		}
		if b.String() != want {
			t.Errorf("%+v: %q, want %q", r, b.String(), want)
		}
	}
	plan := []api.CheckDecision{{Policy: "plan", Allowed: true, Limit: 50, Remaining: 99, Mode: "enforce"}, {Policy: "user", Level: 1, Limit: 5, Mode: "shadow"}}
	const lines = "policy   plan (enforce): allows, 99 left, limit 50\npolicy     user (shadow): refuses, 0 left, limit 5\n"
	f(api.CheckResult{Allowed: true}, "allowed  k: no policy applies\n")
	f(api.CheckResult{Allowed: true, Remaining: 99, Decisions: plan}, "allowed  k: 99 left\n"+lines)
	f(api.CheckResult{Allowed: true, WaitMS: 7, Decisions: plan[:1]}, "allowed  k: 0 left\nwait     7 ms before proceeding\npolicy   plan (enforce): allows, 99 left, limit 50\n")
	f(api.CheckResult{RetryAfterMS: 12}, "refused  k: retry in 12 ms\n")
	f(api.CheckResult{RetryAfterMS: -1}, "refused  k: retry when other requests finish\n")
	f(api.CheckResult{RetryAfterMS: -2}, "refused  k: the cost exceeds the maximum that the limit allows for one request\n")
	f(api.CheckResult{Allowed: true, Unknown: []string{"usr"}, Decisions: []api.CheckDecision{{Policy: "plan", Limit: 5, Mode: "enforce", Action: "tag"}}},
		"allowed  k: 0 left\npolicy   plan (enforce, tag): refuses, 0 left, limit 5\nnote     unknown dimensions: usr\n")
	f(api.CheckResult{}, "refused  k\n")
}

func TestParseMetadata(t *testing.T) {
	f := func(want, wantErr, endpoint string, pairs ...string) {
		t.Helper()
		got, err := parseMetadata(pairs, endpoint)
		if err != nil {
			if wantErr == "" || !strings.Contains(err.Error(), wantErr) {
				t.Errorf("%q: %v", pairs, err)
			}
			return
		}
		s := ""
		for _, name := range []string{"a", "b", "endpoint"} {
			if v, ok := got[name]; ok {
				s += name + "=" + v + ";"
			}
		}
		if s != want || wantErr != "" {
			t.Errorf("%q: %s", pairs, s)
		}
	}
	f("", "", "")
	f("a=1;b==2;endpoint=/x;", "", "/x", "a=1", "b==2")
	f("a=;", "", "", "a=")
	f("endpoint=/y;", "", "", "endpoint=/y")
	f("", "use name=value", "", "a")
	f("", "use name=value", "", "=1")
	f("", "a is specified twice", "", "a=1", "a=1")
	f("", "endpoint is specified twice", "/x", "endpoint=/y")
}

func TestCheckSendsListenerAndHeaders(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if r.Header.Get("Weir-Listener") != "web" || string(body) != `{"headers":{"X-Api-Key":"k"}}` {
			t.Errorf("got the headers %v and the body %s", r.Header, body)
		}
		w.Header().Set(api.AdminHeader, "1")
		io.WriteString(w, `{"allowed":true}`)
	}))
	defer server.Close()
	if out, err := weir("check", "--admin", server.URL, "--listener", "web", "-H", "x-api-key: k"); err != nil {
		t.Error(out, err)
	}
}
