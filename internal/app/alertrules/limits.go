package alertrules

import (
	"cmp"
	"slices"
	"time"

	"weir/internal/config"
	"weir/internal/monitor/alerts"
	"weir/internal/telemetry/finding"
)

// exceededLimits reports the clients that are over their limits, if a receiver lists that kind.
func (r *Rules) exceededLimits(conf *config.Config, now time.Time) {
	if !isListed(conf, finding.LimitExceeded) {
		return
	}
	for _, k := range r.from.OverLimit() {
		lasting := conf.Alerts.After + now.Sub(k.LastRefused) // as for settles
		r.add(finding.LimitExceeded, lasting, alerts.Labels{"policy": k.Policy, "key": k.Key},
			"%s is over its limit in policy %s. %s", cmp.Or(k.Key, "the fleet"), k.Policy, k.Advice)
	}
}

// isListed reports whether a receiver names a kind.
func isListed(conf *config.Config, kind *finding.Kind) bool {
	return slices.ContainsFunc(conf.Alerts.Receivers, func(to config.Receiver) bool { return slices.Contains(to.Kinds, kind.Name) })
}
