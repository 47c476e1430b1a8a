package config

import "testing"

func TestLimitForEachModelThatACallCanSkip(t *testing.T) {
	const (
		want   = "a call that names no model skips the policy each"
		model  = "from: 'json:model'"
		models = "{name: models, pool: a, api: openai}"
		tokens = "cost: request.tokens.total, settle: response.tokens.total"
	)
	file := func(dimension, routes, policy string) string {
		return "pools: [{name: a, demo: {}}, {name: b, demo: {}}]\ndimensions: [{name: model, " + dimension + "}]\nroutes: [" + routes + "]\n" +
			"policies: [{name: each, dimensions: [ip, model], limit: 100000, window: 1m, " + policy + "}]\n"
	}
	byModel := func(split string) string {
		return "{name: models, api: openai, pool_by: model, split: [" + split + "]}"
	}

	refusesUntil(t, file(model+", @", models, tokens), want, "default: other")
	refusesUntil(t, file(model, models, tokens+", @"), want, `when: model != ""`)
	refusesUntil(t, file(model+", @", models, "routes: [models]"), want, "default: other")
	refusesUntil(t, file("from: ['json:model', 'header:x-model']", models, ""), want)
	refusesUntil(t, file(model, models, `when: 'request.method == "POST"'`), want)
	refusesUntil(t, file(model, models, `mode: shadow, overrides: [{when: 'ip == "192.0.2.1"', mode: enforce}]`), want)
	refusesUntil(t, file(model, byModel("{pool: a, for: [large]}, {pool: b}"), ""), want)

	warnsNot(t, file(model, models, `when: 'model in ["small", "large"]'`))
	warnsNot(t, file(model, models, "mode: shadow"))
	warnsNot(t, file(model, byModel("{pool: a, for: [large]}"), ""))
	warnsNot(t, file(model, "{name: cars, pool: a}", ""))
	warnsNot(t, file(model, "{name: cars, match: {path: '/cars/*'}, pool: a}, "+models, "routes: [cars]"))
	warnsNot(t, file("from: 'json:user'", models, tokens))
}

func TestOneTeamsLimitByModelKeepsAGatewayValid(t *testing.T) {
	const file = `
listeners: [{name: web, address: "127.0.0.1:8000"}]
pools: [{name: models, demo: {}}]
dimensions: [{name: model, from: "json:model"}]
routes: [{name: models, pool: models, api: openai}]
policies: [{name: each, routes: [models], dimensions: [model], limit: 10}]
`
	if _, err := (Source{Name: "config.yaml", Text: []byte(file), GeneratedRoutes: true}).Load(); err != nil {
		t.Errorf("the generated file is rejected: %v", err)
	}
}
