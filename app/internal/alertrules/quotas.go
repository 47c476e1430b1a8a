package alertrules

import (
	"slices"

	"weir/alerts"
	"weir/analytics/outlook"
	"weir/config"
)

// quotas reports the quotas that all clients share and that are running out. It is normal for one client to reach its own quota,
// so that is reported only if a receiver takes the kind.
func (r *Rules) quotas(atRisk []outlook.Quota, receivers []config.Receiver) {
	const kind = "quota_running_out"
	wantsClients := slices.ContainsFunc(receivers, func(to config.Receiver) bool {
		return len(to.Kinds) == 0 || slices.Contains(to.Kinds, kind)
	})
	for _, q := range atRisk {
		if q.Limit > 0 && (q.Key == "" || wantsClients) {
			r.add(kind, alerts.Warning, 0, alerts.Labels{"policy": q.Policy, "key": q.Key, "gateway": q.Node},
				"quota %s: %s", q.Policy, q.Summary)
		}
	}
}
