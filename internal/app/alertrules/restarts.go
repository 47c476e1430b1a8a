package alertrules

import (
	"cmp"
	"slices"
	"time"

	"weir/internal/admin/api"
	"weir/internal/billing"
	"weir/internal/config"
	"weir/internal/fleet"
	"weir/internal/monitor/alerts"
	"weir/internal/telemetry/finding"
)

// This file has the rules whose conditions also hold while gateways start, or are down after a clean stop.

// storeOpensWithin is how long a running gateway's usage may be unreadable because the gateway is starting or stopping.
const storeOpensWithin = 30 * time.Second

// allowForRestart marks a condition as one that ends by itself when the gateways are back.
func allowForRestart(c *alerts.Condition) {
	c.After = max(c.After, fleet.RestartTakes)
	c.Transient = true
}

// controlStore reports a store that takes no changes, or whose copy can't be saved. crashed lists the gateways that have crashed.
func (r *Rules) controlStore(conf *config.Config, crashed []string) {
	self := r.from.ControlStore()
	if self.Error == "" && self.FileError == "" {
		return
	}
	summary := cmp.Or(self.Error, "control.db cannot be written: "+self.FileError)
	if self.Error != "" && self.FileError != "" && conf.Control.Backend() != "file" {
		summary += "; control.db cannot be written either: " + self.FileError
	}
	c := r.add(finding.ControlStore, conf.Alerts.After, nil, "%s", summary)
	awaitsMembers := conf.Control.Backend() == "raft" && self.Health == api.HealthAway && self.FileError == ""
	memberCrashed := slices.ContainsFunc(conf.Control.Members, func(name string) bool { return slices.Contains(crashed, name) })
	if awaitsMembers {
		c.Related = map[string][]string{finding.Member: append([]string{conf.Node.Name}, conf.Control.Members...)}
	}
	if awaitsMembers && !memberCrashed {
		allowForRestart(c)
	}
}

// gaps adds one condition for each gateway and kind of gap. crashed and running list the gateways in those states.
func (r *Rules) gaps(after time.Duration, crashed, running []string, now time.Time) {
	before := r.unread
	r.unread = map[string]time.Time{}
	seen := map[[2]string]bool{}
	for _, g := range r.from.UsageGaps() {
		cause := [2]string{g.Gateway, g.Kind}
		if seen[cause] {
			continue
		}
		seen[cause] = true
		c := r.add(finding.UsageGap, after, alerts.Labels{"peer": g.Gateway, "cause": g.Kind}, "%s", billing.Describe(g))
		if g.Kind != "unreached" || slices.Contains(crashed, g.Gateway) {
			continue
		}
		since := now
		if slices.Contains(running, g.Gateway) {
			since = cmp.Or(before[g.Gateway], now)
			r.unread[g.Gateway] = since
		}
		if now.Sub(since) < storeOpensWithin {
			allowForRestart(c)
		}
	}
}
