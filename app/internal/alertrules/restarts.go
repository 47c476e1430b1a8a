package alertrules

import (
	"cmp"
	"slices"
	"time"

	"weir/alerts"
	"weir/config"
	"weir/fleet"
	"weir/internal/api"
	"weir/internal/billing"
)

// This file has the rules whose conditions also hold while gateways start, or are down after a clean stop.

// allowForRestart marks the last condition as one that ends by itself when the gateways are back.
func (r *Rules) allowForRestart() {
	c := &r.found[len(r.found)-1]
	c.After = max(c.After, fleet.RestartTakes)
	c.Transient = true
}

// controlStore reports a store that takes no changes, or whose copy can't be saved. crashed names gateways.
func (r *Rules) controlStore(conf *config.Config, crashed []string) {
	self := r.from.ControlStore()
	if self.Error == "" && self.FileError == "" {
		return
	}
	r.add("control_store", alerts.Critical, conf.Alerts.After, nil,
		"%s", cmp.Or(self.Error, "control.db cannot be written: "+self.FileError))
	awaitsMembers := conf.Control.Backend() == "raft" && self.Health == api.HealthAway && self.FileError == ""
	memberCrashed := slices.ContainsFunc(conf.Control.Members, func(name string) bool { return slices.Contains(crashed, name) })
	if awaitsMembers && !memberCrashed {
		r.allowForRestart()
	}
}

// gaps adds one condition for each gateway and kind of gap. crashed names gateways.
func (r *Rules) gaps(after time.Duration, crashed []string) {
	seen := map[[2]string]bool{}
	for _, g := range r.from.UsageGaps() {
		cause := [2]string{g.Gateway, g.Kind}
		if seen[cause] {
			continue
		}
		seen[cause] = true
		r.add("usage_gap", alerts.Critical, after, alerts.Labels{"peer": g.Gateway, "cause": g.Kind}, "%s", billing.Describe(g))
		if g.Kind == "unreached" && !slices.Contains(crashed, g.Gateway) {
			r.allowForRestart()
		}
	}
}
