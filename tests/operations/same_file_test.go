package operations

import (
	"strings"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
	"weir/tests/servers"
)

// The status reports a difference only after a while. The third gateway's edit shows when that time has passed.
func TestLongOneFileIsTheSameInBothReleases(t *testing.T) {
	need.Long(t)
	const differs = " is running a different configuration"
	released := servers.LastRelease(t)
	t.Parallel()
	config := strings.Replace(harness.FleetConfig, `, data_dir: ""`, "", 1) + harness.FleetPolicy
	f := harness.StartFleetOf(t, nil, config, released, harness.Bin, harness.Bin)
	f.Nodes[2].Rewrite(t, "body: ok", "body: changed")
	for _, w := range f.Nodes[:2] {
		harness.Eventually(t, time.Minute, "the edit is reported", w.StatusShows("node-2"+differs))
		if status := w.Printed("status"); strings.Count(status, differs) != 1 {
			t.Errorf("the status names more than the edited gateway:\n%s", status)
		}
	}
}
