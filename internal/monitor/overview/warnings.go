package overview

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"weir/internal/base/printable"
	"weir/internal/monitor/alerts"
	"weir/internal/telemetry/finding"
)

const (
	maxWarnings = 20 // that are listed
	maxOthers   = 5  // gateways that are named for one warning
)

// Warning returns the condition for a source's warning at a gateway. position is file:line:col, or "".
//
// The key leaves out the gateway and the position. It includes the message, because an entry of the status shows only one, and
// two gateways may give different causes or counts for the same subject.
func Warning(node, source, position, message string) alerts.Held {
	c := alerts.Condition{
		Kind:     finding.Warning.Name,
		Labels:   alerts.Labels{"peer": node, "source": source},
		Severity: finding.Warning.AlertSeverity(),
		Summary:  message,
	}
	return alerts.Held{Condition: c, Key: fmt.Sprintf("%s/%s/%s", c.Kind, source, message), Position: position}
}

func isWarning(c alerts.Held) bool { return c.Kind == finding.Warning.Name }

// warningText returns a warning's message after its position.
func warningText(c alerts.Held) string {
	if c.Position == "" {
		return c.Summary
	}
	return c.Position + ": " + c.Summary
}

// judgeWarnings adds the gateways' warnings, each once, in the order in which they are reported.
func (f *facts) judgeWarnings() {
	all := slices.SortedFunc(maps.Values(f.sightings()), func(a, b *sighting) int { return a.order - b.order })
	all = slices.DeleteFunc(all, func(s *sighting) bool { return !isWarning(s.Held) })
	for _, s := range all[:min(len(all), maxWarnings)] {
		text := warningText(s.Held)
		others := slices.Compact(s.nodes)[1:]
		e := f.add(finding.Warning, finding.Labels{"peer": s.nodes[0]}, time.Time{}, text, alsoAt(others))
		e.Warning = text
	}
}

// alsoAt names the other gateways that have a warning, or returns "".
func alsoAt(nodes []string) string {
	if len(nodes) == 0 {
		return ""
	}
	text := "The same warning is reported by " + strings.Join(nodes[:min(len(nodes), maxOthers)], ", ")
	if len(nodes) > maxOthers {
		text += " and " + printable.Count(len(nodes)-maxOthers, "other gateway")
	}
	return text
}
