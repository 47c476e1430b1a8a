package tests

import (
	"strings"
	"testing"
	"time"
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
	f := startFleetOf(t, nil, overviewConfig, weirBin, weirBin)
	idle, busy := f.nodes[0], f.nodes[1]
	shows := func(path, want string) {
		t.Helper()
		eventually(t, 40*time.Second, path+" shows "+want, func() bool {
			_, body := idle.admin("GET", "/api/v1/"+path, "")
			if strings.Contains(body, "hunter2") {
				t.Fatalf("%s shows a secret: %s", path, body)
			}
			return strings.Contains(strings.Join(strings.Fields(body), " "), want)
		})
	}
	c := dial(t, busy.addr("web"))
	for range 60 {
		c.ask("GET / HTTP/1.1\r\nHost: a\r\nX-Token: hunter2\r\n\r\n")
	}
	shows("keys?policy=plan", "a loop or an attack")
	shows("history", `"nodes": [ "node-0", "node-1" ]`)
	shows("cluster", `"config": "`)
	idle.ctl(t, "status --fail-on notice", 0, "No action is needed", "notice: #", "is over its limit")

	busy.kill()
	shows("status", `"unreachable": [ "node-1" ]`)
}
