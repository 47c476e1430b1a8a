package app

import (
	"fmt"
	"time"

	"weir/telemetry"
)

// sinkStats returns the state of every sink.
func (a *app) sinkStats() (all []telemetry.SinkStats) {
	for _, stats := range a.sinks {
		all = append(all, stats()...)
	}
	return all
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

func (c controller) Sinks() any {
	v := SinksView{Sinks: []SinkView{}, Warnings: append([]string{}, c.a.usage.Warnings()...)}
	v.Warnings = append(v.Warnings, c.a.events.Warnings()...)
	for _, s := range c.a.sinkStats() {
		v.Sinks = append(v.Sinks, SinkView{s.Name, s.Lag.Round(time.Millisecond).Seconds(), s.Pending, s.Dropped, s.LastSuccess.UTC(), s.Error})
		if s.Error != "" {
			v.Warnings = append(v.Warnings, fmt.Sprintf("sink %s is failing: %s", s.Name, s.Error))
		}
		if s.Dropped > 0 {
			v.Warnings = append(v.Warnings, fmt.Sprintf("sink %s has dropped %d items since the gateway started", s.Name, s.Dropped))
		}
	}
	return v
}
