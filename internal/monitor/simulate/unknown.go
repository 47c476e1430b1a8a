package simulate

import (
	"fmt"
	"slices"

	"weir/internal/base/printable"
	"weir/internal/config"
	"weir/internal/monitor/simulate/accesslog"
)

// checkUnknown refuses a log in which over 5 % of the values that a policy needs can't be read. Fewer are among its warnings.
func (rd *reader) checkUnknown(sum *accesslog.Summary, mapsCost bool) error {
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
			return fmt.Errorf("cannot parse the %s of %s; the first is %s", f, printable.Count(u.Unreadable, "request"), u.First)
		case u.Absent > 0 && f == accesslog.Cost:
			rd.warn("the log has no cost for %s, so the policy's estimate is charged", printable.Count(u.Absent, "request"))
		case u.Absent > 0 && f == accesslog.Duration:
			rd.warn("the log has no duration for %s, so a duration of 0 is assumed", printable.Count(u.Absent, "request"))
		}
	}
	if mapsCost && !slices.Contains(rd.want, accesslog.Cost) && !slices.Contains(rd.want, accesslog.Dimension("cost")) {
		rd.warn("no policy uses the log's cost column: the column applies only to policies whose `settle` expression reads the response")
	}
	return nil
}
