package alertrules

import (
	"time"

	"weir/gateway/verdict"
	"weir/internal/monitor/alerts"
	"weir/internal/telemetry/finding"
	"weir/internal/telemetry/outcome"
)

// routes adds the routes and listeners whose clients aren't served. A notice raises no alert.
func (r *Rules) routes(found []outcome.Diagnosis, after time.Duration) {
	for _, f := range found {
		if f.IsNotice {
			continue
		}
		// A finding outlasts the last failure. That time must not count, or a short outage would page once it is over.
		lasting := after
		if f.QuietFor > 0 {
			lasting += f.QuietFor + outcome.StepLength
		}
		c := r.add(finding.RouteFailing, lasting, alerts.Labels{"route": f.Route, "listener": f.Listener}, "%s", f.Summary)
		switch {
		case f.CalledPool != "":
			c.Related = map[string][]string{finding.CalledPool: {f.CalledPool}}
		case f.Reason == outcome.NoResponse, f.Reason == outcome.TimedOut, f.Reason == outcome.CertificateRejected:
			c.Related = map[string][]string{finding.FailedPool: {f.Pool}}
		case f.Reason == verdict.NoStore.String():
			c.Related = map[string][]string{finding.Store: {"redis"}}
		}
	}
}
