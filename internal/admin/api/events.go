package api

import (
	"fmt"
	"strings"
	"time"

	"weir/internal/telemetry/event"
)

// The endpoints about events and sinks.
var (
	ListEvents = endpoint[EventsQuery, []event.Event](Spec{
		Pattern: "GET /api/v1/events",
		Role:    Viewer,
		Summary: "List this gateway's latest events, newest first",
	})

	ListSetAside = endpoint[SetAsideQuery, SetAsideList](Spec{
		Pattern: "GET /api/v1/events/set-aside",
		Role:    Viewer,
		Summary: "List the events that this gateway's sinks refused, oldest first for each sink",
	})

	ResendSetAside = endpoint[SetAsideChoice, Resent](Spec{
		Pattern: "POST /api/v1/events/set-aside/resend",
		Role:    Admin,
		Summary: "Resend events that a sink rejected, and wait up to 20 seconds for the outcome",
		Audit:   "resend events",
	})

	DiscardSetAside = endpoint[SetAsideChoice, Discarded](Spec{
		Pattern: "DELETE /api/v1/events/set-aside",
		Role:    Admin,
		Summary: "Permanently delete events that were set aside after a sink rejected them",
		Audit:   "discard events",
	})

	GetSinks = endpoint[None, SinksView](Spec{
		Pattern: "GET /api/v1/sinks",
		Role:    Viewer,
		Summary: "Show each sink's delivery status and lag",
	})
)

const maxEvents = 1000

// ResendTimeout is how long ResendSetAside waits for the receivers.
const ResendTimeout = 20 * time.Second

// EventsQuery selects events.
type EventsQuery struct {
	Types []string `query:"type" doc:"A comma-separated list of event types or patterns, such as config.changed or limit.*. Defaults to all types."`
	Limit Limit    `query:"limit" default:"1000" doc:"The maximum number of events to return, up to 1,000."`
}

func (q *EventsQuery) validate(*Call) error {
	q.Limit = min(q.Limit, maxEvents)
	q.Types = strings.FieldsFunc(strings.Join(q.Types, ","), func(r rune) bool { return r == ',' || r == ' ' })
	if err := event.Filter(q.Types).Check(); err != nil {
		return BadRequest(err.Error())
	}
	return nil
}

// SetAsideQuery selects set-aside events to list.
type SetAsideQuery struct {
	Sink  string   `query:"sink" doc:"The sink to select events from: kafka or webhook:NAME. Defaults to all sinks."`
	IDs   []string `query:"id" doc:"The ID of an event to return. Can be repeated up to 400 times. Defaults to all events."`
	Limit Limit    `query:"limit" default:"1000" min:"1" doc:"The maximum number of events to return."`
}

func (q *SetAsideQuery) validate(*Call) error { return checkEventIDs(q.IDs) }

// SetAsideChoice selects set-aside events to resend or discard.
type SetAsideChoice struct {
	Sink string   `query:"sink" doc:"The sink to select events from: kafka or webhook:NAME. Defaults to all sinks."`
	IDs  []string `query:"id" doc:"The ID of an event to select. Can be repeated up to 400 times. Required unless 'all' is true."`
	All  bool     `query:"all" doc:"Select all set-aside events, excluding events that are still being retried. Can't be combined with 'id'."`
}

func (q *SetAsideChoice) validate(c *Call) error {
	if q.All == (len(q.IDs) > 0) {
		return BadRequest("Select events with either `id` or `all=true`.")
	}
	if err := checkEventIDs(q.IDs); err != nil {
		return err
	}
	c.Audit("sink", q.Sink, "ids", q.IDs, "note", c.Write.Note)
	return nil
}

// maxEventIDs is how many ids fit the server's limit on a request's head.
const maxEventIDs = 400

func checkEventIDs(ids []string) error {
	if len(ids) > maxEventIDs {
		return BadRequest(fmt.Sprintf("A request can include at most %d IDs.", maxEventIDs))
	}
	return nil
}

// SetAsideList is a list of set-aside events.
type SetAsideList struct {
	Total  int             `json:"total" doc:"The number of matching set-aside events, including any beyond the 'limit' parameter."`
	Events []SetAsideEvent `json:"events" doc:"The set-aside events, oldest first for each sink."`

	// Events that have failed too, but are still retried. They have a limit of their own.
	RetryingTotal int             `json:"retrying_total,omitempty" doc:"The number of failed events that are still being retried."`
	Retrying      []SetAsideEvent `json:"retrying,omitempty" doc:"The failed events that are still being retried. The 'limit' parameter applies to this list separately."`
}

// SetAsideEvent is an event that a sink refused while it took others.
type SetAsideEvent struct {
	Sink   string      `json:"sink" doc:"The name of the sink that rejected the event."`
	Event  event.Event `json:"event" doc:"The event that was rejected."`
	Reason string      `json:"reason" doc:"The receiver's most recent response."`
	Since  time.Time   `json:"since" doc:"When the event was set aside, or started failing if it is still being retried."`
	Queued bool        `json:"queued" doc:"Whether the event is waiting to be resent."`

	SinkRemoved bool `json:"sink_removed,omitempty" doc:"Whether the sink has been removed. If so, the event can't be sent until you add a sink with the same name."`
}

// Resent is the outcome of sending set-aside events again.
type Resent struct {
	Delivered int          `json:"delivered" doc:"The number of events that were delivered."`
	Left      SetAsideList `json:"left" doc:"The events that were rejected again or are still queued."`
}

// Discarded is the number of set-aside events that were deleted.
type Discarded struct {
	Discarded int `json:"discarded" doc:"The number of events that were deleted."`
}

// SinksView is the response to GET /api/v1/sinks.
type SinksView struct {
	Sinks    []SinkView `json:"sinks" doc:"The delivery status of each sink."`
	Warnings []string   `json:"warnings" doc:"Warnings about the sinks."`
}

// SinkView is one sink in a SinksView.
type SinkView struct {
	Name        string    `json:"name" doc:"The sink's name."`
	LagSeconds  float64   `json:"lag_seconds" doc:"The age of the oldest undelivered item, in seconds."`
	Pending     int64     `json:"pending" doc:"The number of items waiting to be delivered."`
	Dropped     uint64    `json:"dropped" doc:"The number of items that were dropped without being delivered."`
	SetAside    int64     `json:"set_aside,omitempty" doc:"The number of events that were set aside because the sink rejected them."`
	LastSuccess time.Time `json:"last_success,omitzero" doc:"When the last successful delivery happened. Omitted if there hasn't been one."`
	Error       string    `json:"error,omitempty" doc:"The current delivery error, if any."`
}
