package operations

import (
	"encoding/base64"
	"strings"
	"testing"
	"time"

	"weir/internal/cluster"
	"weir/tests/harness"
)

// idleReplica is a member that shares nothing.
type idleReplica struct{}

func (idleReplica) Receive(cluster.Kind, []byte) {}

func (idleReplica) State() []byte { return nil }

func (idleReplica) Merge([]byte) {}

func (idleReplica) Members(_, _ []uint64) {}

func TestOutdatedGatewayIsNamed(t *testing.T) {
	t.Parallel()
	w := harness.StartFleetOf(t, nil, harness.FleetConfig+"alerts: {after: 1s}\n", harness.Bin).Nodes[0]
	key, err := base64.StdEncoding.DecodeString(harness.FleetKey)
	harness.NoError(t, err)

	// Every release announces its version by gossip, so a bare member can stand in for an old gateway.
	old, err := cluster.Start(t.Context(), cluster.Config{
		Name:    "old",
		Version: "0.8.0",
		Cluster: "test",
		Bind:    "127.0.0.1:0",
		Join:    []string{w.Addr("cluster")},
		Keys:    [][]byte{key},
	}, idleReplica{})
	harness.NoError(t, err)
	t.Cleanup(old.Close)

	w.AwaitHeadline(20*time.Second, "2 Gateway old is more than one release behind")
	w.Ctl(t, "status", 0, "0.8.0", "each release in turn")
	harness.Eventually(t, 20*time.Second, "the alert", w.AlertsShow("gateway_outdated"))

	harness.NoError(t, old.Leave(5*time.Second))
	harness.Eventually(t, 20*time.Second, "the finding clears", func() bool { return !strings.Contains(w.Printed("status"), "behind") })
}
