package telemetry

import "time"

// SinkStats is the state of one place that the gateway sends usage, events, metrics or traces to.
type SinkStats struct {
	Name        string        // unique in a gateway
	Lag         time.Duration // the age of the oldest item that waits
	Pending     int64         // items that wait
	Dropped     uint64        // items that will never arrive
	LastSuccess time.Time     // zero before the first
	Error       string        // of the last attempt, if it failed
}
