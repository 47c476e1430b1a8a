package proxy

import (
	"testing"

	"weir/gateway/pool"
)

func TestMetricsNameTenantsOnlyWithTheNewSettings(t *testing.T) {
	tenants := []pool.TenantView{{Name: "acme", Share: 1, Permits: 2}}
	stats := permitStats([]pool.QueueView{
		{Pool: "as before", Share: "requests", Tenants: tenants},
		{Pool: "time", Share: "time", Tenants: tenants},
		{Pool: "cluster", Share: "requests", Tenants: tenants, Fleet: &pool.FleetView{}},
	})
	for i, want := range []int{0, 1, 1} {
		if got := len(stats[i].Tenants); got != want {
			t.Errorf("%s: %d tenants, want %d", stats[i].Pool, got, want)
		}
	}
}
