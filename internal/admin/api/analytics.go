package api

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"weir/internal/config"
	"weir/internal/monitor/analytics"
	"weir/internal/monitor/analytics/outlook"
	"weir/internal/monitor/simulate"
)

// The endpoints about anomalies, forecasts and simulations.
var (
	ListAnomalies = endpoint[AnomaliesQuery, analytics.Report](Spec{
		Pattern: "GET /api/v1/anomalies",
		Role:    Viewer,
		Summary: "List traffic anomalies in the fleet",
	})

	GetAnomaly = endpoint[IDPath, analytics.Chart](Spec{
		Pattern: "GET /api/v1/anomalies/{id}",
		Role:    Viewer,
		Summary: "Show an anomaly with its hourly values and baseline",
	})

	MarkAnomaly = endpoint[IDPath, None](Spec{
		Pattern: "PUT /api/v1/anomalies/{id}/wrong",
		Role:    Admin,
		Summary: "Mark an anomaly as a false alarm",
		Audit:   "mark anomaly",
		Stores:  true,
	})

	UnmarkAnomaly = endpoint[IDPath, None](Spec{
		Pattern: "DELETE /api/v1/anomalies/{id}/wrong",
		Role:    Admin,
		Summary: "Unmark an anomaly as a false alarm",
		Audit:   "unmark anomaly",
		Stores:  true,
	})

	ListPlannedEvents = endpoint[None, []analytics.Event](Spec{
		Pattern: "GET /api/v1/planned-events",
		Role:    Viewer,
		Summary: "List the planned events",
	})

	AnnounceEvent = endpoint[PlannedEvent, None](Spec{
		Pattern: "PUT /api/v1/planned-events/{name}",
		Role:    Admin,
		Summary: "Create or replace a planned event to suppress expected anomalies",
		Audit:   "announce event",
		Stores:  true,
		MaxBody: maxNote,
	})

	CancelEvent = endpoint[EventPath, None](Spec{
		Pattern: "DELETE /api/v1/planned-events/{name}",
		Role:    Admin,
		Summary: "Cancel a planned event",
		Audit:   "cancel event",
		Stores:  true,
	})

	StepReplay = endpoint[None, None](Spec{
		Pattern: "POST /api/v1/analytics/step",
		Role:    Admin,
		Summary: "Advance the replay clock (for tests only)",
		Lenient: true,
	})

	GetForecast = endpoint[ForecastQuery, outlook.Report](Spec{
		Pattern: "GET /api/v1/forecast",
		Role:    Viewer,
		Summary: "Forecast quota usage and route traffic",
	})

	Simulate = endpoint[Simulation, *simulate.WhatIf](Spec{
		Pattern: "POST /api/v1/policies/{name}/simulate",
		Role:    Viewer,
		Summary: "Simulate a different limit on a policy's recent traffic",
	})
)

// AnomaliesQuery selects anomalies.
type AnomaliesQuery struct {
	Status []string `query:"status" doc:"A comma-separated list of statuses to return: open, ended, planned, wrong or all. Defaults to 'open' and 'ended'."`
	Limit  Limit    `query:"limit" default:"1000" doc:"The maximum number of anomalies to return."`
}

func (q *AnomaliesQuery) validate(*Call) error {
	known := []string{analytics.Open, analytics.Ended, analytics.Planned, analytics.Wrong, "all"}
	list := cmp.Or(strings.Join(q.Status, ","), "open,ended")
	q.Status = strings.Split(strings.ToLower(list), ",")
	for _, status := range q.Status {
		if !slices.Contains(known, status) {
			return BadRequest("status must be open, ended, planned, wrong or all, not " + Quote(status) + ".")
		}
	}
	return nil
}

// Select returns the report with only the anomalies that q asks for.
func (q AnomaliesQuery) Select(report analytics.Report) analytics.Report {
	list := slices.DeleteFunc(report.Anomalies, func(a analytics.Anomaly) bool {
		return !slices.Contains(q.Status, a.Status) && !slices.Contains(q.Status, "all")
	})
	report.Anomalies = list[:min(len(list), q.Limit.Int())]
	return report
}

// EventPath names a planned event.
type EventPath struct {
	Name string `path:"name" doc:"The planned event's name: 1 to 64 letters, digits, dots, dashes or underscores."`
}

func (p *EventPath) validate(c *Call) error {
	c.Audit("name", p.Name)
	return nil
}

// PlannedEvent announces an event.
type PlannedEvent struct {
	EventPath
	Body analytics.Event `body:"json"`
}

func (p *PlannedEvent) parseBody(body []byte) error {
	p.Body.Name = p.Name
	if err := decodeJSON(body, &p.Body); err != nil {
		return BadRequest(malformed+" Timestamps must be in RFC 3339 format, such as 2026-12-24T00:00:00Z.", place(body, err))
	}
	if p.Body.Name != p.Name {
		return BadRequest("The name in the body does not match the name in the path. Remove it from the body.")
	}
	return nil
}

// ForecastQuery selects forecasts. Empty names match everything.
type ForecastQuery struct {
	Policy string `query:"policy" doc:"Return only the quota forecasts for this policy."`
	Key    string `query:"key" doc:"Return only the quota forecasts for this key."`
	Route  string `query:"route" doc:"Return only the demand forecast for this route."`
	Limit  Limit  `query:"limit" default:"100" min:"1" doc:"The maximum number of quota forecasts to return."`
}

// Simulation asks what another limit would have done.
type Simulation struct {
	Policy string    `path:"name" doc:"The policy's name."`
	Body   NewLimits `body:"json"`

	// The server fills these in. A limit or burst of 0 was not given.
	Limit, Burst int64
	Last         time.Duration
}

// NewLimits are the values to try. Minutes is how much traffic to replay, by default 60.
type NewLimits struct {
	Limit   *config.Units `json:"limit,omitempty" doc:"The limit to simulate, from 1 to 10^15 units. Defaults to the current limit."`
	Burst   *config.Units `json:"burst,omitempty" doc:"The burst size to simulate, from 1 to 10^15 units. Defaults to the current burst, or to the new limit if the current burst equals the current limit."`
	Minutes *int64        `json:"minutes,omitempty" doc:"The number of minutes of recent traffic to replay, from 1 to 60. Defaults to 60."`
}

func (s *Simulation) validate(*Call) (err error) {
	number := func(name string, n *int64, absent, most int64) int64 {
		if n == nil {
			return absent
		}
		if *n < 1 || *n > most {
			err = BadRequest(fmt.Sprintf("%s must be between 1 and %d, not %d.", name, most, *n))
		}
		return *n
	}
	s.Limit = number("limit", (*int64)(s.Body.Limit), 0, 1e15)
	s.Burst = number("burst", (*int64)(s.Body.Burst), 0, 1e15)
	s.Last = time.Duration(number("minutes", s.Body.Minutes, 60, 60)) * time.Minute
	return err
}
