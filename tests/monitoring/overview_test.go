package monitoring

import (
	"strings"
	"testing"
	"time"

	"weir/tests/harness"
)

const overviewConfig = `
node: {name: "@node"}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
cluster: {enabled: true, name: test, bind: "@cluster", join: [@seeds], key: "@key"}
dimensions: [{name: token, from: "header:x-token", secret: true}]
routes: [{name: api, respond: {body: ok}}]
policies: [{name: plan, dimensions: [token], limit: 2, window: 1h, scope: cluster}]
`

func TestOverviewOfAFleet(t *testing.T) {
	t.Parallel()
	f := harness.StartFleetOf(t, nil, overviewConfig, harness.Bin, harness.Bin)
	idle, busy := f.Nodes[0], f.Nodes[1]
	shows := func(path, want string) {
		t.Helper()
		harness.Eventually(t, 40*time.Second, path+" shows "+want, func() bool {
			_, body := idle.Admin("GET", "/api/v1/"+path, "")
			if strings.Contains(body, "hunter2") {
				t.Fatalf("%s shows a secret: %s", path, body)
			}
			return strings.Contains(strings.Join(strings.Fields(body), " "), want)
		})
	}
	c := harness.Dial(t, busy.Addr("web"))
	for range 60 {
		c.Ask("GET / HTTP/1.1\r\nHost: a\r\nX-Token: hunter2\r\n\r\n")
	}
	shows("keys?policy=plan", "a loop or an attack")
	shows("history", `"nodes": [ "node-0", "node-1" ]`)
	shows("cluster", `"config": "`)
	idle.Ctl(t, "status --fail-on notice", 0, "No action is needed", "notice: #", "is over its limit")

	busy.Kill()
	shows("status", `"unreachable": [ "node-1" ]`)
}
