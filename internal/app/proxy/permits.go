package proxy

import (
	"time"

	"weir/gateway/pool"
	"weir/internal/base/credential"
	"weir/internal/telemetry"
	"weir/internal/usage"
)

// permitStats returns the metrics of shared permits and of heavy tenants.
func (p *Proxy) permitStats() []telemetry.PermitStats {
	s := p.gateway.Snapshot()
	return permitStats(s.Pools.Queues(), s.Policies.Payers)
}

// permitStats lists tenants only for pools that share permits or time, so that an upgrade alone adds no clients' names to the
// metrics. scheme hashes the names as it does secret values.
func permitStats(queues []pool.QueueView, scheme *usage.Scheme) (all []telemetry.PermitStats) {
	hashName := func(name string) string {
		if credential.IsHash(name) {
			return name
		}
		return string(scheme.AppendHash(nil, name))
	}
	for _, q := range queues {
		stats := telemetry.PermitStats{Pool: q.Pool, HashName: hashName}
		if f := q.Fleet; f != nil {
			stats.Fleet = &telemetry.FleetPermits{
				Gateways: f.Gateways,
				Limit:    f.Limit,
				InFlight: f.InFlight,
				Depth:    f.Depth,
				Delay:    time.Duration(f.DelayMS * float64(time.Millisecond)),
				Unshared: len(f.Problems) > 0,
			}
		}
		if q.Fleet != nil || q.Share == "time" {
			for _, t := range q.Tenants {
				stats.Tenants = append(stats.Tenants, telemetry.TenantWork{Name: t.Name, Share: t.Share, Permits: t.Permits})
			}
		}
		all = append(all, stats)
	}
	return all
}
