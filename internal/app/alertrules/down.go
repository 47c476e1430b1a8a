package alertrules

import (
	"time"

	"weir/balancer"
	"weir/internal/base/mono"
	"weir/internal/monitor/alerts"
	"weir/internal/telemetry/finding"
)

// stillFailingFor is how long after its last failure other gateways are told that a pool without probes is down.
const stillFailingFor = 10 * time.Second

// downPool reports a pool whose endpoints are all out.
func (r *Rules) downPool(p *balancer.PoolStats, after time.Duration, now mono.Time) {
	if !p.IsDown() {
		return
	}
	var failedAt mono.Time
	for _, e := range p.Endpoints {
		if e.Verdict == balancer.VerdictDown {
			failedAt = max(failedAt, e.FailedAt)
		}
	}
	// Only a request can show that such an endpoint is back. The time since the last one must not count, or a short restart
	// of an idle pool would page.
	var quietFor time.Duration
	if failedAt != 0 {
		quietFor = now.Sub(failedAt)
	}
	c := r.add(finding.PoolDown, after+quietFor, alerts.Labels{"pool": p.Name}, "pool %s has no healthy endpoint", p.Name)
	c.Faint = quietFor > stillFailingFor
}
