package overlay

import (
	"encoding/json"
	"strings"
	"testing"
)

const tunedFile = onePool + `dimensions: [{name: tenant, from: "header:x-tenant"}]
backpressure:
  load_shedding: {shedding_rate: 0.3}
  concurrency: {algorithm: gradient, max: 4096}
  circuit_breaker: {failure_threshold: 3}
  queue: {by: tenant, share: time, max_length: 1024, weights: [{value: gold, weight: 4}]}
`

func patchPressure(body string) func(*Draft) error {
	return func(d *Draft) error { return d.AmendBackpressure([]byte(body)) }
}

func TestAmendBackpressureChangesOnlyItsKeys(t *testing.T) {
	n := start(t, tunedFile)
	for _, step := range []struct{ body, changed string }{
		{`{"queue": {"max_wait": "500ms"}}`, "queue.max_wait"},
		{`{"queue": {"share": "requests"}}`, "queue.share"},
		{`{"queue": {"max_length": 7}}`, "queue.max_length"},
		{`{"queue": {"max_wait": "auto"}}`, "queue.max_wait"},
		{`{"queue": {"max_length": null}}`, "queue.max_length"},
		{`{"queue": {"by": null}}`, "queue.by queue.weights"},
		{`{"queue": {"by": "tenant"}}`, "queue.by queue.weights"},
		{`{"queue": {"by": "ip"}}`, "queue.by"},
		{`{"concurrency": {"algorithm": "vegas"}}`, "concurrency.algorithm"},
		{`{"circuit_breaker": {"timeout": "7s"}}`, "circuit_breaker.timeout"},
		{`{"load_threshold": 0.5}`, "load_threshold"},
	} {
		before := pressureOf(n.Conf)
		plan := n.do(patchPressure(step.body))
		if got := strings.Join(ignoredEdits(before, pressureOf(n.Conf), before), " "); got != step.changed {
			t.Errorf("%s changed %q, want %q", step.body, got, step.changed)
		}
		if step.changed != "circuit_breaker.timeout" && len(plan.Warnings) > 0 {
			t.Errorf("%s warned: %v", step.body, plan.Warnings)
		}
	}
}

func TestSheddingReturnsWithTheFilesSettings(t *testing.T) {
	n := start(t, tunedFile)
	n.do(patchPressure(`{"load_shedding": null}`))
	equal(t, n.Conf.Backpressure.LoadShedding == nil, "true")
	n.do(patchPressure(`{"load_shedding": {}}`))
	equal(t, pressureOf(n.Conf)["load_shedding.shedding_rate"], "0.3")
	equal(t, n.isAuto("load_shedding.priority_levels"), "true")
}

func TestAmendBackpressureRefusesBadInput(t *testing.T) {
	n := start(t, tunedFile)
	n.refuses(patchPressure(`[]`), "must be a JSON object")
	n.refuses(patchPressure(`{"queue": {"max_wiat": "1s"}}`), "max_wait")
	n.refuses(patchPressure(`{"queue": {"by": null, "weights": [{"value": "a", "weight": 2}]}}`), "require a dimension")
}

func TestAmendPolicySetsAndRemovesKeys(t *testing.T) {
	set := func(keys string) func(*Draft) error {
		var change PolicyChange
		if err := json.Unmarshal([]byte(keys), &change.Set); err != nil {
			t.Fatal(err)
		}
		return func(d *Draft) error { return d.AmendPolicy("p", change) }
	}
	n := start(t, onePool)
	n.do(put("p", `{"limit": 100, "burst": 20, "cost": "2"}`))
	n.do(set(`{"limit": 1000000000000000, "algorithm": "quota", "window": "day", "burst": null}`))
	equal(t, string(n.text(Policy.key("p"))), `{"algorithm":"quota","cost":"2","limit":1000000000000000,"window":"day"}`)
	n.refuses(set(`{"limit": null}`), "limit")
	n.refuses(set(`{"mdoe": "off"}`), "mode")
	n.refuses(set(`{"name": "other"}`), "the name is")
}

func TestAFilesPolicyTellsWhetherItsBurstFollows(t *testing.T) {
	n := start(t, onePool+"policies: [{name: follows, limit: 5}, {name: fixed, limit: 5, burst: 5}, {name: none, limit: 5, algorithm: concurrency}]")
	var got []string
	for _, r := range n.List(Policy) {
		text, _ := json.Marshal(n.DerivedBursts(r))
		got = append(got, string(text))
	}
	equal(t, got, `[{"":5} null null]`)
}
