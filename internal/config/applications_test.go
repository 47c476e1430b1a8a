package config

import (
	"fmt"
	"testing"
)

func TestApplications(t *testing.T) {
	const pools = "pools: [{name: a, demo: {}}, {name: b, demo: {}}, {name: c, demo: {}}]\nroutes: "
	const beta = "{name: beta, match: {path: '/v1/users/*', headers: [{name: X-Beta}]}, pool: c}, "
	split := func(name, first, second string) string {
		return fmt.Sprintf("{name: %s, match: {path: /%[1]s}, split: [{pool: %s, weight: 1}, {pool: %s, weight: 0}]}", name, first, second)
	}
	for routes, want := range map[string]string{
		split("x", "c", "b") + ", " + split("y", "b", "a"):                                                                   "map[a:a b:a c:a]",
		beta + "{name: x, match: {path: '/v1/users/*'}, pool: a}":                                                            "map[a:a c:a]",
		beta + "{name: x, match: {path: '/v1/*'}, pool: b}":                                                                  "map[b:b c:b]",
		beta + "{name: x, match: {path: '/v2/*'}, pool: b}":                                                                  "map[]",
		beta + "{name: x, match: {path: '/v1/users/{id}/*', hosts: [a.test]}, pool: a}":                                      "map[a:a c:a]",
		"{name: grpc, match: {headers: [{name: te}]}, pool: c}, {name: x, match: {hosts: [a.test]}, pool: a}":                "map[]",
		beta + "{name: x, match: {path: '/v1/*', hosts: [a.test]}, pool: a}, {name: y, match: {path: '/v1/*'}, pool: b}":     "map[a:a b:a c:a]",
		beta + "{name: x, match: {path: '/v1/{t}/a'}, pool: a}":                                                              "map[a:a c:a]",
		"{name: x, match: {path: '/v1/{t}/a', query: [{name: b}]}, pool: c}, {name: y, match: {path: '/v1/{t}/b'}, pool: a}": "map[]",
		beta + "{name: x, pool: a}":                                  "map[]",
		"{name: x, pool: a, fallback: {on: [no_endpoint], pool: b}}": "map[]",

		beta + "{name: x, match: {path: '/v1/*', methods: [PUT]}, pool: a}, {name: y, match: {path: '/v1/*'}, pool: b}": "map[a:a b:a c:a]",
	} {
		if got := fmt.Sprint(mustParse(t, pools+"["+routes+"]").Applications()); got != want {
			t.Errorf("%s: got %s, want %s", routes, got, want)
		}
	}
}

func TestApplicationsAmongManyCanaries(t *testing.T) {
	routes := "  - {name: beta, match: {path: '/first/*', headers: [{name: X-Beta}]}, pool: other}\n" +
		"  - {name: first, match: {path: '/first/*'}, pool: app}\n" +
		numberedRoutes(400, "{name: c#, match: {path: '/v1/{t}/r#', headers: [{name: X-Beta}]}, pool: app}") +
		numberedRoutes(400, "{name: r#, match: {path: '/v1/{t}/s#'}, pool: app}")
	if got := mustParse(t, twoPools+routes).Applications(); got["other"] != "app" {
		t.Errorf("got %v", got)
	}
}

func TestApplicationsAreFoundOnce(t *testing.T) {
	c := mustParse(t, twoPools+"  - {name: a, split: [{pool: app, weight: 1}, {pool: other, weight: 1}]}")
	if n := testing.AllocsPerRun(10, func() { _, _ = c.Applications(), c.ServersByRoute() }); n > 0 {
		t.Errorf("a second call allocates %v times", n)
	}
}
