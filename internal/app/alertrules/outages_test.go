package alertrules

import (
	"log/slog"
	"testing"
	"time"

	"weir/gateway"
	"weir/internal/admin/api"
	"weir/internal/app/secretwatch"
	"weir/internal/config"
	"weir/internal/monitor/events"
	"weir/internal/telemetry"
	"weir/internal/usage/report"
)

func TestOutagesNeedNoPoll(t *testing.T) {
	const outage = "the control store is unavailable: connection refused"
	r := New(Sources{
		Conf:         func() *config.Config { return new(config.Config) },
		Gateway:      gateway.New(gateway.Options{Hub: telemetry.NewHub(), Log: slog.New(slog.DiscardHandler)}),
		ControlStore: func() api.ControlGateway { return api.ControlGateway{Health: api.HealthAway, Error: outage} },
		Secrets:      func() []secretwatch.Problem { return nil },
		Sinks:        func() []telemetry.SinkStats { return nil },
		HeldEvents:   func() []events.Held { return nil },
		UsageGaps:    func() []report.Gap { return nil },
	})
	r.unread = map[string]time.Time{"a": {}}

	if got := r.Outages(); len(got) != 1 || got[0].Kind != "control_store" || got[0].Summary != outage {
		t.Errorf("got %+v, want only the store's outage", got)
	}
	if len(r.found) != 0 || len(r.unread) != 1 {
		t.Errorf("the rules' state changed to %v and %v", r.found, r.unread)
	}
}
