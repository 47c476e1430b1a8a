// Package alerts turns conditions that hold for a while into two messages: one when they begin and one when they end.
//
// Every gateway polls its own conditions. One gateway, the sender, collects them and keeps a ledger of the alerts and of what each
// receiver was told. The others hold copies, so any of them can take over. The ledger does not use the control store, because that
// store's failure is an alert too.
//
// Delivery is at least once. A message repeats if its acknowledgement is lost, and each side of a split fleet has a sender.
package alerts

import (
	"fmt"
	"maps"
	"strings"
	"time"

	"weir/internal/base/printable"
)

// Severities, and the states of an alert.
const (
	Warning  = "warning"
	Critical = "critical"

	Firing   = "firing"
	Resolved = "resolved"
)

const maxText = 500 // characters of a summary or a label

// Labels name what an alert is about.
type Labels = map[string]string

// Condition is trouble that a gateway sees now. Kind and Labels identify it across the fleet.
type Condition struct {
	Kind     string `json:"kind" doc:"The kind of alert, such as pool_down."`
	Labels   Labels `json:"labels" doc:"Labels that identify what the alert is about, such as a pool or policy."`
	Severity string `json:"severity" doc:"The alert's severity: warning or critical."`
	Summary  string `json:"summary" doc:"A one-line description of the problem."`

	After time.Duration `json:"-"` // how long it must hold before an alert begins
	Faint bool          `json:"-"` // it keeps an alert firing, but begins none

	// Transient marks a condition that orderly restarts cause too. It needs no attention until it has become an alert.
	Transient bool `json:"-"`

	// Related has labels that point to the condition's cause, such as a pool that it depends on. They are not part of its identity.
	Related map[string][]string `json:"-"`
}

func (c Condition) key() string {
	if id := c.Labels["anomaly"]; id != "" { // its other labels follow its strongest finding, which may change
		return id
	}
	return fmt.Sprintf("%s%q", c.Kind, c.Labels)
}

// cleaned returns c with bounded, printable texts and without empty labels. Clients choose some of the values.
func (c Condition) cleaned() Condition {
	labels := Labels{}
	for name, value := range c.Labels {
		if value != "" {
			labels[name] = bounded(value)
		}
	}
	c.Labels, c.Summary = labels, bounded(c.Summary)
	return c
}

// bounded returns the start of a text on one line, with its control characters escaped.
func bounded(text string) string {
	return printable.Text(strings.ReplaceAll(fmt.Sprintf("%.*s", maxText, text), "\n", " "))
}

// AllLabels returns the labels together with kind and severity.
func (c Condition) AllLabels() Labels {
	all := Labels{"kind": c.Kind, "severity": c.Severity}
	maps.Copy(all, c.Labels)
	return all
}

// Alert is one episode of a condition. Its labels and severity never change.
type Alert struct {
	ID    string `json:"id" doc:"The alert's ID."`
	State string `json:"state" doc:"The alert's state: firing or resolved."`
	Condition
	Gateways   []string  `json:"gateways" doc:"The gateways that most recently reported the condition."`
	Began      time.Time `json:"began" doc:"When the alert began."`
	Ended      time.Time `json:"ended,omitzero" doc:"When the alert was resolved. Omitted while it is firing."`
	Resolving  bool      `json:"resolving,omitempty" doc:"Whether a firing alert's condition has cleared. The alert resolves after alerts.resolve_after."`
	SilencedBy string    `json:"silenced_by,omitempty" doc:"The ID of the silence that matches this alert, if any."`
}
