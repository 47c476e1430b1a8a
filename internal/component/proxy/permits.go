package proxy

import (
	"time"

	"weir/telemetry"
)

// permitStats returns the metrics of shared permits and of heavy tenants.
func (p *Proxy) permitStats() (all []telemetry.PermitStats) {
	for _, q := range p.gateway.Snapshot().Pools.Queues() {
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
		for _, t := range q.Tenants {
			stats.Tenants = append(stats.Tenants, telemetry.TenantWork(t))
		}
		all = append(all, stats)
	}
	return all
}
