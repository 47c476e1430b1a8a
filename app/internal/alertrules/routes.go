package alertrules

import (
	"time"

	"weir/alerts"
	"weir/internal/observe/outcome"
)

// routes adds the routes and listeners whose clients aren't served. A notice raises no alert.
func (r *Rules) routes(found []outcome.Finding, after time.Duration) {
	for _, f := range found {
		if f.IsNotice {
			continue
		}
		// A finding outlasts the last failure. That time must not count, or a short outage would page once it is over.
		lasting := after
		if f.QuietFor > 0 {
			lasting += f.QuietFor + outcome.StepLength
		}
		r.add("route_failing", alerts.Critical, lasting, alerts.Labels{"route": f.Route, "listener": f.Listener}, "%s", f.Summary)
	}
}
