package api

import (
	"strings"
	"time"

	"weir/internal/event"
)

// The endpoints about events and sinks.
var (
	ListEvents = endpoint[EventsQuery, []event.Event](Spec{
		Pattern: "GET /api/v1/events",
		Role:    Viewer,
		Summary: "List this gateway's latest events, newest first",
	})

	GetSinks = endpoint[None, SinksView](Spec{
		Pattern: "GET /api/v1/sinks",
		Role:    Viewer,
		Summary: "Show how far each sink is behind",
	})
)

const maxEvents = 1000

// EventsQuery selects events.
type EventsQuery struct {
	Types []string `query:"type" doc:"Such as limit.* or config.changed; several with commas. Default: all."`
	Limit Limit    `query:"limit" default:"1000" doc:"At most 1000."`
}

func (q *EventsQuery) validate(*Call) error {
	q.Limit = min(q.Limit, maxEvents)
	q.Types = strings.FieldsFunc(strings.Join(q.Types, ","), func(r rune) bool { return r == ',' || r == ' ' })
	if err := event.Filter(q.Types).Check(); err != nil {
		return BadRequest(err.Error())
	}
	return nil
}

// SinksView is the response to GET /api/v1/sinks.
type SinksView struct {
	Sinks    []SinkView `json:"sinks"`
	Warnings []string   `json:"warnings"`
}

// SinkView is one sink in a SinksView.
type SinkView struct {
	Name        string    `json:"name"`
	LagSeconds  float64   `json:"lag_seconds"`
	Pending     int64     `json:"pending"`
	Dropped     uint64    `json:"dropped"`
	LastSuccess time.Time `json:"last_success,omitzero"`
	Error       string    `json:"error,omitempty"`
}
