package explain

import "testing"

func TestPlanOverridesTheLatencyTarget(t *testing.T) {
	g := newGateway(t, `pools: [{name: api, endpoints: [{address: "127.0.0.1:1"}]}]
routes: [{name: all, pool: api, latency_target: 1s, auth: {require: [key]}}]
plans: [{name: free}, {name: pro, latency_target: 200ms}]
customers: [{name: small, plan: free}, {name: large, plan: pro}]
`)
	for customer, want := range map[string]float64{"small": 1000, "large": 200} {
		e, err := Request(g, g.Snapshot(), Question{URL: "/", Customer: customer})
		if err != nil || e.Target != want || e.Verdict != "pass" {
			t.Errorf("%s: got %+v, %v; want a target of %v ms", customer, e, err, want)
		}
	}
}
