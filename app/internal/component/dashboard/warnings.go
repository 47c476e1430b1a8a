package dashboard

import (
	"fmt"
	"slices"

	"weir/config"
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
		// It is normal for public routes to lack a built-in dimension, such as customer.
		if slices.ContainsFunc(active.Conf.Dimensions, func(d config.Dimension) bool { return d.Name == t.Lacks }) {
			all = append(all, fmt.Sprintf("the policy %s is skipped for most requests, because they have no %s: fix the dimension's `from` "+
				"setting, or give the dimension a default value. If this is intended, set the policy's `when` condition to %[2]s != \"\"",
				t.Policy, t.Lacks))
		}
	}
	return all
}
