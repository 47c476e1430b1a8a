package simulate

import (
	"fmt"
	"slices"

	"weir/config"
	"weir/simulate/accesslog"
)

// checkUnknown refuses a log in which over 5 % of the values that a policy needs can't be read. Fewer are among its warnings.
func (rd *reader) checkUnknown(sum *accesslog.Summary) error {
	needed := slices.Clone(rd.want)
	if rd.byStatus {
		needed = append(needed, accesslog.Status)
	}
	if slices.ContainsFunc(rd.conf.Policies, func(p config.Policy) bool { return p.Algorithm == "concurrency" && p.Mode != "off" }) {
		needed = append(needed, accesslog.Duration)
	}
	for _, f := range needed {
		switch u := sum.Unknown[f]; {
		case u == nil:
		case 20*u.Unreadable > sum.Requests:
			return fmt.Errorf("the %s of %s can't be read; the first is %s", f, count(u.Unreadable, "request"), u.First)
		case u.Absent > 0:
			rd.warn("the log has no %s for %s, so it counts as 0", f, count(u.Absent, "request"))
		}
	}
	return nil
}
