package operations

import (
	"strings"
	"testing"

	"weir/tests/harness"
	"weir/tests/servers"
)

func TestOneFileIsTheSameInBothReleases(t *testing.T) {
	const differs = "is running a different configuration"
	released := servers.LastRelease(t)
	t.Parallel()
	config := strings.Replace(harness.FleetConfig, `, data_dir: ""`, "", 1) + harness.FleetPolicy
	f := harness.StartFleetOf(t, nil, config, released, harness.Bin)
	for _, w := range f.Nodes {
		if status := w.Printed("status"); strings.Contains(status, differs) {
			t.Errorf("the status reports a difference between two gateways with one file:\n%s", status)
		}
	}
	f.Nodes[1].Rewrite(t, "body: ok", "body: changed")
	f.Nodes[0].Warns(differs, true)
}
