package auth

import (
	"log/slog"
	"sync/atomic"
	"time"

	"weir/internal/base/mono"
	"weir/internal/telemetry"
)

// outageShownFor is how long a failed call is reported if no other call follows.
const outageShownFor = 10 * time.Minute

// health is the result of the last call to a forward-auth service. Routes that call one URL share it, whatever their other
// settings. It is safe for concurrent use.
type health struct {
	name     string // the URL without its query
	log      *slog.Logger
	outage   atomic.Pointer[outage] // nil unless the last call failed
	failures atomic.Uint64
}

type outage struct {
	cause string
	at    mono.Time
}

// failed notes a call without a decision, and logs the start of an outage.
func (h *health) failed(cause string, now mono.Time) {
	h.failures.Add(1)
	if h.outage.Swap(&outage{cause: cause, at: now}) == nil {
		h.log.Error("the forward-auth service is failing", "url", h.name, "error", cause)
	}
}

// answered notes a call with a decision, and logs the end of an outage.
func (h *health) answered() {
	if h.outage.Load() != nil && h.outage.Swap(nil) != nil {
		h.log.Info("the forward-auth service has recovered", "url", h.name)
	}
}

// stats describes the service. refuses says that some route has on_outage: closed.
func (h *health) stats(refuses bool, now mono.Time) telemetry.AuthSourceStats {
	stats := telemetry.AuthSourceStats{Kind: "forward", Name: h.name, Failures: h.failures.Load()}
	o := h.outage.Load()
	if o == nil || now.Sub(o.at) >= outageShownFor {
		return stats
	}
	stats.Error, stats.Outcome = o.cause, "requests that depend on the service are allowed as anonymous"
	if refuses {
		stats.Outcome, stats.Refuses = "requests that depend on the service get a 503", true
	}
	return stats
}
