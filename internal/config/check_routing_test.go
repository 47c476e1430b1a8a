package config

import (
	"strings"
	"testing"
	"time"
)

func TestRoutingMistakes(t *testing.T) {
	for keys, want := range map[string]string{
		"match: {listeners: []}":                   "served on every listener",
		"match: {listeners: }":                     "served on every listener",
		"match: {listeners: [nowhere]}":            "nowhere",
		"match: {path: '/{id}.json'}":              "whole segment",
		"match: {path: '/{id}/:id'}":               "two parameters",
		"sticky: ip":                               "applies only to routes with `split`",
		"rewrite: {forward_prefix: true}":          "does not strip a prefix",
		"rewrite: {fix_location: true, regex: a}":  "cannot be reversed",
		"refusals: [{body: sorry}]":                "401 or 403",
		"refusals: [{status: 401}, {status: 401}]": "already has",

		"request: {set: [{name: a, value: '${path.id}'}]}":                   "no parameter",
		"match: {path: '/:id'}, request: {set: [{name: a, value: '${id}'}]}": "use ${path.id}",
	} {
		faults := faultsIn(oneListener + "pools: [{name: p, demo: {}}]\nroutes: [{name: r, pool: p, " + keys + "}]")
		if faults == nil || !strings.Contains(faults.Error(), want) {
			t.Errorf("%s: got %v, want %q", keys, faults, want)
		}
	}
}

func TestWarningsOfTiedRoutes(t *testing.T) {
	const head = `
listeners: [{name: web, address: "127.0.0.1:1"}, {name: inner, address: "127.0.0.1:2"}]
pools: [{name: p, endpoints: [{address: "127.0.0.1:3"}]}]
routes:
  - {name: ops, match: {path: "/ops/*", listeners: [inner]}, pool: p, rewrite: {strip_prefix: /ops}}
  - `
	for route, want := range map[string]string{
		"{name: b, match: {path: /ops/b, listeners: [inner]}, respond: {}}":        "no request reaches the route b",
		"{name: b, match: {path: /ops/b}, respond: {}}":                            "",
		"{name: b, match: {path: '/v1/*'}, pool: p, rewrite: {strip_prefix: /v1}}": "",
	} {
		c, err := Parse("test.yaml", []byte(head+route), func(string) (string, bool) { return "", false })
		if err != nil {
			t.Fatal(err)
		}
		if got := c.Warnings(time.Now()); !strings.Contains(got.Error(), want) || want == "" && got != nil {
			t.Errorf("%s: got %v, want %q", route, got, want)
		}
	}
	const want = "skip the listeners of the route ops through the route b (for example, GET /example at the listener web)"
	if got := faultsIn(head + "{name: b, pool: p}"); !strings.Contains(got.Error(), want) {
		t.Errorf("got %v, want %q", got, want)
	}
}
