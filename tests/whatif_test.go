package tests

import (
	"encoding/json"
	"strings"
	"testing"

	"weir/simulate"
)

const whatIfConfig = `
node: {name: "@node"}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
cluster: {enabled: true, name: test, bind: "@cluster", join: [@seeds], key: "@key"}
dimensions: [{name: tenant, from: "header:x-tenant"}, {name: token, from: "header:x-tenant", secret: true}]
pools: [{name: echo, demo: {}}]
routes: [{name: api, pool: echo}]
policies:
  - {name: fast, when: 'path == "/fast"', dimensions: [tenant], limit: 20, burst: 9, cost: "3", scope: local,
     overrides: [{when: 'tenant == "acme"', limit: 3}]}
  - {name: settled, when: 'path == "/settled"', limit: 20, window: 24h, settle: "response.status / 40", scope: local}
  - {name: shared, when: 'path == "/shared"', dimensions: [token], limit: 1000, window: 24h, scope: cluster}
`

func (w *weir) whatIf(t *testing.T, policy, body string, want int) (result simulate.WhatIf) {
	t.Helper()
	status, answer := w.admin("POST", "/api/v1/policies/"+policy+"/simulate", body)
	if err := json.Unmarshal([]byte(answer), &result); err != nil || status != want {
		t.Fatalf("%s: %d %s", policy, status, answer)
	}
	return result
}

func TestWhatIfReplaysWhatGatewaysRefused(t *testing.T) {
	t.Parallel()
	f := startFleetOf(t, nil, whatIfConfig, weirBin, weirBin)
	a, b := f.nodes[0], f.nodes[1]
	send := func(w *weir, path, tenant string) (refused int64) {
		c := dial(t, w.addr("web"))
		for range 50 {
			if c.ask("GET "+path+" HTTP/1.1\r\nHost: a\r\nX-Tenant: "+tenant+"\r\n\r\n").status == 429 {
				refused++
			}
		}
		return refused
	}
	a.whatIf(t, "fast", "{}", 409)
	a.whatIf(t, "unknown", "{}", 404)

	acme, tiny := send(a, "/fast", "acme"), send(a, "/fast", "tiny")
	w := a.whatIf(t, "fast", `{"limit": 200, "burst": 150}`, 200)
	if w.Requests != 100 || w.Now.Refused != acme+tiny || w.Observed != w.Now || w.Then.Refused != acme || !w.Covered.Exact || w.Pool == nil || w.Pool.MorePerS <= 0 {
		t.Errorf("refused %d and %d: %+v", acme, tiny, w)
	}

	refused := send(a, "/settled", "acme")
	if w = a.whatIf(t, "settled", `{"limit": 250}`, 200); w.Now.Refused != refused || w.Then.Refused != 0 {
		t.Errorf("refused %d: %+v", refused, w)
	}

	send(a, "/shared", "hunter2")
	send(b, "/shared", "hunter2")
	if w = b.whatIf(t, "shared", `{"limit": 70}`, 200); w.Now.Refused != 0 || w.Then.Refused != 30 || len(w.Keys) != 1 || w.Keys[0].Key[0] != '#' {
		t.Errorf("%+v", w)
	}
}

func TestWhatIfWithoutARecording(t *testing.T) {
	t.Parallel()
	w := startFleetOf(t, nil, strings.Replace(whatIfConfig, `"@admin"`, `"@admin", recording: off`, 1), weirBin).nodes[0]
	w.asTenant(t, "tiny", "/fast", 200)
	w.whatIf(t, "fast", "{}", 409)
}
