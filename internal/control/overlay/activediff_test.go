package overlay

import (
	"fmt"
	"strings"
	"testing"

	"weir/internal/config"
)

// shows commits an edit, and checks its diff in the plan and in the history.
func (n *node) shows(edit func(*Draft) error, want string) {
	n.t.Helper()
	equal(n.t, n.do(edit).Diff, want)
	n.recalls(n.State.Revision, want)
}

func (n *node) recalls(id uint64, want string) {
	n.t.Helper()
	change, err := n.Change(id)
	if got := fmt.Sprint(change.Diff); err != nil || got != want {
		n.t.Errorf("change %d has the diff %s (%v), want %s", id, got, err, want)
	}
}

func setBackpressure(body string) func(*Draft) error {
	return func(d *Draft) error { return d.SetBackpressure([]byte(body)) }
}

func TestDiffOfBackpressureHasActiveValues(t *testing.T) {
	a := start(t, withTenant+"backpressure: {load_shedding: {}, queue: {by: tenant, max_wait: 2s, weights: [{value: gold, weight: 3}]}}")
	const longer = `[{backpressure.queue.max_wait 2s 5s}]`
	a.shows(setBackpressure(`{"queue": {"by": "tenant", "max_wait": "5s", "weights": [{"value": "gold", "weight": 3}]}}`), longer)
	a.shows(revert(1), `[{backpressure.queue.max_wait 5s 2s}]`)
	a.shows(setBackpressure(`{"load_shedding": null}`), `[{backpressure.load_shedding on off}]`)
	a.shows(setBackpressure(`{"load_shedding": {"shedding_rate": 0.2}}`),
		`[{backpressure.load_shedding off on} {backpressure.load_shedding.shedding_rate <nil> 0.2}]`)
	a.shows(revert(4), `[{backpressure.load_shedding on off}]`)
	a.shows(setBackpressure(`{"circuit_breaker": {"timeout": "7s"}}`), `[{backpressure.circuit_breaker.timeout auto 7s}]`)
	a.shows(setBackpressure(`{"load_threshold": 0.8}`), `[{backpressure.load_threshold.source file api}]`)
	a.shows(revert(7), `[{backpressure.load_threshold.source api file}]`)
	a.recalls(1, longer)
}

func TestDiffOfPoliciesHasActiveValues(t *testing.T) {
	a := start(t, plain)
	a.shows(put("p", "{limit: 100, window: 1m, mode: shadow}"), `[{policies.p.limit <nil> 100} {policies.p.mode <nil> shadow} {policies.p.window <nil> 1m}]`)
	const lowered = `[{policies.p.burst 100 5} {policies.p.limit 100 5} {policies.p.mode shadow enforce}]`
	a.shows(put("p", "{limit: 5, window: 1m}"), lowered)
	a.shows(put("c", "{parent: p}"), `[{policies.c.parent <nil> p}]`)
	a.shows(put("c", "{parent: p, window: 1s}"), `[{policies.c.window 1m 1s}]`)
	p := a.do(put("p", "{limit: 5, window: 1h, mode: shadow}"))
	equal(t, p.Diff, `[{policies.p.mode enforce shadow} {policies.p.window 1m 1h} {policies.c.mode enforce shadow}]`)
	a.do(apply(Batch{DeletePolicies: []string{"c", "p"}}))
	a.recalls(2, lowered)
	a.recalls(4, `[{policies.c.window 1m 1s}]`)
}

func TestDiffOfASwitchHasTheFilesValues(t *testing.T) {
	a := start(t, "switches: [{name: s, off_above: 0.5}]")
	a.shows(func(d *Draft) error { return d.Put(Switch, "s", []byte(`{"state": "off"}`)) }, `[{switches.s.off_above 0.5 never} {switches.s.state on off}]`)
	a.shows(revert(1), `[{switches.s.off_above never 0.5} {switches.s.state off on}]`)
}

func TestCustomLimitIsComparedWithTheUsualOne(t *testing.T) {
	a := start(t, `policies: [{name: p, dimensions: [customer], limit: 5}, {name: q, dimensions: [customer], limit: 7}]
plans: [{name: gold, limits: {p: {limit: 10}}}]`)
	f := func(plan, policy, want string) {
		t.Helper()
		path := "customers.acme.limits." + policy + ".limit"
		values := map[string]any{"customers.acme.plan": plan}
		a.addUsualLimits(values, map[string]any{path: 1}, "customers.acme")
		equal(t, values[path], want)
	}
	f("gold", "p", "10")
	f("gold", "q", "7")
	f("", "p", "<nil>")
	f("gold", "gone", "<nil>")
}

func TestDiffShowsNoSecret(t *testing.T) {
	const text = `listeners: [{name: web, address: '127.0.0.1:0'}]
dimensions: [{name: tenant, from: 'header:x-tenant'}, {name: token, from: 'header:x-token', secret: true}]
backpressure: {queue: {by: tenant, weights: [{value: "${VIP}", weight: 3}]}}`
	conf, err := config.Parse("f.yaml", []byte(text), func(name string) (string, bool) { return "hush-hush", name == "VIP" })
	if err != nil {
		t.Fatal(err)
	}
	a := start(t, plain)
	a.Layer = New(conf, a.store.State(), nodeSecret, nil)
	a.shows(setBackpressure(`{"queue": {}}`),
		`[{backpressure.queue.by tenant } {backpressure.queue.weights[0].value ${VIP} <nil>} {backpressure.queue.weights[0].weight 3 <nil>}]`)
	a.do(put("p", `{limit: 1, when: 'token == "hush-1"'}`))
	a.do(put("c", `{parent: p}`))
	diff := fmt.Sprint(a.do(put("p", `{limit: 1, when: 'token == "hush-2"'}`)).Diff)
	contains(t, diff, "policies.p.when")
	if strings.Contains(diff, "hush") {
		t.Errorf("the diff shows a secret: %s", diff)
	}
}
