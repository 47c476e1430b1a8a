package proxy

import (
	"time"

	"weir/gateway/pool"
	"weir/telemetry"
)

// permitStats returns the metrics of shared permits and of heavy tenants.
func (p *Proxy) permitStats() []telemetry.PermitStats {
	return permitStats(p.gateway.Snapshot().Pools.Queues())
}

// permitStats names tenants only for pools that share permits or time. Metrics may be readable without a token, so an upgrade
// alone must not put clients' names there.
func permitStats(queues []pool.QueueView) (all []telemetry.PermitStats) {
	for _, q := range queues {
		stats := telemetry.PermitStats{Pool: q.Pool}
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
				stats.Tenants = append(stats.Tenants, telemetry.TenantWork(t))
			}
		}
		all = append(all, stats)
	}
	return all
}
