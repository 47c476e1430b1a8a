package limits

import (
	"encoding/json"
	"strings"
	"testing"

	"weir/internal/monitor/simulate"
	"weir/tests/harness"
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

func whatIf(w *harness.Weir, t *testing.T, policy, body string, want int) (result simulate.WhatIf) {
	t.Helper()
	status, answer := w.Admin("POST", "/api/v1/policies/"+policy+"/simulate", body)
	if err := json.Unmarshal([]byte(answer), &result); err != nil || status != want {
		t.Fatalf("%s: %d %s", policy, status, answer)
	}
	return result
}

func TestWhatIfReplaysWhatGatewaysRefused(t *testing.T) {
	t.Parallel()
	f := harness.StartFleetOf(t, nil, whatIfConfig, harness.Bin, harness.Bin)
	a, b := f.Nodes[0], f.Nodes[1]
	send := func(w *harness.Weir, path, tenant string) (refused int64) {
		c := harness.Dial(t, w.Addr("web"))
		for range 50 {
			if c.Ask("GET "+path+" HTTP/1.1\r\nHost: a\r\nX-Tenant: "+tenant+"\r\n\r\n").Status == 429 {
				refused++
			}
		}
		return refused
	}
	whatIf(a, t, "fast", "{}", 409)
	whatIf(a, t, "unknown", "{}", 404)

	acme, tiny := send(a, "/fast", "acme"), send(a, "/fast", "tiny")
	w := whatIf(a, t, "fast", `{"limit": 200, "burst": 150}`, 200)
	if w.Requests != 100 || w.Now.Refused != acme+tiny || w.Observed != w.Now || w.Then.Refused != acme || !w.Covered.Exact || w.Pool == nil || w.Pool.MorePerS <= 0 {
		t.Errorf("refused %d and %d: %+v", acme, tiny, w)
	}

	refused := send(a, "/settled", "acme")
	if w = whatIf(a, t, "settled", `{"limit": 250}`, 200); w.Now.Refused != refused || w.Then.Refused != 0 {
		t.Errorf("refused %d: %+v", refused, w)
	}

	send(a, "/shared", "hunter2")
	send(b, "/shared", "hunter2")
	if w = whatIf(b, t, "shared", `{"limit": 70}`, 200); w.Now.Refused != 0 || w.Then.Refused != 30 || len(w.Keys) != 1 || w.Keys[0].Key[0] != '#' {
		t.Errorf("%+v", w)
	}
}

func TestWhatIfWithoutARecording(t *testing.T) {
	t.Parallel()
	w := harness.StartFleetOf(t, nil, strings.Replace(whatIfConfig, `"@admin"`, `"@admin", recording: off`, 1), harness.Bin).Nodes[0]
	w.AsTenant(t, "tiny", "/fast", 200)
	whatIf(w, t, "fast", "{}", 409)
}
