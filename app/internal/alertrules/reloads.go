package alertrules

import (
	"time"

	"weir/alerts"
)

// reloads reports a failed reload, and each route or other owner that has just lost a protection.
func (r *Rules) reloads(node string, after time.Duration) {
	if !r.from.LastReload().ReloadOK {
		r.add("reload_failed", alerts.Critical, after, alerts.Labels{"peer": node},
			"gateway %s could not reload, so it still uses its previous configuration: run weir status for the cause", node)
	}
	for _, e := range r.from.Exposures() {
		r.add("protection_lost", alerts.Warning, 0, alerts.Labels{e.Kind: e.Name}, "a reload has removed a protection: %s", e.Message)
	}
}
