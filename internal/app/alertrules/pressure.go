package alertrules

import (
	"maps"
	"slices"
	"time"

	"weir/gateway/pace"
	"weir/internal/monitor/alerts"
	"weir/internal/telemetry/finding"
	"weir/shaping/permits"
)

// unreportedLoad reports the pools whose responses give no value for backpressure.signals.endpoints. reasons is by pool.
func (r *Rules) unreportedLoad(reasons map[string]string, after time.Duration) {
	for _, pool := range slices.Sorted(maps.Keys(reasons)) {
		r.add(finding.LoadUnreported, after, alerts.Labels{"pool": pool},
			"endpoint load is unknown for pool %s, so backpressure.signals.endpoints has no effect (%s)", pool, reasons[pool])
	}
}

// unsharedBandwidth reports why shaping rules with scope cluster don't hold for the whole fleet.
func (r *Rules) unsharedBandwidth(rules []pace.View, peers []permits.Peer, after time.Duration) {
	reported := map[string]bool{}
	for _, rule := range rules {
		if rule.Unshared != "" && !reported[rule.Rule] {
			reported[rule.Rule] = true
			r.add(finding.BandwidthUnshared, after, alerts.Labels{"rule": rule.Rule},
				"shaping rule %s is not enforced fleet-wide because %s", rule.Rule, rule.Unshared)
		}
	}
	if !slices.ContainsFunc(rules, func(rule pace.View) bool { return rule.Scope == "cluster" }) {
		return
	}
	for _, peer := range peers {
		if peer.Lost {
			r.add(finding.BandwidthUnshared, after, alerts.Labels{"peer": peer.Name},
				"gateway %s has crashed or is unreachable. If it is still serving requests, it can use the full bandwidth limit by itself: "+
					"check that it is running and reachable", peer.Name)
		}
	}
}
