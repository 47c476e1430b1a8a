package alertrules

import (
	"slices"

	"weir/internal/config"
	"weir/internal/monitor/alerts"
	"weir/internal/monitor/analytics/outlook"
	"weir/internal/telemetry/finding"
)

// quotas reports the quotas that are running out. It is normal for one client to reach its own quota, so that is reported only if
// a receiver takes the kind. For a customer, the receiver must name the kind, because every trial ends that way.
func (r *Rules) quotas(atRisk []outlook.Quota, conf *config.Config) {
	isNamed := isListed(conf, finding.QuotaRunningOut)
	takesAll := slices.ContainsFunc(conf.Alerts.Receivers, func(to config.Receiver) bool { return len(to.Kinds) == 0 })
	for _, q := range atRisk {
		isByCustomer := slices.ContainsFunc(conf.Policies, func(p config.Policy) bool {
			return p.Name == q.Policy && slices.Contains(p.Dimensions, "customer")
		})
		isWanted := q.Key == "" || isNamed || takesAll && !isByCustomer
		if q.Limit > 0 && isWanted {
			r.add(finding.QuotaRunningOut, 0, alerts.Labels{"policy": q.Policy, "key": q.Key, "gateway": q.Node},
				"quota %s: %s", q.Policy, q.Summary)
		}
	}
}
