package cli

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"weir/internal/base/printable"
	"weir/internal/telemetry/responses"
)

// waitRows is how many routes and pools the status lists with their waits.
const waitRows = 10

// waits is what the clients of a route or pool got in the last 30 seconds.
type waits struct {
	Name   string          `json:"name"`
	Recent *responses.View `json:"recent"`
}

// printWaits lists the slowest routes and pools.
func (r *statusReport) printWaits(w *table) {
	if len(r.Routes) == 0 {
		return
	}
	var pools []waits
	for _, p := range r.Pools {
		if p.Recent != nil {
			pools = append(pools, waits{p.Name, p.Recent})
		}
	}
	w.row("LAST 30 S", "MEDIAN", "P99", "SERVER", "QUEUE", "LIMITS", "AUTH", "ABANDONED", "UNANSWERED", "LIMITED", "APP 429", "FAILED", "SHED")
	printSlowest(w, "route", slices.Clone(r.Routes))
	printSlowest(w, "pool", pools)
	if hidden := max(0, len(r.Routes)-waitRows) + max(0, len(pools)-waitRows); hidden > 0 {
		w.linef("and %d faster ones; see --json", hidden)
	}
	w.linef("")
}

func printSlowest(w *table, kind string, all []waits) {
	slices.SortStableFunc(all, func(a, b waits) int { return cmp.Compare(b.Recent.P99, a.Recent.P99) })
	for _, row := range all[:min(len(all), waitRows)] {
		v := row.Recent
		limited := strconv.FormatUint(v.Limited, 10)
		if kind == "pool" { // Limits come before the choice of a pool.
			limited = "-"
		}
		w.row(kind+" "+row.Name, waitCell(v.P50), waitCell(v.P99), waitCell(v.Server), waitCell(v.Queue), waitCell(v.Limits), waitCell(v.Auth),
			v.Abandoned, v.Unanswered, limited, v.Throttled, v.Failed, v.Shed)
	}
}

func waitCell(ms float64) string {
	if ms == 0 {
		return "-"
	}
	return printable.Latency(time.Duration(ms * float64(time.Millisecond)))
}
