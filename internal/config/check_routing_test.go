package config

import (
	"strings"
	"testing"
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
