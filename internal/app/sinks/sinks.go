// Package sinks reports the state of everything that the gateway delivers to: stores, brokers, receivers and collectors.
package sinks

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"weir/internal/admin/api"
	"weir/internal/app/component"
	"weir/internal/base/printable"
	"weir/internal/telemetry"
	"weir/internal/telemetry/sink"
)

// Registry is the component. Add to it only while the gateway is being built.
type Registry struct {
	component.Base
	stats    []func() []telemetry.SinkStats
	warnings []func() []string
	alerted  []func() []string // warnings that an alert rule reports too

	mu    sync.Mutex
	drops map[string]drops // by sink
}

// dropsShownFor is how long a warning outlasts a sink's last dropped item. The count stays in the sink's state.
const dropsShownFor = 10 * time.Minute

// drops is a sink's count of dropped items, and when that was seen to rise.
type drops struct {
	count uint64
	at    time.Time
}

// Add adds a group of sinks.
func (r *Registry) Add(stats func() []telemetry.SinkStats) { r.stats = append(r.stats, stats) }

// AddWarnings adds a source of warnings that concern no single sink, such as a journal.
func (r *Registry) AddWarnings(warnings func() []string) { r.warnings = append(r.warnings, warnings) }

// AddAlertWarnings is AddWarnings for trouble that an alert rule finds, and so reports to the status.
func (r *Registry) AddAlertWarnings(warnings func() []string) {
	r.alerted = append(r.alerted, warnings)
}

// Stats returns the state of every sink.
func (r *Registry) Stats() (all []telemetry.SinkStats) {
	for _, stats := range r.stats {
		all = append(all, stats()...)
	}
	r.noteDrops(all)
	return all
}

// noteDrops relies on the alert rules, which read the sinks once a second.
func (r *Registry) noteDrops(all []telemetry.SinkStats) {
	r.mu.Lock()
	defer r.mu.Unlock()
	seen := map[string]drops{}
	for _, s := range all {
		seen[s.Name] = r.drops[s.Name]
		if s.Dropped != seen[s.Name].count {
			seen[s.Name] = drops{s.Dropped, time.Now()}
		}
	}
	r.drops = seen
}

func (r *Registry) droppedLately(sink string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Since(r.drops[sink].at) < dropsShownFor
}

// Warnings returns the warnings that no alert rule reports. The rules leave out the alert receivers.
func (r *Registry) Warnings(isReceiver func(sink string) bool) []string {
	all := collect(r.warnings)
	for _, s := range r.Stats() {
		if isReceiver(s.Name) {
			all = append(all, failures(s)...)
		}
		all = append(all, r.losses(s)...)
	}
	return all
}

func collect(sources []func() []string) (all []string) {
	for _, warnings := range sources {
		all = append(all, warnings()...)
	}
	return all
}

// Observe implements component.Component.
func (r *Registry) Observe(s *telemetry.Sources) { s.Sinks = r.Stats }

// Routes implements component.Component.
func (r *Registry) Routes() []api.Route { return []api.Route{api.Show(api.GetSinks, r.view)} }

func (r *Registry) view() api.SinksView {
	v := api.SinksView{Sinks: []api.SinkView{}, Warnings: []string{}}
	v.Warnings = append(v.Warnings, collect(slices.Concat(r.alerted, r.warnings))...)
	for _, s := range r.Stats() {
		v.Sinks = append(v.Sinks, api.SinkView{
			Name:        s.Name,
			LagSeconds:  s.Lag.Round(time.Millisecond).Seconds(),
			Pending:     s.Pending,
			Dropped:     s.Dropped,
			SetAside:    s.SetAside,
			LastSuccess: s.LastSuccess.UTC(),
			Error:       s.Error,
		})
		v.Warnings = append(v.Warnings, failures(s)...)
		v.Warnings = append(v.Warnings, r.losses(s)...)
	}
	return v
}

func failures(s telemetry.SinkStats) (all []string) {
	if s.Error != "" {
		all = append(all, fmt.Sprintf("%s is failing: %s", sink.Title(s.Name), s.Error))
	}
	if s.SetAside > 0 {
		all = append(all, fmt.Sprintf("sink %s refused events (%d set aside): list them with weir events set-aside", s.Name, s.SetAside))
	}
	return all
}

func (r *Registry) losses(s telemetry.SinkStats) []string {
	if s.Dropped == 0 || !r.droppedLately(s.Name) {
		return nil
	}
	return []string{fmt.Sprintf("%s has dropped %s since the gateway started", sink.Title(s.Name), printable.Count(s.Dropped, "item"))}
}
