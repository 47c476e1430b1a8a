package overview

import (
	"strings"
	"testing"
	"time"

	"weir/internal/telemetry"
	"weir/internal/telemetry/outcome"
	"weir/internal/telemetry/responses"
)

func TestSlowRouteIsNamedWithItsCause(t *testing.T) {
	const long = 4400 * time.Millisecond
	for cause, wait := range map[string]responses.Wait{
		"waiting for the servers of pool p": {Server: long, Queue: time.Millisecond},
		"in weir's queue for pool p":        {Server: time.Millisecond, Queue: long},
		"waiting for rate limits":           {Limits: long},
		"on authentication":                 {Auth: long},
	} {
		var table responses.Table
		for _, w := range []responses.Wait{{Server: 19 * time.Millisecond}, wait, wait, wait} {
			for range 20 {
				table.Cell(responses.Key{Route: "r", Pool: "p"}).Observe(responses.Answered, w)
			}
			table.Step()
		}
		f := facts{now: noon, node: "a", health: map[string]*Health{"a": {}}}
		f.reports = map[string]*reports{"a": {}, "b": {table.Reports()}}
		s := f.status()
		expect(t, "1 Route r is slow 15s Its median response time in pool p is 4.5 s (usually 19 ms)",
			s.Level, s.Headline, noon.Sub(s.Problems[0].Since), s.Problems[0].Why)
		if !strings.HasSuffix(s.Problems[0].Why, cause+". Reported by b.") {
			t.Errorf("%s: %s", cause, s.Problems[0].Why)
		}
	}
}

func TestHistoryShowsAbandonedRequests(t *testing.T) {
	hub := telemetry.NewHub()
	for range 5 {
		hub.Route("r").Observe(telemetry.GET, 499, 10100*time.Millisecond, 0, 0)
		hub.Route("r").Abandon()
		hub.Route("r").CountOutcome(outcome.Abandoned, 10100*time.Millisecond)
	}
	own := recorder{steps: series{}}
	own.record(hub.FollowTraffic()(), noon)
	gateways := map[string]*traffic{"a": {Steps: own.steps}}
	h := history(answers[traffic]{current: gateways}, noon)
	expect(t, "[0] [1] <nil>", h.Served, h.Abandoned, h.P99[0])

	gateways["older"] = &traffic{Steps: series{stepAt(noon): {Served: 995, Latencies: telemetry.Latencies{995}}}}
	h = history(answers[traffic]{current: gateways}, noon)
	expect(t, "[199] [1] 0.049", h.Served, h.Abandoned, *h.P99[0])
}
