package alertrules

import (
	"time"

	"weir/internal/monitor/alerts"
	"weir/internal/telemetry/finding"
)

// reloads reports a failed reload, files that a reload has kept, and each protection that has just been lost.
func (r *Rules) reloads(node string, after time.Duration) {
	if !r.from.LastReload().ReloadOK {
		r.add(finding.ReloadFailed, after, alerts.Labels{"peer": node},
			"gateway %s could not reload, so it still uses its previous configuration: run weir status for the cause", node)
	}
	if kept := r.from.KeptFiles(); kept != "" {
		r.add(finding.FileKept, after, alerts.Labels{"peer": node}, "%s", kept)
	}
	for _, e := range r.from.Exposures() {
		labels := alerts.Labels{e.Kind: e.Name, "exposure": e.ID} // An intended loss must not hide a later mistake on the same route.
		r.add(finding.ProtectionLost, 0, labels, "a reload has removed a protection: %s", e.Message)
	}
}
