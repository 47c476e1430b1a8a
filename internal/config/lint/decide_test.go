package lint

import (
	"strings"
	"testing"
	"time"

	"weir/internal/config"
)

func TestDecidingWarnings(t *testing.T) {
	route := nginxListener + "routes: [{name: r}]\n"
	rule := rlsListener + rlsRules("{match: [a], policy: p}")
	tokens := rlsListener + rlsRules("{match: [a], policy: p, after_response: true}, {match: [b], policy: q}") + `
policies: [{name: p, dimensions: [descriptor], limit: 1}, {name: q, dimensions: [descriptor], limit: 1}]
prices: [{name: tokens, currency: EUR, price: 1}]
`
	for text, want := range map[string]string{
		route:            "",
		rule + onePolicy: "",
		`listeners: [{name: l, address: "127.0.0.1:1", decide: check}]`: "",

		route + "policies: [{name: p, algorithm: concurrency, limit: 1}]":          "cannot limit concurrent requests",
		route + "policies: [{name: p, limit: 1, settle: response.bytes}]":          "charges only the initial cost",
		route + "prices: [{name: b, measure: bytes_out, currency: EUR, price: 1}]": "records 0 bytes",
		nginxListener + "routes: [{name: r, timeout: 1s, rewrite: {prefix: /a}}]":  "can't apply timeout, rewrite",

		nginxListener + "pools: [{name: p, demo: {}}, {name: m, demo: {}}]\n" +
			"routes: [{name: r, pool: p, retry: {attempts: 3}, attempt_timeout: 0s, mirrors: [{pool: m}]}]": "can't apply pool, retry, attempt_timeout, mirrors",

		rule + "policies: [{name: p, limit: 1, action: queue, max_wait: 1s}]": "cannot be queued",
		rlsListener + rlsRules("{match: [a]}") + onePolicy:                    "has no effect",

		rlsListener + rlsRules("{match: [a], policy: p, overdraw: true}") + onePolicy +
			"\nprices: [{name: calls, currency: EUR, price: 1}]": "is not billed",

		tokens:                       "set `usage.units: p`",
		tokens + "usage: {units: p}": "",

		strings.Replace(nginxListener, "decide:", "refuse_preflights: true, decide:", 1) +
			`routes: [{name: r, auth: {require: [key]}, cors: {origins: ["https://a.test"]}}]`: "",
	} {
		c, err := config.Parse("f", []byte(text), noEnv)
		if err != nil {
			t.Errorf("%s\n%v", text, err)
			continue
		}
		got := Warnings(c, time.Time{})
		if want == "" && len(got) > 0 || want != "" && (len(got) != 1 || !strings.Contains(got[0].Message, want)) {
			t.Errorf("%s\ngot %v, want %q", text, []config.Fault(got), want)
		}
	}
}
