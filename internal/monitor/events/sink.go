package events

import (
	"weir/internal/telemetry/event"
	"weir/internal/telemetry/sink"
)

// Target is a sink that has not connected yet, with what it gets.
type Target struct {
	Name     string
	Sender   sink.EventSender
	Types    event.Filter
	Batch    int // the most events in one call
	Settings any // all that the target was made from
}
