package api

import (
	"fmt"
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

	ListSetAside = endpoint[SetAsideQuery, SetAsideList](Spec{
		Pattern: "GET /api/v1/events/set-aside",
		Role:    Viewer,
		Summary: "List the events that this gateway's sinks refused, oldest first for each sink",
	})

	ResendSetAside = endpoint[SetAsideChoice, Resent](Spec{
		Pattern: "POST /api/v1/events/set-aside/resend",
		Role:    Admin,
		Summary: "Send set-aside events again, and wait up to 20 seconds for the outcome",
		Audit:   "resend events",
	})

	DiscardSetAside = endpoint[SetAsideChoice, Discarded](Spec{
		Pattern: "DELETE /api/v1/events/set-aside",
		Role:    Admin,
		Summary: "Delete set-aside events for good",
		Audit:   "discard events",
	})

	GetSinks = endpoint[None, SinksView](Spec{
		Pattern: "GET /api/v1/sinks",
		Role:    Viewer,
		Summary: "Show how far each sink is behind",
	})
)

const maxEvents = 1000

// ResendTimeout is how long ResendSetAside waits for the receivers.
const ResendTimeout = 20 * time.Second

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

// SetAsideQuery selects set-aside events to list.
type SetAsideQuery struct {
	Sink  string   `query:"sink" doc:"kafka or webhook:NAME. Default: all sinks."`
	IDs   []string `query:"id" doc:"An event's id; repeat it for up to 400. Default: all events."`
	Limit Limit    `query:"limit" default:"1000" min:"1" doc:"The most events to list."`
}

func (q *SetAsideQuery) validate(*Call) error { return checkEventIDs(q.IDs) }

// SetAsideChoice selects set-aside events to resend or discard.
type SetAsideChoice struct {
	Sink string   `query:"sink" doc:"kafka or webhook:NAME. Default: all sinks."`
	IDs  []string `query:"id" doc:"An event's id; repeat it for up to 400."`
	All  bool     `query:"all" doc:"Every set-aside event, instead of id. Events that are still retried are not among them."`
}

func (q *SetAsideChoice) validate(c *Call) error {
	if q.All == (len(q.IDs) > 0) {
		return BadRequest("Name the events with either id or all=true.")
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
		return BadRequest(fmt.Sprintf("One call takes at most %d ids.", maxEventIDs))
	}
	return nil
}

// SetAsideList is a list of set-aside events.
type SetAsideList struct {
	Total  int             `json:"total"` // including those beyond the limit
	Events []SetAsideEvent `json:"events"`

	// Events that have failed too, but are still retried. They have a limit of their own.
	RetryingTotal int             `json:"retrying_total,omitempty"`
	Retrying      []SetAsideEvent `json:"retrying,omitempty"`
}

// SetAsideEvent is an event that a sink refused while it took others.
type SetAsideEvent struct {
	Sink   string      `json:"sink"`
	Event  event.Event `json:"event"`
	Reason string      `json:"reason"` // the receiver's last response
	Since  time.Time   `json:"since"`
	Queued bool        `json:"queued"` // it waits to be sent again

	SinkRemoved bool `json:"sink_removed,omitempty"` // nothing is sent until a sink has that name again
}

// Resent is the outcome of sending set-aside events again.
type Resent struct {
	Delivered int          `json:"delivered"`
	Left      SetAsideList `json:"left"` // refused again, or still queued
}

// Discarded is the number of set-aside events that were deleted.
type Discarded struct {
	Discarded int `json:"discarded"`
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
	SetAside    int64     `json:"set_aside,omitempty"`
	LastSuccess time.Time `json:"last_success,omitzero"`
	Error       string    `json:"error,omitempty"`
}
