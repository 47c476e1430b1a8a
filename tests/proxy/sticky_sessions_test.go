package proxy

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"weir/internal/base/need"
	"weir/tests/harness"
)

const stickyPool = `
dimensions: [{name: user, from: "header:x-user"}]
pools: [{name: app, %s, endpoints: [{address: %q}, {address: %q}]}]
routes: [{name: all, pool: app}]
`

// startUnrelated starts two gateways that share a configuration, and nothing else.
func startUnrelated(t *testing.T, config string) []*harness.Weir {
	t.Helper()
	return append(harness.StartGateways(t, 1, config), harness.StartGateways(t, 1, config)...)
}

// spreadOver returns the URL of a load balancer that sends each request to the next gateway.
func spreadOver(t *testing.T, gateways []*harness.Weir) string {
	t.Helper()
	var turn atomic.Int64
	proxy := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		next := gateways[int(turn.Add(1))%len(gateways)]
		r.SetURL(&url.URL{Scheme: "http", Host: next.Addr("web")})
	}}
	proxy.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	return "http://" + harness.Serve(t, proxy.ServeHTTP).Addr
}

func serveName(t *testing.T, name string) string {
	t.Helper()
	return harness.Serve(t, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, name) }).Addr
}

func TestHashIsTheSameAtEveryGateway(t *testing.T) {
	t.Parallel()
	gateways := startUnrelated(t, fmt.Sprintf(stickyPool, "balance: ring_hash, hash_on: user", serveName(t, "a"), serveName(t, "b")))
	for i := range 20 {
		user := fmt.Sprint("user-", i)
		_, first := harness.Fetch(t, "GET", gateways[0].URL("/"), "", "X-User: "+user)
		if _, second := harness.Fetch(t, "GET", gateways[1].URL("/"), "", "X-User: "+user); second != first {
			t.Errorf("%s reached %s and then %s", user, first, second)
		}
	}
}

func TestAffinityCookie(t *testing.T) {
	t.Parallel()
	config := fmt.Sprintf(stickyPool, "balance: round_robin, affinity_cookie: {}", serveName(t, "a"), serveName(t, "b"))
	f := func(gateways []*harness.Weir, wantNewCookie bool) {
		t.Helper()
		homes := ""
		for range 10 {
			resp, home := harness.Fetch(t, "GET", gateways[0].URL("/"), "")
			homes += home
			cookie, _, _ := strings.Cut(resp.Header.Get("Set-Cookie"), ";")
			for range 2 {
				resp, got := harness.Fetch(t, "GET", gateways[1].URL("/"), "", "Cookie: "+cookie)
				if got != home || (len(resp.Cookies()) > 0) != wantNewCookie {
					t.Fatalf("%s led to %s and then to %s, which set %v", cookie, home, got, resp.Cookies())
				}
			}
		}
		if strings.Count(homes, "a") != 5 {
			t.Errorf("new clients went to %s", homes)
		}
	}
	f(harness.StartGateways(t, 2, config), false)
	f(startUnrelated(t, config), true)
}

// TestLongSocketIO runs socket.io on two servers behind two gateways. Its clients begin with long polls, which need the session.
func TestLongSocketIO(t *testing.T) {
	need.Long(t)
	t.Parallel()
	a, b := harness.StartNodeApp(t, "socketio", nil), harness.StartNodeApp(t, "socketio", nil)
	run := func(settings string) (ports []string, err error) {
		balancer := spreadOver(t, startUnrelated(t, fmt.Sprintf(stickyPool, settings, a, b)))
		out, err := exec.CommandContext(t.Context(), "node", "testdata/socketio/clients.js", balancer).CombinedOutput()
		return strings.Fields(string(out)), err
	}
	if _, err := run("balance: round_robin"); err == nil {
		t.Error("the clients don't need sticky sessions")
	}
	if out, err := run("balance: ring_hash, hash_on: user"); err != nil || len(out) != 12 {
		t.Errorf("with ring_hash: %v: %s", err, out)
	}
	out, err := run("balance: round_robin, affinity_cookie: {}")
	if err != nil || len(slices.Compact(slices.Sorted(slices.Values(out)))) != 2 {
		t.Errorf("with a cookie: %v: %s; want the ports of both servers", err, out)
	}
}
