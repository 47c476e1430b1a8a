package dashboard

import (
	"fmt"
	"slices"
	"strings"

	"weir/internal/monitor/alerts"
	"weir/internal/monitor/overview"
)

// WarningSource is a component whose warnings the status shows. They raise no alert.
type WarningSource struct {
	Name string          // part of each warning's identity, so it must stay the same across releases
	List func() []string // current messages; it must not use the disk or the network
}

// warnings returns this gateway's warnings as conditions.
func (d *Dashboard) warnings() (all []alerts.Held) {
	for _, source := range d.from.Warnings {
		for _, message := range source.List() {
			all = append(all, overview.Warning(d.node, source.Name, "", message))
		}
	}
	return append(all, d.accessWarnings()...)
}

// accessWarnings says where this gateway lets more requests pass than its configuration suggests.
func (d *Dashboard) accessWarnings() (all []alerts.Held) {
	active := d.from.Config.Active()
	for _, w := range slices.Concat(d.from.Config.PathWarnings(), active.AccessWarnings()) {
		position := ""
		if w.Line > 0 {
			position = fmt.Sprintf("%s:%d:%d", w.File, w.Line, w.Col)
		}
		all = append(all, overview.Warning(d.node, "config", position, w.Message))
	}
	// The file's own customers need a plan, unless they are suspended. Stored ones may predate the plans.
	withoutPlanInFile := 0
	for _, c := range active.Conf.Customers {
		if c.Plan == "" {
			withoutPlanInFile++
		}
	}
	if d.from.Gateway.Customers.Plans()[""] > withoutPlanInFile {
		if warning := active.Conf.WithoutPlanProblem(); warning != "" {
			all = append(all, overview.Warning(d.node, "plans", "", warning))
		}
	}
	for _, t := range d.from.Gateway.Snapshot().Policies.Tallies() {
		if len(t.Omitted) > 0 {
			all = append(all, overview.Warning(d.node, "quotas", "", refusedAddressNotice(t.Policy, t.Omitted)))
		}
	}
	return all
}

// refusedAddressNotice describes a quota that has refused a request which it counted by address.
func refusedAddressNotice(quota string, omitted []string) string {
	return fmt.Sprintf("the quota %s is refusing requests that have no %s, which it counts by their address. If they should skip "+
		"the quota, as health checks should, add `%s != \"\"` to its `when` condition",
		quota, strings.Join(omitted, " or "), strings.Join(omitted, ` != "" && `))
}
