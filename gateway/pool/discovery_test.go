package pool

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/balancer"
	"weir/gateway/request"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/internal/net/conn"
	"weir/internal/telemetry"
	"weir/limiter"
)

// lookUp compiles a pool named api, and looks its endpoints up.
func lookUp(t *testing.T, r *Registry, pool string) (*Set, config.Faults) {
	t.Helper()
	return lookUpAll(t, r, "{name: api, "+pool+"}")
}

// lookUpAll is lookUp for a list of pools.
func lookUpAll(t *testing.T, r *Registry, pools string) (*Set, config.Faults) {
	t.Helper()
	conf := parse(t, "routes: [{name: all, respond: {body: ok}}]\npools: ["+pools+"]")
	rules, err := request.NewRules(conf, limiter.NewHasher([16]byte{}), nil)
	if err != nil {
		t.Fatal(err)
	}
	s, err := r.Compile(conf, rules)
	if err != nil {
		t.Fatal(err)
	}
	return s, r.LookUp(t.Context(), s)
}

func addressesIn(s *Set) string {
	var all []string
	for _, e := range s.Views()[0].Endpoints {
		all = append(all, e.Address)
	}
	return strings.Join(all, " ")
}

func TestLookUpWaitsForNewNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		resolve := func(ctx context.Context, host string) ([]string, error) {
			answered := time.After(time.Second)
			if host == "silent" {
				answered = nil
			}
			select {
			case <-answered:
				return []string{"10.0.0." + strings.TrimPrefix(host, "h")}, nil
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		}
		r := NewRegistry(telemetry.NewHub(), slog.New(slog.DiscardHandler), new(conn.FloodLog), resolve)
		defer r.Close()
		f := func(endpoints string, wait time.Duration, want string, wantWarnings int) {
			t.Helper()
			began := time.Now()
			s, warnings := lookUp(t, r, "endpoints: "+endpoints)
			r.Install(s, mono.Now())()
			if waited := time.Since(began); waited != wait || addressesIn(s) != want || len(warnings) != wantWarnings {
				t.Errorf("%s: %q after %v with %v, want %q after %v", endpoints, addressesIn(s), waited, warnings, want, wait)
			}
		}
		f(`[{address: "h1:80"}, {address: "h2:80"}]`, time.Second, "10.0.0.1:80 10.0.0.2:80", 0)
		f(`[{address: "h3:80"}]`, time.Second, "10.0.0.3:80", 0)
		f(`[{address: "h3:80"}, {address: "silent:80"}]`, lookUpTimeout, "10.0.0.3:80", 1)
		f(`[{address: "h3:81"}, {address: "silent:80"}]`, 0, "10.0.0.3:81", 0)
	})
}

func endpointSlice(ips ...string) string {
	pods := `{"addresses": ["` + strings.Join(ips, `"]}, {"addresses": ["`) + `"]}`
	return `{"metadata": {"name": "a", "labels": {"kubernetes.io/service-name": "api"}}, ` +
		`"addressType": "IPv4", "ports": [{"port": 80}], "endpoints": [` + pods + `]}`
}

func TestDiscoveredEndpointsKeepTheirState(t *testing.T) {
	changes := make(chan string)
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/broken/") {
			w.WriteHeader(http.StatusForbidden)
		} else if r.FormValue("watch") == "" {
			fmt.Fprintf(w, `{"kind": "EndpointSliceList", "items": [%s]}`, endpointSlice("10.0.0.1"))
		} else {
			select {
			case slice := <-changes:
				fmt.Fprintf(w, `{"type": "MODIFIED", "object": %s}`+"\n", slice)
				w.(http.Flusher).Flush()
			case <-r.Context().Done():
			}
			<-r.Context().Done()
		}
	}))
	defer api.Close()
	r := NewRegistry(telemetry.NewHub(), slog.New(slog.DiscardHandler), new(conn.FloodLog), nil)
	defer r.Close()
	pool := func(seats int, server string) string {
		return fmt.Sprintf("connections: {max: %d}, breaker: {failure_threshold: 1}, discovery: {kubernetes: {service: api, api_server: %q}}", seats, server)
	}
	s, _ := lookUp(t, r, pool(10, api.URL))
	r.Install(s, mono.Now())()
	lease, miss := s.Get("api").balancer.LeaseWithFallback(0, nil, mono.Now())
	if miss != balancer.OK || lease.Endpoint().Name() != "api.default.svc:80" {
		t.Fatalf("right after Install: %v, %+v", miss, s.Views())
	}
	lease.Report(balancer.Failure, ms, mono.Now())
	lease.Done(mono.Now())
	check := func(when string, seats int) {
		t.Helper()
		if v := s.Views()[0]; len(v.Endpoints) != 2 || v.Endpoints[0].Breaker != "open" || v.Seats != seats {
			t.Errorf("%s: %+v, want two endpoints, the first with an open breaker, and %d seats", when, v, seats)
		}
	}

	changes <- endpointSlice("10.0.0.1", "10.0.0.2")
	for end := time.Now().Add(30 * time.Second); len(s.Views()[0].Endpoints) < 2 && time.Now().Before(end); {
		time.Sleep(ms)
	}
	check("after a change of the list", 10)

	s, _ = lookUp(t, r, pool(15, api.URL))
	r.Install(s, mono.Now())()
	check("after a reload", 15)

	discarded, _ := lookUp(t, r, pool(1, api.URL+"/other"))
	discarded.Discard()
	check("after a failed reload", 15)

	s, warnings := lookUp(t, r, pool(15, api.URL+"/broken"))
	r.Install(s, mono.Now())()
	check("after a reload that loses the rights", 15)
	if len(warnings) != 1 || !s.Stats()[0].Lookups[0].Stale {
		t.Errorf("warnings %v, look-ups %+v", warnings, s.Stats()[0].Lookups)
	}
}
