package tests

import (
	"encoding/base64"
	"strings"
	"testing"
	"time"

	"weir/cluster"
)

// idleReplica is a member that shares nothing.
type idleReplica struct{}

func (idleReplica) Receive(cluster.Kind, []byte) {}
func (idleReplica) State() []byte                { return nil }
func (idleReplica) Merge([]byte)                 {}
func (idleReplica) Members(_, _ []uint64)        {}

func TestOutdatedGatewayIsNamed(t *testing.T) {
	t.Parallel()
	w := startFleetOf(t, nil, fleetConfig+"alerts: {after: 1s}\n", weirBin).nodes[0]
	key, err := base64.StdEncoding.DecodeString(fleetKey)
	noError(t, err)

	// Every release announces its version by gossip, so a bare member can stand in for an old gateway.
	old, err := cluster.Start(t.Context(), cluster.Config{
		Name:    "old",
		Version: "0.8.0",
		Cluster: "test",
		Bind:    "127.0.0.1:0",
		Join:    []string{w.addr("cluster")},
		Keys:    [][]byte{key},
	}, idleReplica{})
	noError(t, err)
	t.Cleanup(old.Close)

	w.awaitHeadline(20*time.Second, "2 Gateway old is more than one release behind")
	w.ctl(t, "status", 0, "0.8.0", "each release in turn")
	eventually(t, 20*time.Second, "the alert", w.alertsShow("gateway_outdated"))

	noError(t, old.Leave(5*time.Second))
	eventually(t, 20*time.Second, "the finding clears", func() bool { return !strings.Contains(w.printed("status"), "behind") })
}
