package monitoring

import (
	"strings"
	"testing"

	"weir/tests/harness"
	"weir/tests/servers"
)

// hiddenRouteFleet gives every gateway the same warning, each about a file of its own.
const hiddenRouteFleet = `
node: {name: "@node", data_dir: ""}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
cluster: {enabled: true, bind: "@cluster", join: [@seeds], key: "@key"}
routes:
  - {name: all, respond: {status: 200}}
  - {name: hidden, match: {path: '/private/*'}, respond: {status: 200}, allow: [192.0.2.1]}
`

func TestSameWarningIsListedOnce(t *testing.T) {
	t.Parallel()
	f := harness.StartFleetOf(t, nil, hiddenRouteFleet, harness.Bin, harness.Bin, harness.Bin)
	for _, w := range f.Nodes {
		w.StatusSays("The same warning is reported by node-1, node-2", true)
		if status := w.Printed("status"); strings.Count(status, "no request reaches the route hidden") != 1 {
			t.Errorf("got %q, want one warning about the hidden route", status)
		}
	}
}

func TestWarningsBesideTheLastRelease(t *testing.T) {
	t.Parallel()
	f := harness.StartFleetOf(t, nil, hiddenRouteFleet, harness.Bin, servers.LastRelease(t))
	f.Nodes[0].StatusSays("Gateway node-1 has a warning", true)
	f.Nodes[1].StatusSays("The same warning is reported by node-1", true)
}
