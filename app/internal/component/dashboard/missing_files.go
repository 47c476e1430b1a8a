package dashboard

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"weir/alerts"
	"weir/internal/backoff"
	"weir/internal/printable"
	"weir/overview"
)

const compareFilesEvery = 3 * time.Second

// MissingFiles knows which gateways lack one of this gateway's files with protected routes. The zero value knows of none.
type MissingFiles struct {
	byGateway atomic.Pointer[map[string]overview.MissingFile]
}

// watch compares the gateways until ctx ends.
func (m *MissingFiles) watch(ctx context.Context, board *overview.Board) {
	for backoff.Sleep(ctx, compareFilesEvery) {
		m.byGateway.Store(new(board.MissingFiles()))
	}
}

// Conditions returns a condition for each of those gateways.
func (m *MissingFiles) Conditions() (all []alerts.Condition) {
	missing := m.byGateway.Load()
	if missing == nil {
		return nil
	}
	for _, node := range slices.Sorted(maps.Keys(*missing)) {
		file := (*missing)[node]
		all = append(all, alerts.Condition{
			Kind:     "file_missing",
			Severity: alerts.Critical,
			Labels:   alerts.Labels{"peer": node},
			Summary:  "gateway " + node + " lacks " + printable.Text(file.Name) + ", so it may be exposing that file's protected routes",
			Faint:    !file.Overdue, // A restart begins the wait again, and must not resolve the alert.
		})
	}
	return all
}

// shown returns the conditions for the status. Of the faint ones, only a missing file is still a problem.
func shown(all []alerts.Held) []alerts.Held {
	return slices.DeleteFunc(slices.Clone(all), func(c alerts.Held) bool { return c.Faint && c.Kind != "file_missing" })
}
