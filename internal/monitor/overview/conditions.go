package overview

import (
	"maps"
	"slices"
	"strings"

	"weir/internal/base/printable"
	"weir/internal/monitor/alerts"
	"weir/internal/telemetry/finding"
)

// sighting is a condition with the gateways that report it.
type sighting struct {
	alerts.Held
	order   int // number of sightings before this one
	nodes   []string
	related map[string][]string
}

// sightings merges the gateways' conditions by kind and labels.
func (f *facts) sightings() map[string]*sighting {
	all := map[string]*sighting{}
	for _, node := range slices.Sorted(maps.Keys(f.health)) {
		for _, c := range f.health[node].Conditions {
			s := all[c.Key]
			if s == nil {
				s = &sighting{Held: c, order: len(all), related: map[string][]string{}}
				all[c.Key] = s
			}
			s.Since = earlier(s.Since, c.Since)
			s.Transient = s.Transient && c.Transient
			s.nodes = append(s.nodes, node)
			for label, values := range c.Related {
				s.related[label] = append(s.related[label], values...)
			}
		}
	}
	return all
}

// judgeConditions adds the conditions that the gateways report, each once.
func (f *facts) judgeConditions() {
	all := f.sightings()
	listed, total := map[string]int{}, map[string]int{}
	for _, c := range all {
		total[c.Kind]++
	}
	for _, key := range slices.Sorted(maps.Keys(all)) {
		c := all[key]
		kind, labels := finding.Of(c.Kind, c.Labels), c.Labels
		listed[c.Kind]++
		if kind.IsFoundByStatus || kind == finding.Warning || listed[c.Kind] > maxPerKind {
			continue
		}
		if kind == finding.Unknown {
			labels = finding.Labels{"kind": c.Kind}
		}
		var where, note, more string
		if len(c.nodes) < len(f.health) && !kind.OmitsReporters {
			where = "Reported by " + strings.Join(c.nodes, ", ")
		}
		if c.Transient {
			note = "This is expected while gateways start or restart"
		}
		if listed[c.Kind] == maxPerKind {
			more = printable.Clause(total[c.Kind]-maxPerKind, "more finding of this kind is not listed", "more findings of this kind are not listed")
		}
		e := f.add(kind, labels, c.Since, c.Summary, where, note, more)
		e.Kind = c.Kind
		e.related = c.related
		e.Routine = e.Routine || c.Transient
		e.Level = Notable
		if c.Severity == alerts.Critical && !c.Transient { // A detector may have overridden the kind's severity.
			e.Level = Serious
		}
	}
}
