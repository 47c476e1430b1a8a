package proxy

import (
	"testing"

	"weir/gateway/pool"
	"weir/internal/usage"
)

func TestMetricsNameTenantsOnlyWithTheNewSettings(t *testing.T) {
	tenants := []pool.TenantView{{Name: "acme", Share: 1, Permits: 2}}
	scheme := usage.NewScheme(nil, nil, "key")
	stats := permitStats([]pool.QueueView{
		{Pool: "as before", Share: "requests", Tenants: tenants},
		{Pool: "time", Share: "time", Tenants: tenants},
		{Pool: "cluster", Share: "requests", Tenants: tenants, Fleet: &pool.FleetView{}},
	}, scheme)
	hash := string(scheme.AppendHash(nil, "acme"))
	for _, name := range []string{"acme", hash} {
		if got := stats[1].HashName(name); got != hash {
			t.Errorf("%s is shown as %s, want %s", name, got, hash)
		}
	}
	for i, want := range []int{0, 1, 1} {
		if got := len(stats[i].Tenants); got != want {
			t.Errorf("%s: %d tenants, want %d", stats[i].Pool, got, want)
		}
	}
}
