package alertrules

import (
	"slices"
	"time"

	"weir/internal/config"
	"weir/internal/monitor/alerts"
	"weir/internal/telemetry/finding"
)

// Late decisions last if so many evaluations within lateWindow have found new ones. A restart or a pause gives fewer.
const (
	lateEvaluations = 10
	lateWindow      = 30 * time.Second
)

// lateness follows the shared limits' decisions that were made without waiting for another gateway.
type lateness struct {
	decisions uint64
	foundAt   []time.Time
}

func (r *Rules) lateDecisions(conf *config.Config, decisions uint64, now time.Time) {
	l := &r.late
	l.foundAt = slices.DeleteFunc(l.foundAt, func(t time.Time) bool { return now.Sub(t) > lateWindow })
	if decisions > l.decisions {
		l.foundAt = append(l.foundAt, now)
	}
	l.decisions = decisions
	if len(l.foundAt) < lateEvaluations {
		return
	}
	lasting := conf.Alerts.After + now.Sub(l.foundAt[len(l.foundAt)-1]) // as for settles
	r.add(finding.ResponsesLate, lasting, alerts.Labels{"peer": conf.Node.Name},
		"other gateways keep responding too late for gateway %s, so shared limits may be exceeded: check the gateways' CPU and their network",
		conf.Node.Name)
}
