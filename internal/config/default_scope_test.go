package config

import (
	"fmt"
	"strings"
	"testing"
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
		"":                       "cluster local local, cluster local, false true false",
		"default_scope: local":   "local local local, local local, false false false",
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

const (
	networkCluster = "cluster: {enabled: true, bind: ':7946', key: 'MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY='}\n"
	unscopedLimits = `
pools:
  - {name: remote, endpoints: [{address: "10.0.0.9:80"}], connections: {max: 8}}
  - {name: sidecar, endpoints: [{address: "127.0.0.1:80"}, {address: "unix:/run/a.sock"}], connections: {max: 8}}
routes: [{name: a, match: {path: /a}, pool: remote}, {name: b, pool: sidecar}]
policies:
  - {name: plain, limit: 9}
  - {name: child, parent: plain, dimensions: [ip]}
  - {name: named, limit: 9, scope: cluster}
  - {name: unused, limit: 9, mode: "off"}
shaping: [{name: files, routes: [a], download: 1MiB}]
`
)

func TestSidecarKeepsItsOwnPermits(t *testing.T) {
	for file, want := range map[string]bool{
		networkCluster: false,
		networkCluster + "default_scope: cluster":                             true,
		networkCluster + "backpressure: {concurrency: {scope: cluster}}":      true,
		networkCluster + "backpressure: {concurrency: {algorithm: gradient}}": false,
		"cluster: {enabled: true}":                                            true,
	} {
		c := mustParse(t, unscopedLimits+file)
		if got := c.SharesPermits(&c.Pools[1]); got != want || !c.SharesPermits(&c.Pools[0]) {
			t.Errorf("with %s, the sidecar's permits are shared: %t, want %t; the other pool's: %t",
				file, got, want, c.SharesPermits(&c.Pools[0]))
		}
	}
}

func TestNewlyShared(t *testing.T) {
	for file, want := range map[string]string{
		networkCluster: "policy plain, policy child, policy stored, shaping rule files, permits of the pool remote",
		networkCluster + "default_scope: cluster": "policy stored",
		networkCluster + "default_scope: local":   "",
		"":                                        "",
	} {
		c, err := mustParse(t, unscopedLimits+file).With([]Extra{{Name: "stored", Text: []byte("{limit: 1}")}})
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(c.NewlyShared(), ", "); got != want {
			t.Errorf("with %q, got %q, want %q", file, got, want)
		}
	}
}

func TestRemoteJoinNeedsAReachableAddress(t *testing.T) {
	const cluster = "cluster: {enabled: true, key: 'MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=', join: ['gw-2:7946'], "
	refusesUntil(t, openRoute+cluster+"@}", "cannot reach 127.0.0.1:7946", `bind: ":7946"`)
	warnsNot(t, openRoute+cluster+"advertise: 10.0.0.1}")
	warnsNot(t, openRoute+"cluster: {enabled: true, join: ['localhost:7947', 127.0.0.2]}")
}

func TestDefaultScopeChangesTheHashOnlyThroughALimit(t *testing.T) {
	hashOf := func(keys, scope string) string {
		t.Helper()
		c, err := Parse("f", []byte(keys+`
listeners: [{name: web, address: "127.0.0.1:8000"}]
routes: [{name: all, respond: {body: ok}}]
cluster: {enabled: true}
policies: [{name: p, limit: 1, `+scope+`}]`), noEnv)
		if err != nil {
			t.Fatal(err)
		}
		return c.Hash()
	}
	const former = "default_scope: local"
	if got, want := hashOf("", "scope: cluster"), hashOf(former, "scope: cluster"); got != want {
		t.Errorf("with a written scope, the hash is %s, want %s as with the former default", got, want)
	}
	if hashOf("", "") == hashOf(former, "") {
		t.Error("a shared limit has the hash of a local one")
	}
}
