package config

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestDefaultScope(t *testing.T) {
	const file = `
listeners: [{name: web, address: "127.0.0.1:8000"}]
cluster: {enabled: true, bind: "127.0.0.1:7946"}
pools: [{name: plain, demo: {}}, {name: sized, demo: {}, connections: {max: 8}}, {name: own, demo: {}, connections: {max: 8, scope: local}}]
routes: [{name: a, match: {path: /a}, pool: plain}, {name: b, pool: sized}]
policies: [{name: plain, limit: 9}, {name: own, limit: 9, scope: local}, {name: child, parent: own}]
shaping: [{name: plain, routes: [a], download: 1MiB}, {name: own, routes: [b], download: 1MiB, scope: local}]
`
	for more, want := range map[string]string{
		"":                       "local local local, local local, false false false",
		"default_scope: cluster": "cluster local local, cluster local, false true false",
		"default_scope: cluster\nbackpressure: {concurrency: {algorithm: gradient}}": "cluster local local, cluster local, true true false",
		"default_scope: cluster\nbackpressure: {concurrency: {scope: local}}":        "cluster local local, cluster local, false false false",
	} {
		c, err := Source{Text: []byte(file + more)}.Load()
		if err != nil {
			t.Fatal(err)
		}
		got := fmt.Sprintf("%s %s %s, %s %s, %v %v %v", c.Policies[0].Scope, c.Policies[1].Scope, c.Policies[2].Scope,
			c.Shaping[0].Scope, c.Shaping[1].Scope, c.SharesPermits(&c.Pools[0]), c.SharesPermits(&c.Pools[1]), c.SharesPermits(&c.Pools[2]))
		if got != want {
			t.Errorf("with %q, the policies, rules and pools have %s, want %s", more, got, want)
		}
	}
}

func TestShapingRuleSharedByDefaultGetsNoWarning(t *testing.T) {
	const file = `
listeners: [{name: web, address: ":8000"}]
cluster: {enabled: true, bind: "127.0.0.1:7946"}
pools: [{name: api, demo: {}}]
routes: [{name: api, pool: api}]
shaping: [{name: files, download: 1MiB}]
default_scope: `
	for scope, want := range map[string]bool{"local": true, "cluster": false} {
		c, err := Parse("weir.yaml", []byte(file+scope), nil)
		if err != nil {
			t.Fatal(err)
		}
		warnings := fmt.Sprint(c.Warnings(time.Now()))
		if got := strings.Contains(warnings, "full bandwidth"); got != want {
			t.Errorf("default_scope: %s warns: got %v, want %v: %s", scope, got, want, warnings)
		}
	}
}
