package dashboard

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"weir/internal/base/backoff"
	"weir/internal/base/printable"
	"weir/internal/monitor/alerts"
	"weir/internal/monitor/overview"
	"weir/internal/telemetry/finding"
)

const (
	compareFilesEvery = 3 * time.Second
	slowRolloutTime   = 10 * time.Minute
)

// Drift knows which gateways lack one of this gateway's files with protected routes, or have other versions of them.
// The zero value knows of none.
type Drift struct {
	latest atomic.Pointer[overview.Drift]
}

// watch compares the gateways until ctx ends.
func (d *Drift) watch(ctx context.Context, compare func() overview.Drift) {
	for backoff.Beat(ctx, compareFilesEvery) {
		d.latest.Store(new(compare()))
	}
}

// Conditions returns a condition for each gateway that lacks a file, and one for all that differ otherwise.
func (d *Drift) Conditions() (all []alerts.Condition) {
	drift := d.latest.Load()
	if drift == nil {
		return nil
	}
	for _, node := range slices.Sorted(maps.Keys(drift.Missing)) {
		file := drift.Missing[node]
		all = append(all, alerts.Condition{
			Kind:     finding.FileMissing.Name,
			Severity: finding.FileMissing.AlertSeverity(),
			Labels:   alerts.Labels{"peer": node},
			Summary:  "gateway " + node + " lacks " + printable.Text(file.Name) + ", so it may be exposing that file's protected routes",
			Faint:    !file.Overdue, // A restart begins the wait again, and must not resolve the alert.
		})
	}
	if len(drift.Differing) > 0 {
		all = append(all, alerts.Condition{
			Kind:     finding.ConfigDiffers.Name,
			Severity: finding.ConfigDiffers.AlertSeverity(),
			After:    slowRolloutTime,
			Summary: "the gateways are running different configurations, so some may accept removed API keys or lack protected routes: " +
				"run weir status to find them, and give all gateways the same files",
		})
	}
	return all
}

// shown returns the conditions for the status. Of the faint ones, only a missing file is still a problem.
func shown(all []alerts.Held) []alerts.Held {
	return slices.DeleteFunc(slices.Clone(all), func(c alerts.Held) bool { return c.Faint && c.Kind != finding.FileMissing.Name })
}
