package translate

import (
	"testing"

	"weir/internal/config"
)

func TestTimeoutsExtendIdleTimes(t *testing.T) {
	for _, tc := range []struct{ rule, policy, want string }{
		{"HTTPRoute:", "body: 1", "30s <nil>"},
		{"HTTPRoute: timeouts: {request: 10h}", "body: 1", "10h0m0s 10h0m0s"},
		{"HTTPRoute: timeouts: {request: 0s}", "body: 1", "0s 0s"},
		{"HTTPRoute: timeouts: {backendRequest: 1h}", "body: 1", "0s 1h0m0s"},
		{"HTTPRoute: timeouts: {backendRequest: 5s}", "body: 1", "0s <nil>"},
		{"HTTPRoute: timeouts: {request: 70s}", "body: 1", "1m10s 1m15s"},
		{"HTTPRoute: timeouts: {request: 5m}", "stream: {idle_timeout: 1h}", "5m0s 1h0m0s"},
		{"HTTPRoute: timeouts: {request: 5m}", "stream: {idle_timeout: 5s}", "5m0s 5m0s"},
		{"HTTPRoute:", "timeout: 5m", "5m0s 5m0s"},
		{"HTTPRoute:", "timeout: 5m, stream: {idle_timeout: 5s}", "5m0s 5s"},
		{"GRPCRoute:", "body: 1", "0s 0s"},
		{"GRPCRoute:", "timeout: 5m", "5m0s 1h0m0s"},
	} {
		s := serve(t, tc.rule, "Gateway: "+tc.policy)
		s.is(tc.want, s.Timeout, s.Stream.IdleTimeout)
	}
	s := serve(t, "GRPCRoute:", "Gateway: body: 1MiB, stream: {idle_timeout: 2m}", "GRPCRoute: timeout: 1h")
	s.is("1h0m0s <nil>", s.Stream.IdleTimeout, s.Body)
}

func TestCaps(t *testing.T) {
	const owner = "Gateway: max: {body: 100MiB, timeout: 2m, stream: {idle_timeout: 1h}}"
	for _, tc := range []struct{ rule, policy, want, policySays, routeSays string }{
		{policy: "priority: low", want: "<nil> 30s <nil>"},
		{policy: "body: 100MiB, timeout: 5s", want: "100MiB 5s <nil>"},
		{policy: "body: 0, timeout: 0s", want: "100MiB 2m0s 1h0m0s", policySays: "shop/p0 caps body at 100MiB"},
		{policy: "use: [uploads], max: {body: 1GiB}", want: "100MiB 2m0s 5m0s", policySays: "caps timeout at 2m"},
		{policy: "attempt_timeout: 1d", want: "<nil> 2m0s 1h0m0s"},
		{policy: "max: {body: 1024, timeout: 1s}", want: "1KiB 1s <nil>"},
		{rule: "timeouts: {backendRequest: 5s}", policy: "priority: low", want: "<nil> 2m0s <nil>"},
		{rule: "timeouts: {request: 10h}", policy: "priority: low", want: "<nil> 2m0s 1h0m0s", routeSays: "caps timeout at 2m"},
	} {
		s := serve(t, "HTTPRoute: "+tc.rule, owner, "HTTPRoute: "+tc.policy)
		s.is(tc.want, s.Body, s.Timeout, s.Stream.IdleTimeout)
		s.says("p0", "")
		s.says("p1", tc.policySays)
		s.says(kindHTTPRoute, tc.routeSays)
	}
	s := serve(t, "HTTPRoute:", owner+", timeout: 60", "HTTPRoute: body: 0")
	s.is("100MiB", s.Body)
	serve(t, "HTTPRoute:", "Gateway: max: {body: 1g}").says("p0", `max.body: "1g" is not a valid size`)
}

func TestDefaultsAreWeirs(t *testing.T) {
	c, err := config.Parse("config.yaml", []byte(`
listeners: [{name: a, address: ":80"}]
pools: [{name: a, demo: {}}, {name: b, demo: {}}]
routes: [{name: a, pool: a}, {name: b, pool: b, api: openai}]`), func(string) (string, bool) { return "", false })
	if err != nil {
		t.Fatal(err)
	}
	for name, order := range map[string]int{
		"body":          bySize(defaultBody, c.Listeners[0].Limits.Body.String()),
		"model body":    bySize(defaultModelBody, c.Routes[1].Body.String()),
		"timeout":       byDuration(defaultTimeout, c.Routes[0].Timeout.String()),
		"model timeout": byDuration(defaultModelTimeout, c.Routes[1].Timeout.String()),
		"response idle": byDuration(defaultResponseIdle, c.Pools[0].Timeout.Idle.String()),
		"tunnel idle":   byDuration(defaultTunnelIdle, c.Listeners[0].Limits.IdleTimeout.String()),
	} {
		if order != 0 {
			t.Errorf("weir has another default for the %s", name)
		}
	}
}

func TestSizesAsQuantities(t *testing.T) {
	for size, want := range map[string]string{"50Mi": "50MiB", "1.5Gi": "1536MiB", "1M": "1000000", "2k": "2000", "50MiB": "50MiB"} {
		s := serve(t, "HTTPRoute:", "HTTPRoute: body: "+size)
		s.is(want, s.Body)
		s = serve(t, "HTTPRoute:", "Gateway: max: {body: "+size+"}", "HTTPRoute: body: 1Ti")
		s.is(want, s.Body)
	}
	for _, size := range []string{"50m", "1000m", "-1Mi", "Mi", "50mi", "99999999999T", "99999999999Ti"} {
		serve(t, "HTTPRoute:", "HTTPRoute: body: "+size).says("p0", "the Policy is ignored: body: ")
	}
}
