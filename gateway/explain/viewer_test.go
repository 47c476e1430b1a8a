package explain

import (
	"encoding/json"
	"strings"
	"testing"

	"weir/internal/config"
)

func TestViewerSeesNoVariable(t *testing.T) {
	for _, c := range []struct{ value, route, want string }{
		{"hidden-query", `pool: api, rewrite: {query: {set: [{name: k, value: "${V}"}]}}`, "GET /x?k=${V} "},
		{"a b/ü+%25=", `pool: api, rewrite: {query: {set: [{name: k, value: "${V}"}]}}`, "GET /x?k=${V} "},
		{"abc", `pool: api, rewrite: {query: {set: [{name: k, value: "x ${V} ${host}"}]}}`, "GET /x?k=x%20${V}%20localhost "},
		{"7", `pool: api, rewrite: {prefix: "/v${V}"}`, "GET /v${V}/x "},
		{"/inner/", `pool: api, rewrite: {prefix: "${V}"}`, "GET ${V}x "},
		{"/private$1", `pool: api, rewrite: {regex: "^(.*)$", to: "${V}"}`, "GET /${V}/x "},
		{"Inner.test", `pool: api, rewrite: {host: "${V}"}`, "(Host: ${V})"},
		{"", `pool: api, rewrite: {host: "${V:-inner.test}"}`, "(Host: ${V})"},
		{"sesame", `redirect: {to: "https://new.test/${V}${uri}"}`, "to https://new.test/${V}/x"},
		{`se"same`, `pool: api, match: {headers: [{name: x-beta, value: "${V}"}]}`, `header x-beta is not \"${V}\"`},
		{`^se\w+$`, `pool: api, match: {headers: [{name: x-beta, regex: "${V}"}]}`, `does not match \"${V}\"`},
		{"X-Door", `pool: api, auth: {require: [key], key: {header: "${V}"}}`, "the header ${V})"},
		{"X-Door", `pool: api, match: {headers: [{name: "${V}", value: a}]}`, "header ${V} is missing"},
		{"pass", `pool: api, rewrite: {host: "${V}"}`, `"verdict":"pass"`},
		{"localhost", `pool: api, rewrite: {host: "${V}"}`, `"host":"localhost"`},
		{"a", `pool: api, rewrite: {host: "${V}"}`, `"pool":"api"`},
		{"a", `pool: api`, `"mode":"${TIER}"`},
		{"a", `pool: api`, `"endpoint":"${ADDRESS}:1"`},
	} {
		env := map[string]string{"V": c.value, "TIER": "tier-of-gold", "ADDRESS": "127.0.0.9"}
		conf, err := config.Parse("test.yaml", []byte(`
listeners: [{name: web, address: "127.0.0.1:0"}]
dimensions: [{name: mode, from: "header:x-mode", default: "${TIER}"}]
pools: [{name: api, endpoints: [{address: "${ADDRESS}:1"}]}]
routes: [{name: first, `+c.route+`}]
`), func(name string) (string, bool) { return env[name], env[name] != "" })
		if err != nil {
			t.Fatal(err)
		}
		g := newGateway(t, "")
		s, err := g.Compile(conf)
		if err != nil {
			t.Fatal(err)
		}
		g.Install(s)
		e, err := Request(g, s, Question{URL: "/x", Header: map[string][]string{"X-Beta": {"no"}}})
		if err == nil {
			e, err = e.ForViewer(conf)
		}
		if err != nil {
			t.Fatal(err)
		}
		if shown, _ := json.Marshal(e); !strings.Contains(string(shown), c.want) {
			t.Errorf("%s with %q: %s lacks %s", c.route, c.value, shown, c.want)
		}
	}
}

// A viewer must not be able to test guesses of a value's beginning, or of a secret that no explanation holds.
func TestViewerCannotProbe(t *testing.T) {
	env := map[string]string{"TOKEN": "token-0123456789-abcdefghij-klmnop", "HOST": "a-long-name-that-is-private.test"}
	conf, err := config.Parse("test.yaml", []byte(`
listeners: [{name: web, address: "127.0.0.1:0"}]
jwt: {secret: "${TOKEN}"}
pools: [{name: api, endpoints: [{address: "127.0.0.1:1"}]}]
routes: [{name: api, pool: api, rewrite: {host: "${HOST}"}}]
`), func(name string) (string, bool) { return env[name], env[name] != "" })
	if err != nil {
		t.Fatal(err)
	}
	guesses := "GET /" + env["TOKEN"] + "/" + strings.TrimSuffix(env["HOST"], "t")
	e, err := (&Explanation{Upstream: guesses}).ForViewer(conf)
	if err != nil || e.Upstream != guesses {
		t.Errorf("got %+v, %v", e, err)
	}
}
