package dashboard

import (
	"fmt"
	"slices"
	"strings"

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
	if d.from.Gateway.Customers.Plans()[""] > 0 {
		all = appendNew(all, active.Conf.WithoutPlanWarning())
	}
	for _, t := range d.from.Gateway.Snapshot().Policies.Tallies() {
		if t.Lacks != "" {
			all = append(all, skippedWarning(active.Conf, t.Policy, t.Lacks))
		}
	}
	return all
}

// appendNew appends a warning, unless one of all ends with it.
func appendNew(all []string, warning string) []string {
	if warning == "" || slices.ContainsFunc(all, func(w string) bool { return strings.HasSuffix(w, warning) }) {
		return all
	}
	return append(all, warning)
}

func skippedWarning(c *config.Config, policy, dimension string) string {
	remedy := "limit the policy to routes whose requests have that dimension"
	if slices.ContainsFunc(c.Dimensions, func(d config.Dimension) bool { return d.Name == dimension }) {
		remedy = "fix the dimension's `from` setting, or give the dimension a default value"
	}
	return fmt.Sprintf("the policy %s is skipped for most requests, because they have no %s: %s. If this is intended, set the policy's `when` condition to %s != \"\"",
		policy, dimension, remedy, dimension)
}
