package overview

import (
	"fmt"
	"testing"

	"weir/gateway/pool"
)

// reportOf returns the report of a gateway that has one endpoint.
func reportOf(verdict string, attempts, errors uint64) *serverReport {
	s := reportedServer{Attempts: attempts, Errors: errors}
	s.Pool = "api"
	s.Address = "a:80"
	s.Figures = pool.Figures{Verdict: verdict, Breaker: "closed", InFlight: 1, Streams: 2}
	s.Rate1m = &pool.Rates{Requests: float64(attempts), Failures: float64(errors)}
	return &serverReport{Servers: []reportedServer{s}}
}

func TestGatewaysDisagree(t *testing.T) {
	healthy, without := reportOf("healthy", 100, 0), new(serverReport)
	for name, c := range map[string]struct {
		a, b *serverReport
		want string
	}{
		"the same":             {healthy, healthy, "healthy: "},
		"down at one":          {healthy, reportOf("down", 9, 9), "down: down at b; healthy at a"},
		"drained at one":       {reportOf("draining", 0, 0), healthy, "draining: draining at a; healthy at b"},
		"only at one":          {without, healthy, "healthy: healthy at b; absent at a"},
		"last removed streams": {without, reportOf("removed", 0, 0), "removed: "},
		"removed at one":       {healthy, reportOf("removed", 0, 0), "healthy: healthy at a; removed at b"},
		"errors at one":        {healthy, reportOf("healthy", 20, 10), "healthy: 50% errors at b; 0% at a"},
		"errors at both":       {reportOf("healthy", 100, 20), reportOf("healthy", 100, 30), "healthy: "},
		"a few errors":         {healthy, reportOf("healthy", 10, 2), "healthy: "},
		"little traffic":       {reportOf("healthy", 3, 0), reportOf("healthy", 100, 30), "healthy: "},
	} {
		f := newFleetServers(map[string]*serverReport{"a": c.a, "b": c.b})
		sum := f.addTo(nil, true)[0].Endpoints[0].Fleet
		if got := sum.Verdict + ": " + sum.Disagreement; got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
		if (len(sum.Gateways) > 0) != (sum.Disagreement != "") {
			t.Errorf("%s: %d gateways are listed for the disagreement %q", name, len(sum.Gateways), sum.Disagreement)
		}
	}
}

func TestFleetFiguresLeaveTheGatewaysOwnAlone(t *testing.T) {
	a, b := reportOf("healthy", 30, 0), reportOf("healthy", 10, 1)
	a.Servers[0].EWMAms = 10
	b.Servers[0].EWMAms = 50
	b.Servers = append(b.Servers, reportedServer{Pool: "canary", Address: "b:80", Verdict: "healthy"})
	f := newFleetServers(map[string]*serverReport{"a": a, "b": b})
	pools := f.addTo([]pool.View{{Name: "api", Endpoints: []pool.EndpointView{{Address: "a:80", InFlight: 1}}}}, false)
	if len(pools) != 1 {
		t.Fatalf("got %d pools, want only this gateway's", len(pools))
	}
	e := pools[0].Endpoints[0]
	got := fmt.Sprint(pools[0].Gateways, e.InFlight, e.Fleet.InFlight, e.Fleet.Streams, e.Fleet.EWMAms, *e.Fleet.Rate1m)
	if want := "2 1 2 4 20 {40 1}"; got != want {
		t.Errorf("gateways, own requests, and the fleet's requests, streams, latency and rates: got %s, want %s", got, want)
	}
	if all := f.addTo(pools, true); len(all) != 2 || !all[1].Absent || len(all[0].Endpoints) != 1 {
		t.Errorf("with all: got %+v, want api as before and the absent canary", all)
	}
}
