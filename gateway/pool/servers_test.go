package pool

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"weir/internal/base/mono"
	"weir/internal/net/conn"
	"weir/internal/telemetry"
)

// installPools installs a list of pools, after the look-ups of a real reload.
func installPools(t *testing.T, r *Registry, pools string) *Set {
	t.Helper()
	s, _ := lookUpAll(t, r, pools)
	r.Install(s, mono.Now())()
	return s
}

func TestServersAcrossReloads(t *testing.T) {
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("watch") != "" {
			<-r.Context().Done()
			return
		}
		fmt.Fprintf(w, `{"kind": "EndpointSliceList", "items": [%s]}`, endpointSlice("127.0.0.7"))
	}))
	defer api.Close()
	resolve := func(_ context.Context, host string) ([]string, error) {
		return []string{"127.0.0." + strings.ToLower(host)[1:]}, nil
	}
	listed := func(name, address string) string {
		return fmt.Sprintf("{name: %s, endpoints: [{address: %q}]}", name, address)
	}
	discovered := func(name, service string) string {
		return fmt.Sprintf("{name: %s, discovery: {kubernetes: {service: %s, api_server: %q}}}", name, service, api.URL)
	}

	// f follows a stream that the first pool of the first configuration has opened to an address. want is its last pool, or "".
	f := func(what, address, want string, configurations ...string) {
		t.Helper()
		r := NewRegistry(telemetry.NewHub(), slog.New(slog.DiscardHandler), new(conn.FloodLog), resolve)
		defer r.Close()
		first := installPools(t, r, configurations[0]).pools[0]
		s, isListed := first.server(first.stats().Endpoints[0].Name, address), true
		for _, pools := range configurations[1:] {
			s, isListed = installPools(t, r, pools).Servers().Find(s)
		}
		if isListed != (want != "") || (isListed && s.Pool != want) {
			t.Errorf("%s: the server is %+v and listed is %v, want the pool %q", what, s, isListed, want)
		}
	}
	const one, two, pod, former = "127.0.0.1:80", "127.0.0.2:80", "127.0.0.7:80", "127.0.0.99:80"
	f("unchanged", one, "a", listed("a", one), listed("a", one))
	f("replaced", one, "", listed("a", one), listed("a", two))
	f("another port", one, "", listed("a", one), listed("a", "127.0.0.1:81"))
	f("pool removed", one, "", listed("a", one), listed("b", two))
	f("pool renamed", one, "b", listed("a", one), listed("b", one))
	f("moved", one, "b", listed("a", one), listed("a", two)+","+listed("b", one))
	f("also in another pool", one, "a", listed("a", one), listed("b", one)+","+listed("a", one))
	f("put back", one, "a", listed("a", one), listed("a", two), listed("a", one))

	f("DNS has moved on", former, "a", listed("a", "h1:80"), listed("a", "h1:80"))
	f("name in other letter case", former, "b", listed("a", "h1:80"), listed("b", "H1:80"))
	f("name removed", former, "", listed("a", "h1:80"), listed("a", "h2:80"))
	f("name replaced by its address", one, "a", listed("a", "h1:80"), listed("a", one))
	f("address replaced by its name", one, "a", listed("a", one), listed("a", "h1:80"))

	f("discovery has moved on", former, "a", discovered("a", "api"), discovered("a", "api"))
	f("discovered pool renamed", former, "b", discovered("a", "api"), discovered("b", "api"))
	f("discovered pool removed", pod, "", discovered("a", "api"), listed("b", one))
	f("another Service", pod, "", discovered("a", "api"), discovered("a", "other"))
	f("address now discovered", pod, "a", listed("a", pod), discovered("a", "api"))
}
