package config

import (
	"strings"
	"testing"
	"time"
)

func TestBodySettings(t *testing.T) {
	const (
		pools = "pools: [{name: a, demo: {}}, {name: b, demo: {}}]\n"
		model = "dimensions: [{name: model, from: 'json:model', values: [x, z], default: other}]\n"
	)
	f := func(text, want string) {
		t.Helper()
		c, said := Parse("f.yaml", []byte(oneListener+pools+text), noEnv)
		if said == nil {
			said = c.Warnings(time.Now())
		}
		if got := said.Error(); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s\n got %s\nwant %s", text, got, want)
		}
	}
	route := func(keys, want string) {
		t.Helper()
		f(model+"routes: [{name: r, "+keys+"}]", want)
	}
	f("dimensions: [{name: m, from: 'json:'}]", "not a valid path")
	f("dimensions: [{name: m, from: 'json:a[].b'}]", "selects multiple")
	f("dimensions: [{name: m, from: 'json:[0].b'}]", "read separately")
	f("dimensions: [{name: m, from: 'json:a', values: [x]}]", "add `default")
	f("dimensions: [{name: m, from: 'json:a', values: [], default: o}]", "dimensions[0].values")
	route(`pool: a, match: {when: 'model == "x"'}`, "until the route is matched")
	route(`pool: a, match: {when: 'has(request.json.a)'}`, "until the route is matched")
	route("pool_by: model, split: [{pool: a, for: [x]}, {pool: b}]", "")
	route("pool_by: model, split: [{pool: a, for: [x], weight: 9}, {pool: b, for: [x]}]", "give each pool a weight")
	route("pool_by: model, split: [{pool: a, for: [w]}]", `model can never be "w"`)
	route("pool_by: model, split: [{pool: a, for: []}]", "split[0].for")
	route("pool_by: model, split: [{pool: a, for: [x]}], ignore_body: true", "remove ignore_body")
	route("pool_by: model, pool: a", "no pool in `split` specifies which values")
	route("split: [{pool: a, for: [x], weight: 1}]", "set `pool_by")
	route("pool: a, request: {json: {remove: [a], max: 16MiB}}", "set `body: 16MiB`")
	route("pool: a, request: {json: {remove: [a], max: 16MiB}}, body: 16MiB", "")

	c := mustParse(t, "pools: [{name: a, demo: {}, timeout: {response_header: 10m}}]\nroutes: [{name: r, pool: a}]")
	if idle := c.Pools[0].Timeout.Idle; idle != 10*time.Minute {
		t.Errorf("a stream may be silent for %v", idle)
	}
}
