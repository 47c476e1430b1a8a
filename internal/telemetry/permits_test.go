package telemetry

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
)

func somePermits() []PermitStats {
	fleet := &FleetPermits{Gateways: 3, Limit: 40, InFlight: 32, Depth: map[string]int{"low": 9}, Unshared: true}
	return []PermitStats{
		{Pool: "api", Fleet: fleet, Tenants: []TenantWork{{"acme", 0.5, 16}, {"", 0.25, 8}}},
		{Pool: "sidecar", Tenants: []TenantWork{{"a\xff", 0.5, 2}, {"a\xfe", 0.25, 1}, {otherTenants, 0.125, 0.5}}},
	}
}

func TestPermitsAsShown(t *testing.T) {
	want := `
# HELP weir_concurrency_fleet_limit Cluster-wide concurrency limit of a pool. Every gateway reports the same value, so don't sum across gateways.
# TYPE weir_concurrency_fleet_limit gauge
weir_concurrency_fleet_limit{pool="api"} 40
# HELP weir_concurrency_unshared Set to 1 if some gateways don't share a pool's concurrency limit even though the limit's 'scope' is 'cluster', otherwise 0.
# TYPE weir_concurrency_unshared gauge
weir_concurrency_unshared{pool="api"} 1
# HELP weir_queue_tenant_permits Average number of permits recently held by each of the busiest tenants (queue.by values). Sum across gateways only when 'scope' is 'local'.
# TYPE weir_queue_tenant_permits gauge
weir_queue_tenant_permits{pool="api",scope="cluster",tenant="acme"} 16
weir_queue_tenant_permits{pool="api",scope="cluster",tenant="weir:none"} 8
weir_queue_tenant_permits{pool="api",scope="cluster",tenant="weir:other"} 8
weir_queue_tenant_permits{pool="sidecar",scope="local",tenant="a\\xfe"} 1
weir_queue_tenant_permits{pool="sidecar",scope="local",tenant="a\\xff"} 2
weir_queue_tenant_permits{pool="sidecar",scope="local",tenant="weir:hex:776569723a6f74686572"} 0.5
weir_queue_tenant_permits{pool="sidecar",scope="local",tenant="weir:other"} 0.5
`
	names := []string{"weir_concurrency_fleet_limit", "weir_concurrency_unshared", "weir_queue_tenant_permits"}
	if err := testutil.GatherAndCompare(observed().registry, strings.NewReader(want), names...); err != nil {
		t.Error(err)
	}
}

func TestTenantLabelsAreBounded(t *testing.T) {
	var names tenantNames
	now := time.Unix(1_700_000_000, 0)
	permits := 0.05 // held in the whole pool
	f := func(name string, share float64, want string) {
		t.Helper()
		names.expire(now)
		if got := names.label(TenantWork{Name: name, Share: share, Permits: share * permits}, plainName, now); got != want {
			t.Errorf("%s has the label %q, want %q", name, got, want)
		}
	}
	f("alone in a quiet pool", 1, otherTenants)
	permits = 1000
	f("light", 0.001, otherTenants)
	f("acme", 0.5, "acme")
	f("acme", 0.001, "acme")
	for i := range maxTenantNames - 1 {
		f(fmt.Sprint(i), 1, fmt.Sprint(i))
	}
	f("late", 1, otherTenants)

	now = now.Add(tenantNameKept)
	f("acme", 0.5, "acme")
	f("late", 1, otherTenants)
	now = now.Add(time.Second)
	f("late", 1, "late")
	f(strings.Repeat("x", 5000), 1, strings.Repeat("x", maxTenantLength-1)+"…")
}
