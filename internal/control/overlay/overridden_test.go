package overlay

import "testing"

func TestReloadNamesTheEditsThatAStoredChangeOverrides(t *testing.T) {
	const before = "backpressure: {queue: {max_length: 10}, circuit_breaker: {failure_threshold: 5}}"
	n := start(t, before)
	n.do(post(`{"queue": {"max_length": 50}}`))
	for after, want := range map[string]string{
		"backpressure: {queue: {max_length: 20}, circuit_breaker: {failure_threshold: 6}}": "the edit of queue.max_length has no effect",
		"backpressure: {queue: {max_length: 10}, circuit_breaker: {failure_threshold: 6}}": "",
		"backpressure: {queue: {max_length: 50}, circuit_breaker: {failure_threshold: 5}}": "",
		before: "",
	} {
		warnings := n.peer(after).OverriddenEdits(file(t, before))
		if want == "" {
			equal(t, len(warnings), "0")
			continue
		}
		contains(t, warnings, want)
		contains(t, warnings, "DELETE /api/v1/backpressure")
	}
}

func TestPostNamesTheKeysOfTheFileThatItOmits(t *testing.T) {
	const text = "dimensions: [{name: tenant, from: 'header:x-tenant'}]\nbackpressure: {queue: {by: tenant, max_length: 10}}"
	n := start(t, text)
	contains(t, n.do(post(`{"queue": {"max_length": 50}}`)).Warnings, "no longer apply: queue.by;")
	equal(t, len(n.do(post(`{"queue": {"max_length": 60}}`)).Warnings), "0")
	equal(t, len(start(t, text).do(post(`{"queue": {"by": "tenant", "max_length": 50}}`)).Warnings), "0")
	equal(t, len(start(t, text).do(post(`{"circuit_breaker": {}}`)).Warnings), "0")
}

func TestPostNamesTheListsOfTheFileThatItOmits(t *testing.T) {
	n := start(t, `dimensions: [{name: tenant, from: "header:x-tenant"}]
backpressure:
  queue: {by: tenant, weights: [{value: a, weight: 3}]}
  load_shedding: {priority_levels: [{level: 3, multiplier: 1}]}`)
	contains(t, n.do(post(`{"queue": {"by": "tenant"}}`)).Warnings, "no longer apply: queue.weights;")
	contains(t, n.do(post(`{"load_shedding": {}}`)).Warnings, "no longer apply: load_shedding.priority_levels")
}
