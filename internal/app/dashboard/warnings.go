package dashboard

import (
	"fmt"
	"slices"
	"strings"
)

// accessWarnings says where this gateway lets more requests pass than its configuration suggests.
func (d *Dashboard) accessWarnings() (all []string) {
	active := d.from.Config.Active()
	for _, w := range slices.Concat(d.from.Config.PathWarnings(), active.AccessWarnings()) {
		if w.Line > 0 {
			all = append(all, w.Error())
		} else {
			all = append(all, w.Message)
		}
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
			all = append(all, warning)
		}
	}
	for _, t := range d.from.Gateway.Snapshot().Policies.Tallies() {
		if len(t.Omitted) > 0 {
			all = append(all, refusedAddressNotice(t.Policy, t.Omitted))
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
