package cli

import (
	"strings"
	"testing"
	"time"

	"weir/gateway/explain"
	"weir/gateway/pace"
	"weir/gateway/pool"
	"weir/gateway/pool/load"
	"weir/internal/admin/api"
)

var somePools = []pool.View{
	{Name: "api", Endpoints: []pool.EndpointView{
		{Name: "a:80", State: "healthy", Verdict: "healthy", Breaker: "closed", Rate1m: &pool.Rates{Requests: 20}},
		{Name: "b:80", State: "draining", Verdict: "draining", Breaker: "closed"},
		{Name: "c:80", State: "healthy", Verdict: "healthy", Breaker: "closed", Rate1m: &pool.Rates{Requests: 20, Failures: 5}},
	}},
	{Name: "db", Endpoints: []pool.EndpointView{{Name: "d:80", State: "healthy", Verdict: "healthy", Breaker: "half_open"}}},
}

func TestPoolsListsServersInTroubleFirst(t *testing.T) {
	var out strings.Builder
	if err := printPools(&out, somePools); err != nil {
		t.Fatal(err)
	}
	var order []string
	for line := range strings.Lines(out.String()) {
		order = append(order, strings.Fields(line)[1])
	}
	if got, want := strings.Join(order, " "), "ENDPOINT d:80 c:80 b:80 a:80"; got != want {
		t.Errorf("got the order %q, want %q", got, want)
	}
	expectLines(t, out.String(), "api c:80 healthy closed 20 25% - 0 0 -", "db d:80 healthy half open - - - 0 0 -")
}

func TestFindEndpoint(t *testing.T) {
	for words, want := range map[string]string{
		"db":       "d:80",
		"api b:80": "b:80",
		"api":      "pool api has 3 endpoints",
		"web":      `there is no pool "web"`,
	} {
		given := strings.Fields(words)
		found, err := findEndpoint(somePools, given[0], given[1:])
		got := found.Address
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("weir pools drain %s: got %q, want %q", words, got, want)
		}
	}
}

func TestLastEndpoint(t *testing.T) {
	for target, want := range map[api.PoolEndpoint]bool{{Pool: "api", Address: "a:80"}: false, {Pool: "db", Address: "d:80"}: true} {
		if got := isLastEndpoint(somePools, target); got != want {
			t.Errorf("isLastEndpoint(%v) = %t, want %t", target, got, want)
		}
	}
}

func TestRoutesListsListenersAndCertificates(t *testing.T) {
	now := time.Date(2027, 1, 2, 12, 0, 0, 0, time.Local)
	r := routesReport{Routes: []explain.RouteView{
		{Name: "orders", Methods: []string{"GET"}, Hosts: []string{"shop.test"}, Path: "/orders", Pools: []string{"api"}},
		{Name: "rest", Answers: "respond 404"},
	}}
	r.Listeners = []api.ListenerView{{Name: "web", Address: ":443", TLS: true, Protocols: []string{"HTTP/2"}, Connections: 7}}
	r.Certificates = []api.CertificateView{
		{Names: []string{"old.test"}, Expires: now.Add(-time.Hour), File: "old.pem"},
		{Names: []string{"shop.test"}, Expires: now.Add(25 * time.Hour)},
	}
	var out strings.Builder
	if err := r.print(&out, now); err != nil {
		t.Fatal(err)
	}
	expectLines(t, out.String(), "orders GET shop.test/orders api - - - - - - - -", "rest /* respond 404 - - - - - - - -",
		"web :443 HTTP/2 with TLS 7", "old.test 2027-01-02 11:00 (expired) old.pem", "shop.test 2027-01-03 13:00 (in 1 day) ACME")
}

func TestBackpressureShowsTheFleetsPermits(t *testing.T) {
	queue := pool.QueueView{Pool: "db", Scope: "cluster", Limit: 5, Fleet: &someFleet}
	r := overloadReport{
		Load:      load.View{Signals: map[string]load.SignalView{"cpu": {Known: true, Value: 0.45, Load: 0.5}, "memory": {}}},
		Pools:     []poolLoad{{QueueView: queue, Demand: 42}},
		Bandwidth: []pace.View{{Rule: "files", Direction: "download", Rate: 2 << 20, Flows: 3}},
	}
	var out strings.Builder
	if err := r.print(&out); err != nil {
		t.Fatal(err)
	}
	expectLines(t, out.String(), "cpu 45% 50%", "db cluster 20 19 140 - 42 -", "files download - 2 MiB/s 3 -")
	if strings.Contains(out.String(), "memory") {
		t.Errorf("a signal without a reading is listed:\n%s", &out)
	}
}

func TestPoolsShowsTheFleetsFigures(t *testing.T) {
	fleet := &pool.FleetFigures{Verdict: "healthy", Breaker: "closed", InFlight: 3, Streams: 7, Disagreement: "40% errors at gw-2; 0% at gw-1"}
	fleet.Rate1m = &pool.Rates{Requests: 100, Failures: 2}
	canary := pool.EndpointView{Name: "canary:80", Verdict: "healthy", Breaker: "closed", InFlight: 1, Fleet: fleet}
	pools := []pool.View{{Name: "api", Gateways: 2, Endpoints: []pool.EndpointView{somePools[0].Endpoints[0], canary}}}
	pools[0].Missing = []pool.MissingGateway{{Gateway: "gw-3", Reason: "did not answer"}}
	var out strings.Builder
	if err := printPools(&out, pools); err != nil {
		t.Fatal(err)
	}
	expectLines(t, out.String(), "api canary:80 healthy closed 100 2% - 3 7 gateways disagree: 40% errors at gw-2; 0% at gw-1",
		"Totals of 2 of 3 gateways.")
	if strings.Index(out.String(), "canary:80") > strings.Index(out.String(), "a:80") {
		t.Errorf("the canary is not listed first:\n%s", &out)
	}
}
