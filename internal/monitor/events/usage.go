package events

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"weir/internal/telemetry/event"
	"weir/internal/usage"
)

// rowsPerEvent keeps an event under the 64 KiB that CloudEvents asks every intermediary to pass.
const rowsPerEvent = 100

type counts struct {
	Route    string `json:"route,omitempty"`
	Policy   string `json:"policy,omitempty"`
	Requests int64  `json:"requests"`
	Refused  int64  `json:"refused"`
	Errors   int64  `json:"errors"`
	Units    int64  `json:"units"`
	BytesIn  int64  `json:"bytes_in"`
	BytesOut int64  `json:"bytes_out"`
}

func countsOf(r usage.Row) counts {
	return counts{r.Route, r.Policy, r.Requests, r.Refused, r.Errors, r.Units, r.BytesIn, r.BytesOut}
}

// usageEvents splits a minute's sum by payer. The same record always gives the same events. If nothing but Recent can
// show them, it leaves out those that Recent would drop at once.
func (s *Stream) usageEvents(minute usage.Record) (all []event.Event) {
	var first usage.Payer
	if len(minute.Rows) > keptPerType && !s.exportsUsage() {
		first = firstKeptPayer(minute.Rows)
	}
	var sums usage.Adder
	for _, row := range minute.Rows {
		row.Payer, _ = row.Payer.CutPlan()
		if row.Payer >= first {
			sums.Add(row)
		}
	}
	byPayer := map[usage.Payer][]usage.Row{}
	for _, row := range sums.Rows() {
		byPayer[row.Payer] = append(byPayer[row.Payer], row)
	}
	payers := slices.Sorted(maps.Keys(byPayer))
	for _, payer := range payers {
		rows := byPayer[payer]
		slices.SortFunc(rows, func(a, b usage.Row) int {
			return cmp.Or(cmp.Compare(a.Policy, b.Policy), cmp.Compare(a.Route, b.Route))
		})
		for part := range slices.Chunk(rows, rowsPerEvent) {
			total, routes, policies := usage.Row{}, []counts{}, []counts{}
			for _, row := range part {
				if row.Policy != "" {
					policies = append(policies, countsOf(row))
					continue
				}
				total.Add(row.Counts)
				routes = append(routes, countsOf(row))
			}
			id := sha256.Sum256(fmt.Appendf(nil, "%s %d %d %q", minute.Journal, minute.Number, minute.Minute.Unix(), part[0].Key))
			all = append(all, s.complete(event.Event{Type: event.UsageMinute, ID: fmt.Sprintf("%x", id[:16]), Source: sourceOf(minute.Gateway), Time: minute.Minute, Subject: subjectOf(payer)},
				Data{"payer": maps.Collect(payer.All()), "minute": minute.Minute.UTC().Format(time.RFC3339), "total": countsOf(total), "routes": routes, "policies": policies}))
		}
	}
	return all
}

// firstKeptPayer returns the lowest payer whose event Recent would keep.
func firstKeptPayer(rows []usage.Row) usage.Payer {
	payers := make([]usage.Payer, len(rows))
	for i := range rows {
		payers[i], _ = rows[i].Payer.CutPlan()
	}
	slices.Sort(payers)
	payers = slices.Compact(payers)
	if len(payers) <= keptPerType {
		return ""
	}
	return payers[len(payers)-keptPerType]
}

// exportsUsage reports whether a sink or the log takes usage events.
func (s *Stream) exportsUsage() bool {
	takesUsage := func(w *worker) bool { return w.target.Load().Types.Match(event.UsageMinute) }
	return slices.ContainsFunc(*s.workers.Load(), takesUsage) || s.log.Enabled(context.Background(), slog.LevelDebug)
}

// subjectOf returns the payer's tenant, or else all its values.
func subjectOf(p usage.Payer) string {
	var values []string
	for _, value := range p.All() {
		values = append(values, value)
	}
	return cmp.Or(p.Get("tenant"), strings.Join(values, "/"))
}
