package drains

import (
	"fmt"
	"slices"
	"testing"

	"weir/gateway/pool"
	"weir/internal/admin/api"
)

func endpoint(poolName, name, address, verdict string) pool.EndpointFigures {
	return pool.EndpointFigures{Pool: poolName, Name: name, Address: address, Verdict: verdict, InFlight: 1, Streams: 10}
}

func TestUsageCoversTheServerInAllPools(t *testing.T) {
	servers := []pool.EndpointFigures{
		endpoint("api", "app:80", "10.0.0.1:80", "draining"),
		endpoint("api", "app:80", "10.0.0.2:80", "draining"),
		endpoint("api", "10.0.0.3:80", "10.0.0.3:80", "ejected"),
		endpoint("chat", "10.0.0.2:80", "10.0.0.2:80", "healthy"),
		endpoint("api", "app:80", "10.0.0.4:80", pool.VerdictRemoved),
	}
	for address, want := range map[string]string{
		"10.0.0.1:80": "known true, drained true, in service [], 1+10 left, 1 to close",
		"10.0.0.2:80": "known true, drained true, in service [chat], 2+20 left, 1 to close",
		"10.0.0.3:80": "known true, drained false, in service [api], 1+10 left, 0 to close",
		"app:80":      "known true, drained true, in service [chat], 4+40 left, 3 to close",
		"10.0.0.9:80": "known false, drained false, in service [], 0+0 left, 0 to close",
	} {
		u := usageOf(api.PoolEndpoint{Pool: "api", Address: address}, servers, false)
		got := fmt.Sprintf("known %t, drained %t, in service %v, %d+%d left, %d to close",
			u.Known, u.Drained, u.InService, u.InFlight, u.Streams, len(u.leaving))
		if got != want {
			t.Errorf("%s: got %q, want %q", address, got, want)
		}
	}
}

func TestIdleNeedsEveryGateway(t *testing.T) {
	drained := usage{Known: true, Drained: true}
	for name, c := range map[string]struct {
		other     usage
		missing   []pool.MissingGateway
		isolation string
		want      bool
	}{
		"all are drained":        {other: drained, want: true},
		"one lacks the endpoint": {want: true},
		"a request is left":      {other: usage{Drained: true, InFlight: 1}},
		"a stream is left":       {other: usage{Drained: true, Streams: 1}},
		"one lacks the drain":    {other: usage{InService: []string{"api"}}},
		"another pool uses it":   {other: usage{Drained: true, InService: []string{"chat"}}},
		"one doesn't answer":     {other: drained, missing: []pool.MissingGateway{{Gateway: "c"}}},
		"none can be asked":      {other: drained, isolation: "no cluster"},
	} {
		p, _ := addUp(api.PoolEndpoint{Pool: "api"}, map[string]usage{"a": drained, "b": c.other}, c.missing, c.isolation)
		if p.Idle != c.want {
			t.Errorf("%s: idle is %t, want %t", name, p.Idle, c.want)
		}
	}
}

func TestClosingNamesTheGatewaysThatKeepTheirStreams(t *testing.T) {
	answers := map[string]usage{"a": {Closed: 2}, "b": {InService: []string{"api"}}, "d": {Closed: 3, InService: []string{"chat"}}}
	silent := pool.MissingGateway{Gateway: "c", Reason: "did not answer"}
	got := addUpClosed(api.PoolEndpoint{Pool: "api"}, answers, []pool.MissingGateway{silent})
	want := []pool.MissingGateway{{Gateway: "b", Reason: "has not applied the drain"}, silent}
	if got.Streams != 5 || !slices.Equal(got.Missing, want) {
		t.Errorf("got %+v, want 5 streams and %v", got, want)
	}
}
