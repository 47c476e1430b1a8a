//go:build linux

package kubernetes

import (
	"bytes"
	"fmt"
	"maps"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"weir/internal/usage/invoice"
	"weir/tests/servers"
)

// The quotas of testdata/fleet.yaml.
const (
	smallQuota = 500
	largeQuota = 1000000
)

func TestDefaultValuesShareALimit(t *testing.T) {
	needCluster(t)
	r := install(t, "demo")
	awaitPods(t, r.namespace, 3)
	r.awaitHealthyStore(3, 3)
	awaitFreshPeriod(time.Minute, 15*time.Second) // a sliding window lets a little more pass once the minute turns
	if passed := spend(t, r.url(), "", 150); passed != 100 {
		t.Errorf("%d requests have passed, want 100", passed)
	}

	_, err := run("helm", "upgrade", "weir", chart, "--namespace", r.namespace, "--set", "postgres.existingSecret=db")
	if err == nil || !strings.Contains(err.Error(), "install a new release") {
		t.Errorf("an upgrade that would leave the claims behind: %v", err)
	}
	r.upgrade("raft.members=1", 3)
	r.awaitHealthyStore(3, 1)
	r.upgrade("replicas=1", 1)
	r.awaitHealthyStore(1, 1)
}

// awaitFreshPeriod waits for the next period, unless the present one has enough time left.
func awaitFreshPeriod(period, enough time.Duration) {
	if left := time.Until(time.Now().Truncate(period).Add(period)); left < enough {
		time.Sleep(left)
	}
}

func TestFleetWithRaft(t *testing.T) {
	needCluster(t)
	r, sold := liveThroughChanges(t, "raft", 3)
	r.checkInvoice(sold) // The removed pods have handed over their usage.

	r.upgrade("importUsage.pods={3,4}", 3)
	r.checkInvoice(sold)
}

func TestFleetWithPostgres(t *testing.T) {
	needCluster(t)
	if found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb"); found == nil && missing("initdb") != "" {
		t.Skip(missing("initdb"))
	}
	const address = nodeIP + ":5432"
	forward(t, address, servers.StartPostgres(t).Addr)
	r, sold := liveThroughChanges(t, "postgres", 0, "--set-literal", "postgres.url="+servers.DSN(address))
	r.checkInvoice(sold)
}

// liveThroughChanges updates and scales a fleet and its application under load, and checks its quotas.
// It returns the requests that each tenant was served.
func liveThroughChanges(t *testing.T, namespace string, raftMembers int, flags ...string) (*release, map[string]int64) {
	awaitFreshPeriod(24*time.Hour, maxLoadTime) // the month must not end meanwhile
	shop := namespace + "-shop"
	deployApplication(t, shop)
	inShop := "config.pools[0].discovery.kubernetes.namespace=" + shop
	r := install(t, namespace, append(flags, "--values", "testdata/fleet.yaml", "--set", inShop)...)
	r.awaitHealthyStore(3, raftMembers)
	keys, url := r.keys(), r.url()
	spent := map[string]int{"light": spend(t, url+"/small", "light", 150), "heavy": spend(t, url+"/small", "heavy", 450)}

	traffic := startLoad(t, url+"/large", "steady")
	traffic.during(t, "a rolling update", func() { r.upgrade("image.tag=next", 3) })
	traffic.during(t, "scaling to 5", func() {
		r.upgrade("replicas=5", 5)
		r.awaitHealthyStore(5, raftMembers)
		time.Sleep(3 * time.Second) // the new pods get usage of their own
	})
	traffic.during(t, "scaling to 3", func() { r.upgrade("replicas=3", 3) })
	traffic.during(t, "a rollout of the application", func() {
		rollApplication(t, shop)
		traffic.stop()
	})

	if !maps.EqualFunc(keys, r.keys(), bytes.Equal) {
		t.Error("an upgrade has replaced the generated keys")
	}
	_, err := r.weir("customers create acme")
	must(t, err)
	r.awaitHealthyStore(3, raftMembers)

	for tenant, before := range spent {
		if after := spend(t, url+"/small", tenant, smallQuota-before+30); before+after != smallQuota {
			t.Errorf("%s got %d before and %d after the changes, of a quota of %d", tenant, before, after, smallQuota)
		}
	}
	rateLimit, err := post(newConnections, url+"/large", "steady")
	must(t, err)
	steady := traffic.passed + 1
	if !strings.Contains(rateLimit, fmt.Sprintf(";r=%d;", largeQuota-steady)) {
		t.Errorf("after %d requests, RateLimit is %s", steady, rateLimit)
	}
	return r, map[string]int64{"light": smallQuota, "heavy": smallQuota, "steady": int64(steady)}
}

// checkInvoice wants a complete invoice with just those quantities, and a fleet that has nothing to report.
func (r *release) checkInvoice(sold map[string]int64) {
	r.t.Helper()
	var statement invoice.Statement
	must(r.t, r.weirJSON("invoice", &statement))
	billed := map[string]int64{}
	for _, one := range statement.Invoices {
		for _, line := range one.Lines {
			billed[one.Payer["tenant"]] += line.Quantity
		}
	}
	if !statement.Complete || !maps.Equal(billed, sold) {
		r.t.Errorf("the invoices bill %v with the gaps %+v, want %v", billed, statement.Gaps, sold)
	}
	awaitOutput(r.t, func() (string, error) { return r.weir("status --json") }, "All is well")
}
