package dashboard

import (
	"weir/internal/monitor/alerts"
	"weir/internal/telemetry/finding"
	"weir/internal/telemetry/outcome"
)

// This file has the conditions that reach the status of all gateways, but raise no alert.

// held returns a condition. Older releases merge conditions by key too, so its format must stay.
func held(kind *finding.Kind, key string, labels alerts.Labels, summary string) alerts.Held {
	c := alerts.Condition{Kind: kind.Name, Labels: labels, Severity: kind.AlertSeverity(), Summary: summary}
	return alerts.Held{Condition: c, Key: key}
}

// shortages returns the resources that the gateway lacks.
func (d *Dashboard) shortages() (all []alerts.Held) {
	for _, s := range d.from.Gateway.Shortages() {
		h := held(finding.Shortage, "shortage/"+d.node+"/"+s.Resource, alerts.Labels{"peer": d.node, "resource": s.Resource}, s.Summary)
		h.Since = s.Since
		all = append(all, h)
	}
	return all
}

// shortWaits returns the pools whose queues have the short wait.
func (d *Dashboard) shortWaits() (all []alerts.Held) {
	for _, s := range d.from.Gateway.Snapshot().Pools.ShortWaits() {
		all = append(all, held(finding.ShortWait, "short_wait/"+s.Pool, alerts.Labels{"pool": s.Pool}, s.Summary))
	}
	return all
}

// fullConns returns the listeners with client connections that stay at limits.streams.
func (d *Dashboard) fullConns() (all []alerts.Held) {
	for _, f := range d.from.Gateway.FullConns() {
		all = append(all, held(finding.StreamsFull, "streams_full/"+f.Listener, alerts.Labels{"listener": f.Listener}, f.Summary()))
	}
	return all
}

// orphanCalls returns a condition if most service calls inherit nothing.
func (d *Dashboard) orphanCalls() []alerts.Held {
	summary := d.from.Gateway.OrphanCalls()
	if summary == "" {
		return nil
	}
	return []alerts.Held{held(finding.OrphanCalls, "calls_inherit_nothing", nil, summary)}
}

// routeNotices returns the unserved clients that are only worth a look.
func (d *Dashboard) routeNotices() (all []alerts.Held) {
	for _, f := range d.from.Gateway.Diagnoses() {
		if f.IsNotice {
			labels := alerts.Labels{"listener": f.Listener, "route": f.Route}
			all = append(all, held(noticeKind(f), "refusing/"+f.Listener+"/"+f.Route, labels, f.Summary))
		}
	}
	return all
}

func noticeKind(f outcome.Diagnosis) *finding.Kind {
	switch {
	case f.Route == "":
		return finding.ListenerRefusing
	case f.IsRefusal && f.IsOnePath:
		return finding.PathRefusing
	case f.IsRefusal:
		return finding.RouteRefusing
	case f.IsOneClient:
		return finding.ImpatientClient
	case f.IsOnePath:
		return finding.PathFailing
	}
	return finding.ErrorsTolerated
}
